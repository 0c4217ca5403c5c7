//! `ddb search`: shows the rows that pass all filters, as they arrive.

use super::export::warn_of_blobs;
use super::history::as_of;
use super::rows::show::{ambiguous_row_id, default_shape, has_row_id_column, printed_columns};
use super::sql_view::SqlView;
use crate::arguments::{Assertions, filters};
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Format, Highlighter, Layout, Printer, View, number, text};
use crate::rows::{JsonColumns, REVISION, ROW_ID, Shape};
use crate::terminal::Pages;
use ddb_client::{Client, Search, ViewRows};
use ddb_model::{ColumnType, Failure, Value, shell_word};
use ddb_protocol::Explain;

const AFTER: &str = "\
Filters (a row has to pass all of them):
  COLUMN=VALUE  COLUMN!=VALUE         equal, not equal
  COLUMN.gt=VALUE  .ge=  .lt=  .le=   above, at least, below, at most
  COLUMN.prefix=TEXT  .contains=TEXT  begins with, contains
  COLUMN.in=A,B,C                     equals one of them
  COLUMN.null=true|false              has no value, has one; no other filter
                                      passes rows without a value

Values are compared by the column's type. In a column of type any, numbers and
numeric texts compare as numbers, everything else as text. For .prefix and
.contains a timestamp is the text as it was written.

Examples:
  ddb search students
  ddb search students grade=A name=Ahmed --columns name,grade
  ddb search students age.ge=18 age.lt=30 --order grade,-age --limit 10
  ddb search students name.prefix=Ah grade.in=A,B email.null=false
  ddb search students grade=F --keys-only | ddb delete students - --yes
  ddb search students --match 'ahm*' grade=A --limit 10
  ddb search students -o jsonl --limit 10
  ddb search students name.prefix=Ah --explain";

/// Show the rows of a table that pass all filters.
#[derive(Debug, clap::Args)]
#[command(after_help = AFTER)]
pub(crate) struct Args {
    /// The table or view
    table: String,
    /// Filters that rows must pass: COLUMN=VALUE, COLUMN.gt=VALUE and so on (see below); row_id is the row id
    #[arg(value_name = "FILTER")]
    filters: Vec<String>,
    /// The same as FILTER, as in update and delete
    #[arg(long = "where", value_name = "FILTER")]
    wheres: Vec<String>,
    /// Only rows with all these words in their texts, the best first; "a b" is a phrase, and qui* a beginning
    #[arg(long = "match", value_name = "WORDS", allow_hyphen_values = true)]
    words: Option<String>,
    /// The columns to show, in this order; row_id is the row id, _revision the revision of the row's last change
    #[arg(long, value_name = "A,B", value_delimiter = ',', conflicts_with_all = ["count", "keys_only"])]
    columns: Vec<String>,
    /// Order by these columns, descending with a minus; nulls come last, equal rows are ordered by row id
    #[arg(long, value_name = "A,-B", allow_hyphen_values = true)]
    order: Option<String>,
    /// The most rows to show
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    limit: Option<u64>,
    /// Show only the number of rows
    #[arg(long, conflicts_with = "keys_only")]
    count: bool,
    /// Show only the row ids, one per line unless -o is given
    #[arg(long)]
    keys_only: bool,
    /// Show only how the rows are found: by point, range, index or scan, and how many are examined and returned
    #[arg(long, conflicts_with_all = ["count", "keys_only"])]
    explain: bool,
    #[command(flatten)]
    assertions: Assertions,
    /// Answer as of this moment of the past: a revision, a time, or a span back from now
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    at: Option<String>,
    /// Only the rows that are in this shard
    #[arg(long, value_name = "N")]
    shard: Option<u64>,
}

pub(crate) async fn run(mut args: Args, context: &Context) -> Result<(), CliError> {
    args.columns = printed_columns(&args.table, &args.columns, context).await?;
    let filters = filters(&[&args.filters[..], &args.wheres].concat(), context)?;
    let columns = args.columns.iter().filter(|name| ![ROW_ID, REVISION].contains(&name.as_str())).cloned().collect();
    args.order.as_deref().map_or(Ok(()), check_order)?;
    // The number of rows does not depend on their order.
    let order = args.order.clone().filter(|_| !args.count);
    let search = Search {
        table: args.table.clone(),
        filters,
        words: args.words.clone(),
        columns,
        order,
        limit: args.limit,
        explain: args.explain,
        count: args.count,
    };
    let is_limited = args.at.is_some() || args.shard.is_some() || args.words.is_some();
    let client = as_of(context.client()?.in_shard(args.shard), args.at.as_deref(), context).await?;
    let mut pages = client.search(&search);
    // The table's description has the number of its rows.
    let counts_all = args.count && search.filters.is_empty() && !is_limited;
    // Whether a view can answer the request that a table gets. It has no `row_id` but a column of that name.
    let suits_view = !(counts_all || args.explain || args.words.is_some() || args.limit == Some(0))
        && search.columns == args.columns;
    let view_rows = if suits_view { pages.view_rows().await.map_err(CliError::from) } else { Ok(None) };
    let found = match view_rows {
        Ok(Some(rows)) => show_view(rows, &args, context).await,
        Ok(None) if counts_all => count_all(&client, &args, context).await,
        Ok(None) => search_table(&client, &args, pages, context).await,
        Err(error) => Err(error),
    };
    args.assertions.check(match found {
        Err(error @ CliError::Client(_)) if !suits_view => {
            let view = SqlView::instead_of_table(&client, &args.table, error).await?;
            search_view(&view, &args, search, context).await
        }
        found => found,
    })
}

async fn search_table(
    client: &Client,
    args: &Args,
    mut pages: ddb_client::Pages<'_>,
    context: &Context,
) -> Result<u64, CliError> {
    let found = if args.explain {
        explain(pages, context).await?
    } else if args.count {
        show_count(args, pages.next().await?.map_or(0, |page| page.count), context)?
    } else if args.keys_only {
        Listing::new(context, Some(Shape::only(&[ROW_ID.into()])), true).run(client, args, pages).await?
    } else {
        let shape = (!args.columns.is_empty()).then(|| Shape::only(&args.columns));
        let found = Listing::new(context, shape, false).run(client, args, pages).await?;
        // Columns of the past are saved like this in order to import them again.
        let is_saved = matches!(context.format, Format::Jsonl | Format::Csv) && !args.columns.is_empty();
        if is_saved && args.at.is_some() && found > 0 {
            warn_of_blobs(client, (&args.table, context.format == Format::Jsonl), context).await;
        }
        found
    };
    if args.words.is_some() && found == 0 && !context.format.is_json() {
        note_ignored_columns(client, &args.table, context).await;
    }
    Ok(found)
}

/// Names the columns that may contain words, but that `--match` does not search.
async fn note_ignored_columns(client: &Client, table: &str, context: &Context) {
    let Ok(table) = client.schema_then(table).await else { return };
    let names_row = |name: &String| {
        table.id_column().is_some_and(|id| id.name == *name) || table.exact && table.primary_key.contains(name)
    };
    let ignored = table.columns.iter().filter(|column| match column.kind.for_commands() {
        ColumnType::Text | ColumnType::Any => names_row(&column.name),
        kind => matches!(kind, ColumnType::Json | ColumnType::Variant),
    });
    let names: Vec<&str> = ignored.map(|column| column.name.as_str()).collect();
    if table.fts5.is_none() && !names.is_empty() {
        context.note(&format!("--match ignores these columns: {}; try COLUMN.contains=TEXT", names.join(", ")));
    }
}

async fn search_view(view: &SqlView, args: &Args, search: Search, context: &Context) -> Result<u64, CliError> {
    if args.words.is_some() {
        return Err(usage(
            "--match is for tables",
            "search one of the view's tables, or make it the content of an FTS5 table",
        ));
    }
    if args.explain {
        return Err(usage("--explain is for tables", "for a view use: ddb sql --explain 'SELECT …'"));
    }
    // Nodes refuse a limit of 0.
    let limit = args.limit.map(|limit| limit.max(1));
    show_view(view.search(Search { columns: args.columns.clone(), limit, ..search }).await?, args, context).await
}

/// Prints the answer to the search of a view, and returns the number of rows.
async fn show_view(mut rows: ViewRows, args: &Args, context: &Context) -> Result<u64, CliError> {
    if !args.count {
        return Listing::new(context, None, args.keys_only).run_view(rows, args.limit != Some(0)).await;
    }
    let mut answer = Vec::new();
    while let Some(batch) = rows.next().await? {
        answer.extend(batch.into_iter().flatten());
    }
    let [Value::Int(count)] = answer[..] else {
        return Err(Failure::internal("the node's answer has no count").into());
    };
    show_count(args, count.unsigned_abs(), context)
}

/// Refuses an order in SQL syntax.
fn check_order(order: &str) -> Result<(), CliError> {
    let ours = |part: &str| {
        let mut words = part.split_whitespace();
        let (name, way) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        let falls = way.eq_ignore_ascii_case("desc") && !name.starts_with('-');
        format!("{}{name}", if falls { "-" } else { "" })
    };
    let has_way =
        |part: &str| part.rsplit_once(' ').is_some_and(|(_, way)| ["asc", "desc"].contains(&&*way.to_lowercase()));
    if !ddb_model::column_name::split_list(order).into_iter().any(|part| part != part.trim() || has_way(part)) {
        return Ok(());
    }
    let meant: Vec<String> = ddb_model::column_name::split_list(order).into_iter().map(ours).collect();
    Err(usage(
        format!("\"{order}\" is not a list of columns"),
        format!("write --order {}", meant.iter().map(|name| shell_word(name)).collect::<Vec<_>>().join(",")),
    ))
}

async fn count_all(client: &Client, args: &Args, context: &Context) -> Result<u64, CliError> {
    show_count(args, client.table(&args.table).await?.rows, context)
}

fn show_count(args: &Args, count: u64, context: &Context) -> Result<u64, CliError> {
    let count = count.min(args.limit.unwrap_or(u64::MAX));
    context.show(
        &View::single(&["table", "count"], vec![text(&args.table), number(count)])
            .layout(Layout::Value(count.to_string())),
    )?;
    Ok(count)
}

/// Shows how the rows are found, for all pages together.
async fn explain(mut pages: ddb_client::Pages<'_>, context: &Context) -> Result<u64, CliError> {
    let mut all: Option<Explain> = None;
    while let Some(page) = pages.next().await? {
        let Some(explain) = page.explain else { continue };
        let (examined, returned) = all.as_ref().map_or((0, 0), |all| (all.rows_examined, all.rows_returned));
        all = Some(Explain {
            rows_examined: explain.rows_examined + examined,
            rows_returned: explain.rows_returned + returned,
            ..explain
        });
    }
    // Missing only with a limit of 0, which needs no page.
    let Some(Explain { access, sorted, rows_examined, rows_returned }) = all else { return Ok(0) };
    let row = vec![text(access), Value::Bool(sorted), number(rows_examined), number(rows_returned)];
    context.show(&View::single(&["access", "sorted", "rows_examined", "rows_returned"], row))?;
    Ok(rows_returned)
}

/// Writes rows to stdout.
struct Listing<'a> {
    context: &'a Context,
    /// The columns to show; by default all of the table.
    shape: Option<Shape>,
    /// Whether people see plain values, one row per line.
    bare: bool,
    keys_only: bool,
    printer: Option<Printer>,
    json: Option<JsonColumns>,
    highlighter: Option<Highlighter>,
    found: u64,
    pages: Pages,
}

impl<'a> Listing<'a> {
    fn new(context: &'a Context, shape: Option<Shape>, keys_only: bool) -> Listing<'a> {
        let bare = keys_only && context.wants_plain_values();
        Listing {
            context,
            shape,
            bare,
            keys_only,
            printer: None,
            json: None,
            highlighter: None,
            found: 0,
            pages: context.pages().for_rows(context.format),
        }
    }

    /// Prints the rows of a search page by page, and returns their number.
    async fn run(mut self, client: &Client, args: &Args, mut pages: ddb_client::Pages<'_>) -> Result<u64, CliError> {
        self.highlighter =
            args.words.as_ref().and_then(|words| Highlighter::new(words, self.context.format, self.context.style));
        while let Some(page) = pages.next().await? {
            if page.rows.is_empty() {
                continue;
            }
            let shape = match self.shape.clone() {
                Some(shape) => shape,
                None if has_row_id_column(&page.rows) && !client.schema_then(&args.table).await?.has_name_columns() => {
                    return Err(ambiguous_row_id(&args.table));
                }
                None => self.shape.insert(default_shape(client, &args.table, &page.rows, self.context).await).clone(),
            };
            if self.json.is_none() && !self.bare {
                self.json = Some(JsonColumns::of(client, &args.table, self.context.format, &shape).await?);
            }
            let rows =
                page.rows.into_iter().map(|row| if self.keys_only { vec![row.id] } else { shape.flat(row) }).collect();
            self.print(&shape, rows)?;
        }
        let shape = match self.shape.take() {
            Some(shape) => shape,
            // Without a row, the columns are known only from the table.
            None => Shape::table(&client.schema_then(&args.table).await?),
        };
        self.end(&shape)
    }

    /// The same for the rows of a view, or only for its columns.
    async fn run_view(mut self, mut rows: ViewRows, wants_rows: bool) -> Result<u64, CliError> {
        let mut columns = rows.columns.clone();
        let mut id = None;
        if self.keys_only {
            let position = ["id", ROW_ID].iter().find_map(|id| columns.iter().position(|(name, _)| name == id));
            let position =
                position.ok_or_else(|| usage("the view has no column id or row_id", "write --columns NAME -o raw"))?;
            columns = vec![(ROW_ID.into(), columns[position].1)];
            id = Some(position);
        }
        let shape = Shape::only(&columns.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>());
        self.json = Some(JsonColumns::among(&columns, self.context.format));
        while wants_rows && let Some(mut batch) = rows.next().await? {
            if let Some(position) = id {
                batch = batch.into_iter().map(|mut row| vec![row.swap_remove(position)]).collect();
            }
            self.print(&shape, batch)?;
        }
        self.end(&shape)
    }

    fn print(&mut self, shape: &Shape, mut rows: Vec<Vec<Value>>) -> Result<(), CliError> {
        self.found += rows.len() as u64;
        if self.bare {
            let view = View { rows, layout: Layout::Bare, ..View::default() };
            return self.pages.write(&view.render(Format::Table, self.context.style));
        }
        self.json.iter().for_each(|json| json.quote(&mut rows));
        self.highlighter.iter().for_each(|highlighter| rows.iter_mut().for_each(|row| highlighter.mark(row)));
        let begun = self.begin(shape);
        let printed = self.printer.as_mut().map(|printer| printer.rows(rows)).unwrap_or_default();
        self.write(begun + &printed)
    }

    fn write(&mut self, printed: String) -> Result<(), CliError> {
        self.pages.write(&if self.highlighter.is_some() { Highlighter::paint(&printed) } else { printed })
    }

    /// The text before the first row.
    fn begin(&mut self, shape: &Shape) -> String {
        if self.printer.is_some() {
            return String::new();
        }
        let printer = Printer::new(self.context.format, self.context.style, shape.columns().to_vec());
        let head = printer.head();
        self.printer = Some(printer);
        head
    }

    fn end(mut self, shape: &Shape) -> Result<u64, CliError> {
        if self.bare {
            return self.pages.end().map(|()| self.found);
        }
        let head = self.begin(shape);
        let foot = self.printer.take().map(Printer::foot).unwrap_or_default();
        self.write(head + &foot)?;
        self.pages.end()?;
        self.context.counted(self.found);
        Ok(self.found)
    }
}
