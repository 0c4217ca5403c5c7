//! `ddb context`: gives clusters names, and chooses the one for a terminal.

use std::path::{Path, PathBuf};

use crate::arguments::Global;
use crate::connect::choose_database::DatabaseChoice;
use crate::connect::{SavedContext, SavedContexts, parse_endpoints};
use crate::context::Context;
use crate::error::{CliError, exit, unreadable, usage};
use crate::print::{Layout, View, text};
use ddb_model::{Value, excerpt};

const EXAMPLES: &str = "\
A context is a name for the nodes of a cluster, with its certificates and token.
Without a token of its own it uses the login of its nodes. Scripts name it with
--context or DDB_CONTEXT; the one of ddb context use only counts on a terminal,
and only without ./config.json.

Examples:
  ddb context add prod -e https://db1:8080,https://db2:8080 --read-only
  ddb context list
  ddb --context prod search students
  ddb context use prod";

const ADD_EXAMPLES: &str = "\
It takes the nodes from -e, and keeps --database, --ca and --token-file if they
are given. Variables are not kept.

Examples:
  ddb context add staging -e http://127.0.0.1:8080
  ddb context add prod -e https://db1:8080 --ca cluster.crt --token-file prod.token";

/// The longest name of a context.
const MAX_NAME_BYTES: usize = 63;

/// Name clusters, and switch between them.
#[derive(Debug, clap::Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Command {
    /// Save the nodes of -e under a name
    #[command(after_help = ADD_EXAMPLES)]
    Add {
        /// The name of the context
        name: String,
        /// Refuse every change that is made through it, with exit code 9
        #[arg(long)]
        read_only: bool,
    },
    /// List the saved contexts
    #[command(after_help = "Examples:\n  ddb context list\n  ddb context list -o json")]
    List,
    /// Use a context for the commands typed on a terminal
    #[command(after_help = "Examples:\n  ddb context use staging")]
    Use {
        /// The name of the context
        #[arg(value_name = "NAME")]
        saved: String,
    },
    /// Stop using the context of ddb context use
    #[command(after_help = "Examples:\n  ddb context unset")]
    Unset,
    /// Remove a context; its login stays
    #[command(after_help = "Examples:\n  ddb context remove staging")]
    Remove {
        /// The name of the context
        #[arg(value_name = "NAME")]
        saved: String,
    },
}

pub(crate) fn run(command: Command, global: &Global, context: &Context) -> Result<(), CliError> {
    let (name, sentence) = match command {
        Command::List => return context.show(&list(&SavedContexts::load()?)),
        Command::Add { name, read_only } => {
            add(new_context(&name, read_only, global)?)?;
            (text(&name), format!("added context {name}"))
        }
        Command::Use { saved } => {
            SavedContexts::update(|all| {
                all.current = Some(all.get(&saved)?.name.clone());
                Ok(())
            })?;
            if let Some(other) = overriding(global) {
                context.warn(&format!("here {other} names the cluster, and takes precedence"));
            }
            (text(&saved), format!("commands on a terminal now use context {saved}"))
        }
        Command::Unset => {
            let current = SavedContexts::update(|all| Ok(all.current.take()))?;
            (current.map_or(Value::Null, text), "no context is in use".into())
        }
        Command::Remove { saved } => {
            SavedContexts::update(|all| {
                all.get(&saved)?;
                all.contexts.retain(|own| own.name != saved);
                all.current.take_if(|current| *current == saved);
                Ok(())
            })?;
            (text(&saved), format!("removed context {saved}"))
        }
    };
    context.done(&View::single(&["context"], vec![name]).layout(Layout::Sentence(sentence)))
}

/// What keeps the context of `use` from counting in this directory and environment.
fn overriding(global: &Global) -> Option<&'static str> {
    let all = [
        ("DDB_LOCAL", global.local),
        ("DDB_ENDPOINTS", !global.endpoints.is_empty()),
        ("DDB_CONTEXT", global.context.is_some()),
        ("DDB_CONFIG", global.config.is_some()),
        ("./config.json", Path::new("config.json").exists()),
    ];
    all.into_iter().find(|(_, is_set)| *is_set).map(|(name, _)| name)
}

/// The context that the command line describes.
fn new_context(name: &str, read_only: bool, global: &Global) -> Result<SavedContext, CliError> {
    let is_valid = name.len() <= MAX_NAME_BYTES
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    if !is_valid {
        let hint = format!("use up to {MAX_NAME_BYTES} letters, digits, dots, dashes and underscores");
        return Err(usage(format!("\"{}\" is not a context name", excerpt(name, 80)), hint));
    }
    let endpoints = parse_endpoints(if global.explicit.endpoints { &global.endpoints } else { &[] })?;
    if endpoints.is_empty() {
        return Err(usage("a context requires its nodes", format!("ddb context add {name} -e http://host:port")));
    }
    // The context is used in other directories.
    let absolute = |path: &Path| -> Result<PathBuf, CliError> {
        let found = std::fs::metadata(path).and_then(|_| std::path::absolute(path));
        found.map_err(|error| unreadable(&path.display().to_string(), &error))
    };
    let ca = match global.ca.as_ref().filter(|_| global.explicit.ca) {
        Some(file) if !file.contains("-----BEGIN") => Some(absolute(Path::new(file))?.display().to_string()),
        text => text.cloned(),
    };
    let token_file = global.token_file.as_deref().filter(|_| global.explicit.token_file).map(absolute).transpose()?;
    let typed = global.database.clone().filter(|_| global.explicit.database);
    let database = typed.map_or(DatabaseChoice::Nothing, DatabaseChoice::Option).select(&endpoints)?;
    let endpoints = endpoints.iter().map(|node| node.with_database(database.as_deref()).to_string()).collect();
    Ok(SavedContext { name: name.into(), endpoints, ca, token_file, read_only, insecure: global.explicit.insecure })
}

/// Saves a context. Adding the same one again succeeds, so that a setup script can run twice.
fn add(new: SavedContext) -> Result<(), CliError> {
    SavedContexts::update(|all| match all.contexts.binary_search_by(|own| own.name.cmp(&new.name)) {
        Ok(at) if all.contexts[at] == new => Ok(()),
        Ok(_) => {
            let message = format!("context \"{0}\" already exists; ddb context remove {0} removes it", new.name);
            Err(CliError::Result { exit: exit::CONFLICT, message })
        }
        Err(at) => {
            all.contexts.insert(at, new);
            Ok(())
        }
    })
}

fn list(all: &SavedContexts) -> View {
    let is_current = |context: &SavedContext| all.current.as_ref() == Some(&context.name);
    let row = |own: &SavedContext| {
        vec![text(&own.name), Value::Bool(is_current(own)), text(own.endpoints.join(",")), Value::Bool(own.read_only)]
    };
    let object = |own: &SavedContext| {
        let mut object = serde_json::json!(own);
        object["current"] = is_current(own).into();
        object
    };
    let view = View::list(&["name", "current", "endpoints", "read_only"], all.contexts.iter().map(row).collect());
    view.json(&all.contexts.iter().map(object).collect::<Vec<_>>())
}
