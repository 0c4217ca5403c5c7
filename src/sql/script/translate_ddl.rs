//! Translates SQL declarations of tables and indexes.

use std::collections::HashMap;

use sqlite3_parser::ast::{
    AlterTableBody, ColumnConstraint, ColumnDefinition, CreateTableBody, Expr, Literal, NamedColumnConstraint,
    NamedTableConstraint, PragmaBody, Stmt, TabFlags, TableConstraint, UnaryOperator,
};

use super::clauses::Statement;
use super::convert_value;
use super::parse_ddl::{IDENTITY, column, own_name, plain, single_word, unquoted};
use super::unsupported::refused;
use crate::model::{Alteration, ColumnSpec, ColumnType, Failure, IndexSpec, Value};

/// A change of tables or indexes.
#[derive(Debug)]
pub(super) enum Declared {
    /// Creates a table. Each entry of `unique` is a set of columns that is unique together.
    Table {
        name: String,
        if_not_exists: bool,
        columns: Vec<ColumnSpec>,
        unique: Vec<Vec<String>>,
        /// Whether there is a column `id` that was not declared unique.
        has_implicit_key: bool,
    },
    Index {
        table: String,
        if_not_exists: bool,
        index: IndexSpec,
    },
    Alter {
        table: String,
        change: Alteration,
    },
    DropTable {
        name: String,
        if_exists: bool,
    },
    DropIndex {
        name: String,
        if_exists: bool,
    },
}

/// The SQL names of each column type.
const TYPES: [(ColumnType, &[&str]); 7] = [
    (
        ColumnType::Int,
        &[
            "INT",
            "INTEGER",
            "BIGINT",
            "SMALLINT",
            "TINYINT",
            "MEDIUMINT",
            "INT2",
            "INT4",
            "INT8",
            "SERIAL",
            "BIGSERIAL",
            "SMALLSERIAL",
        ],
    ),
    (ColumnType::Float, &["REAL", "FLOAT", "DOUBLE", "DOUBLE PRECISION", "FLOAT4", "FLOAT8"]),
    (ColumnType::Bool, &["BOOL", "BOOLEAN"]),
    (ColumnType::Json, &["JSON", "JSONB"]),
    (
        ColumnType::Timestamp,
        &["TIMESTAMP", "TIMESTAMPTZ", "DATETIME", "TIMESTAMP WITH TIME ZONE", "TIMESTAMP WITHOUT TIME ZONE"],
    ),
    (
        ColumnType::Text,
        &["TEXT", "VARCHAR", "CHAR", "UUID", "CHARACTER", "CHARACTER VARYING", "NVARCHAR", "NCHAR", "CLOB", "STRING"],
    ),
    (ColumnType::Date, &["DATE"]),
];

/// SQL types that ddb does not have, and alternatives.
const OTHERS: [(&[&str], &str); 3] = [
    (&["NUMERIC", "DECIMAL", "MONEY"], "declare it REAL, or INTEGER and count in the smallest unit"),
    (&["BLOB", "BYTEA", "BINARY", "VARBINARY"], "declare it TEXT and keep the bytes as base64 or hex(…)"),
    (&["TIME", "INTERVAL"], "declare it TEXT, or TIMESTAMP for an instant"),
];

fn kind(column: &str, declared: &str) -> Result<ColumnType, Failure> {
    let words = declared.split_whitespace().map(unquoted).collect::<Vec<_>>().join(" ").to_ascii_uppercase();
    if words.is_empty() || words == "ANY" {
        return Ok(ColumnType::Any);
    }
    if let Some((kind, _)) = TYPES.iter().find(|(_, names)| names.contains(&words.as_str())) {
        return Ok(*kind);
    }
    let instead = OTHERS.iter().find(|(names, _)| names.contains(&words.as_str())).map(|(_, instead)| *instead);
    let what = format!("ddb has no type {words}, which column \"{column}\" is to have");
    Err(refused(what, instead.unwrap_or("types are INTEGER, REAL, TEXT, BOOLEAN, TIMESTAMP, DATE and JSON")))
}

/// Parses the value of `PRAGMA foreign_keys = …`.
pub(super) fn foreign_keys(word: &str) -> Result<Statement, Failure> {
    match word.to_ascii_lowercase().as_str() {
        "off" | "0" | "no" | "false" => Ok(Statement::ForeignKeys(false)),
        "on" | "1" | "yes" | "true" => Ok(Statement::ForeignKeys(true)),
        _ => Err(refused("foreign_keys is on or off", "write: PRAGMA foreign_keys = OFF")),
    }
}

/// Translates a statement that declares tables or indexes; refuses everything that ddb does not support.
pub(super) fn declared(statement: &Stmt<'_>, foreign_keys: bool) -> Result<Statement, Failure> {
    let what = match statement {
        Stmt::CreateTable { temporary: true, .. } => {
            return Err(refused("ddb has no temporary tables", "write WITH name AS (SELECT …) before the statement"));
        }
        Stmt::CreateTable { if_not_exists, tbl_name, body, .. } => {
            create_table(own_name(tbl_name)?, *if_not_exists, body, foreign_keys)?
        }
        Stmt::CreateIndex { unique, if_not_exists, idx_name, tbl_name, columns, where_clause } => {
            if where_clause.is_some() {
                return Err(refused("ddb has no indexes over a part of a table", "leave the WHERE out"));
            }
            let columns = columns.iter().map(column).collect::<Result<_, Failure>>()?;
            let index = IndexSpec { name: Some(own_name(idx_name)?), columns, unique: *unique };
            Declared::Index { table: plain(tbl_name), if_not_exists: *if_not_exists, index }
        }
        Stmt::AlterTable(table, body) => {
            Declared::Alter { table: own_name(table)?, change: alteration(body, foreign_keys)? }
        }
        Stmt::DropTable { if_exists, tbl_name } => {
            Declared::DropTable { name: own_name(tbl_name)?, if_exists: *if_exists }
        }
        Stmt::DropIndex { if_exists, idx_name } => {
            Declared::DropIndex { name: own_name(idx_name)?, if_exists: *if_exists }
        }
        Stmt::Pragma(name, Some(PragmaBody::Equals(value) | PragmaBody::Call(value)))
            if own_name(name)?.eq_ignore_ascii_case("foreign_keys") =>
        {
            return self::foreign_keys(&single_word(value).unwrap_or_default());
        }
        other => return Err(unknown(other)),
    };
    Ok(Statement::Declare(Box::new(what)))
}

fn unknown(statement: &Stmt<'_>) -> Failure {
    let (what, instead) = match statement {
        Stmt::CreateView { .. } | Stmt::DropView { .. } => ("views", "write WITH name AS (SELECT …) before the query"),
        Stmt::CreateTrigger { .. } | Stmt::DropTrigger { .. } => {
            ("triggers", "put what the trigger does into the same request")
        }
        Stmt::CreateVirtualTable { .. } => ("virtual tables", "create a table, and look into texts with LIKE"),
        Stmt::Savepoint(_) | Stmt::Release(_) | Stmt::Rollback { .. } => {
            ("savepoints", "all statements of a request are one transaction: send them apart")
        }
        Stmt::Pragma(..) => ("PRAGMAs but foreign_keys", "leave it out; tables: ddb table list, ddb table show NAME"),
        Stmt::Attach { .. } | Stmt::Detach(_) => ("other databases to attach", "read the file with: ddb import"),
        _ => ("VACUUM and REINDEX", "leave it out: the cluster looks after its files by itself"),
    };
    refused(format!("ddb has no {what}"), instead)
}

fn no_foreign_keys() -> Failure {
    refused("ddb keeps no foreign keys", "leave REFERENCES out, or put PRAGMA foreign_keys = OFF before it")
}

fn create_table(
    name: String,
    if_not_exists: bool,
    body: &CreateTableBody<'_>,
    foreign_keys: bool,
) -> Result<Declared, Failure> {
    let CreateTableBody::ColumnsAndConstraints { columns: definitions, constraints, flags } = body else {
        return Err(refused("CREATE TABLE … AS is not known", "create the table, then INSERT INTO … SELECT"));
    };
    // Both ask for less than ddb always does.
    let _ = flags.contains(TabFlags::WithoutRowid | TabFlags::Strict);
    let mut unique: Vec<Vec<String>> = Vec::new();
    let (mut columns, mut positions) = (Vec::new(), HashMap::new());
    for definition in definitions {
        let column = column_spec(definition, foreign_keys)?;
        if positions.insert(column.name.to_ascii_lowercase(), columns.len()).is_some() {
            let what = format!("there are two columns \"{}\"", column.name);
            return Err(refused(what, "give one of them another name; case does not matter"));
        }
        columns.push(column);
    }
    for NamedTableConstraint { constraint, .. } in constraints.iter().copied().flatten() {
        let (own, is_key) = match constraint {
            TableConstraint::PrimaryKey { columns, conflict_clause: None, .. } => (columns, true),
            TableConstraint::Unique { columns, conflict_clause: None } => (columns, false),
            TableConstraint::ForeignKey { .. } if !foreign_keys => continue,
            TableConstraint::ForeignKey { .. } => return Err(no_foreign_keys()),
            TableConstraint::Check(..) => return Err(no_check()),
            _ => return Err(no_on_conflict()),
        };
        let mut own = own.iter().map(column).collect::<Result<Vec<String>, Failure>>()?;
        for name in &mut own {
            let column = positions.get(&name.to_ascii_lowercase()).map(|position| &mut columns[*position]);
            let column = column.ok_or_else(|| refused(format!("there is no column \"{name}\""), "declare it first"))?;
            column.not_null |= is_key;
            column.unique |= column.name == "id";
            name.clone_from(&column.name);
        }
        let has_id = own.iter().any(|name| name.eq_ignore_ascii_case("id"));
        if has_id && own.len() > 1 {
            let what = "the column \"id\" is the row id, which is unique by itself";
            return Err(refused(what, "give the column another name, as in PRIMARY KEY (number, version)"));
        }
        if !has_id {
            unique.push(own);
        }
    }
    let has_implicit_key = columns.iter().any(|column| column.name == "id" && !column.unique);
    // The row id is always unique and not null.
    for column in columns.iter_mut().filter(|column| column.name == "id") {
        (column.not_null, column.unique) = (false, false);
    }
    Ok(Declared::Table { name, if_not_exists, columns, unique, has_implicit_key })
}

fn no_check() -> Failure {
    refused("ddb keeps no CHECK", "leave it out, and put the condition into WHERE where you write")
}

fn no_on_conflict() -> Failure {
    refused("a constraint has no ON CONFLICT", "write INSERT OR IGNORE, or INSERT … ON CONFLICT")
}

fn column_spec(definition: &ColumnDefinition<'_>, foreign_keys: bool) -> Result<ColumnSpec, Failure> {
    let name = plain(&definition.col_name);
    // SQL ignores case, but only a column named `id` in lower case is the row id.
    let name = if name.eq_ignore_ascii_case("id") { "id".into() } else { name };
    let declared = definition.col_type.as_ref().map_or("", |own| own.name);
    let counts = |own: &NamedColumnConstraint<'_>| {
        matches!(own.constraint, ColumnConstraint::PrimaryKey { auto_increment: true, .. })
            || own.name.as_ref().is_some_and(|name| plain(name) == IDENTITY)
    };
    if name != "id" && (declared.to_ascii_uppercase().contains("SERIAL") || definition.constraints.iter().any(counts)) {
        return Err(refused(
            format!("column \"{name}\" gets no numbers by itself"),
            "call it id: ddb numbers that column",
        ));
    }
    let mut spec = ColumnSpec::plain(&name, kind(&name, declared)?);
    let mut default = None;
    for own in definition.constraints {
        match &own.constraint {
            ColumnConstraint::PrimaryKey { conflict_clause: None, .. } => (spec.not_null, spec.unique) = (true, true),
            ColumnConstraint::NotNull { nullable, conflict_clause: None } => spec.not_null |= !nullable,
            ColumnConstraint::Unique(None) => spec.unique = true,
            ColumnConstraint::Default(value) => {
                // There, SQLite takes a name in double quotes for a text.
                let quoted = |value: &Expr<'_>| match value {
                    Expr::Id(id) if id.0.starts_with('"') => Some(Value::Text(unquoted(id.0))),
                    _ => None,
                };
                let value = constant(value).or_else(|| quoted(value)).ok_or_else(|| {
                    let what = format!("the default of column \"{name}\" is no constant");
                    refused(what, "leave it out, and write the value with each row, as in VALUES (datetime('now'))")
                })?;
                default = Some(value);
            }
            ColumnConstraint::Defer(_) => {}
            ColumnConstraint::ForeignKey { .. } if !foreign_keys => {}
            ColumnConstraint::ForeignKey { .. } => return Err(no_foreign_keys()),
            ColumnConstraint::Check(_) => return Err(no_check()),
            ColumnConstraint::Collate { .. } => {
                return Err(refused("ddb keeps no COLLATE", "leave it out, and write it where you compare or sort"));
            }
            ColumnConstraint::Generated { .. } => {
                return Err(refused("ddb computes no columns", "compute the value where you write or read"));
            }
            _ => return Err(no_on_conflict()),
        }
    }
    let default = default.map(|value| convert_value::constant(spec.kind, value));
    spec.with_default(default)
}

/// The value of a constant expression; `None` for any other.
fn constant(mut value: &Expr<'_>) -> Option<Value> {
    // A loop, as there may be any number of signs.
    let mut negations = 0;
    loop {
        value = match value {
            Expr::Parenthesized(own) if own.len() == 1 => own.first()?,
            Expr::Unary(UnaryOperator::Positive, own) => own,
            Expr::Unary(UnaryOperator::Negative, own) => {
                negations += 1;
                own
            }
            _ => break,
        };
    }
    (0..negations).try_fold(literal(value)?, |value, _| match value {
        Value::Int(number) => number.checked_neg().map(Value::Int),
        Value::Float(number) => Some(Value::Float(-number)),
        _ => None,
    })
}

fn literal(value: &Expr<'_>) -> Option<Value> {
    match value {
        Expr::Literal(Literal::Null) => Some(Value::Null),
        Expr::Literal(Literal::String(text)) => Some(Value::Text(unquoted(text))),
        Expr::Literal(Literal::Numeric(text)) => {
            let float = || text.parse().ok().filter(|float: &f64| float.is_finite()).map(Value::Float);
            text.parse().ok().map(Value::Int).or_else(float)
        }
        Expr::Id(id) if id.0.eq_ignore_ascii_case("true") => Some(Value::Int(1)),
        Expr::Id(id) if id.0.eq_ignore_ascii_case("false") => Some(Value::Int(0)),
        _ => None,
    }
}

fn alteration(body: &AlterTableBody<'_>, foreign_keys: bool) -> Result<Alteration, Failure> {
    Ok(match body {
        AlterTableBody::AddColumn(definition) => Alteration::Add(column_spec(definition, foreign_keys)?),
        AlterTableBody::RenameColumn { old, new } => Alteration::Rename { from: plain(old), to: plain(new) },
        AlterTableBody::DropColumn(name) => Alteration::Drop { column: plain(name) },
        AlterTableBody::RenameTo(_) => {
            return Err(refused(
                "tables cannot be renamed",
                "create another, then INSERT INTO … SELECT and DROP TABLE",
            ));
        }
        _ => return Err(refused("ALTER TABLE adds, renames and drops columns", "create the table anew")),
    })
}
