//! `CREATE VIRTUAL TABLE … USING fts5(…)`. SQLite judges the arguments; ddb only needs the columns and some options.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::{TK_EQ, TK_USING, TK_VIRTUAL};

use crate::catalog::generate::integer_key;
use crate::errors::bad;
use crate::limits::Budget;
use crate::text::{Tokens, lex, quoted, unquote};
use ddb_model::{Failure, FullText, Table, Value, normalize_name, sql_literal};

/// Each statement that uses the table reads its arguments again.
pub(crate) const MAX_BYTES: usize = 64 << 10;

/// The options in the order in which FTS5 tries them, as it takes any beginning for a name.
const OPTIONS: [&str; 10] = [
    "prefix",
    "tokenize",
    "content",
    "contentless_delete",
    "contentless_unindexed",
    "content_rowid",
    "columnsize",
    "locale",
    "detail",
    "tokendata",
];

/// The arguments of a valid declaration.
#[derive(Default)]
pub(crate) struct Arguments {
    /// The columns, and whether each is indexed.
    pub(crate) columns: Vec<(String, bool)>,
    pub(super) options: Vec<(&'static str, String)>,
}

impl Arguments {
    pub(crate) fn parse(tokens: &Tokens<'_>, range: Range<usize>) -> Arguments {
        let mut arguments = Arguments::default();
        for item in tokens.items(range).filter(|item| !item.is_empty()) {
            let name = tokens.name(item.start);
            if item.len() > 1 && tokens.kind(item.start + 1) == TK_EQ {
                let option = OPTIONS.into_iter().find(|option| option.starts_with(&name.to_ascii_lowercase()));
                arguments
                    .options
                    .extend(option.map(|option| (option, unquote(tokens.span(item.start + 2..item.end)).into())));
            } else {
                arguments.columns.push((normalize_name(&name).into(), item.len() == 1));
            }
        }
        arguments
    }

    pub(crate) fn of(declaration: &FullText) -> Result<Arguments, Failure> {
        Tokens::new(&declaration.arguments, &Budget::default())
            .map(|tokens| Arguments::parse(&tokens, tokens.indexes()))
    }

    pub(crate) fn get(&self, option: &str) -> Option<&str> {
        self.options.iter().rfind(|(name, _)| *name == option).map(|(_, value)| value.as_str())
    }

    pub(crate) fn is_on(&self, option: &str) -> bool {
        self.get(option) == Some("1")
    }

    pub(super) fn has_phrases(&self) -> bool {
        self.get("detail").is_none_or(|detail| detail.starts_with(['f', 'F']))
    }

    /// Whether the tokenizer, or one of its settings, has this name.
    pub(super) fn tokenizes_by(&self, name: &str) -> bool {
        self.get("tokenize").is_some_and(|tokenizer| tokenizer.to_ascii_lowercase().contains(name))
    }

    /// The key of the content, in a query that calls that `c`.
    pub(crate) fn content_key(&self) -> String {
        let key = self.get("content_rowid").filter(|_| self.get("content").is_some_and(|name| !name.is_empty()));
        format!("c.{}", quoted(&normalize_name(key.unwrap_or("rowid"))))
    }

    /// The columns with a prefix such as `c.`, and with commas between them.
    pub(crate) fn column_list(&self, prefix: &str) -> String {
        self.columns.iter().map(|(name, _)| format!("{prefix}{}", quoted(name))).collect::<Vec<_>>().join(", ")
    }
}

/// Whether a statement creates an FTS5 table.
pub(crate) fn is_fts5(text: &str) -> bool {
    let mut rest = lex(text).take(12).skip_while(|(_, kind)| !matches!(kind, Ok(TK_USING)));
    matches!(lex(text).nth(1), Some((_, Ok(TK_VIRTUAL))))
        && rest.nth(1).is_some_and(|(range, _)| unquote(&text[range]).eq_ignore_ascii_case("fts5"))
}

/// The external content that the `CREATE VIRTUAL TABLE` with these tokens names.
pub(crate) fn declared_content(tokens: &Tokens<'_>, mut statement: Range<usize>) -> Option<String> {
    let inside = statement.find_map(|at| tokens.inside(at))?;
    Arguments::parse(tokens, inside).get("content").filter(|name| !name.is_empty()).map(String::from)
}

pub(crate) fn create_statement(name: &str, declaration: &FullText) -> String {
    format!("CREATE VIRTUAL TABLE {} USING fts5({})", quoted(name), declaration.arguments)
}

/// The statement that runs one of FTS5's commands.
pub(crate) fn command_statement(table: &str, command: &str, argument: &Value) -> String {
    format!(
        "INSERT INTO {0}({0}, rank) VALUES({1}, {2})",
        quoted(table),
        sql_literal(&Value::Text(command.into())),
        sql_literal(argument)
    )
}

pub(crate) fn rank_statement(table: &str, function: &str) -> String {
    command_statement(table, "rank", &Value::Text(function.into()))
}

/// Refuses a table whose rows have no number as external content.
pub(crate) fn check_content(content: &Table) -> Result<(), Failure> {
    if content.view().is_some() || content.is_exact() || integer_key(content).is_some() {
        return Ok(());
    }
    Err(bad(&format!("table \"{}\" needs an integer key, or must be exact, to be external content", content.name))
        .hint("declare an INTEGER PRIMARY KEY, or rebuild it as an exact table"))
}
