//! Running an import: the target table, the pieces, and the result.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use super::args::Args;
use super::create;
use super::replace;
use super::source;
use super::source::Source;
use crate::cli::context::Context;
use crate::cli::error::{CliError, exit, exit_code, unreadable, usage};
use crate::cli::print::{Layout, View, number, plural, text};
use crate::cli::progress::Progress;
use crate::client::{Client, ClientError, Import, PieceError, Pieces};
use crate::ingest::{Reader, Target, first_rows, free_name, plain_name};
use crate::model::{Code, ColumnSpec, Counts, Failure, OnConflict, WriteOutcome};
use crate::protocol::{BadLine, Imported};
use crate::sql::SqliteFile;

/// The timeout of each piece, if none was given for the whole.
pub(super) const PIECE_TIME: Duration = Duration::from_secs(60);

pub(crate) async fn run(mut args: Args, context: &Context) -> Result<(), CliError> {
    if !args.reading.all {
        // Both are required.
        let (table, file) = (args.table.take().unwrap_or_default(), args.file.take().unwrap_or_default());
        return one(&args, &table, &file, context).await;
    }
    let (Some(file), None) = (args.table.take(), args.file.take()) else {
        return Err(usage("--all takes a file and no table", "write: ddb import --all FILE"));
    };
    args.create = true;
    let mut taken: Vec<String> = Vec::new();
    for name in SqliteFile::open(Path::new(&file))?.tables()? {
        args.reading.from = Some(name.clone());
        let table = free_name(&plain_name(&name), |own| taken.iter().any(|taken| taken == own));
        one(&args, &table, &file, context).await.map_err(|error| {
            explained(error, |failure| failure.message = format!("table {name}: {}", failure.message))
        })?;
        taken.push(table);
    }
    Ok(())
}

/// Changes the message of an error about the file or its rows.
fn explained(mut error: CliError, change: impl FnOnce(&mut Failure)) -> CliError {
    if let CliError::Refused(failure) | CliError::Client(ClientError::Failed { failure, .. }) = &mut error {
        change(failure);
    }
    error
}

/// Imports one file into one table.
async fn one(args: &Args, table: &str, file: &str, context: &Context) -> Result<(), CliError> {
    let source = source::open(file, table, &args.reading)?;
    let others = source.others.clone();
    rows(args, table, file, source, context).await.map_err(|error| {
        explained(error, |failure| {
            if let (Some(others), Code::UnknownColumn | Code::BadLine) = (others, failure.code) {
                let hint = failure.hint.take().map_or(String::new(), |hint| format!("; {hint}"));
                failure.hint = Some(others + &hint);
            }
        })
    })
}

/// Imports the rows of a file that was opened.
async fn rows(args: &Args, table: &str, file: &str, mut source: Source, context: &Context) -> Result<(), CliError> {
    let mut options = args.reading.options(source.typed);
    options.sheet = source.sheet;
    options.declared.clone_from(&source.declared);
    options.numbered = args.generate_ids.is_some() || args.create && args.id.is_none();
    let client = context.client_for(PIECE_TIME)?;
    let mut import = Import {
        table: table.into(),
        on_conflict: if args.resume { OnConflict::Same } else { args.on_conflict },
        id: args.id.clone(),
        generate_ids: args.generate_ids.clone(),
        max_errors: args.max_errors as usize,
        dry_run: args.dry_run,
        replacement: None,
    };
    let mut said = Vec::new();
    let columns = match client.table(table).await {
        Ok(info) => {
            import.replacement = replace::begin(args, &info, file, &client, context).await?;
            Some(info.columns)
        }
        // Who may only insert rows cannot see the columns, and the node fits the values to them.
        Err(error) if error.failure().is_some_and(|failure| failure.code == Code::Forbidden) && !args.replace_table => {
            None
        }
        Err(error) if error.failure().is_some_and(|failure| failure.code == Code::TableNotFound) => {
            if !args.create {
                return Err(missing(error).into());
            }
            let survey = create::survey(&mut source, table, file, args, &options)?;
            if source.others.is_some() && survey.first.is_empty() {
                return Err(Failure::new(Code::BadLine, "the sheet has no rows below its first").into());
            }
            // How the file was read is reported when it is imported.
            let new = |remark: &&String| args.dry_run || !remark.starts_with("read as: ");
            survey.remarks.iter().filter(new).for_each(|remark| context.note(remark));
            said.clone_from(&survey.remarks);
            if args.dry_run {
                return create::show(table, &survey, context);
            }
            create::create(&client, table, &survey, context).await?;
            options.map.extend(survey.map);
            if survey.numbered {
                import.generate_ids.get_or_insert_default();
            }
            if args.id.is_some() {
                import.id = survey.id;
            }
            Some(survey.columns)
        }
        Err(error) => return Err(error.into()),
    };
    let reader = Reader::new(target(table, columns, import.id.as_deref()), options);
    let mut progress = Progress::new(context, source.size);
    let replacement = import.replacement.clone();
    let sending = Sending { client: &client, import, create: args.create, said, file, context };
    let sent = sending.all(source, reader, &mut progress).await;
    progress.end();
    let imported = match &replacement {
        Some(name) => replace::end(sent, (table, name), &client, args.dry_run).await?,
        None => sent?,
    };
    report(&imported, args, file, context)
}

/// The table as far as it is known: the names and types of its columns.
fn target(table: &str, columns: Option<Vec<ColumnSpec>>, id: Option<&str>) -> Target {
    let Some(columns) = columns else { return Target::open(table, id) };
    Target::new(table, columns.into_iter().map(|ColumnSpec { name, kind, .. }| (name, kind)).collect(), id)
}

/// Shows the result, which is a failure if too few lines were good.
fn report(imported: &Imported, args: &Args, file: &str, context: &Context) -> Result<(), CliError> {
    context.done(&result_view(imported, args.dry_run))?;
    // Some bad lines are allowed, but not a file without a good one.
    if imported.rows == 0 && !imported.rejected.is_empty() {
        return Err(Failure::new(Code::BadLine, format!("no line of \"{file}\" could be imported")).into());
    }
    if args.fail_rejected && !imported.rejected.is_empty() {
        let left_out = plural(imported.rejected.len() as u64, "line");
        return Err(CliError::Result { exit: exit::REFUSED, message: format!("{left_out} of \"{file}\" left out") });
    }
    Ok(())
}

/// Adds how to create the table to the error that it does not exist.
fn missing(mut error: ClientError) -> ClientError {
    if let ClientError::Failed { failure, .. } = &mut error {
        let create = "--create makes it from the file";
        failure.hint = Some(failure.hint.as_ref().map_or(create.into(), |hint| format!("{hint}; {create}")));
    }
    error
}

/// An import in progress.
struct Sending<'a> {
    client: &'a Client,
    import: Import,
    /// Whether rows are numbered if the file has no ids.
    create: bool,
    /// Remarks that were already made.
    said: Vec<String>,
    file: &'a str,
    context: &'a Context,
}

impl Sending<'_> {
    async fn all(mut self, source: Source, reader: Reader, progress: &mut Progress) -> Result<Imported, CliError> {
        let Source { text, read, told, .. } = source;
        let (context, mut all, mut rejected, mut revision) = (self.context, Counts::default(), Vec::new(), 0);
        let mut pieces = Pieces::new(text, reader);
        let (mut first, mut client) = (true, self.client.clone());
        while let Some(piece) = self.next(&mut pieces, all.rows() > 0)? {
            let remarks = remarks(if first { &told } else { &[] }, pieces.remarks());
            for remark in remarks.iter().filter(|remark| remark.starts_with("read as: ") || !self.said.contains(remark))
            {
                progress.remark(&format!("{remark}\n"));
            }
            if self.create && pieces.lacks_id() {
                self.import.generate_ids.get_or_insert_default();
            }
            if std::mem::take(&mut first) && self.import.dry_run {
                create::show_rows(&first_rows(piece.format, &piece.body), context)?;
            }
            let unit = piece.unit;
            // A given timeout applies to the whole; otherwise each piece has its own.
            let answer = match context.timeout {
                Some(_) => client.import(&self.import, piece).await,
                None => client.until(PIECE_TIME).import(&self.import, piece).await,
            };
            let answer = answer.map_err(|error| stopped(error, all.rows() > 0 && !self.import.dry_run))?;
            client = client.continuing(answer.command);
            let Imported { inserted, replaced, skipped, rejected: bad, .. } = answer;
            all.add(Counts { inserted, replaced, skipped });
            revision = answer.revision;
            self.import.max_errors -= bad.len().min(self.import.max_errors);
            for BadLine { line, message, .. } in &bad {
                progress.remark(&format!("{unit} {line} left out: {message}\n"));
            }
            rejected.extend(bad);
            progress.rows(all.rows(), read.get());
        }
        // An export or a download that failed leaves an empty file.
        if self.import.replacement.is_some() && pieces.is_blank() {
            let failure = Failure::new(Code::BadLine, format!("\"{}\" is empty", self.file));
            return Err(ClientError::Failed { failure, write: true, tried: Vec::new() }.into());
        }
        Ok(Imported::new(&self.import.table, all, rejected, revision))
    }

    /// The next piece of the file; `begun` says that earlier rows were imported.
    fn next(&self, pieces: &mut Pieces<impl Read>, begun: bool) -> Result<Option<crate::client::Piece>, CliError> {
        pieces.next_piece().map_err(|error| match error {
            PieceError::Unreadable(error) => unreadable(self.file, &error),
            PieceError::Refused(mut failure) => {
                let rest = if begun { "the rest was not imported" } else { "nothing was imported" };
                failure.message = format!("{}; {rest}", failure.message);
                stopped(ClientError::Failed { failure, write: true, tried: Vec::new() }, begun && !self.import.dry_run)
                    .into()
            }
        })
    }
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

/// The error of a piece. If earlier pieces are `in_already`, "not applied" would be wrong for the whole import.
fn stopped(mut error: ClientError, in_already: bool) -> ClientError {
    if let ClientError::Failed { failure, .. } = &mut error {
        if in_already {
            failure.fate = WriteOutcome::Unknown;
        }
        if failure.fate == WriteOutcome::Unknown && failure.hint.is_none() {
            let same = "import the same file again with --resume: rows that are already in the table are skipped";
            let bad = "--resume --max-errors 1 imports the rest without this line";
            let is_refused = exit_code(failure, true) == exit::REFUSED;
            failure.hint = Some(if is_refused { bad } else { same }.into());
        }
    }
    error
}

fn result_view(imported: &Imported, dry_run: bool) -> View {
    let Imported { table, rows, inserted, replaced, skipped, rejected, revision, .. } = imported;
    let bad = rejected.len() as u64;
    let left_out = if bad == 0 { String::new() } else { format!(", {} left out", plural(bad, "line")) };
    let counts = format!("{inserted} inserted, {replaced} replaced, {skipped} skipped{left_out}");
    let rows = plural(*rows, "row");
    let sentence = if dry_run {
        format!("{rows} would go into {table} ({counts}); nothing was written")
    } else {
        format!("imported {rows} into {table} ({counts}; revision {revision})")
    };
    let columns = ["table", "rows", "inserted", "replaced", "skipped", "rejected", "revision"];
    let numbers = [imported.rows, *inserted, *replaced, *skipped, bad, *revision].map(number);
    View::single(&columns, [vec![text(table)], numbers.to_vec()].concat()).layout(Layout::Sentence(sentence))
}
