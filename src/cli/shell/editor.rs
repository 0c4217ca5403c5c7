//! The interactive shell: line editing, history and completion.
//!
//! Only this file uses rustyline.

use std::env;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use rustyline::completion::{Completer, Pair};
use rustyline::config::Config;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::{Hint, Hinter};
use rustyline::history::FileHistory;
use rustyline::validate::Validator;
use rustyline::{Behavior, CompletionType, Editor};

use super::external_editor::{edit_file, edit_text};
use super::prompt::{Prompt, with_transaction};
use super::session::{After, Session};
use super::statement::{
    Next, Statement, command_in_transaction, is_between_tokens, is_sql, next, split_transaction, unfinished_transaction,
};
use super::{meta, typeahead};
use crate::complete::sql as complete_sql;
use crate::complete::{Candidate, candidates, escape, escape_quoted, split, starts_with_any_case};
use crate::error::{CliError, usage};
use ddb_sql::Control;

/// The size of the history.
const HISTORY_LINES: usize = 10_000;

/// Reads and runs statements from the terminal until the session ends.
///
/// # Errors
/// The terminal cannot be used.
pub(crate) fn interact(session: &mut Session) -> Result<(), CliError> {
    let result = read_and_run(session);
    if session.roll_back() {
        session.context().warn("the open transaction was rolled back");
    }
    result
}

fn read_and_run(session: &mut Session) -> Result<(), CliError> {
    let mut editor = editor().map_err(failed)?;
    let history = history_file();
    if let Some(file) = &history {
        // There is none at the first start.
        let _ = editor.load_history(file);
    }
    let version = env!("CARGO_PKG_VERSION");
    session.context().note(&format!("ddb {version}; help lists the commands, \\q leaves"));
    let (mut prompt, mut first_prompt, mut input) = (Prompt::start(), String::new(), Input::default());
    loop {
        input.is_batched &= !input.pending.is_empty();
        // A transaction is opened only if the rest of it has not been pasted as well.
        let begin_at = unfinished_transaction(&input.pending).filter(|_| !input.is_batched);
        let (options, pending) = (session.options.words(), input.pending.clone());
        editor.set_helper(Some(Helper { options, pending, only_typeahead: begin_at.is_some() }));
        let width = first_prompt.chars().count();
        let line = match missing_end(&input.pending) {
            Some(_) if begin_at.is_some() => read_typeahead(&mut editor),
            Some(_) if input.is_batched => editor.readline(&format!("{:>width$}", "transaction> ")),
            Some(_) => editor.readline(&format!("{:>width$}", "...> ")),
            None => {
                first_prompt = with_transaction(prompt.text(session.options.global()), session);
                editor.readline(&first_prompt)
            }
        };
        let mut remember = |text: &str| {
            let added = editor.add_history_entry(text.trim_end()).unwrap_or(false);
            if let Some(file) = history.as_ref().filter(|_| added) {
                // A session works without a history.
                let _ = editor.append_history(file);
            }
        };
        let after = match (line.map(|line| input.add_line(&line)), begin_at) {
            (Ok(Ok(None)), _) => continue,
            (Ok(Ok(Some(text))), _) => {
                remember(&text);
                run(session, &text)
            }
            (Ok(Err(error)), _) => session.refuse(error),
            (Err(ReadlineError::Interrupted), _) => {
                input.pending.clear();
                continue;
            }
            (Err(ReadlineError::Eof), Some(start)) => {
                remember(&input.pending);
                open_transaction(session, &mut input, start)
            }
            (Err(ReadlineError::Eof), None) => After::Ends,
            (Err(error), _) => return Err(failed(error)),
        };
        if after == After::Ends {
            break;
        }
    }
    if let Some(why) = missing_end(&input.pending) {
        session.context().warn(&format!("the last input was not run: {why}"));
    }
    Ok(())
}

/// Reads a line that is already waiting; the error is `Eof` if there is none.
fn read_typeahead(editor: &mut Editor<Helper, FileHistory>) -> Result<String, ReadlineError> {
    if !typeahead::is_possible() {
        return Err(ReadlineError::Eof);
    }
    editor.readline("").inspect_err(|_| typeahead::move_cursor_up())
}

/// Runs the pending input, whose `BEGIN` is at `start`.
fn open_transaction(session: &mut Session, input: &mut Input, start: usize) -> After {
    let before: String = input.pending.drain(..start).collect();
    if run(session, &before) == After::Ends {
        return After::Ends;
    }
    for statement in split_transaction(&input.pending) {
        match statement.control() {
            Some(Control::Begin(mode)) if session.begin(mode) => {}
            _ if session.context().transaction.is_some() => drop(session.run(statement)),
            // The statements that follow must not be committed one by one.
            _ => {
                session.context().note("statements are collected, and run together at COMMIT; Ctrl-C discards them");
                input.is_batched = true;
                return After::Goes(0);
            }
        }
    }
    input.pending.clear();
    After::Goes(0)
}

/// Collects lines until their statements are complete.
#[derive(Default)]
struct Input {
    /// The lines of an incomplete statement or transaction.
    pending: String,
    /// The last complete input, for `\e`.
    previous: String,
    /// Whether the pending transaction could not be opened, and is sent whole.
    is_batched: bool,
}

impl Input {
    /// Adds a line, and returns the text that can run now.
    fn add_line(&mut self, line: &str) -> Result<Option<String>, CliError> {
        let words = self.meta_command(line);
        let text = match words.iter().map(|word| word.trim_end_matches(';')).collect::<Vec<_>>()[..] {
            [] => Some(self.pending.clone() + line),
            ["e" | "edit"] => edit_text(if self.pending.is_empty() { &self.previous } else { &self.pending })?,
            // The statements of a file would run outside of an open transaction.
            ["e" | "edit" | "i" | "include" | ".read", ..] if !self.pending.is_empty() => {
                return Err(usage(
                    "a file cannot run within a statement or transaction",
                    "end it first, or press Ctrl-C",
                ));
            }
            ["e" | "edit", file] => edit_file(meta::expand_home(file).as_ref())?,
            _ => return Ok(Some(line.into())),
        };
        let Some(text) = text else { return Ok(None) };
        if let Some(start) = command_in_transaction(&text) {
            self.pending = text[..start].into();
            return Err(usage(
                "the last line cannot be part of a transaction, and was left out",
                "write it in SQL, or end the transaction with COMMIT; or ROLLBACK;",
            ));
        }
        if missing_end(&text).is_some() {
            self.pending = text + "\n";
            return Ok(None);
        }
        self.pending.clear();
        if !text.trim().is_empty() {
            self.previous.clone_from(&text);
        }
        Ok(Some(text))
    }

    /// The words of a line that is a command of the shell itself, which runs at once, also within SQL.
    fn meta_command(&self, line: &str) -> Vec<String> {
        let Next::Whole { statement: Statement::Meta(words), rest, .. } = next(line, false) else { return Vec::new() };
        // Within a statement, a dot may begin a number or the name of a column.
        let has_dot = words.first().is_some_and(|word| word.starts_with('.'));
        let can_interrupt = is_between_tokens(&self.pending) && (!has_dot || self.pending.trim_end().ends_with(';'));
        if line[rest..].trim().is_empty() && (self.pending.is_empty() || can_interrupt) { words } else { Vec::new() }
    }
}

/// Why the last statement of a text is incomplete, if it is.
fn missing_end(mut text: &str) -> Option<&'static str> {
    loop {
        match next(text, false) {
            Next::Whole { rest, .. } => text = &text[rest..],
            Next::Open(why) => return Some(why),
            Next::Nothing => return None,
        }
    }
}

fn failed(error: ReadlineError) -> CliError {
    CliError::Output(io::Error::other(format!("the terminal cannot be used: {error}")))
}

fn editor() -> Result<Editor<Helper, FileHistory>, ReadlineError> {
    let config = Config::builder()
        .max_history_size(HISTORY_LINES)?
        .history_ignore_space(true)
        .completion_type(CompletionType::List)
        .completion_show_all_if_ambiguous(true)
        // Uses the terminal even if stdout is redirected.
        .behavior(Behavior::PreferTerm)
        .build();
    Editor::with_config(config)
}

/// Runs the input: usually one statement, but several if it was pasted.
fn run(session: &mut Session, text: &str) -> After {
    let mut at = 0;
    while let Next::Whole { statement, rest, .. } = next(&text[at..], false) {
        if session.run(statement) == After::Ends {
            return After::Ends;
        }
        at += rest;
    }
    After::Goes(0)
}

/// `ddb/history` in the directory for program state, readable only by the user.
fn history_file() -> Option<PathBuf> {
    let state = env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let home = || env::home_dir().filter(|home| home.is_absolute()).map(|home| home.join(".local/state"));
    let dir = state.or_else(home)?.join("ddb");
    DirBuilder::new().recursive(true).mode(0o700).create(&dir).ok()?;
    Some(dir.join("history"))
}

/// Answers the line editor: completions, and why a statement is incomplete.
struct Helper {
    /// The options of the session, which determine the cluster for completion.
    options: Vec<String>,
    /// The earlier lines of the statement.
    pending: String,
    /// Whether the editor gives up unless a line is already waiting.
    only_typeahead: bool,
}

impl rustyline::Helper for Helper {}
impl Highlighter for Helper {}
impl Validator for Helper {}

/// A hint why the statement continues on the next line; it cannot be accepted as input.
struct Missing(&'static str);

impl Hint for Missing {
    fn display(&self) -> &str {
        self.0
    }

    fn completion(&self) -> Option<&str> {
        None
    }
}

impl Hinter for Helper {
    type Hint = Missing;

    fn hint(&self, line: &str, _: usize, _: &rustyline::Context<'_>) -> Option<Missing> {
        // This is the only callback that runs in raw mode before each key.
        if self.only_typeahead && typeahead::set_read_timeout(line.is_empty()).is_ok() {
            return None;
        }
        // Only on an empty line, so that it does not disturb typing.
        line.is_empty().then(|| missing_end(&self.pending)).flatten().map(Missing)
    }
}

impl Completer for Helper {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        position: usize,
        _: &rustyline::Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        let typed = &line[..position];
        Ok(correct_case(typed, self.offers(last_statement(&(self.pending.clone() + typed)))))
    }
}

/// Completions with the position where they begin. They replace the last word if that was typed in another case.
fn correct_case(typed: &str, mut pairs: Vec<Pair>) -> (usize, Vec<Pair>) {
    let word = split(typed, "").current;
    let differs = |pair: &Pair| starts_with_any_case(&pair.display, &word) && !pair.display.starts_with(&word);
    if !typed.ends_with(&word) || !pairs.iter().all(differs) {
        return (typed.len(), pairs);
    }
    for pair in &mut pairs {
        pair.replacement.insert_str(0, &pair.display[..word.len()]);
    }
    (typed.len() - word.len(), pairs)
}

/// The last statement in `text`.
fn last_statement(text: &str) -> &str {
    let mut last = text;
    while let Next::Whole { rest, .. } = next(last, false)
        && rest < last.len()
    {
        last = &last[rest..];
    }
    last.trim_start()
}

impl Helper {
    /// The completions, as the rest of the word at the cursor.
    fn offers(&self, statement: &str) -> Vec<Pair> {
        match statement.split_once(' ') {
            Some(("\\d" | ".schema" | ".dump", table)) => return self.offers(&format!("table show {table}")),
            Some(("\\i" | "\\e" | ".read" | ".import", file)) => return self.offers(&format!("sql --file {file}")),
            Some(("\\set", option)) if option.starts_with("database ") => return self.offers(&format!("--{option}")),
            _ => {}
        }
        if statement.starts_with(['\\', '.']) {
            let rest = |(name, _): &(&str, &str)| Some(pair(name, name.strip_prefix(statement)?, " "));
            return meta::WORDS.iter().filter_map(rest).collect();
        }
        let last = complete_sql::last_word(statement);
        let whole = |words: Vec<String>| words.iter().map(|word| pair(word, &word[last.len()..], " ")).collect();
        if is_sql(statement) {
            let columns = |table: &str| self.names(&["get", table, "1", "--columns"]);
            return whole(complete_sql::complete(statement, || self.names(&["table", "show"]), columns));
        }
        let line = split(statement, "");
        let words: Vec<&str> = line.words.iter().map(String::as_str).skip_while(|word| *word == "ddb").collect();
        let offer = |Candidate { value, open, .. }: &Candidate| {
            let rest = &value[line.current.len()..];
            match line.quote {
                Some(quote) => {
                    pair(value, &escape_quoted(rest, quote), if *open { String::new() } else { format!("{quote} ") })
                }
                None => pair(value, &escape(rest), if *open { "" } else { " " }),
            }
        };
        match self.ask(&words, &line.current).as_slice() {
            [] if last == statement => whole(complete_sql::keywords(last)),
            found => found.iter().map(offer).collect(),
        }
    }

    /// All that may follow these words.
    fn names(&self, words: &[&str]) -> Vec<String> {
        self.ask(words, "").into_iter().map(|candidate| candidate.value).collect()
    }

    fn ask(&self, words: &[&str], current: &str) -> Vec<Candidate> {
        let words: Vec<String> = self.options.iter().cloned().chain(words.iter().map(ToString::to_string)).collect();
        candidates(&words, current)
    }
}

fn pair(shown: &str, rest: &str, end: impl AsRef<str>) -> Pair {
    Pair { display: shown.into(), replacement: format!("{rest}{}", end.as_ref()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offered(statement: &str) -> Vec<String> {
        let helper =
            Helper { options: vec!["--endpoints=127.0.0.1:1".into()], pending: String::new(), only_typeahead: false };
        helper.offers(last_statement(statement)).into_iter().map(|pair| pair.replacement).collect()
    }

    #[test]
    fn meta_commands_interrupt_sql_but_not_its_quotes() {
        let runs = |lines: &str| {
            let mut input = Input::default();
            lines.lines().filter_map(|line| input.add_line(line).unwrap_or(Some("error".into()))).collect::<Vec<_>>()
        };
        assert_eq!(runs("select\n\\d\n.5;"), ["\\d", "select\n.5;"]);
        assert_eq!(runs("begin;\n.tables\n\\i f\nstatus\ncommit;"), [".tables", "error", "error", "begin;\ncommit;"]);
        for text in ["select '\n\\q\n';", "begin; select ';\n\\q\n'; end;", "insert t 1 \\\n\\q"] {
            assert_eq!(runs(text), [text]);
        }
    }

    #[test]
    fn word_in_another_case_is_replaced() {
        for typed in ["get po", "get Po"] {
            let (start, pairs) = correct_case(typed, vec![pair("Post", "st", " ")]);
            assert_eq!(format!("{}{}", &typed[..start], pairs[0].replacement), "get Post ");
        }
    }

    #[test]
    fn the_rest_of_the_word_is_offered_for_the_statement_at_the_cursor() {
        assert_eq!(offered("upd"), ["ate "]);
        assert_eq!(offered("ddb upd"), ["ate "]);
        assert_eq!(offered("get t 1; ins"), ["ert "]);
        assert_eq!(offered("status -o 'js"), ["on' ", "onl' "]);
        assert_eq!(offered("table create t a:tim"), ["estamp "]);
        assert_eq!(offered("\\ti"), ["ming "]);
        assert_eq!(offered("SEL"), ["ECT "]);
        assert!(offered("select * from t").is_empty());
    }
}
