//! Statements, cut into clauses. Every clause is the user's own text.

use super::compile_expression::UnboundIndex;
use super::detect_queue::Next;
use super::translate_ddl::Declared;
use crate::foreign_key_check::KeyCheck;

/// A parsed statement.
#[derive(Debug)]
pub(super) enum Statement {
    /// A statement that only reads; its text.
    Read(String),
    Insert(Box<Insert>),
    Update(Box<Update>),
    Delete(Box<Delete>),
    /// It changes tables or indexes.
    Declare(Box<Declared>, Original),
    Begin,
    Commit,
    Rollback,
    /// A PRAGMA that changes a setting.
    Set(super::Setting, u32),
    /// `PRAGMA foreign_key_check`.
    CheckKeys(KeyCheck),
    /// `ANALYZE` and its results, as in dumps, and others that have nothing to do. ddb has its own statistics.
    Statistics,
}

impl Statement {
    /// The common clauses of a statement that changes rows.
    pub(super) fn dml(&self) -> Option<&Dml> {
        match self {
            Statement::Insert(insert) => Some(&insert.dml),
            Statement::Update(update) => Some(&update.dml),
            Statement::Delete(delete) => Some(&delete.dml),
            _ => None,
        }
    }

    pub(super) fn declaring(declared: Declared, text: &str, sqlite_types: bool) -> Statement {
        Statement::Declare(Box::new(declared), Original { text: text.into(), sqlite_types })
    }

    pub(super) fn declared(&self) -> Option<&Declared> {
        if let Statement::Declare(declared, _) = self { Some(declared) } else { None }
    }
}

/// The text of a declaration. Whether it has `sqlite_types` is only known when it runs, so it may be parsed again.
#[derive(Debug)]
pub(super) struct Original {
    pub(super) text: Box<str>,
    /// Whether it was parsed with them, as it is invalid without.
    pub(super) sqlite_types: bool,
}

/// What INSERT, UPDATE and DELETE have in common.
#[derive(Debug, Default)]
pub(super) struct Dml {
    /// The whole statement, for SQLite to validate. It lacks what only ddb accepts: the schema `public`, an index that
    /// `INDEXED BY` names, and `ORDER BY` and `LIMIT`. All parameters are `?1`.
    pub(super) text: String,
    /// `WITH …`, or empty.
    pub(super) with: String,
    /// `None` without `OR …`.
    pub(super) on_clash: Option<OnClash>,
    /// Whether it names the schema `temp`.
    pub(super) is_temporary: bool,
    /// The table that it changes.
    pub(super) table: String,
    /// The quoted name that its clauses use for that table.
    pub(super) alias: String,
    pub(super) returning: Option<String>,
}

impl Dml {
    /// Whether it changes the table in which SQLite keeps the last ids of tables with AUTOINCREMENT, as dumps do.
    pub(super) fn is_numbering(&self) -> bool {
        self.table.eq_ignore_ascii_case("sqlite_sequence")
    }
}

/// What to do if a new row conflicts with an existing one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum OnClash {
    #[default]
    Refuse,
    Ignore,
    Replace,
    /// What the `ON CONFLICT` of the keys says.
    AsDeclared,
}

#[derive(Debug)]
pub(super) struct Insert {
    pub(super) dml: Dml,
    pub(super) columns: Option<Vec<String>>,
    /// The SELECT with the rows; `None` for `DEFAULT VALUES`.
    pub(super) rows: Option<String>,
    pub(super) upserts: Vec<UpsertClause>,
}

/// One `ON CONFLICT …`.
#[derive(Debug)]
pub(super) struct UpsertClause {
    /// The columns or expressions of the constraint; `None` for any constraint.
    pub(super) target: Option<UnboundIndex>,
    /// The assignments and the condition; `None` for `DO NOTHING`.
    pub(super) update: Option<(Assignments, Option<String>)>,
}

/// What follows SET.
#[derive(Debug, Default)]
pub(super) struct Assignments {
    pub(super) columns: Vec<String>,
    /// The expressions, with commas between them.
    pub(super) values: String,
    /// For each expression, the number of columns that it sets. Several come packed (`row_value`).
    pub(super) widths: Vec<usize>,
}

#[derive(Debug)]
pub(super) struct Update {
    pub(super) dml: Dml,
    pub(super) set: Assignments,
    pub(super) from: Option<(String, Joins)>,
    pub(super) selection: Selection,
}

/// The joins within the FROM of an UPDATE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Joins {
    None,
    /// Inner and left joins with their own conditions.
    Explicit,
    /// `USING`, `NATURAL`, `RIGHT` or `FULL`, whose results depend on all tables to their left.
    Positional,
}

#[derive(Debug)]
pub(super) struct Delete {
    pub(super) dml: Dml,
    pub(super) selection: Selection,
}

/// The rows that an UPDATE or DELETE changes.
#[derive(Debug)]
pub(super) struct Selection {
    /// `WHERE …`, `ORDER BY …` and `LIMIT …`, as far as they are given.
    pub(super) text: String,
    pub(super) is_whole: bool,
    /// Whether it has `ORDER BY`.
    pub(super) is_ordered: bool,
    /// Whether the row id has to equal one value.
    pub(super) is_by_id: bool,
    /// The search, if the statement takes the next row of a queue.
    pub(super) next: Option<Next>,
}
