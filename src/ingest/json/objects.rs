//! JSON objects as lines: one object per line is passed on as it is; arrays and objects over several lines are
//! converted.
//!
//! Only names and the ends of values are parsed, and the few that `values` converts. Whether a value is valid is checked by the node.

use super::entries::{Entry, value_end};
use super::names::{Meaning, ObjectNames};
use super::pages::{Pages, Skipped};
use super::values::{JsonValues, has_fraction_or_exponent};
use crate::columns::Names;
use crate::csv::Taken;
use crate::input::unreadable;
use crate::options::{Options, Target};
use crate::output::Output;
use ddb_model::{Code, ColumnType, Failure, excerpt, shell_option};

/// The layout of the objects in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    /// One per line.
    Lines,
    /// One after the other, over several lines.
    Spread,
    /// In an array: `[{…},{…}]`.
    Array,
}

/// The text of an object around its values. Most objects of a file share it.
#[derive(Default)]
struct Frame {
    text: Vec<u8>,
    /// The end of the text before each value.
    ends: Vec<usize>,
    /// The index of a value that is a row id and has to be a number.
    number: Option<usize>,
    /// For each value, whether its column holds integers.
    is_integer: Vec<bool>,
}

impl Frame {
    fn clear(&mut self) {
        self.text.clear();
        self.ends.clear();
        self.number = None;
        self.is_integer.clear();
    }

    fn push(&mut self, before_value: &[u8], is_integer: bool) {
        self.is_integer.push(is_integer);
        self.text.extend_from_slice(before_value);
        self.ends.push(self.text.len());
    }

    /// Whether `object` has this text around plausible values.
    fn fits(&self, object: &[u8]) -> bool {
        let (mut at, mut from) = (0, 0);
        for (nth, end) in self.ends.iter().enumerate() {
            let Some(rest) = object[at..].strip_prefix(&self.text[from..*end]) else { return false };
            at += end - from;
            from = *end;
            at += match rest {
                [b'"', ..] if self.number == Some(nth) => return false,
                [b'"', text @ ..] => match memchr::memchr2(b'"', b'\\', text) {
                    Some(length) if text[length] == b'"' => length + 2,
                    _ => return false,
                },
                [b'0'..=b'9' | b't' | b'f' | b'n', ..] | [b'-', b'0'..=b'9', ..] => {
                    let length = memchr::memchr2(b',', b'}', rest).unwrap_or(rest.len());
                    if self.is_integer[nth] && has_fraction_or_exponent(&rest[..length]) {
                        return false;
                    }
                    length
                }
                _ => return false,
            };
        }
        !self.ends.is_empty() && object[at..] == *b"}"
    }
}

/// Reads the objects of a file.
pub(crate) struct Objects {
    pub(crate) names: ObjectNames,
    /// The row id's column if its type is a number: some programs write large numbers as strings.
    number_id: Option<String>,
    values: JsonValues,
    longest: usize,
    encoding: &'static str,
    shape: Shape,
    /// The frame of an object with only known columns.
    frame: Frame,
    /// The number of objects read.
    pub(crate) count: u64,
    /// The objects around the arrays, if there are any.
    pages: Option<Pages>,
    /// The name of the largest array of objects inside the first object, and its size.
    pub(crate) inner: Option<String>,
    inner_bytes: usize,
    /// How many arrays are open around the next object.
    depth: usize,
    /// Whether an object was left without any entry.
    has_empty_row: bool,
}

fn bad(message: impl Into<String>) -> Failure {
    Failure::new(Code::BadLine, message)
}

impl Objects {
    /// A reader for a file that begins with this text.
    pub(crate) fn new(
        begin: &[u8],
        target: &Target,
        names: Names,
        options: &Options,
        encoding: &'static str,
    ) -> Objects {
        let text = begin.trim_ascii_start();
        let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii();
        let rest = &text[line.len()..];
        let shape = match line.first() {
            _ if options.from.is_some() => Shape::Array,
            Some(b'[') => Shape::Array,
            // Lines may end in CR alone.
            Some(b'{') if value_end(line, 0).is_some_and(|end| line[end..].trim_ascii_start().starts_with(b"{")) => {
                Shape::Spread
            }
            // An object that does not end on its line continues on the next, unless that begins another object.
            Some(b'{')
                if value_end(line, 0).is_none()
                    && !rest.trim_ascii().is_empty()
                    && (matches!(line.last(), Some(b',' | b'[' | b'{' | b':'))
                        || !rest.trim_ascii().starts_with(b"{")) =>
            {
                Shape::Spread
            }
            _ => Shape::Lines,
        };
        let number_id = target.columns.iter().find(|(name, kind)| *name == target.id && *kind == ColumnType::Int);
        Objects {
            names: ObjectNames::new(names, target, options),
            number_id: number_id.map(|(name, _)| name.clone()),
            values: JsonValues::new(target, options),
            longest: options.longest,
            encoding,
            shape,
            frame: Frame::default(),
            count: 0,
            pages: options.from.as_deref().map(Pages::new),
            inner: None,
            inner_bytes: 0,
            depth: 0,
            has_empty_row: false,
        }
    }

    /// The name of a row in messages, and the layout if it is not one object per line.
    pub(crate) fn told(&self) -> (&'static str, Option<&'static str>) {
        match self.shape {
            Shape::Lines => ("line", None),
            Shape::Spread => ("object", Some("JSON objects over several lines")),
            Shape::Array => ("object", Some("a JSON array")),
        }
    }

    /// Whether the file has no JSON at all.
    pub(crate) fn is_blank(&self) -> bool {
        self.shape == Shape::Lines && self.count == 0
    }

    /// Refuses a file whose rows so far have none of the table's columns.
    pub(crate) fn check_match(&self) -> Result<(), Failure> {
        if self.has_empty_row && !self.names.has_columns { Err(self.names.names.no_match()) } else { Ok(()) }
    }

    /// Appends the object at the start of `text` to `out`; `None` if it is incomplete.
    ///
    /// # Errors
    /// The start of the next object cannot be found.
    pub(crate) fn next(
        &mut self,
        text: &[u8],
        ended: bool,
        line: u64,
        out: &mut Output,
    ) -> Result<Option<Taken>, Failure> {
        if self.shape != Shape::Lines {
            return self.spread(text, ended, line, out);
        }
        let Some(bytes) = memchr::memchr(b'\n', text).map(|at| at + 1).or(ended.then_some(text.len())) else {
            return if text.len() > self.longest { Err(self.too_long().at_line(line)) } else { Ok(None) };
        };
        let object = text[..bytes].trim_ascii();
        if !object.is_empty() {
            self.count += 1;
            self.put(object, line, out);
        }
        Ok(Some(Taken { bytes, lines: 1 }))
    }

    fn too_long(&self) -> Failure {
        bad(format!("it is longer than {} bytes", self.longest))
    }

    /// As `next`, for an object that may begin and end anywhere.
    fn spread(&mut self, text: &[u8], ended: bool, line: u64, out: &mut Output) -> Result<Option<Taken>, Failure> {
        let lines = |bytes: usize| memchr::memchr_iter(b'\n', &text[..bytes]).count() as u64;
        if let Some(pages) = self.pages.as_mut().filter(|_| self.depth == 0) {
            let bytes =
                match pages.skip(text, ended, text.len() > self.longest).map_err(|failure| failure.at_line(line))? {
                    Skipped::Bytes(bytes) => bytes,
                    Skipped::ToRows(at) => {
                        self.depth = 1;
                        at + 1
                    }
                };
            return Ok(Some(Taken { bytes, lines: lines(bytes) }));
        }
        let is_array = self.shape == Shape::Array;
        let start = text.iter().take_while(|byte| byte.is_ascii_whitespace() || is_array && **byte == b',').count();
        let rest = &text[start..];
        let skipped = Ok(Some(Taken { bytes: start, lines: lines(start) }));
        match rest.first() {
            None if ended && self.depth > 0 => {
                Err(bad("the array is not closed: the file may have been cut off").at_line(line + lines(start)))
            }
            None if start == 0 => Ok(None),
            None => skipped,
            // Each page of an API may be an array of its own.
            Some(bracket @ (b'[' | b']')) if is_array && (self.depth > 0 || *bracket == b'[') => {
                self.depth = if *bracket == b'[' { self.depth + 1 } else { self.depth - 1 };
                Ok(Some(Taken { bytes: start + 1, lines: lines(start) }))
            }
            Some(b'{') if !is_array || self.depth > 0 => match value_end(rest, 0) {
                Some(length) => {
                    self.count += 1;
                    let one_line = |byte: &u8| if matches!(byte, b'\n' | b'\r') { b' ' } else { *byte };
                    let object: Vec<u8> = rest[..length].iter().map(one_line).collect();
                    self.put(&object, self.count, out);
                    Ok(Some(Taken { bytes: start + length, lines: lines(start + length) }))
                }
                None if ended || rest.len() > self.longest => {
                    Err(bad("the object that begins there is not closed").at_line(line + lines(start)))
                }
                None if start > 0 => skipped,
                None => Ok(None),
            },
            Some(_) => {
                let shown = String::from_utf8_lossy(&rest[..rest.len().min(80)]);
                let message = format!("an object was expected, not \"{}\"", excerpt(&shown, 20));
                let hint = "rows are objects: {\"id\":1,\"name\":\"Ann\"}; convert rows that are arrays to CSV first; \
                    if the file is CSV, use --format csv";
                Err(bad(message).hint(hint).at_line(line + lines(start)))
            }
        }
    }

    /// Appends an object that is on one line, with its names mapped to columns.
    fn put(&mut self, object: &[u8], line: u64, out: &mut Output) {
        if std::str::from_utf8(object).is_err() {
            return out.refuse(line, unreadable(object, self.encoding));
        }
        match self.mapped(object) {
            Ok(made) => {
                let row = made.as_deref().unwrap_or(object);
                self.has_empty_row |= row.strip_prefix(b"{").is_some_and(|rest| rest.trim_ascii() == b"}");
                out.begin(line);
                out.bytes.extend_from_slice(row);
                out.bytes.push(b'\n');
                out.wrote(1);
            }
            Err(failure) => out.refuse(line, failure),
        }
    }

    /// The object with mapped names, or `None` if nothing changes. Invalid objects are passed on for the node to
    /// refuse.
    fn mapped(&mut self, object: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        if self.frame.fits(object) {
            return Ok(None);
        }
        self.frame.clear();
        let mut made: Option<Vec<u8>> = None;
        let mut unknown = Vec::new();
        let mut at = 1;
        while let Some(entry) = Entry::read(object, at) {
            let (key, value) = (&object[entry.key.clone()], &object[entry.value.clone()]);
            check_value(value)?;
            if self.count == 1 {
                self.note_inner(key, value);
            }
            if self.number_id.as_ref().is_some_and(|id| id.as_bytes() == key) {
                self.frame.number = Some(self.frame.ends.len());
            }
            // The first part of the frame includes the brace.
            self.frame.push(&object[if at == 1 { 0 } else { at }..entry.value.start], self.values.is_integer(key));
            at = entry.value.end;
            let name = match self.names.meaning(key, object)? {
                Meaning::Same => None,
                Meaning::Column(name) => Some(name),
                Meaning::Unknown(name) => {
                    unknown.push(name);
                    None
                }
                Meaning::Left => {
                    made.get_or_insert_with(|| object[..entry.begin].to_vec());
                    continue;
                }
            };
            let key = name.as_deref().map_or(key, str::as_bytes);
            let is_id = self.number_id.as_ref().is_some_and(|id| id.as_bytes() == key);
            let converted = self.values.convert(key, value).inspect_err(|_| self.frame.clear())?;
            let plain = converted.as_deref().map_or(if is_id { number(value) } else { value }, str::as_bytes);
            if (name.is_some() || plain != value) && made.is_none() {
                made = Some(object[..entry.begin].to_vec());
            }
            if let Some(made) = &mut made {
                if made.len() > 1 {
                    made.push(b',');
                }
                made.extend_from_slice(&[b"\"", key, b"\":", plain].concat());
            }
        }
        if made.is_some() || !unknown.is_empty() || self.values.reads_dates() {
            self.frame.clear();
        }
        if !unknown.is_empty() {
            let failure = self.names.names.unknown(&unknown.iter().map(String::as_str).collect::<Vec<_>>());
            let inner = self.inner.as_ref().filter(|name| self.count == 1 && unknown.contains(name));
            return Err(match inner {
                Some(name) => failure.hint(format!("{} takes the rows in it", shell_option("from", name))),
                None => failure,
            });
        }
        Ok(made.map(|mut made| {
            made.extend_from_slice(&object[at..]);
            made
        }))
    }

    fn note_inner(&mut self, key: &[u8], value: &[u8]) {
        let has_objects = value[0] == b'[' && value[1..].trim_ascii_start().starts_with(b"{");
        if has_objects && value.len() > self.inner_bytes {
            (self.inner, self.inner_bytes) = (Some(String::from_utf8_lossy(key).into_owned()), value.len());
        }
    }
}

/// Refuses `NaN` and `Infinity`, which Python writes but JSON does not allow.
fn check_value(value: &[u8]) -> Result<(), Failure> {
    let ([b'N' | b'I', ..] | [b'-', b'I', ..]) = value else { return Ok(()) };
    let shown = String::from_utf8_lossy(value);
    Err(bad(format!("{} is not JSON", excerpt(&shown, 20))).hint("write null where there is no value"))
}

/// An integer without its quotes; any other value unchanged.
fn number(value: &[u8]) -> &[u8] {
    let digits = value.strip_prefix(b"\"").and_then(|value| value.strip_suffix(b"\"")).unwrap_or_default();
    let plain = |text: &&str| text.parse::<i64>().is_ok_and(|number| number.to_string() == **text);
    std::str::from_utf8(digits).ok().filter(plain).map_or(value, str::as_bytes)
}
