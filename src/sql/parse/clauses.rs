//! Statements, cut into clauses. Every clause is the user's own text.

use std::sync::atomic::{AtomicU64, Ordering};

use super::detect_queue::Next;
use crate::ddl::translate_ddl::Declared;
use crate::query::KeyCheck;
use crate::values::UnboundIndex;
use ddb_model::TableKind;

/// A parsed statement.
#[derive(Debug)]
pub(crate) enum Statement {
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
    Set(crate::catalog::Setting, u32),
    /// `PRAGMA foreign_key_check`.
    CheckKeys(KeyCheck),
    /// `ANALYZE` and its results, as in dumps, and others that have nothing to do. ddb has its own statistics.
    Statistics,
}

impl Statement {
    /// The common clauses of a statement that changes rows.
    pub(crate) fn dml(&self) -> Option<&Dml> {
        match self {
            Statement::Insert(insert) => Some(&insert.dml),
            Statement::Update(update) => Some(&update.dml),
            Statement::Delete(delete) => Some(&delete.dml),
            _ => None,
        }
    }

    /// Release 0.4 ignored `DELETE FROM sqlite_sequence`, so that does not count among the statements.
    pub(crate) fn has_result(&self) -> bool {
        !matches!(self, Statement::Delete(delete) if delete.dml.is_numbering())
    }

    pub(crate) fn declaring(declared: Declared, text: &str, kind: TableKind) -> Statement {
        Statement::Declare(Box::new(declared), Original { text: text.into(), kind })
    }

    pub(crate) fn declared(&self) -> Option<&Declared> {
        if let Statement::Declare(declared, _) = self { Some(declared) } else { None }
    }
}

/// The text of a declaration. The kind of its table is only known when it runs, so it may be parsed again.
#[derive(Debug)]
pub(crate) struct Original {
    pub(crate) text: Box<str>,
    /// Whether it was parsed with them, as it is invalid without.
    pub(crate) kind: TableKind,
}

/// Tells a parsed write from all others in this process, so that a connection finds its plan. A copy has no number, since it
/// is made to get other clauses.
#[derive(Debug, Default)]
pub(crate) struct StatementId(Option<u64>);

impl StatementId {
    pub(super) fn new() -> StatementId {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        StatementId(Some(NEXT.fetch_add(1, Ordering::Relaxed)))
    }

    pub(crate) fn number(&self) -> Option<u64> {
        self.0
    }
}

impl Clone for StatementId {
    fn clone(&self) -> StatementId {
        StatementId(None)
    }
}

/// What INSERT, UPDATE and DELETE have in common.
#[derive(Clone, Debug, Default)]
pub(crate) struct Dml {
    pub(crate) id: StatementId,
    /// The whole statement, for SQLite to validate. It lacks what only ddb accepts: the schema `public`, an index that
    /// `INDEXED BY` names, and `ORDER BY` and `LIMIT`. All parameters are `?1`.
    pub(crate) text: String,
    /// `WITH …`, or empty.
    pub(crate) with: String,
    /// While it runs: the common tables to compute when RETURNING or DO UPDATE first gets a row.
    pub(crate) deferred_tables: Vec<String>,
    /// `None` without `OR …`.
    pub(crate) on_clash: Option<OnClash>,
    /// Whether it names the schema `temp`.
    pub(crate) is_temporary: bool,
    /// The table that it changes.
    pub(crate) table: String,
    /// The quoted name that its clauses use for that table.
    pub(crate) alias: String,
    /// `INDEXED BY …`, `NOT INDEXED`, or empty.
    pub(crate) index_hint: String,
    pub(crate) returning: Option<String>,
}

impl Dml {
    /// Whether it changes the table in which SQLite keeps the last ids of tables with AUTOINCREMENT, as dumps do.
    pub(crate) fn is_numbering(&self) -> bool {
        self.table.eq_ignore_ascii_case("sqlite_sequence")
    }
}

/// What to do if a new row conflicts with an existing one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum OnClash {
    /// As `Refuse`; in an exact table it also ends the transaction.
    Rollback,
    #[default]
    Refuse,
    Ignore,
    Replace,
    /// What the `ON CONFLICT` of the keys says.
    AsDeclared,
}

#[derive(Debug)]
pub(crate) struct Insert {
    pub(crate) dml: Dml,
    pub(crate) columns: Option<Vec<String>>,
    /// The SELECT with the rows; `None` for `DEFAULT VALUES`.
    pub(crate) rows: Option<String>,
    /// If that is a `value_list`, the number of values in each row. `Dml::text` then has only the first row.
    pub(crate) listed_width: Option<usize>,
    pub(crate) upserts: Vec<UpsertClause>,
}

/// One `ON CONFLICT …`.
#[derive(Clone, Debug)]
pub(crate) struct UpsertClause {
    /// The columns or expressions of the constraint; `None` for any constraint.
    pub(crate) target: Option<UnboundIndex>,
    /// The assignments and the condition; `None` for `DO NOTHING`.
    pub(crate) update: Option<(Assignments, Option<String>)>,
}

/// What follows SET.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assignments {
    pub(crate) columns: Vec<String>,
    /// The expressions, with commas between them.
    pub(crate) values: String,
    /// For each expression, the number of columns that it sets. Several come packed (`row_value`).
    pub(crate) widths: Vec<usize>,
}

#[derive(Debug)]
pub(crate) struct Update {
    pub(crate) dml: Dml,
    pub(crate) set: Assignments,
    pub(crate) from: Option<(String, Joins)>,
    pub(crate) selection: Selection,
}

/// The joins within the FROM of an UPDATE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Joins {
    None,
    /// Inner and left joins with their own conditions.
    Explicit,
    /// `USING`, `NATURAL`, `RIGHT` or `FULL`, whose results depend on all tables to their left.
    Positional,
}

#[derive(Debug)]
pub(crate) struct Delete {
    pub(crate) dml: Dml,
    pub(crate) selection: Selection,
}

/// The rows that an UPDATE or DELETE changes.
#[derive(Debug)]
pub(crate) struct Selection {
    /// `WHERE …`, `ORDER BY …` and `LIMIT …`, as far as they are given.
    pub(crate) text: String,
    pub(crate) is_whole: bool,
    pub(crate) has_limit: bool,
    /// Whether it has `ORDER BY`.
    pub(crate) is_ordered: bool,
    /// Whether the row id has to equal one value.
    pub(crate) is_by_id: bool,
    /// The search, if the statement takes the next row of a queue.
    pub(crate) next: Option<Next>,
}
