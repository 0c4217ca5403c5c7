//! `ddb table alter`: adds, renames and drops columns, and changes their types.

use crate::commands::rows::show::column_list;
use crate::commands::work;
use crate::commands::work::Work;
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View, number, plural, text};
use ddb_client::{Client, Search};
use ddb_model::{Alteration, Code, ColumnSpec, Constraint, Filter, Op};
use ddb_protocol::{CreatedTable, TableInfo};

pub(crate) const EXAMPLES: &str = "\
Changes, done together or not at all:
  add COLUMN         adds a column, declared as in ddb table create; existing
                     rows get its default
  rename OLD to NEW  renames a column; values and indexes stay
  drop COLUMN        drops a column with its values and the indexes that contain
                     it
  type COLUMN TYPE   changes the type; if a value does not fit, the error names
                     the first such row, and nothing changes
  ttl COLUMN, no-ttl turns on that rows expire at the time in this column, or
                     turns it off
  enforce            checks the rows against the foreign keys that are not
                     enforced, and enforces them
  no-enforce         keeps the table's foreign keys, without checks or actions
  reset-ids          makes new ids follow the highest one that exists

Texts are converted as in an import: 007 and 3.0 are valid for int, and yes for
bool. No row is rewritten, but the type changes only after all rows have been
checked, while the table stays in use.

Examples:
  ddb table alter students type age int
  ddb table alter students add phone:text:unique
  ddb table alter students add points:int:not-null:default=0 rename grade to mark drop notes";

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The table
    table: String,
    /// The changes: add COLUMN, rename OLD to NEW, drop COLUMN, type COLUMN TYPE, ttl COLUMN, no-ttl, enforce, no-enforce, reset-ids; there may be several
    #[arg(value_name = "CHANGE", required = true)]
    changes: Vec<String>,
    /// Do not ask before a column is dropped, or rows expire at once
    #[arg(long)]
    yes: bool,
    /// Skip each add of a column that exists
    #[arg(long)]
    if_not_exists: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let mut words = Vec::new();
    for word in &args.changes {
        words.extend(column_list(&args.table, std::slice::from_ref(word), context).await);
    }
    let changes = parse(&words)?;
    let asks = if args.yes { !context.is_confirmed(true) } else { context.is_interactive() };
    if asks {
        confirm_expiry(&args.table, &changes, args.yes, context).await?;
    }
    let dropped = changes.iter().filter_map(|change| match change {
        Alteration::Drop { column } => Some(column.as_str()),
        _ => None,
    });
    let dropped = dropped.collect::<Vec<_>>().join(", ");
    if !dropped.is_empty() {
        context
            .confirm_if_interactive(&format!("drop column {dropped} of {} with its values", args.table), args.yes)?;
    }
    let client = context.client()?;
    let altered = match args.if_not_exists {
        true => alter_if_not_exists(&client, &args.table, changes, context).await?,
        false => Some(client.alter_table(&args.table, &changes).await?),
    };
    let Some(mut altered) = altered else { return Ok(()) };
    if altered.type_change.is_some() {
        let still = format!("the rows of table {} are still being checked; it changes if all fit", args.table);
        let TableInfo { columns, indexes, revision, .. } = work::ended(context, &args.table, still, checked).await?;
        altered.columns = columns;
        altered.indexes = indexes;
        altered.revision = revision;
        altered.type_change = None;
    }
    let words = altered.columns.iter().map(ColumnSpec::to_string).collect::<Vec<_>>().join(" ");
    let sentence = format!("altered table {} (revision {})", altered.table, altered.revision);
    let row = vec![text(&altered.table), text(words), number(altered.revision)];
    context
        .done(&View::single(&["table", "columns", "revision"], row).layout(Layout::Sentence(sentence)).json(&altered))
}

/// Makes the changes, without adding columns that exist; `None` if no change is left.
///
/// # Errors
/// As every call.
pub(crate) async fn alter_if_not_exists(
    client: &Client,
    table: &str,
    mut changes: Vec<Alteration>,
    context: &Context,
) -> Result<Option<CreatedTable>, CliError> {
    let (mut skipped, mut conflict) = (Vec::new(), None);
    let altered = loop {
        let existing = take_existing(&mut changes, client.linearizable().schema(table).await?.columns);
        if let Some(error) = conflict.take().filter(|_| existing.is_empty()) {
            return Err(error);
        }
        skipped.extend(existing);
        if changes.is_empty() {
            break None;
        }
        match client.alter_table(table, &changes).await {
            // Another client may have added one meanwhile.
            Err(error) if error.has_code(Code::ColumnExists) => conflict = Some(error.into()),
            result => break Some(result?),
        }
    };
    for (wanted, found) in skipped {
        let message = format!("column {} of table {table} already exists", found.name);
        match wanted.kind == found.kind {
            true => context.note(&format!("{message}, skipping")),
            false => context.warn(&format!("{message} with type {}, skipping", found.kind)),
        }
    }
    Ok(altered)
}

/// Removes each `add` of a column that exists at its turn, and returns it with that column.
fn take_existing(changes: &mut Vec<Alteration>, mut columns: Vec<ColumnSpec>) -> Vec<(ColumnSpec, ColumnSpec)> {
    let mut existing = Vec::new();
    changes.retain(|change| {
        match change {
            Alteration::Add(new) if let Some(old) = columns.iter().find(|old| old.name == new.name) => {
                existing.push((new.clone(), old.clone()));
                return false;
            }
            Alteration::Drop { column } => columns.retain(|old| old.name != *column),
            Alteration::Rename { from, to } => {
                columns.iter_mut().filter(|old| old.name == *from).for_each(|old| old.name.clone_from(to));
            }
            _ => {}
        }
        true
    });
    existing
}

/// Asks before rows expire at once. Where nobody is asked, the node warns.
async fn confirm_expiry(table: &str, changes: &[Alteration], yes: bool, context: &Context) -> Result<(), CliError> {
    let Some(Alteration::Ttl { column: Some(column) }) =
        changes.iter().rfind(|it| matches!(it, Alteration::Ttl { .. }))
    else {
        return Ok(());
    };
    let filters = Filter::new(column, Op::Le, "now").into_iter().collect();
    let search = Search { table: table.into(), filters, count: true, ..Search::default() };
    // Mistakes are reported by the change itself.
    match context.client()?.search(&search).next().await {
        Ok(Some(page)) if page.count > 0 => {
            context.confirm(&format!("delete the {} whose {column} is in the past", plural(page.count, "row")), yes)
        }
        _ => Ok(()),
    }
}

/// The progress of checking all rows.
fn checked(info: &TableInfo) -> Work {
    match &info.type_change {
        None => Work::Ended(Ok(())),
        Some(change) => match change.failure() {
            Some(failure) => Work::Ended(Err(failure.into())),
            None => Work::Goes(format!("{} of {} rows checked", change.rows_checked.unwrap_or(0), info.rows)),
        },
    }
}

/// Parses `add email:text rename grade to mark drop notes type age int`.
fn parse(words: &[String]) -> Result<Vec<Alteration>, CliError> {
    let hint = "changes are: add COLUMN, rename OLD to NEW, drop COLUMN, type COLUMN TYPE, ttl COLUMN, no-ttl, enforce, no-enforce, reset-ids";
    let mut changes = Vec::new();
    let mut words = words.iter().map(String::as_str);
    while let Some(what) = words.next() {
        let mut next = || words.next().ok_or_else(|| usage(format!("\"{what}\" requires a column"), hint));
        changes.push(match what.to_ascii_lowercase().as_str() {
            "add" => Alteration::Add(ColumnSpec::parse(next()?)?),
            "drop" => Alteration::Drop { column: next()?.into() },
            "ttl" => Alteration::Ttl { column: Some(next()?.into()) },
            "enforce" => Alteration::Constrain(Constraint::Enforce),
            "no-enforce" => Alteration::Constrain(Constraint::NoEnforce),
            "reset-ids" => Alteration::Constrain(Constraint::ResetIds),
            "no-ttl" => Alteration::Ttl { column: None },
            "rename" => {
                let (from, word) = (next()?, next()?);
                let to = if word.eq_ignore_ascii_case("to") { next()? } else { word };
                Alteration::Rename { from: from.into(), to: to.into() }
            }
            "type" => {
                let (column, word) = (next()?, next()?);
                Alteration::retype(column.into(), if word.eq_ignore_ascii_case("to") { next()? } else { word })?
            }
            _ => return Err(usage(format!("\"{what}\" is not a change of a table"), hint)),
        });
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::ColumnType;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(String::from).collect()
    }

    #[test]
    fn changes_are_read_one_after_the_other() {
        let wanted = vec![
            Alteration::Add(ColumnSpec::parse("a:int").unwrap()),
            Alteration::Rename { from: "b".into(), to: "c".into() },
            Alteration::Rename { from: "to".into(), to: "d".into() },
            Alteration::Drop { column: "add".into() },
            Alteration::Retype { column: "age".into(), kind: ColumnType::Int },
            Alteration::Retype { column: "to".into(), kind: ColumnType::Date },
        ];
        let line = "add a:int rename b TO c rename to d drop add type age int type to to date";
        assert_eq!(parse(&words(line)).unwrap(), wanted);
        for bad in [
            "type",
            "type age",
            "type age to",
            "type age word",
            "add",
            "rename a",
            "rename a to",
            "drop",
            "remove a",
            "a:int",
            "add a:word",
        ] {
            assert!(parse(&words(bad)).is_err(), "{bad}");
        }
    }
}
