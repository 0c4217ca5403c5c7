//! `ddb dump`: writes tables as SQL.

use std::time::Duration;

use super::all_databases::check_nothing_left_out;
use crate::context::Context;
use crate::error::CliError;
use crate::print::escape;
use crate::terminal::output;
use ddb_sql::Dump;

/// How long the node may send nothing, unless a timeout is given.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

const EXAMPLES: &str = "\
A dump has the tables of one revision with their rows, constraints, indexes,
triggers, views and expiry, but no users. Both sqlite3 and ddb import --all
load it, though sqlite3 refuses vector indexes. Only a complete one ends with
COMMIT. --timeout limits how long the transfer may make no progress; here it is
30s unless you set it. If the cluster has named databases, choose with
--database or --table. Otherwise default is written, and the exit code is 2.

Examples:
  ddb dump > school.sql
  ddb dump --schema-only
  ddb dump --table students,courses | sqlite3 school.db
  ddb dump | ddb --context staging import --all -";

/// Write tables with their constraints and views as SQL.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Only these tables, separated by commas
    #[arg(long, value_name = "TABLE", value_delimiter = ',')]
    table: Vec<String>,
    /// Leave out the rows
    #[arg(long)]
    schema_only: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let client = context.client_for(STALL_TIMEOUT)?;
    let mut dump = client.dump(&args.table, args.schema_only).await?;
    // A piece may end within a character, so a terminal gets whole lines. A dump ends with one.
    let mut line = Vec::new();
    let mut remark = RemarkFinder::default();
    while let Some(piece) = dump.next().await? {
        remark.read(&piece);
        if !context.style.terminal {
            output::result_bytes(&piece)?;
            continue;
        }
        for part in piece.split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(part);
            if let Some(text) = line.strip_suffix(b"\n") {
                output::result(&format!("{}\n", escape(&String::from_utf8_lossy(text))))?;
                line.clear();
            }
        }
    }
    check_nothing_left_out(&args.table, "-", "ddb backup --all-databases", &client, context).await?;
    if remark.is_found {
        context.warn(
            "sqlite3 will refuse the CREATE INDEX of each vector index, and load the rest; libSQL loads all of it",
        );
    }
    Ok(())
}

/// Looks for the line that precedes a vector index, which may lie across pieces.
#[derive(Default)]
struct RemarkFinder {
    /// The last bytes so far.
    window: Vec<u8>,
    is_found: bool,
}

impl RemarkFinder {
    fn read(&mut self, piece: &[u8]) {
        let remark = Dump::VECTOR_INDEX_REMARK.as_bytes();
        self.window.extend_from_slice(piece);
        self.is_found |= memchr::memmem::find(&self.window, remark).is_some();
        self.window.drain(..self.window.len().saturating_sub(remark.len()));
    }
}
