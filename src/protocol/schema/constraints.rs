//! Constraints and views in the descriptions of tables.

use serde::{Deserialize, Serialize};

use ddb_model::{ForeignKey, Table};

/// A check, a view, a trigger or a generated column: `{"name","sql"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedSql {
    /// Its name.
    pub name: String,
    /// Its expression; for a view its query, and for a trigger its `CREATE TRIGGER`.
    pub sql: String,
}

/// A foreign key: `{"name","columns","table","references","on_delete","on_update","enforced","deferred"?}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ForeignKeyInfo {
    /// Its name.
    pub name: String,
    /// The names of its columns.
    pub columns: Vec<String>,
    /// The parent's name.
    pub table: String,
    /// The names of the parent's columns; none for a primary key that is not known.
    pub references: Vec<String>,
    /// Whether one of them is a column `id` that is not the parent's row id.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ordinary_id: bool,
    /// `no-action`, `restrict`, `cascade`, `set-null` or `set-default`.
    pub on_delete: String,
    /// The same for a change of the parent's key.
    pub on_update: String,
    /// Whether it restricts anything.
    pub enforced: bool,
    /// Whether SQL checks it at the end of the transaction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deferred: bool,
}

impl ForeignKeyInfo {
    pub(crate) fn new(table: &Table, key: &ForeignKey) -> ForeignKeyInfo {
        ForeignKeyInfo {
            name: key.name.clone(),
            columns: key.columns.iter().map(|id| table.column_name(*id).into()).collect(),
            table: key.table.clone(),
            references: key.references.clone(),
            ordinary_id: false,
            on_delete: key.on_delete.as_str().into(),
            on_update: key.on_update.as_str().into(),
            enforced: key.is_enforced,
            deferred: key.is_deferred,
        }
    }
}

/// The columns of a table's primary key. One without options is described as in release 0.2, which has none.
pub(crate) fn primary_key(table: &Table) -> Vec<String> {
    if table.has_named_rows() {
        return table.name_columns().map(|place| table.columns[place].name.clone()).collect();
    }
    let row_id =
        || table.id_column().filter(|_| table.has_rules()).map(|_| table.id_name().into()).into_iter().collect();
    table.primary_key().map_or_else(row_id, |index| table.index_terms(index))
}

pub(crate) fn checks(table: &Table) -> Vec<NamedSql> {
    table.checks().map(|check| NamedSql { name: check.name.clone(), sql: check.expression.to_sql(table) }).collect()
}

pub(crate) fn generated_columns(table: &Table) -> Vec<NamedSql> {
    let generated = (0..table.columns.len()).filter_map(|place| table.generated(place));
    generated
        .map(|generated| NamedSql {
            name: table.column_name(generated.column).into(),
            sql: generated.expression.to_sql(table),
        })
        .collect()
}

pub(crate) fn triggers(table: &Table) -> Vec<NamedSql> {
    table.triggers().map(|trigger| NamedSql { name: trigger.name.clone(), sql: trigger.sql.clone() }).collect()
}
