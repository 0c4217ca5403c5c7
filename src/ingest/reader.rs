//! The reader of a file: takes it in pieces and returns clean lines.

use super::options::{Options, Target};
use super::output::{Clean, MOST_BAD, Output};
use crate::columns::{ColumnPlace, Names, Plan, name_unnamed};
use crate::csv::{Rows, Taken, compare_header_with_rows};
use crate::input::detect_format::{self, Begin, advice};
use crate::input::{MAGIC_BYTES, MarkerScanner, check_is_text, decode, unreadable};
use crate::json::Objects;
use crate::sheet::check_calculated;
use crate::values::decimal_remark;
use ddb_model::{Code, Failure, TextDecoder, excerpt, shell_option};
use ddb_protocol::LineFormat;

/// How many bytes are examined to detect the format.
const DETECTION_BYTES: usize = 64 << 10;

/// The most bytes of clean lines that wait for a number which shows the decimal separator of its column.
const MAX_HELD_BYTES: usize = 8 << 20;

/// The byte-order mark in UTF-8.
const MARK: &[u8] = "\u{feff}".as_bytes();

/// Reads one file for one table.
pub struct Reader {
    target: Target,
    options: Options,
    decoder: TextDecoder,
    /// The first bytes, as they were before decoding.
    magic: Vec<u8>,
    /// Input that has not been processed.
    text: Vec<u8>,
    at: usize,
    /// How many bytes are needed before the format is detected.
    look: usize,
    /// How many bytes are needed before searching for the end of a record again.
    enough: usize,
    ended: bool,
    marker: MarkerScanner,
    /// The line number of the next record.
    line: u64,
    body: Option<Body>,
    head: Vec<u8>,
    out: Output,
    /// What was detected, to be reported.
    remarks: Vec<String>,
    /// What may have been misread, to be reported.
    warnings: Vec<String>,
    /// Why reading has stopped.
    stopped: Option<Failure>,
}

enum Body {
    Rows(Box<Rows>),
    Objects(Box<Objects>),
}

impl Reader {
    /// A reader of a file for `target`.
    pub fn new(target: Target, options: Options) -> Reader {
        let options = options.unquoted_for(&target);
        Reader {
            target,
            decoder: options.encoding.map(TextDecoder::new).unwrap_or_default(),
            magic: Vec::new(),
            options,
            text: Vec::new(),
            at: 0,
            look: DETECTION_BYTES,
            enough: 0,
            ended: false,
            marker: MarkerScanner::default(),
            line: 1,
            body: None,
            head: Vec::new(),
            out: Output::new(LineFormat::Jsonl),
            remarks: Vec::new(),
            warnings: Vec::new(),
            stopped: None,
        }
    }

    /// Processes the next bytes of the file; an empty piece ends it.
    ///
    /// # Errors
    /// The file or its header is unreadable.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.ended |= bytes.is_empty();
        if self.stopped.is_some() {
            return Ok(());
        }
        let marker_end = self.marker.find_end(bytes);
        let bytes = &bytes[..marker_end.unwrap_or(bytes.len())];
        self.ended |= marker_end.is_some();
        self.text.drain(..self.at);
        self.at = 0;
        self.magic.extend(bytes.iter().take(MAGIC_BYTES - self.magic.len()));
        decode(&mut self.decoder, bytes, self.ended, &mut self.text);
        // DOS marked the end of a text.
        if self.ended
            && let Some(rest) = self.text.trim_ascii_end().strip_suffix(b"\x1a")
        {
            self.text.truncate(rest.len());
        }
        if self.body.is_none() {
            if self.text.len() < self.look && !self.ended {
                return Ok(());
            }
            self.begin()?;
        }
        if self.text.len() >= self.enough || self.ended {
            self.read();
        }
        if marker_end.is_some() {
            self.stop(Failure::new(Code::BadLine, "the rows are incomplete: the command that wrote them has failed"));
        } else if self.ended || self.out.bytes.len() > MAX_HELD_BYTES {
            self.stop_if_ambiguous();
        }
        self.check_match()
    }

    /// Converts the whole records so far, without waiting for more input to detect the format from.
    ///
    /// # Errors
    /// As `push`.
    pub fn flush(&mut self) -> Result<(), Failure> {
        if self.body.is_none() && detect_format::is_detectable(&self.text) {
            self.begin()?;
        }
        if self.body.is_some() && self.stopped.is_none() {
            self.read();
            self.stop_if_ambiguous();
        }
        self.check_match()
    }

    fn ambiguity(&self) -> Option<&Failure> {
        match &self.body {
            Some(Body::Rows(rows)) => rows.ambiguity(),
            _ => None,
        }
    }

    fn stop_if_ambiguous(&mut self) {
        if let Some(failure) = self.ambiguity().filter(|_| self.stopped.is_none()) {
            self.stop(failure.clone());
        }
    }

    fn check_match(&self) -> Result<(), Failure> {
        match &self.body {
            Some(Body::Objects(objects)) if !self.target.open && self.options.numbered => objects.check_match(),
            _ => Ok(()),
        }
    }

    /// The format of the clean lines; `None` until it has been detected.
    pub fn format(&self) -> Option<LineFormat> {
        let typed = self.options.typed;
        self.body
            .as_ref()
            .map(|body| if typed || matches!(body, Body::Objects(_)) { LineFormat::Jsonl } else { LineFormat::Csv })
    }

    /// The header of CSV, which every piece of clean lines begins with.
    pub fn head(&self) -> &[u8] {
        &self.head
    }

    /// The number of bytes in clean lines; 0 while it depends on later lines whether their numbers were read correctly.
    pub fn ready(&self) -> usize {
        if self.ambiguity().is_some() { 0 } else { self.out.bytes.len() }
    }

    /// The clean lines since the last call.
    pub fn take(&mut self) -> Clean {
        self.out.take()
    }

    /// Why reading stopped before the end of the file; `None` until all lines before that point were taken.
    pub fn stopped(&self) -> Option<&Failure> {
        self.stopped.as_ref().filter(|_| self.out.bytes.is_empty())
    }

    /// Whether the file has a header without the row id, or so far only objects without one.
    pub fn lacks_id(&self) -> bool {
        match &self.body {
            Some(Body::Rows(rows)) => !rows.names().any(|name| *name == self.target.id),
            Some(Body::Objects(objects)) => objects.count > 0 && !objects.names.has_ids,
            None => false,
        }
    }

    /// Whether reading stopped before the end of the file.
    pub fn is_stopped(&self) -> bool {
        self.stopped.is_some()
    }

    /// The name of a row in messages: `line`, or `object` or `row` if a line may have several or a part of one.
    pub fn unit(&self) -> &'static str {
        match &self.body {
            Some(Body::Objects(objects)) => objects.told().0,
            _ if self.options.typed => "row",
            _ => "line",
        }
    }

    /// The names in the file that were mapped to different columns.
    pub(super) fn renamed(&self) -> Vec<(String, String)> {
        match &self.body {
            Some(Body::Rows(rows)) => rows.renamed().to_vec(),
            Some(Body::Objects(objects)) => objects.names.renamed.clone(),
            None => Vec::new(),
        }
    }

    /// The names of the columns in a header.
    pub(super) fn names(&self) -> Vec<String> {
        match &self.body {
            Some(Body::Rows(rows)) => rows.names().cloned().collect(),
            _ => Vec::new(),
        }
    }

    /// Whether the file has neither a header nor JSON, as after a failed download.
    pub fn is_blank(&self) -> bool {
        match &self.body {
            Some(Body::Rows(rows)) => rows.names().next().is_none(),
            Some(Body::Objects(objects)) => objects.is_blank(),
            None => true,
        }
    }

    /// The name of an array of objects inside the first object.
    pub(super) fn inner(&self) -> Option<&str> {
        match &self.body {
            Some(Body::Objects(objects)) => objects.inner.as_deref(),
            _ => None,
        }
    }

    /// The separator of the file.
    pub(super) fn separator(&self) -> u8 {
        match &self.body {
            Some(Body::Rows(rows)) => rows.separator(),
            _ => b',',
        }
    }

    /// The table that it reads for.
    pub(super) fn target(&self) -> &Target {
        &self.target
    }

    /// The name of the row id.
    pub(super) fn target_id(&self) -> &str {
        &self.target.id
    }

    /// What was detected since the last call, for people.
    pub fn remarks(&mut self) -> Vec<String> {
        let mut remarks = std::mem::take(&mut self.remarks);
        match &mut self.body {
            Some(Body::Objects(objects)) => {
                let (renamed, left) =
                    (std::mem::take(&mut objects.names.renamed), std::mem::take(&mut objects.names.left));
                remarks.extend(names_told(&renamed, &left));
                if let Some(name) = objects.inner.take().filter(|_| self.target.open && objects.count == 1) {
                    let option = shell_option("from", &name);
                    remarks.push(format!("the file is one object, and so one row: {option} takes the rows in it"));
                }
            }
            Some(Body::Rows(rows)) if self.ended => {
                if let Some(column) = rows.backslash.take() {
                    let meant = "--escape '\\' reads \\n and \\t as line breaks and tabs";
                    remarks.push(format!("column \"{column}\" has backslashes, which are kept: {meant}"));
                }
                if let Some(column) = rows.null_word.take() {
                    remarks.push(format!("NULL in column \"{column}\" is text: --null NULL reads it as null"));
                }
                if let Some(id) = rows.padded_id.take() {
                    remarks.push(format!("spaces around row ids are kept, as in \"{}\"", ddb_model::excerpt(&id, 60)));
                }
                remarks.extend(decimal_remark(&rows.decimals()));
            }
            _ => {}
        }
        remarks
    }

    /// What may have been misread since the last call, for people.
    pub fn warnings(&mut self) -> Vec<String> {
        let mut warnings = std::mem::take(&mut self.warnings);
        match &mut self.body {
            Some(Body::Objects(objects)) => {
                warnings.extend(positional_warning(&std::mem::take(&mut objects.names.positional)));
            }
            Some(Body::Rows(rows)) if self.ended => {
                if let repeated @ 1.. = std::mem::take(&mut rows.repeated) {
                    let lines = if repeated == 1 { "1 line that repeats" } else { "lines that repeat" };
                    warnings.push(format!(
                        "skipped {lines} the header: to keep such rows, use --skip-lines 1 and --columns"
                    ));
                }
                warnings.extend(rows.stray_quote.take());
                warnings.extend(std::mem::take(&mut rows.lost_zeros).iter().map(|column| {
                    format!("column {column} loses the leading zeros that the sheet shows: a column declared text keeps them, unless it is the row id")
                }));
            }
            _ => {}
        }
        warnings
    }

    /// Notes that a column of the new table is text, which loses no leading zeros.
    pub(super) fn declare_text(&mut self, column: &str) {
        if let Some(Body::Rows(rows)) = &mut self.body
            && column != self.target.id
        {
            rows.lost_zeros.remove(column);
        }
    }

    fn begin(&mut self) -> Result<(), Failure> {
        check_is_text(&self.magic, &self.text)?;
        let names = Names::new(&self.target, &self.options)?;
        let encoding = self.decoder.encoding();
        let mut told: Vec<String> = Vec::from_iter((encoding != "UTF-8").then(|| encoding.into()));
        if detect_format::format(&self.text, &self.options) == LineFormat::Jsonl {
            let objects = Objects::new(&self.text[self.at..], &self.target, names, &self.options, encoding);
            told.extend(objects.told().1.map(String::from));
            self.body = Some(Body::Objects(Box::new(objects)));
        } else {
            let begin = detect_format::csv(&self.text, &names, &self.options)?;
            if begin.bytes == self.text.len() && !self.ended && begin.bytes < self.options.longest {
                // The header is incomplete.
                self.look = self.look.max(self.text.len() * 2);
                return Ok(());
            }
            if std::str::from_utf8(&begin.header).is_err() {
                return Err(unreadable(&begin.header, encoding).at_line(begin.lines));
            }
            self.check_names(&begin)?;
            let separator = begin.dialect.separator;
            let mut header = begin.names.clone();
            for (index, name) in name_unnamed((&self.text, self.ended), &begin, &names, &self.target, &self.options) {
                told.push(format!("column {} has no name and is called {name}", index + 1));
                if self.target.position(&name).is_none() && names.mapped(&name).is_none() {
                    self.warnings.push(format!(
                        "column {} has no name in line {}, and becomes {name}: --map '{name}=NAME' names it, and \
                         --skip-lines N skips lines above the header",
                        index + 1,
                        begin.lines
                    ));
                }
                header[index] = name;
            }
            let plan = match names.plan(&header, separator, &self.options) {
                Ok(plan) => plan,
                // An empty file has no rows.
                Err(_) if begin.names.is_empty() => Plan { whole: true, ..Plan::default() },
                Err(failure) => {
                    let hint = advice(&self.text, &begin, &names).or(failure.hint.clone());
                    return Err(Failure { hint, ..failure }.at_line(begin.lines.max(1)));
                }
            };
            check_calculated(&header, &plan, &self.target, &self.options)?;
            if separator != b',' && self.options.delimiter.is_none() {
                let shown = if separator == b'\t' { "tabs".into() } else { format!("\"{}\"", char::from(separator)) };
                told.push(format!("CSV, separated by {shown}"));
            }
            told.extend(begin.dialect.padded.then(|| "spaces around values left out".into()));
            told.extend(names_told(&plan.renamed, &plan.left));
            self.warnings.extend(positional_warning(&plan.positional));
            let nameless = plan.columns.iter().position(|column| matches!(column.place, ColumnPlace::Nameless(_)));
            told.extend(nameless.map(|at| format!("column {} has no name and is left out", at + 1)));
            self.head = if self.options.typed || begin.names.is_empty() { Vec::new() } else { plan.head() };
            self.out = Output::new(if self.options.typed { LineFormat::Jsonl } else { LineFormat::Csv });
            (self.at, self.line) = (begin.bytes, begin.lines + 1);
            let rows = Rows::new(self.target.clone(), self.options.clone(), begin, plan, encoding);
            self.body = Some(Body::Rows(Box::new(rows)));
        }
        if !told.is_empty() {
            self.remarks.push(format!("read as: {}", told.join("; ")));
        }
        Ok(())
    }

    /// Refuses a first line that does not look like the names of a new table's columns.
    fn check_names(&mut self, begin: &Begin) -> Result<(), Failure> {
        if !self.target.open || !self.options.columns.is_empty() {
            return Ok(());
        }
        detect_format::check_title(&self.text, begin)?;
        // The names in a database are what they are.
        if !self.options.typed || self.options.sheet {
            detect_format::check_header(begin)?;
            self.warnings.extend(compare_header_with_rows(&self.text, begin)?);
        }
        if begin.names.len() == 1 && self.options.delimiter.is_none() {
            let what = "each line is one value: no , ; tab or | separates fields; --delimiter names another mark";
            self.remarks.push(what.into());
        }
        Ok(())
    }

    fn stop(&mut self, failure: Failure) {
        if self.ambiguity().is_some() {
            self.out.take();
        }
        self.stopped = Some(failure);
        self.text.clear();
        self.at = 0;
    }

    /// Converts all complete records to clean lines.
    fn read(&mut self) {
        while self.at < self.text.len() || self.ended {
            let rest = &self.text[self.at..];
            // Concatenated files may have a byte-order mark each.
            if rest.starts_with(MARK) {
                self.at += MARK.len();
                continue;
            }
            if MARK.starts_with(rest) && !self.ended {
                break;
            }
            let taken = match &mut self.body {
                Some(Body::Rows(_)) if rest.is_empty() => break,
                Some(Body::Rows(rows)) => rows.next(rest, self.ended, self.line, &mut self.out),
                Some(Body::Objects(objects)) => objects.next(rest, self.ended, self.line, &mut self.out),
                None => break,
            };
            match taken {
                Ok(Some(Taken { bytes, lines })) if bytes > 0 => {
                    self.at += bytes;
                    self.line += lines;
                }
                Ok(_) => break,
                Err(failure) => return self.stop(failure),
            }
            if self.out.bad > MOST_BAD {
                return self.stop(Failure::new(Code::BadLine, format!("more than {MOST_BAD} lines are bad")));
            }
        }
        // A long record is searched for its end only a few times, however small its pieces are.
        let open = self.text.len() - self.at;
        self.enough = if open > 4096 { open + open / 2 } else { 0 };
    }
}

/// How the names in the file were mapped.
fn names_told(renamed: &[(String, String)], left: &[String]) -> Option<String> {
    let mut told: Vec<String> =
        renamed.iter().take(10).map(|(name, column)| format!("\"{}\" as {column}", excerpt(name, 60))).collect();
    if renamed.len() > 10 {
        told.push("…".into());
    }
    let names: Vec<String> = left.iter().take(10).map(|name| format!("\"{}\"", excerpt(name, 60))).collect();
    if !names.is_empty() {
        told.push(format!("{} left out", names.join(", ")));
    }
    (!told.is_empty()).then(|| format!("column {}", told.join(", ")))
}

/// The warning about names that would go to other columns if their order changed.
fn positional_warning(renamed: &[(String, String)]) -> Option<String> {
    let told = names_told(renamed, &[])?;
    Some(format!("only the order of the names tells to read {told}: --map 'NAME=COLUMN' makes it certain"))
}
