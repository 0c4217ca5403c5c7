//! `ddb table index`: adds, drops and lists secondary indexes.

use crate::commands::rows::show::column_list;
use crate::commands::work;
use crate::commands::work::Work;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::print::{Layout, View, escape, number, text};
use ddb_model::{Code, IndexSpec, Value};
use ddb_protocol::{CreatedTable, IndexInfo, TableInfo};

pub(crate) const EXAMPLES: &str = "\
An index finds rows by columns other than the row id: by equality, in, ranges
and prefixes, and in ascending or descending order. An index on several columns
also serves filters on its first columns. It is built while writes continue. A
table has at most 256 indexes of 8 columns (32 in an exact table); json cannot
be indexed. ddb sql makes indexes with expressions and WHERE.

Examples:
  ddb table index students add name
  ddb table index students add grade,name --name by_grade
  ddb table index students add email --unique --no-wait
  ddb table index students list
  ddb table index students drop by_grade";

const ADD_EXAMPLES: &str = "\
With --unique no two rows may have the same values, except rows with a null
among them. If there are duplicates already, the index fails, stays empty, and
has to be dropped.

Examples:
  ddb table index students add name
  ddb table index students add grade,name --name by_grade
  ddb table index students add email --unique --no-wait";

const DROP_EXAMPLES: &str = "\
Examples:
  ddb table index students drop by_grade";

const LIST_EXAMPLES: &str = "\
Examples:
  ddb table index students list
  ddb table index students list -o json";

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The table
    table: String,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Add an index, and wait until it is built
    #[command(after_help = ADD_EXAMPLES)]
    Add {
        /// Its columns, in order
        #[arg(value_name = "A,B", value_delimiter = ',', required = true)]
        columns: Vec<String>,
        /// Its name [default: the column names joined by _]
        #[arg(long)]
        name: Option<String>,
        /// Refuse rows with the same values
        #[arg(long)]
        unique: bool,
        /// Do not wait until it is built
        #[arg(long)]
        no_wait: bool,
        /// Leave an existing index of this name unchanged
        #[arg(long)]
        if_not_exists: bool,
    },
    /// Drop an index; rows are not changed
    #[command(after_help = DROP_EXAMPLES)]
    Drop {
        /// Its name
        index: String,
    },
    /// List the indexes
    #[command(after_help = LIST_EXAMPLES)]
    List,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let table = &args.table;
    match args.command {
        Command::Add { columns, name, unique, no_wait, if_not_exists } => {
            let spec = IndexSpec { name, columns: column_list(table, &columns, context).await, unique };
            match add(table, &spec, no_wait, context).await {
                Err(error) if if_not_exists && error.has_code(Code::IndexExists) => {
                    keep_existing(table, &spec, no_wait, context).await?.then_some(()).ok_or(error)
                }
                result => result,
            }
        }
        Command::Drop { index } => {
            let changed = context.client()?.drop_index(table, &index).await?;
            done(&changed, &index, &format!("dropped index {index}"), context)
        }
        Command::List => {
            let info = context.client()?.table(table).await?;
            let list = |values: &[String]| {
                if context.format.is_json() {
                    Value::Json(serde_json::json!(values).to_string())
                } else {
                    text(values.join(","))
                }
            };
            let row = |index: &IndexInfo| {
                vec![text(&index.name), list(&index.columns), Value::Bool(index.unique), text(state(index, info.rows))]
            };
            let rows = info.indexes.iter().map(row).collect();
            context.show(&View::list(&["name", "columns", "unique", "state"], rows))
        }
    }
}

async fn add(table: &str, spec: &IndexSpec, no_wait: bool, context: &Context) -> Result<(), CliError> {
    let created = context.client()?.create_index(table, spec).await?;
    let name = index_name(spec);
    let ready = created.indexes.iter().any(|index| index.name == name && index.state == "ready");
    if no_wait || ready {
        let more = if ready { "" } else { "; it is being built" };
        return done(&created, &name, &format!("added index {name}{more}"), context);
    }
    wait_until_built(table, &name, context).await?;
    done(&created, &name, &format!("added index {name}"), context)
}

fn index_name(spec: &IndexSpec) -> String {
    spec.name.clone().unwrap_or_else(|| spec.columns.join("_"))
}

/// Accepts the index that has the name of `spec`, unless it fails to build. Returns whether there is one.
async fn keep_existing(table: &str, spec: &IndexSpec, no_wait: bool, context: &Context) -> Result<bool, CliError> {
    let (info, name) = (context.client()?.linearizable().table(table).await?, index_name(spec));
    let Some(index) = info.indexes.iter().find(|index| index.name == name) else { return Ok(false) };
    if index.state != "ready" && (!no_wait || index.error.is_some()) {
        wait_until_built(table, &name, context).await?;
    }
    let message = format!("index {name} of table {table} already exists");
    if index.columns == spec.columns && index.unique == spec.unique && index.filter.is_none() {
        context.note(&format!("{message}; nothing was written"));
    } else {
        context.warn(&format!("{message} with another definition: {}", index_text(index, info.rows)));
    }
    Ok(true)
}

async fn wait_until_built(table: &str, name: &str, context: &Context) -> Result<(), CliError> {
    let still = format!("index {name} of table {table} is still being built, and will be");
    let look = |info: &TableInfo| {
        let Some(index) = info.indexes.iter().find(|index| index.name == name) else {
            let message = format!("index {name} of table {table} was dropped before it was built");
            return Work::Ended(Err(CliError::Result { exit: exit::NOT_FOUND, message }));
        };
        match index.failure() {
            Some(failure) => Work::Ended(Err(failure.into())),
            None if index.state == "ready" => Work::Ended(Ok(())),
            None => Work::Goes(index_text(index, info.rows)),
        }
    };
    work::ended(context, table, still, look).await.map(drop)
}

fn done(changed: &CreatedTable, index: &str, did: &str, context: &Context) -> Result<(), CliError> {
    let CreatedTable { table, revision, .. } = changed;
    let row = vec![text(table), text(index), number(*revision)];
    let sentence = format!("{did} of table {table} (revision {revision})");
    context.done(&View::single(&["table", "index", "revision"], row).layout(Layout::Sentence(sentence)))
}

/// An index as text: `by_grade (grade, name) unique, building: 1000 of 5000 rows`.
pub(crate) fn index_text(index: &IndexInfo, rows: u64) -> String {
    let unique = if index.unique { " unique" } else { "" };
    let filter = index.filter.as_ref().map(|filter| format!(" where {filter}")).unwrap_or_default();
    escape(&format!("{} ({}){unique}{filter}, {}", index.name, index.columns.join(", "), state(index, rows)))
        .into_owned()
}

fn state(index: &IndexInfo, rows: u64) -> String {
    match (&index.error, index.rows_built) {
        (Some(why), _) => format!("failed: {why}"),
        (None, Some(built)) => format!("{}: {built} of {rows} rows", index.state),
        (None, None) => index.state.clone(),
    }
}
