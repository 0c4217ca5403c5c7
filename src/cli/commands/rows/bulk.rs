//! `--where` of update and delete: the same change to all rows that pass the filters.

use std::time::Duration;

use super::show::{default_shape, show_rows};
use super::take::take;
use crate::arguments::values::file;
use crate::arguments::{duration, filters};
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View, number, plural, text};
use crate::rows::ROW_ID;
use ddb_client::{ChangeRows, Client, Search};
use ddb_model::Change;
use ddb_protocol::Changed;

/// The timeout of the whole change, unless one is given.
pub(super) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);

/// How many rows a dry run shows.
const ROWS_SHOWN: u64 = 10;

/// The selection of rows, instead of a row id.
#[derive(Debug, clap::Args)]
pub(crate) struct RowSelector {
    /// All rows that pass this filter; they have to pass all if there are several (ddb help filters)
    #[arg(long = "where", value_name = "FILTER", conflicts_with_all = ["all", "if_revision", "conditions"])]
    filters: Vec<String>,
    /// All rows of the table
    #[arg(long, conflicts_with_all = ["if_revision", "conditions"])]
    all: bool,
    /// With --where or --all: only the first N rows, which are printed; exit code 4 if there is none. Needs no --yes
    #[arg(long, value_name = "N", conflicts_with_all = ["if_revision", "conditions"])]
    limit: Option<u64>,
    /// With --limit: by which columns the rows are ordered, as in created,-priority; else by row id
    #[arg(long, value_name = "COLUMNS", requires = "limit", allow_hyphen_values = true)]
    order: Option<String>,
    /// With --limit: wait this long for a row, instead of exiting with 4 at once; --timeout then applies to each request
    #[arg(long, value_name = "TIME", requires = "limit", conflicts_with = "dry_run", value_parser = duration)]
    wait: Option<Duration>,
    /// With --limit: print only the ids of the rows, one per line unless -o is given
    #[arg(long, requires = "limit", conflicts_with = "returning")]
    keys_only: bool,
    /// Print these columns of the changed row, as get --columns does; for many rows it needs --limit
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    pub(crate) returning: Vec<String>,
    /// With --where or --all: show how many rows it would be, and the first ten, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// With --where or --all: only the rows that are in this shard
    #[arg(long, value_name = "N", conflicts_with = "wait")]
    shard: Option<u64>,
    /// Do not ask
    #[arg(long)]
    yes: bool,
}

impl RowSelector {
    /// Whether rows are selected by filters and not by id.
    pub(crate) fn is_given(&self) -> bool {
        self.all || !self.filters.is_empty()
    }

    /// Whether the change is confirmed already.
    pub(crate) fn yes(&self) -> bool {
        self.yes
    }

    /// Refuses a dry run of a change of single rows.
    pub(crate) fn check_single(&self) -> Result<(), CliError> {
        let given = [("--dry-run", self.dry_run), ("--limit", self.limit.is_some()), ("--shard", self.shard.is_some())];
        if let Some((option, _)) = given.into_iter().find(|(_, is_given)| *is_given) {
            Err(usage(format!("{option} goes with --where or --all"), "name the rows by --where"))
        } else {
            Ok(())
        }
    }

    /// Spends a part of `--wait` on an outage if one of the `values` names a file, which is read by the type of its
    /// column.
    pub(crate) async fn wait_for_schema(
        self,
        table: &str,
        values: &[String],
        context: &Context,
    ) -> Result<Self, CliError> {
        let Some(wait) = self.wait.filter(|_| values.iter().any(|word| file(word).is_some())) else { return Ok(self) };
        let began = std::time::Instant::now();
        // The next request reports an error.
        let _ = context.client()?.until(wait).schema(table).await;
        Ok(Self { wait: Some(wait.saturating_sub(Duration::from_secs(began.elapsed().as_secs()))), ..self })
    }

    /// Takes the first rows, and shows them as `ddb get` does.
    async fn take(&self, client: &Client, rows: &ChangeRows, limit: u64, context: &Context) -> Result<(), CliError> {
        let taken = take(client, rows, (self.order.as_deref(), limit), self.wait, &self.returning, context).await?;
        if self.keys_only {
            return context.show_keys(ROW_ID, taken.into_iter().map(|row| row.id));
        }
        show_rows(&context.client()?, &rows.table, taken, &self.returning, limit == 1, context).await
    }

    /// Whether nothing is written.
    pub(crate) fn is_dry_run(&self) -> bool {
        self.dry_run
    }

    /// Makes the change after it was confirmed.
    pub(crate) async fn change(self, table: &str, change: Change, context: &Context) -> Result<(), CliError> {
        let filters = filters(&self.filters, context)?;
        let (verb, done) = match &change {
            Change::Update(_) => ("update", "updated"),
            Change::Delete => ("delete", "deleted"),
        };
        if let Some(limit) = self.limit {
            let rows = ChangeRows { table: table.into(), filters, change, dry_run: self.dry_run };
            let client = if self.wait.is_some() { context.lasting_client()? } else { context.client()? };
            let write = async |client: &Client| self.take(client, &rows, limit, context).await;
            return context
                .confirming_misfits(&client.in_shard(self.shard).refusing_generated(), self.yes, write)
                .await;
        }
        if !self.returning.is_empty() {
            return Err(usage(
                "--returning needs a row id or --limit",
                "for more rows: ddb sql --write '… RETURNING …'",
            ));
        }
        if !self.yes && !self.dry_run {
            context.check_confirmable(&format!("{verb} rows of {table}"))?;
        }
        let rows = ChangeRows { table: table.into(), filters, change, dry_run: true };
        let client = context.client_for(DEFAULT_TIMEOUT)?.in_shard(self.shard).refusing_generated();
        if self.dry_run {
            return show_dry_run(&client, rows, verb, context).await;
        }
        if !context.is_confirmed(self.yes) {
            let Changed { rows: count, .. } = client.change_rows(&rows).await?;
            context.confirm(&format!("{verb} {} of {table}", plural(count, "row")), self.yes)?;
        }
        // Created after the confirmation, which may have taken time.
        let changed = context
            .client_for(DEFAULT_TIMEOUT)?
            .in_shard(self.shard)
            .refusing_generated()
            .change_rows(&ChangeRows { dry_run: false, ..rows })
            .await?;
        let Changed { rows, transactions, revision, .. } = changed;
        let (rows, parts) = (plural(rows, "row"), plural(transactions, "transaction"));
        let sentence = format!("{done} {rows} of {table} (in {parts}, revision {revision})");
        context.done(&result_view(&changed).layout(Layout::Sentence(sentence)))
    }
}

/// Counts the rows, and shows people the first of them.
async fn show_dry_run(client: &Client, rows: ChangeRows, verb: &str, context: &Context) -> Result<(), CliError> {
    let changed = client.change_rows(&rows).await?;
    let (table, filters) = (rows.table, rows.filters);
    let sentence = format!("it would {verb} {} of {table}; nothing was written", plural(changed.rows, "row"));
    let search = Search { table, filters, limit: Some(ROWS_SHOWN), ..Search::default() };
    // The dry run has warned about the filters already.
    let first =
        if context.format.is_json() { None } else { client.clone().warning(|_| ()).search(&search).next().await? };
    let first = first.map(|page| page.rows).unwrap_or_default();
    if first.is_empty() {
        return context.show(&result_view(&changed).layout(Layout::Sentence(sentence)));
    }
    let shape = default_shape(client, &search.table, &first[..1], context).await;
    let view = View {
        columns: shape.columns().to_vec(),
        rows: first.into_iter().map(|row| shape.flat(row)).collect(),
        ..View::default()
    };
    context.note(&sentence);
    context.show(&view)
}

fn result_view(changed: &Changed) -> View {
    let Changed { table, rows, transactions, revision } = changed;
    let columns = ["table", "rows", "transactions", "revision"];
    View::single(&columns, vec![text(table), number(*rows), number(*transactions), number(*revision)])
}
