//! Sends the files of an import piece by piece, and reports how they were read.

use std::collections::HashSet;
use std::io::Read;
use std::time::Duration;

use super::args::Args;
use super::create;
use super::source::{Input, Source};
use crate::context::Context;
use crate::error::{CliError, exit, exit_code, unreadable};
use crate::print::{escape, plural};
use crate::terminal::Progress;
use ddb_client::{Client, ClientError, Import, Piece, PieceError, Pieces};
use ddb_ingest::{GuessedColumns, Reader, Survey, Target, find_misfits, first_rows};
use ddb_model::{Code, Counts, Failure, WriteOutcome, shell_word};
use ddb_protocol::{BadLine, Imported};

/// The timeout of each piece, if none was given for the whole.
pub(super) const PIECE_TIME: Duration = Duration::from_secs(60);

/// After this many remarks, those of the nodes are left out.
const MAX_SHOWN: usize = 100;

/// An import in progress.
pub(super) struct Sender<'a> {
    client: Client,
    pub(super) import: Import,
    /// The columns of the primary key, if the nodes match rows without ids by it.
    pub(super) key: Vec<String>,
    /// The columns that a dry run has not added, and therefore leaves out.
    pub(super) omitted: Vec<String>,
    /// The warning for a replacement whose rows get new ids.
    pub(super) renumbering_warning: Option<String>,
    /// The new columns whose types were guessed.
    pub(super) guessed: GuessedColumns,
    /// Whether a person has to confirm the next misfit.
    asks: bool,
    /// The columns that have had their warning.
    warned: HashSet<String>,
    args: &'a Args,
    context: &'a Context,
    /// The columns of names in the file, if the table was just created from it.
    map: Vec<(String, String)>,
    /// Remarks and warnings that were already shown.
    shown: HashSet<String>,
    /// Warnings that wait for success, so that they do not join an error in JSON.
    deferred: Vec<String>,
    counts: Counts,
    rejected: Vec<BadLine>,
    revision: u64,
}

impl<'a> Sender<'a> {
    pub(super) fn new(client: Client, import: Import, args: &'a Args, context: &'a Context) -> Sender<'a> {
        let (map, shown, deferred, counts, rejected, revision) = Default::default();
        Sender {
            client,
            import,
            key: Vec::new(),
            omitted: Vec::new(),
            renumbering_warning: None,
            guessed: GuessedColumns::new(),
            asks: context.is_interactive() && !args.yes && !args.dry_run,
            warned: HashSet::new(),
            args,
            context,
            map,
            shown,
            deferred,
            counts,
            rejected,
            revision,
        }
    }

    /// Shows what was found out about the files, and reads them accordingly.
    pub(super) fn use_survey(&mut self, survey: &Survey) {
        // How a file was read is reported when it is imported.
        for remark in survey.remarks.iter().filter(|remark| self.args.dry_run || !remark.starts_with("read as: ")) {
            self.context.note(remark);
            self.shown.insert(remark.clone());
        }
        if self.context.format.is_json() && !self.args.dry_run && !self.args.reading.follow {
            self.deferred.clone_from(&survey.warnings);
        } else {
            survey.warnings.iter().for_each(|warning| self.context.warn(warning));
        }
        self.shown.extend(survey.warnings.iter().cloned());
        let is_typed = |column: &String| {
            let in_file = survey.map.iter().find(|(_, to)| to == column).map(|(from, _)| from);
            self.args.types.iter().any(|(name, _)| name == column || Some(name) == in_file)
        };
        let names = survey.columns.iter().map(|column| &column.name).filter(|name| !is_typed(name));
        self.guessed =
            names.map(|name| (name.clone(), survey.spellings.get(name).cloned().unwrap_or_default())).collect();
        self.map.clone_from(&survey.map);
        if self.args.id.is_some() {
            self.import.id.clone_from(&survey.id);
        }
    }

    /// Sends all files.
    ///
    /// # Errors
    /// A file cannot be read, or its rows are refused.
    pub(super) async fn send(mut self, inputs: &mut [Input<'_>], target: &Target) -> Result<Imported, CliError> {
        for input in inputs {
            let source = input.take(&self.import.table, &self.args.reading).map_err(|error| self.stopped(error))?;
            let (others, mut progress) = (source.others.clone(), Progress::new(self.context, source.size));
            let rows_before = self.counts.rows();
            let sent = self.send_file(input, source, target, &mut progress).await;
            progress.end();
            let with_earlier_files = |failure: &mut Failure| {
                if rows_before > 0 && !self.import.dry_run && self.import.replacement.is_none() {
                    let rows = plural(rows_before, "row");
                    failure.message += &format!("; the files before it were imported ({rows}), and none after it");
                }
            };
            sent.map_err(|error| input.map_error(self.stopped(error).map_failure(with_earlier_files), others))?;
        }
        if self.args.reading.dates.is_some() && self.omitted.is_empty() && !target.takes_dates() {
            let table = &self.import.table;
            self.context.warn(&format!("--dates has no effect: table \"{table}\" has no date or timestamp column"));
        }
        self.deferred.iter().for_each(|warning| self.context.warn(warning));
        Ok(Imported::new(&self.import.table, self.counts, self.rejected, self.revision))
    }

    async fn send_file(
        &mut self,
        input: &Input<'_>,
        source: Source,
        target: &Target,
        progress: &mut Progress,
    ) -> Result<(), CliError> {
        let mut options = self.args.options(&source);
        options.numbered |= !self.key.is_empty();
        // With several files the survey has the names of the last one.
        options.map.extend(self.map.iter().filter(|_| !input.has_siblings).cloned());
        for column in &self.omitted {
            options.ignore_extra = true;
            options
                .map
                .iter_mut()
                .map(|(_, to)| to)
                .chain(&mut options.columns)
                .filter(|to| *to == column)
                .for_each(String::clear);
        }
        let Source { text, read, mut told, mut warning, blob_columns, .. } = source;
        if let Some(column) = blob_columns.iter().find(|column| !target.takes_bytes(column)) {
            let remedy = "a column of type bytes keeps them, as does import --all";
            warning = Some(format!("the blobs in column \"{column}\" are read as base64 text; {remedy}"));
        }
        let mut pieces = Pieces::new(text, Reader::new(target.clone(), options)).following(self.args.reading.follow);
        let rows_before = self.counts.rows();
        loop {
            let piece = self.next(&mut pieces, input.file)?;
            let remarks = remarks(&std::mem::take(&mut told), pieces.remarks());
            self.show(input, remarks, warning.take().into_iter().chain(pieces.warnings()), progress);
            let Some(piece) = piece else { break };
            if self.args.numbers_rows()
                && pieces.lacks_id()
                && self.import.generate_ids.is_none()
                && !self.has_key(&piece)
            {
                self.deferred.extend(self.renumbering_warning.take());
                // The line numbers of several files would collide.
                self.import.append = input.has_siblings;
                self.import.generate_ids = (!input.has_siblings).then(String::new);
            }
            if self.counts.rows() == 0 && self.import.dry_run {
                create::show_rows(&first_rows(piece.format, &piece.body), self.context)?;
            }
            self.check_misfits(&piece, target, progress)?;
            let unit = piece.unit;
            for BadLine { line, message, .. } in self.send_piece(piece, target).await? {
                progress.remark(&format!("{}\n", input.named(&format!("{unit} {line} left out: {message}"))));
            }
            progress.rows(self.counts.rows() - rows_before, read.get());
        }
        // An export or a download that failed leaves an empty file.
        if self.import.replacement.is_some() && pieces.is_blank() {
            return Err(refused(Failure::new(Code::BadLine, format!("\"{}\" is empty", input.file))));
        }
        Ok(())
    }

    /// Looks for misfits before a piece is sent, if a person can be asked.
    fn check_misfits(&mut self, piece: &Piece, target: &Target, progress: &Progress) -> Result<(), CliError> {
        if !self.asks {
            return Ok(());
        }
        let misfits = find_misfits(target.profiles(), piece.format, &piece.body);
        if misfits.is_empty() {
            return Ok(());
        }
        self.asks = false;
        progress.suspend(|| self.warn_once(misfits, false));
        let question = format!("store such values in table {}", self.import.table);
        let answer = progress.suspend(|| self.context.confirm(&question, false));
        if answer.is_err() && self.counts.rows() > 0 && self.import.replacement.is_none() {
            let rows = plural(self.counts.rows(), "row");
            self.context.warn(&format!("{rows} were imported before; ddb undo {} reverts that", self.revision));
        }
        answer
    }

    fn defers_warnings(&self) -> bool {
        self.context.format.is_json() && !self.args.reading.follow
    }

    /// Gives the first warning about each column. Every piece has its own, which quote other values.
    fn warn_once(&mut self, warnings: Vec<String>, defers: bool) {
        for warning in warnings {
            let column = warning.split_once("column \"").and_then(|(_, rest)| rest.split('"').next());
            if self.warned.len() >= MAX_SHOWN || !self.warned.insert(column.unwrap_or(&warning).to_string()) {
                continue;
            }
            if defers { self.deferred.push(warning) } else { self.context.warn(&warning) }
        }
    }

    /// Whether the rows of a piece are matched by their primary key.
    fn has_key(&self, piece: &Piece) -> bool {
        !self.key.is_empty()
            && first_rows(piece.format, &piece.body)
                .iter()
                .all(|row| self.key.iter().all(|column| row.iter().any(|(name, _)| name == column)))
    }

    /// Prints the remarks and warnings that are new.
    fn show(
        &mut self,
        input: &Input<'_>,
        remarks: Vec<String>,
        warnings: impl Iterator<Item = String>,
        progress: &Progress,
    ) {
        let remarks = remarks.into_iter().filter(|_| !self.context.quiet).map(|remark| ("", remark));
        for (label, text) in remarks.chain(warnings.map(|warning| ("warning: ", warning))) {
            let text = input.named(&text);
            if !self.shown.insert(text.clone()) {
                continue;
            }
            if !label.is_empty() && self.defers_warnings() {
                self.deferred.push(text);
            } else {
                progress.remark(&format!("{label}{}\n", escape(&text)));
            }
        }
    }

    /// The client for the next request. A given timeout applies to the whole import, unless that follows a pipe.
    pub(super) fn next_client(&self) -> Client {
        let client = match self.context.timeout {
            Some(_) if !self.args.reading.follow => self.client.clone(),
            timeout => self.client.until(timeout.unwrap_or(PIECE_TIME)),
        };
        // `send_piece` shows the remarks, each once.
        client.remarking(None)
    }

    /// Sends a piece, and returns its lines that were left out.
    async fn send_piece(&mut self, piece: Piece, target: &Target) -> Result<Vec<BadLine>, CliError> {
        let client = self.next_client();
        let Imported { inserted, replaced, skipped, rejected, revision, command, remarks, .. } =
            client.import_with_profiles(&self.import, piece, target.profiles()).await?;
        // The nodes get clean lines, so all their remarks are warnings.
        self.warn_once(remarks, self.defers_warnings());
        if command.is_some() {
            self.client = self.client.continuing(command);
        }
        self.counts.add(Counts { inserted, replaced, skipped });
        // A file without rows is answered with the latest revision, which may be somebody else's.
        if inserted + replaced + skipped > 0 || self.counts.rows() == 0 {
            self.revision = revision;
        }
        self.import.max_errors -= rejected.len().min(self.import.max_errors);
        self.rejected.extend(rejected.iter().cloned());
        Ok(rejected)
    }

    /// The next piece of a file.
    fn next(&self, pieces: &mut Pieces<impl Read>, file: &str) -> Result<Option<Piece>, CliError> {
        pieces.next_piece().map_err(|error| match error {
            PieceError::Unreadable(error) => unreadable(file, &error),
            PieceError::Refused(failure) => self.refuse_rest(failure),
        })
    }

    /// The error for a piece that is not sent.
    fn refuse_rest(&self, failure: Failure) -> CliError {
        let is_partial = self.counts.rows() > 0 && self.import.replacement.is_none();
        let rest = if is_partial { "the rest was not imported" } else { "nothing was imported" };
        refused(Failure { message: format!("{}; {rest}", failure.message), ..failure })
    }

    /// The error that ends the import. After earlier pieces, "not applied" would be wrong for the whole.
    fn stopped(&self, error: CliError) -> CliError {
        if self.import.replacement.is_some() {
            return error;
        }
        error.map_failure(|failure| {
            if self.counts.rows() > 0 && !self.import.dry_run {
                failure.fate = WriteOutcome::Unknown;
            }
            if failure.fate != WriteOutcome::Unknown {
                return;
            }
            if self.import.append {
                let table = shell_word(&self.import.table);
                let undo = format!(
                    "appending the same rows again adds them twice: ddb history {table} shows what to undo first"
                );
                failure.hint = Some(failure.hint.take().map_or(String::new(), |hint| hint + "; ") + &undo);
            }
            let same = "import the same file again with --resume: rows that are already in the table are skipped";
            let bad = "--resume --max-errors 1 imports the rest without this line";
            let is_refused = exit_code(failure, true) == exit::REFUSED;
            failure.hint.get_or_insert_with(|| if is_refused { bad } else { same }.into());
        })
    }
}

/// The error for a file that was refused before it was sent.
fn refused(failure: Failure) -> CliError {
    ClientError::Failed { failure, write: true, tried: Vec::new() }.into()
}

/// The remarks about the file; the first line combines its type and how it was read.
fn remarks(told: &[String], mut guessed: Vec<String>) -> Vec<String> {
    if !told.is_empty() {
        let what = told.join(", ");
        match guessed
            .iter_mut()
            .find_map(|remark| remark.strip_prefix("read as: ").map(String::from).map(|rest| (remark, rest)))
        {
            Some((remark, rest)) => *remark = format!("read as: {what}; {rest}"),
            None => guessed.insert(0, format!("read as: {what}")),
        }
    }
    guessed
}
