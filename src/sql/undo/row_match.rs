//! Says in SQL which rows of a table's three states are the same.
//!
//! A row is the same while the history shows only updates of its rowid, which a table `WITHOUT ROWID` has too, as a hidden
//! column. `ddb_earlier` and `ddb_later` tell that. Only a rebuild needs the primary key. Values are equal only if their
//! types and bytes are, so `=` merely finds a row through its index, and `ddb_same` decides.

use super::rows::text;
use crate::migration::{Migration, Pair};
use crate::text::{Moment, quoted};
use crate::transaction::id_of;
use ddb_model::{Table, quote_if_needed};

/// SQLite limits the depth of an expression, and the arguments of a function.
const MAX_CHAIN: usize = 100;

/// Joins any number of terms, in groups that `enclose` makes into one term.
pub(super) fn chain(terms: &[String], separator: &str, enclose: impl Fn(String) -> String) -> String {
    if terms.len() <= MAX_CHAIN {
        return enclose(terms.join(separator));
    }
    let groups: Vec<String> = terms.chunks(MAX_CHAIN).map(|group| enclose(group.join(separator))).collect();
    enclose(groups.join(separator))
}

/// The condition that one of these holds.
pub(super) fn any(conditions: impl IntoIterator<Item = String>) -> String {
    match &Vec::from_iter(conditions)[..] {
        [] => "0".into(),
        [only] => format!("({only})"),
        several => chain(several, "\n    OR ", |group| format!("({group})")),
    }
}

pub(super) fn same(one: &str, other: &str) -> String {
    format!("ddb_same({one}, {other})")
}

pub(super) fn differ(one: &str, other: &str) -> String {
    format!("NOT {}", same(one, other))
}

/// The positions of the primary key.
pub(super) fn key_of(table: &Table) -> Vec<usize> {
    table.id_column().into_iter().chain(table.name_columns()).collect()
}

/// A state of a table in a query.
#[derive(Clone, Copy)]
pub(super) struct State<'p> {
    alias: &'static str,
    pub(super) table: &'p Table,
    moment: Moment,
    rowid_name: &'static str,
}

impl<'p> State<'p> {
    /// Before the migration.
    pub(super) fn original(migration: &Migration, pair: &Pair, old: &'p Table) -> State<'p> {
        State::new("original", Moment::Revision(migration.start), pair, old)
    }

    /// After the migration.
    pub(super) fn migrated(migration: &Migration, pair: &Pair, new: &'p Table) -> State<'p> {
        State::new("migrated", Moment::Revision(migration.end), pair, new)
    }

    /// Before the script.
    pub(super) fn present(pair: &Pair, new: &'p Table) -> State<'p> {
        State::new("present", Moment::Snapshot, pair, new)
    }

    fn new(alias: &'static str, moment: Moment, pair: &Pair, table: &'p Table) -> State<'p> {
        State { alias, table, moment, rowid_name: pair.rowid_name().unwrap_or("rowid") }
    }

    /// Its name as a table of the past, without quotes.
    pub(super) fn name(self) -> String {
        self.moment.name_of(&self.table.name)
    }

    /// What follows FROM or JOIN.
    pub(super) fn source(self) -> String {
        format!("{} AS {}", quoted(&self.name()), self.alias)
    }

    pub(super) fn column(self, place: usize) -> String {
        format!("{}.{}", self.alias, quote_if_needed(&self.table.columns[place].name))
    }

    pub(super) fn with_alias(self, alias: &'static str) -> State<'p> {
        State { alias, ..self }
    }

    pub(super) fn rowid_name(self) -> String {
        if self.table.has_rowid() { self.rowid_name.into() } else { id_of(self.table) }
    }

    pub(super) fn rowid(self) -> String {
        format!("{}.{}", self.alias, self.rowid_name())
    }

    /// Whether a join has found its row.
    pub(super) fn exists(self) -> String {
        format!("{} IS NOT NULL", self.rowid())
    }

    pub(super) fn is_missing(self) -> String {
        format!("{} IS NULL", self.rowid())
    }

    /// Asks the trace that begins in this state about a row.
    pub(super) fn trace(self, function: &str, row: State<'_>) -> String {
        format!("{function}({}, {})", text(&self.name()), row.rowid())
    }

    /// The condition that its row is not in the `present` state. Only the records of migrations have no trace.
    pub(super) fn is_gone_from(self, present: State<'_>) -> String {
        match self.table.is_exact() {
            true => format!("{} IS NULL", self.trace("ddb_later", self)),
            false => format!("NOT EXISTS (SELECT 1 FROM {} WHERE {})", present.source(), present.has_rowid_of(self)),
        }
    }

    /// The values that name its row in a message.
    pub(super) fn row_name(self) -> String {
        let key: Vec<String> = key_of(self.table).into_iter().map(|place| self.column(place)).collect();
        if key.is_empty() { self.rowid() } else { key.join(", ") }
    }

    /// The columns of its key that may be null.
    fn nullable_key(self) -> Vec<usize> {
        let table = self.table;
        let may_be_null = table.has_rowid() && !table.exact().is_some_and(|exact| exact.is_strict);
        table.name_columns().filter(|place| may_be_null && !table.columns[*place].not_null).collect()
    }

    /// The condition that its row has null in its key; `None` if none can.
    pub(super) fn lacks_key(self) -> Option<String> {
        let nullable = Some(self.nullable_key()).filter(|key| !key.is_empty())?;
        Some(any(nullable.into_iter().map(|place| format!("{} IS NULL", self.column(place)))))
    }

    /// Joins its row to the same one in the next state.
    pub(super) fn join_earlier(self, outer: State<'_>) -> String {
        match self.table.is_exact() {
            true => self.join(&format!("{} = {}", self.rowid(), self.trace("ddb_earlier", outer))),
            false => self.join_by_rowid(outer),
        }
    }

    /// Joins its row to the same one in the state before.
    pub(super) fn join_later(self, outer: State<'_>) -> String {
        self.join(&format!("{} = {}", self.rowid(), outer.trace("ddb_later", outer)))
    }

    pub(super) fn join_by_rowid(self, outer: State<'_>) -> String {
        self.join(&self.has_rowid_of(outer))
    }

    /// Joins its row to the same one on the other side of a rebuild. `key` has its own positions first.
    pub(super) fn join_by_key(self, outer: State<'_>, key: &[(usize, usize)]) -> String {
        self.join(&match self.lacks_key().zip(outer.lacks_key()) {
            None => self.has_key_of(outer, key),
            // With OR, no index would be used.
            Some((lacks_key, outer_lacks_key)) => {
                let keyed = self.with_alias("keyed");
                format!(
                    "{} = CASE WHEN {outer_lacks_key} THEN {}\n    ELSE (SELECT {} FROM {} WHERE {}) END\n    AND ({lacks_key}) = ({outer_lacks_key})",
                    self.rowid(),
                    outer.rowid(),
                    keyed.rowid(),
                    keyed.source(),
                    keyed.has_key_of(outer, key)
                )
            }
        })
    }

    fn join(self, condition: &str) -> String {
        format!("\n  LEFT JOIN {} ON {condition}", self.source())
    }

    fn has_rowid_of(self, outer: State<'_>) -> String {
        format!("{} = {}", self.rowid(), outer.rowid())
    }

    pub(super) fn has_key_of(self, outer: State<'_>, key: &[(usize, usize)]) -> String {
        let equal = |(own, other): &(usize, usize)| {
            // Without the affinity of the other column, its own index finds the value.
            let plus = if self.table.columns[*own].kind == outer.table.columns[*other].kind { "" } else { "+" };
            let (own, other) = (self.column(*own), outer.column(*other));
            format!("{own} = {plus}{other} AND {}", same(&own, &other))
        };
        key.iter().map(equal).collect::<Vec<_>>().join(" AND ")
    }
}
