//! `ddb upgrade`: shows the state of an upgrade, and finishes it.

use std::time::Duration;

use crate::context::Context;
use crate::error::CliError;
use crate::print::{Layout, View, number, plural, text};
use ddb_model::{Upgrade, UpgradeNode, Value, instant};

pub(crate) const EXAMPLES: &str = "\
A cluster uses one edition of its rules. New programs keep using the current
edition until the upgrade is finished; until then each node can go back to its
old release.

Examples:
  ddb upgrade
  ddb upgrade finish --yes";

const FINISH_EXAMPLES: &str = "\
Afterwards no node can go back to a release that does not know the new edition.
The default --timeout is 60s.

Examples:
  ddb upgrade finish --yes
  ddb upgrade finish --without 3 --yes";

/// The default timeout of `finish`.
const FINISH_TIMEOUT: Duration = Duration::from_secs(60);

/// Show what is left to do for an upgrade, or finish it
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Switch the cluster to the newest edition that its nodes know
    #[command(after_help = FINISH_EXAMPLES)]
    Finish {
        /// Nodes that are down and may be left behind; they are refused until they run a new release
        #[arg(long, value_name = "ID", value_delimiter = ',')]
        without: Vec<u64>,
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let client = context.client()?;
    let Some(Command::Finish { without, yes }) = args.command else {
        return context.show(&view(&client.upgrade().await?));
    };
    let (known, version) = (client.upgrade().await?, client.version().await?);
    context.note(&last_backup(&known, version.time_ms));
    context.confirm("finish the upgrade, after which no node can go back to its old release", yes)?;
    let upgrade = context.client_for(FINISH_TIMEOUT)?.finish_upgrade(&without).await?;
    let sentence = format!("the cluster uses edition {}", upgrade.edition);
    context.done(
        &View::single(&["edition"], vec![number(u64::from(upgrade.edition))])
            .layout(Layout::Sentence(sentence))
            .json(&upgrade),
    )
}

fn view(upgrade: &Upgrade) -> View {
    let row = |node: &UpgradeNode| {
        let known = |known: &Vec<u32>| text(known.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "));
        let release = node.release.as_ref().map_or(Value::Null, text);
        vec![number(node.id), Value::Bool(node.up), release, node.editions.as_ref().map_or(Value::Null, known)]
    };
    let rows = upgrade.nodes.iter().map(row).collect();
    View::list(&["id", "up", "release", "editions"], rows).layout(Layout::Titled(title(upgrade))).json(upgrade)
}

/// The age of the last backup, by the clock of a node.
fn last_backup(upgrade: &Upgrade, now_ms: Option<u64>) -> String {
    let Some(time) = &upgrade.last_backup else {
        return "no node knows of a backup; ddb backup --all-databases DIR makes one".into();
    };
    let age = instant(time).zip(now_ms).map(|(then, now)| (i128::from(now) - then / 1_000_000).max(0) / 60_000);
    let age = age.map_or(String::new(), |minutes| match minutes as u64 {
        minutes @ ..120 => format!(", {} ago", plural(minutes, "minute")),
        minutes @ ..2880 => format!(", {} ago", plural(minutes / 60, "hour")),
        minutes => format!(", {} ago", plural(minutes / 1440, "day")),
    });
    format!("the last backup was made at {time}{age}")
}

fn title(upgrade: &Upgrade) -> String {
    let mut title = format!("the cluster uses edition {}", upgrade.edition);
    let Some(next) = upgrade.next else { return title + ", the newest that its nodes know" };
    // An older node does not know what the edition brings.
    title.push_str(&match upgrade.brings.is_empty() {
        true => format!("; the next is {next}"),
        false => format!("; with edition {next} begins:"),
    });
    upgrade.brings.iter().for_each(|brought| title.push_str(&format!("\n  - {brought}")));
    title.push_str("\nto do:");
    upgrade.todo.iter().for_each(|todo| title.push_str(&format!("\n  - {todo}")));
    title
}
