//! `ddb user`: manages users with their rights and passwords.

use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::{Layout, View, text};
use crate::terminal::password;
use ddb_model::Value;
use ddb_protocol::{UserBody, UserInfo};

const EXAMPLES: &str = "\
The rights read, insert, write and schema apply to all tables, or to some:
write:orders,log_%. monitor, backup, archive and admin concern the cluster, and
as:staff means all rights of user staff. See also ddb help rights.

Examples:
  ddb user create sara admin
  ddb user create shop write:orders,carts read:products
  ddb user grant shop read:log_%
  ddb --local user password sara      replaces a lost password, on a node's machine";

/// Create users and change their rights
#[derive(Debug, clap::Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Command {
    /// Create a user; asks for the password twice
    #[command(after_help = "Examples:\n  ddb user create sara admin\n  ddb user create staff read --no-password")]
    Create {
        /// The user's name
        user: String,
        /// The rights of the user
        #[arg(value_name = "RIGHT")]
        rights: Vec<String>,
        /// Read the password from the first line of a file; - is stdin
        #[arg(long, value_name = "FILE")]
        password_file: Option<String>,
        /// Create the user without a password: nobody can log in, but others can get its rights with as:NAME
        #[arg(long, conflicts_with = "password_file")]
        no_password: bool,
    },
    /// List all users
    #[command(after_help = "Examples:\n  ddb user list")]
    List,
    /// Show one user
    #[command(after_help = "Examples:\n  ddb user show shop")]
    Show {
        /// The user's name
        user: String,
    },
    /// Give a user more rights
    #[command(after_help = "Examples:\n  ddb user grant shop write:returns")]
    Grant {
        /// The user's name
        user: String,
        /// The rights
        #[arg(value_name = "RIGHT", required = true)]
        rights: Vec<String>,
    },
    /// Revoke rights, as they were granted
    #[command(after_help = "Examples:\n  ddb user revoke shop write:returns")]
    Revoke {
        /// The user's name
        user: String,
        /// The rights
        #[arg(value_name = "RIGHT", required = true)]
        rights: Vec<String>,
    },
    /// Change a password, by default your own; this ends the logins made with the old one
    #[command(after_help = "Examples:\n  ddb user password\n  ddb --local user password sara")]
    Password {
        /// The user's name
        user: Option<String>,
        /// Read the password from the first line of a file; - is stdin
        #[arg(long, value_name = "FILE")]
        password_file: Option<String>,
    },
    /// Drop a user and all its tokens
    #[command(after_help = "Examples:\n  ddb user drop shop --yes")]
    Drop {
        /// The user's name
        user: String,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) async fn run(command: Command, context: &Context) -> Result<(), CliError> {
    let changed = async |user: &str, body: UserBody| {
        let user = context.client()?.change_user(user, &body).await?;
        context.done(&one(&user, format!("user \"{}\" has {}", user.name, rights(&user))))
    };
    match command {
        Command::Create { user, rights, password_file, no_password } => {
            create(context, &user, rights, password_file.as_deref(), no_password).await
        }
        Command::List => {
            let list = context.client()?.users().await?;
            context.show(&View::list(&COLUMNS, list.users.iter().map(row).collect()).json(&list))
        }
        Command::Show { user } => {
            let user = context.client()?.user(&user).await?;
            context.show(&View::single(&COLUMNS, row(&user)).json(&user))
        }
        Command::Grant { user, rights } => changed(&user, UserBody { grant: rights, ..UserBody::default() }).await,
        Command::Revoke { user, rights } => changed(&user, UserBody { revoke: rights, ..UserBody::default() }).await,
        Command::Password { user, password_file } => {
            let client = context.client()?;
            let user = match user {
                Some(user) => user,
                None => client.whoami().await?.user.ok_or_else(|| {
                    usage("you are not logged in, so a user name is required", "ddb user password NAME")
                })?,
            };
            let password = password::read(password_file.as_deref(), &user, true)?;
            let body = UserBody { password: Some(password), ..UserBody::default() };
            let user = context.client()?.change_user(&user, &body).await?;
            context.done(&one(&user, format!("user \"{}\" has a new password; earlier logins have ended", user.name)))
        }
        Command::Drop { user, yes } => {
            context.confirm(&format!("drop user \"{user}\" with all tokens"), yes)?;
            context.client()?.drop_user(&user).await?;
            let sentence = format!("user \"{user}\" is dropped");
            context.done(&View::single(&["user"], vec![text(&user)]).layout(Layout::Sentence(sentence)))
        }
    }
}

async fn create(
    context: &Context,
    name: &str,
    rights: Vec<String>,
    password_file: Option<&str>,
    no_password: bool,
) -> Result<(), CliError> {
    let password = if no_password { None } else { Some(password::read(password_file, name, true)?) };
    let client = context.client()?;
    let user = client.create_user(name, &UserBody { password, rights: Some(rights), ..UserBody::default() }).await?;
    context.done(&one(&user, format!("user \"{name}\" was created with {}", self::rights(&user))))?;
    if let Ok(who) = client.whoami().await
        && who.via == "open"
    {
        context.note("logins are not required yet: run ddb auth trial, then ddb auth on");
    }
    Ok(())
}

const COLUMNS: [&str; 3] = ["name", "rights", "password"];

fn row(user: &UserInfo) -> Vec<Value> {
    vec![text(&user.name), text(user.rights.join(" ")), Value::Bool(user.password)]
}

fn one(user: &UserInfo, sentence: String) -> View {
    View::single(&COLUMNS, row(user)).layout(Layout::Sentence(sentence)).json(user)
}

fn rights(user: &UserInfo) -> String {
    if user.rights.is_empty() { "no rights yet".into() } else { format!("the rights {}", user.rights.join(" ")) }
}
