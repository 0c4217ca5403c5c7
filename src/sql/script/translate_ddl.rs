//! Translates SQL declarations of tables and indexes.

use std::collections::HashMap;

use sqlite3_parser::ast::{AlterTableBody, CreateTableBody, PragmaBody, Stmt, TabFlags};

use super::clauses::Statement;
use super::compile_expression::UnboundIndex;
use super::parse_ddl::{new_name, own_name, plain, single_word};
use super::translate_columns::Constraints;
use super::type_names::type_name;
use super::unsupported::refused;
use ddb_model::{Alteration, ColumnSpec, ColumnType, Constraint, Failure, ViewDefinition, check_name};

/// A change of tables, indexes or views.
#[derive(Debug)]
pub(super) enum Declared {
    Table(NewTable),
    Index {
        table: String,
        name: String,
        unique: bool,
        index: UnboundIndex,
        if_not_exists: bool,
    },
    /// One change, and the constraints that come with it or alone.
    Alter {
        table: String,
        change: Option<Alteration>,
        constraints: Constraints,
    },
    Rename {
        table: String,
        to: String,
    },
    View {
        name: String,
        view: ViewDefinition,
        if_not_exists: bool,
    },
    DropTable {
        name: String,
        if_exists: bool,
    },
    DropIndex {
        name: String,
        if_exists: bool,
    },
    DropView {
        name: String,
        if_exists: bool,
    },
}

/// A table to create.
#[derive(Debug)]
pub(super) struct NewTable {
    pub(super) name: String,
    pub(super) if_not_exists: bool,
    pub(super) columns: Vec<ColumnSpec>,
    pub(super) constraints: Constraints,
    /// Whether there is a column `id` that was not declared unique.
    pub(super) has_implicit_key: bool,
    /// Whether its row ids are left out of `SELECT *`: it declares neither `id` nor `row_id`.
    pub(super) hides_ids: bool,
    /// The position of its `INTEGER PRIMARY KEY`, which is numbered since edition 3.
    pub(super) integer_key: Option<usize>,
}

/// Parses the value of a PRAGMA that turns something on or off.
pub(super) fn switch(word: &str) -> Result<bool, Failure> {
    match word.to_ascii_lowercase().as_str() {
        "off" | "0" | "no" | "false" => Ok(false),
        "on" | "1" | "yes" | "true" => Ok(true),
        _ => Err(refused("foreign_keys is on or off", "write: PRAGMA foreign_keys = OFF")),
    }
}

/// Translates a statement that declares tables or indexes; refuses everything that ddb does not support.
pub(super) fn declared(statement: &Stmt<'_>) -> Result<Statement, Failure> {
    let what = match statement {
        Stmt::CreateTable { temporary: true, .. } => {
            return Err(refused("ddb has no temporary tables", "write WITH name AS (SELECT …) before the statement"));
        }
        Stmt::CreateTable { if_not_exists, tbl_name, body, .. } => {
            Declared::Table(create_table(own_name(tbl_name)?, *if_not_exists, body)?)
        }
        Stmt::CreateIndex { unique, if_not_exists, idx_name, tbl_name, columns, where_clause } => {
            let (name, index) = (own_name(idx_name)?, UnboundIndex::new(columns, where_clause.as_ref())?);
            check_name("index", &name)?;
            Declared::Index { table: plain(tbl_name), name, unique: *unique, index, if_not_exists: *if_not_exists }
        }
        Stmt::AlterTable(table, body) => alter_table(own_name(table)?, body)?,
        Stmt::DropTable { if_exists, tbl_name } => {
            Declared::DropTable { name: own_name(tbl_name)?, if_exists: *if_exists }
        }
        Stmt::DropIndex { if_exists, idx_name } => {
            Declared::DropIndex { name: own_name(idx_name)?, if_exists: *if_exists }
        }
        Stmt::DropView { if_exists, view_name } => {
            Declared::DropView { name: own_name(view_name)?, if_exists: *if_exists }
        }
        // There is none.
        Stmt::DropTrigger { if_exists: true, .. } => return Ok(Statement::Statistics),
        Stmt::Pragma(name, Some(PragmaBody::Equals(value) | PragmaBody::Call(value))) => {
            let is_on = || switch(&single_word(value).unwrap_or_default());
            return match own_name(name)?.to_ascii_lowercase().as_str() {
                "foreign_keys" => is_on().map(Statement::ForeignKeys),
                "defer_foreign_keys" => is_on().map(Statement::DeferForeignKeys),
                // Dumps have it for SQLite. Checks hold nevertheless.
                "ignore_check_constraints" => Ok(Statement::Statistics),
                _ => Err(unknown(statement)),
            };
        }
        other => return Err(unknown(other)),
    };
    Ok(Statement::Declare(Box::new(what)))
}

fn unknown(statement: &Stmt<'_>) -> Failure {
    let (what, instead) = match statement {
        Stmt::CreateView { .. } => ("temporary views", "write WITH name AS (SELECT …) before the query"),
        Stmt::CreateTrigger { .. } | Stmt::DropTrigger { .. } => {
            ("triggers", "put what the trigger does into the same request")
        }
        Stmt::CreateVirtualTable { .. } => ("virtual tables", "create a table, and look into texts with LIKE"),
        Stmt::Savepoint(_) | Stmt::Release(_) | Stmt::Rollback { .. } => {
            ("savepoints within one request", "send each statement alone, in ddb txn -- COMMAND or through a driver")
        }
        Stmt::Pragma(..) => (
            "PRAGMAs but foreign_keys, defer_foreign_keys and foreign_key_check",
            "leave it out; tables: ddb table list, ddb table show NAME",
        ),
        Stmt::Attach { .. } | Stmt::Detach(_) => ("other databases to attach", "read the file with: ddb import"),
        _ => ("VACUUM and REINDEX", "leave it out: the cluster looks after its files by itself"),
    };
    refused(format!("ddb has no {what}"), instead)
}

fn create_table(name: String, if_not_exists: bool, body: &CreateTableBody<'_>) -> Result<NewTable, Failure> {
    let CreateTableBody::ColumnsAndConstraints { columns: definitions, constraints: declared, flags } = body else {
        return Err(refused("CREATE TABLE … AS is not known", "create the table, then INSERT INTO … SELECT"));
    };
    check_name("table", &name)?;
    let (mut columns, mut positions, mut constraints) = (Vec::new(), HashMap::new(), Constraints::default());
    let has_row_id = definitions.iter().any(|definition| plain(&definition.col_name) == "row_id");
    for definition in definitions {
        let column = constraints.add_column(definition, has_row_id)?;
        if positions.insert(column.name.to_ascii_lowercase(), columns.len()).is_some() {
            let what = format!("there are two columns \"{}\"", column.name);
            return Err(refused(what, "give one of them another name; case does not matter"));
        }
        columns.push(column);
    }
    let counts = declared
        .iter()
        .copied()
        .flatten()
        .try_fold(false, |counts, own| constraints.add(own).map(|own| counts | own))?;
    let (mut integer_key, mut row_id) = (None, None);
    for key in &constraints.keys {
        for name in key.index.terms.iter().filter_map(|(term, _)| term.as_name()) {
            let place = positions.get(&name.to_ascii_lowercase());
            let place = *place.ok_or_else(|| refused(format!("there is no column \"{name}\""), "declare it first"))?;
            let (column, is_alone) = (&mut columns[place], key.index.terms.len() == 1);
            if column.name == "id" && key.is_primary && !is_alone {
                let what = "the column \"id\" is the row id, which is unique by itself";
                return Err(refused(what, "give the column another name, as in PRIMARY KEY (number, version)"));
            }
            column.not_null |= key.is_primary;
            column.unique |= column.name == "id" && is_alone;
            if key.is_primary && is_alone {
                column.options.auto |= counts;
                let is_integer = type_name(definitions[place].col_type.as_ref()) == "INTEGER"
                    && !flags.contains(TabFlags::WithoutRowid);
                integer_key = Some(place)
                    .filter(|_| is_integer && column.default.is_none() && column.options.default_now.is_none());
            }
            if is_alone && column.not_null && column.name == "row_id" && column.kind == ColumnType::Text {
                row_id = Some(place);
            }
        }
    }
    let has_implicit_key = columns.iter().any(|column| column.name == "id" && !column.unique);
    let has_id = columns.iter().any(|column| column.name == "id");
    // The row id is always unique and not null.
    for column in columns.iter_mut().filter(|column| column.name == "id") {
        (column.not_null, column.unique) = (false, false);
    }
    let integer_key = integer_key.map(|key| key - usize::from(!has_id && row_id.is_some_and(|place| place < key)));
    let row_id = row_id.filter(|_| !has_id).map(|place| columns.remove(place));
    let is_row_id = |name: &String| {
        has_id && name.eq_ignore_ascii_case("id") || row_id.is_some() && name.eq_ignore_ascii_case("row_id")
    };
    constraints.keys.retain(|key| !key.index.as_columns().is_some_and(|names| names.iter().all(is_row_id)));
    let (hides_ids, integer_key) = (
        !has_id && row_id.is_none(),
        integer_key.filter(|_| !columns.iter().any(|own| own.options.auto && own.name != "id")),
    );
    Ok(NewTable { name, if_not_exists, columns, constraints, has_implicit_key, hides_ids, integer_key })
}

fn alter_table(table: String, body: &AlterTableBody<'_>) -> Result<Declared, Failure> {
    let mut constraints = Constraints::default();
    let change = match body {
        AlterTableBody::RenameTo(to) => return Ok(Declared::Rename { table, to: new_name("table", to)? }),
        AlterTableBody::AddColumn(definition) => Some(Alteration::Add(constraints.add_column(definition, false)?)),
        AlterTableBody::RenameColumn { old, new } => {
            Some(Alteration::Rename { from: plain(old), to: new_name("column", new)? })
        }
        AlterTableBody::DropColumn(name) => Some(Alteration::Drop { column: plain(name) }),
        AlterTableBody::SetColumnNotNull(name, _) => {
            Some(Alteration::Constrain(Constraint::SetNotNull(plain(name), true)))
        }
        AlterTableBody::DropColumnNotNull(name) => {
            Some(Alteration::Constrain(Constraint::SetNotNull(plain(name), false)))
        }
        AlterTableBody::DropConstraint(name) => Some(Alteration::Constrain(Constraint::Drop(plain(name)))),
        AlterTableBody::AddConstraint(constraint) => constraints.add(constraint).map(|_| None)?,
    };
    if change.is_some() {
        // The declaration of the column has these.
        constraints.keys.clear();
    }
    Ok(Declared::Alter { table, change, constraints })
}
