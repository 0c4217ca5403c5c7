//! `ddb token`: manages tokens for programs.

use crate::arguments::resolve_local;
use crate::context::Context;
use crate::error::CliError;
use crate::print::{Format, Layout, View, text};
use crate::terminal::output;
use ddb_model::Value;
use ddb_protocol::{CreatedToken, TokenBody, TokenInfo, digest_text};
use ddb_secrets::{digest_of, new_token};

const EXAMPLES: &str = "\
A token has at most the rights of its user, and expires after 90 days unless
--expires is given. Pass it to programs as DDB_TOKEN, or with --token-file.

Examples:
  ddb token create ci write:builds
  ddb token create backup backup --expires never
  ddb token list
  ddb token revoke ci";

/// Create and revoke tokens for programs
#[derive(Debug, clap::Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Command {
    /// Create a token and print it; it is not shown again
    #[command(
        after_help = "Examples:\n  ddb token create ci write:builds\n  ddb token create cron as:sara --expires 12h"
    )]
    Create {
        /// Its name
        token: String,
        /// The rights of the token, within those of its user; as:NAME means all rights of a user
        #[arg(value_name = "RIGHT", required = true)]
        rights: Vec<String>,
        /// The owner [default: you]
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        /// When it expires: 12h, 90d, 2027-01-01T00:00:00Z or never [default: 90d]
        #[arg(long, value_name = "TIME")]
        expires: Option<String>,
    },
    /// List your tokens
    #[command(after_help = "Examples:\n  ddb token list\n  ddb token list --all")]
    List {
        /// List the tokens of all users, and logins
        #[arg(long)]
        all: bool,
    },
    /// Revoke a token
    #[command(after_help = "Examples:\n  ddb token revoke ci\n  ddb token revoke ci --user shop")]
    Revoke {
        /// Its name
        token: String,
        /// The owner [default: you]
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
    },
}

pub(crate) async fn run(command: Command, context: &Context) -> Result<(), CliError> {
    let client = context.client()?;
    match command {
        Command::Create { token: name, rights, user, expires } => {
            let expires = expires.as_deref().map(resolve_local).transpose()?;
            // The secret is created here and never sent, so the request can be repeated.
            let token = new_token(rand::random());
            let sha256 = Some(digest_text(&digest_of(&token)));
            let made = client.create_token(&TokenBody { name, rights, user, expires, sha256 }).await?;
            let made = CreatedToken { token: Some(token.clone()), ..made };
            if context.format == Format::Table {
                // Only the token goes to stdout, so that a script can capture it.
                output::result(&format!("{token}\n"))?;
                let until = made.expires.as_ref().map_or("until it is revoked".into(), |end| format!("until {end}"));
                context.note(&format!("token \"{}\" is valid {until}; it is not shown again", made.name));
                return Ok(());
            }
            let expires = made.expires.as_ref().map_or(Value::Null, text);
            let row = vec![text(&made.name), text(&token), expires];
            context.show(&View::single(&["name", "token", "expires"], row).json(&made))
        }
        Command::List { all } => {
            let list = client.tokens(all).await?;
            let columns = ["name", "user", "rights", "expires", "login"];
            context.show(&View::list(&columns, list.tokens.iter().map(row).collect()).json(&list))
        }
        Command::Revoke { token, user } => {
            client.revoke_token(&token, user.as_deref()).await?;
            let sentence = format!("token \"{token}\" is revoked");
            context.done(&View::single(&["token"], vec![text(&token)]).layout(Layout::Sentence(sentence)))
        }
    }
}

fn row(token: &TokenInfo) -> Vec<Value> {
    let expires = token.expires.as_ref().map_or(Value::Null, text);
    vec![text(&token.name), text(&token.user), text(token.rights.join(" ")), expires, Value::Bool(token.login)]
}
