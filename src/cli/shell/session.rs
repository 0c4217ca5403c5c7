//! A shell session: the options of its statements, its connections, and running a statement.

use std::rc::Rc;
use std::time::Instant;

use ddb_model::{SqlContext, TableKind};
use tokio::runtime::Runtime;

use super::statement::{Statement, first_word};
use crate::arguments::{ClientCommand, Command, Global, Options, parse};
use crate::context::{Context, Pool};
use crate::error::{CliError, exit, usage};
use crate::process::signals::Interrupts;
use crate::run::{ask, local, report_usage_error};
use crate::terminal::output;
use crate::transaction::{OwnedTransaction, Transaction, check_allowed};
use ddb_sql::{Control, Setting, each_statement};

/// What happens after a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum After {
    /// The session continues; contains the exit code of the statement.
    Goes(u8),
    /// The session ends.
    Ends,
}

/// A session: the state shared by its statements.
pub(crate) struct Session {
    /// The options of statements that do not set their own.
    pub(super) options: Options,
    /// Whether to print the duration of each statement.
    pub(super) timing: bool,
    /// Whether scripts continue after a failure.
    pub(super) keep_going: bool,
    /// How many files that `\i` has included are running.
    pub(super) include_depth: usize,
    /// The transaction that `BEGIN;` has opened.
    pub(super) owned: Option<OwnedTransaction>,
    /// The transaction of the `ddb txn` that runs the shell.
    pub(super) inherited: Option<Rc<Transaction>>,
    /// Whether SQL may drop tables and change all of their rows without asking.
    yes: bool,
    /// What its PRAGMAs have set.
    settings: SqlContext,
    /// The kind of new tables, if an option or a PRAGMA has chosen one.
    table_kind: Option<TableKind>,
    /// The connections, kept between statements.
    pool: Pool,
    runtime: Runtime,
    /// Whether the session may last long.
    lasting: bool,
    /// Cancels a running statement, in an interactive session.
    interrupts: Option<Interrupts>,
}

impl Session {
    /// A session with these options, which may be `lasting`. Without `interrupts`, a signal ends the program.
    ///
    /// # Errors
    /// The asynchronous runtime could not be created.
    pub(crate) fn new(
        global: &Global,
        yes: bool,
        table_kind: Option<TableKind>,
        interrupts: Option<Interrupts>,
        lasting: bool,
    ) -> Result<Session, CliError> {
        let runtime = crate::process::runtime::for_client(true).map_err(CliError::Runtime)?;
        let options = Options::of(global);
        let (timing, keep_going, include_depth, pool) = Default::default();
        Ok(Session {
            options,
            timing,
            keep_going,
            include_depth,
            owned: None,
            inherited: Transaction::inherited(),
            yes,
            settings: SqlContext::default(),
            table_kind,
            pool,
            runtime,
            lasting,
            interrupts,
        })
    }

    /// Runs a statement and prints its result.
    pub(super) fn run(&mut self, statement: Statement) -> After {
        let began = Instant::now();
        let after = match statement {
            Statement::Meta(words) => return self.meta(&words),
            Statement::Command(words) => self.words(words),
            Statement::Transaction(text) => self.run_transaction(&text),
            Statement::Sql(query) => {
                let control = parse_control(&query);
                let after = control.as_ref().and_then(|control| self.control(control));
                after.unwrap_or_else(|| After::Goes(self.sql(query, control.as_ref())))
            }
        };
        if self.timing && matches!(after, After::Goes(_)) {
            output::remark(&format!("Time: {:.1} ms\n", began.elapsed().as_secs_f64() * 1e3));
        }
        after
    }

    /// Runs SQL. Each statement is a request of its own, but settings hold for all that follow.
    fn sql(&mut self, query: String, control: Option<&Control>) -> u8 {
        let in_transaction = self.owned.is_some() || self.inherited.is_some();
        match control {
            Some(Control::Pragma(Setting::ForeignKeys, Some(_))) if self.owned.is_some() => {
                self.context().warn("PRAGMA foreign_keys has no effect within a transaction; set it before BEGIN;");
                return exit::DONE;
            }
            // It ends with the transaction, which keeps it.
            Some(Control::Pragma(Setting::DeferForeignKeys, Some(1))) if in_transaction => {}
            Some(&Control::Pragma(setting, Some(value))) => {
                self.apply_pragma(setting, value);
                if !in_transaction || setting == Setting::ForeignKeys {
                    return exit::DONE;
                }
            }
            _ => {}
        }
        let begins = ["begin", "start"].contains(&first_word(&query).as_str());
        let writes = control.is_none() && !Control::is_select(&query);
        let query = if self.settings.key_mode.is_off && (begins || writes) {
            format!("PRAGMA foreign_keys = OFF; {query}")
        } else {
            query
        };
        let words = ["sql", "--write"].into_iter().chain(self.yes.then_some("--yes")).chain(["--", &query]);
        let code = self.command(&words.map(String::from).collect::<Vec<_>>());
        // Those of a whole transaction outlast it, unless they concern its keys, or are those of a dump.
        let settings_last = code == exit::DONE && !ddb_sql::is_dump(&query);
        for control in each_statement(&query).take_while(|_| settings_last).filter_map(parse_control) {
            if let Control::Pragma(setting, Some(value)) = control
                && !matches!(setting, Setting::ForeignKeys | Setting::DeferForeignKeys)
            {
                self.apply_pragma(setting, value);
            }
        }
        code
    }

    fn apply_pragma(&mut self, setting: Setting, value: u32) {
        setting.set(&mut self.settings, value);
        if setting == Setting::SqliteTypes {
            self.table_kind = Some(self.settings.table_kind);
        }
    }

    pub(super) fn words(&mut self, mut words: Vec<String>) -> After {
        // A command pasted from a hint or a page.
        if words.first().is_some_and(|word| word == "ddb") {
            words.remove(0);
        }
        match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
            [] => After::Goes(exit::DONE),
            ["exit" | "quit"] => After::Ends,
            ["help"] => self.meta(&["?".into()]),
            _ => After::Goes(self.command(&words)),
        }
    }

    /// Runs a command and returns its exit code. If the login has ended, an interactive session asks for the password
    /// and runs the command again.
    fn command(&self, words: &[String]) -> u8 {
        let (code, login_ended) = self.once(words);
        if !login_ended || self.interrupts.is_none() || self.once(&["login".into()]).0 != exit::DONE {
            return code;
        }
        // Its client has the old login.
        self.pool.take();
        self.once(words).0
    }

    /// Runs a command; returns its exit code, and whether it was refused because the stored login has ended.
    fn once(&self, words: &[String]) -> (u8, bool) {
        let words = self.options.prepend_to(words);
        let cli = match parse(std::iter::once("ddb".to_string()).chain(words.iter().cloned())) {
            Ok(cli) => cli,
            Err(error) => return (report_usage_error(&error, &words, None), false),
        };
        let mut context = self.context_with(&cli.global);
        context.in_script = self.interrupts.is_none();
        if let Err(error) = check_allowed(&cli.command, &context) {
            return (self.exit_code(Err(error), &context), false);
        }
        if self.settings.key_mode.is_off && changes_rows(&cli.command) {
            let error = usage(
                "a command cannot write while foreign_keys is off, as it would run the actions of the keys",
                "write it in SQL, or first run: PRAGMA foreign_keys = ON;",
            );
            return (self.exit_code(Err(error), &context), false);
        }
        let result = match cli.command {
            Command::Client(command) => self.wait(ask(command, &context)),
            Command::Shell(_) => Err(usage("this is the shell already", "leave it with \\q")),
            Command::Serve(_) | Command::Demo(_) => {
                Err(usage("nodes are not started from within the shell", "run it in another terminal"))
            }
            Command::Proxy(_) => Err(usage("the proxy cannot run within the shell", "run it in another terminal")),
            Command::Lock(_) => {
                Err(usage("commands are not locked from within the shell", "run: ddb lock NAME -- ddb shell"))
            }
            _ => local(cli, &context),
        };
        let login_ended = matches!(&result, Err(error) if error.wants_login()) && context.has_stored_login();
        (self.exit_code(result, &context), login_ended && context.transaction.is_none())
    }

    /// Waits for a statement unless it is interrupted.
    pub(super) fn wait<T>(&self, statement: impl Future<Output = Result<T, CliError>>) -> Result<T, CliError> {
        let Some(interrupts) = &self.interrupts else { return self.runtime.block_on(statement) };
        let _running = interrupts.begin();
        self.runtime.block_on(async {
            tokio::select! {
                            result = statement => result,
                            () = interrupts.heard() => {
                                output::remark("\n");
                                let message = match &self.owned {
            Some(owner) if owner.transaction.is_lost() => "interrupted; the transaction is lost".into(),
            _ => "interrupted; the request may still take effect".into(),
            };
                                Err(CliError::Result { exit: exit::INTERRUPTED, message })
                            }
                        }
        })
    }

    fn exit_code(&self, result: Result<(), CliError>, context: &Context) -> u8 {
        match result {
            Ok(()) => exit::DONE,
            Err(error) => {
                context.print_error(&error);
                error.exit()
            }
        }
    }

    /// Prints an error of the shell itself and returns its exit code.
    pub(super) fn refuse(&self, error: CliError) -> After {
        self.finish(Err(error))
    }

    /// Reports the result of a command of the shell itself.
    pub(super) fn finish(&self, result: Result<(), CliError>) -> After {
        After::Goes(self.exit_code(result, &self.context()))
    }

    /// The context of a statement without its own options.
    pub(super) fn context(&self) -> Context {
        self.context_with(self.options.global())
    }

    fn context_with(&self, global: &Global) -> Context {
        let mut context = Context::new(global).sharing(self.pool.clone(), self.lasting);
        context.sql_settings = self.settings;
        context.table_kind = self.table_kind;
        context.transaction = self.owned.as_ref().map(|owner| &owner.transaction).or(self.inherited.as_ref()).cloned();
        context
    }

    /// Whether statements come from a person, and not from a script.
    pub(super) fn is_at_prompt(&self) -> bool {
        self.interrupts.is_some() && self.include_depth == 0
    }
}

/// Whether a command writes rows.
fn changes_rows(command: &Command) -> bool {
    match command {
        Command::Client(ClientCommand::Insert(_)) => true,
        Command::Client(ClientCommand::Update(args)) => !args.which.is_dry_run(),
        Command::Client(ClientCommand::Delete(args)) => !args.which.is_dry_run(),
        Command::Client(ClientCommand::Txn(args)) => !args.dry_run,
        Command::Client(ClientCommand::Import(args)) => !args.dry_run,
        Command::Client(ClientCommand::Undo(args)) => !args.dry_run,
        _ => false,
    }
}

/// The control statement that SQL is, if any. `SET` is another word for `PRAGMA`.
fn parse_control(query: &str) -> Option<Control> {
    match query.split_once(char::is_whitespace) {
        Some((first, rest)) if first.eq_ignore_ascii_case("set") => Control::parse(&format!("PRAGMA {rest}")).ok()?,
        _ => Control::parse(query).ok()?,
    }
}
