//! Translates SQL declarations of tables and indexes.

use std::collections::HashMap;

use sqlite3_parser::ast::{AlterTableBody, CreateTableBody, Stmt, TabFlags};

use super::translate_columns::Constraints;
use super::vector_index::UnboundVectorIndex;
use crate::errors::refused;
use crate::parse::parse_ddl::{new_name, own_name};
use crate::parse::{ColumnText, Statement};
use crate::text::{Tokens, plain};
use crate::values::{UnboundIndex, type_name};
use ddb_model::{
    Alteration, ColumnSpec, ColumnType, Constraint, ExactOptions, Failure, TableFlags, TableKind, ViewDefinition,
    check_name, check_table_name,
};

/// A change of tables, indexes or views.
#[derive(Debug)]
pub(crate) enum Declared {
    Table(NewTable),
    Index {
        table: String,
        name: String,
        unique: bool,
        index: UnboundIndex,
        /// If it is set, `index` is empty.
        vector: Option<UnboundVectorIndex>,
        if_not_exists: bool,
    },
    /// One change, and the constraints that come with it or alone.
    Alter {
        table: String,
        change: Option<Alteration>,
        constraints: Constraints,
    },
    /// `ALTER COLUMN … TO`.
    Redefine {
        table: String,
        column: String,
        definition: String,
    },
    Header(ddb_model::HeaderField, i32),
    TableSetting(crate::catalog::TableSetting),
    Trigger {
        table: String,
        trigger: ddb_model::Trigger,
        if_not_exists: bool,
    },
    DropTrigger {
        name: String,
        if_exists: bool,
    },
    Rename {
        table: String,
        to: String,
    },
    View {
        name: String,
        view: ViewDefinition,
        is_temporary: bool,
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
#[derive(Debug, Default)]
pub(crate) struct NewTable {
    pub(crate) name: String,
    pub(super) if_not_exists: bool,
    pub(super) columns: Vec<ColumnSpec>,
    pub(super) constraints: Constraints,
    /// Whether there is a column `id` that was not declared unique.
    pub(super) has_implicit_key: bool,
    /// Whether its row ids are left out of `SELECT *`: it declares neither `id` nor `row_id`.
    pub(super) hides_ids: bool,
    /// Whether it declares `row_id TEXT`, whose values all sort as texts.
    pub(super) has_text_row_id: bool,
    /// The position of its `INTEGER PRIMARY KEY`, which is numbered.
    pub(super) integer_key: Option<usize>,
    pub(super) flags: Option<TableFlags>,
    pub(super) exact: Option<ExactOptions>,
    pub(super) full_text: Option<std::sync::Arc<ddb_model::FullText>>,
    pub(super) is_temporary: bool,
    /// The query of `CREATE TABLE … AS`, which decides the columns.
    pub(crate) query: Option<String>,
}

/// Translates a statement that declares tables or indexes; refuses everything that ddb does not support.
pub(crate) fn declared(statement: &Stmt<'_>, tokens: &Tokens<'_>, kind: TableKind) -> Result<Statement, Failure> {
    let texts = ColumnText::all(tokens);
    let what = match statement {
        Stmt::CreateTable { temporary, if_not_exists, tbl_name, body } => {
            let table = create_table(table_name(own_name(tbl_name)?, kind)?, *if_not_exists, body, &texts, kind)?;
            Declared::Table(NewTable {
                is_temporary: *temporary || super::temporary::names_temp_schema(tokens.source),
                ..table
            })
        }
        Stmt::CreateIndex { unique, if_not_exists, idx_name, tbl_name, columns, where_clause } => {
            let name = own_name(idx_name)?;
            let vector = UnboundVectorIndex::new(columns, *unique || where_clause.is_some())?;
            let index = UnboundIndex::new(if vector.is_some() { &[] } else { columns }, where_clause.as_ref())?;
            new_name("index", &idx_name.name, kind)?;
            let table = plain(tbl_name);
            Declared::Index { table, name, unique: *unique, index, vector, if_not_exists: *if_not_exists }
        }
        Stmt::AlterTable(table, body) => alter_table(own_name(table)?, body, texts.first(), kind)?,
        Stmt::DropTable { if_exists, tbl_name } => {
            Declared::DropTable { name: own_name(tbl_name)?, if_exists: *if_exists }
        }
        Stmt::DropIndex { if_exists, idx_name } => {
            Declared::DropIndex { name: own_name(idx_name)?, if_exists: *if_exists }
        }
        Stmt::DropView { if_exists, view_name } => {
            Declared::DropView { name: own_name(view_name)?, if_exists: *if_exists }
        }
        Stmt::DropTrigger { if_exists, trigger_name } => {
            Declared::DropTrigger { name: own_name(trigger_name)?, if_exists: *if_exists }
        }
        other => return Err(unknown(other, tokens.source)),
    };
    Ok(Statement::declaring(what, tokens.source, kind))
}

/// Translates `CREATE VIRTUAL TABLE` into the exact table of its documents.
pub(crate) fn full_text_table(tokens: &Tokens<'_>, line: usize) -> Result<Declared, Failure> {
    let (name, declaration, if_not_exists) = crate::parse::parse_create(tokens, line)?;
    let columns = crate::full_text::Arguments::of(&declaration)?.columns;
    Ok(Declared::Table(NewTable {
        name: table_name(name, TableKind::Exact)?,
        if_not_exists,
        columns: columns
            .iter()
            .map(|(name, _)| ColumnSpec::plain(name, ColumnType::Exact(ddb_model::ExactType::Untyped)))
            .collect(),
        hides_ids: true,
        flags: Some(TableFlags { sqlite_types: true, ordinary_id: true }),
        exact: Some(ExactOptions::default()),
        full_text: Some(declaration.into()),
        ..NewTable::default()
    }))
}

/// Checks the name of a new table.
pub(super) fn table_name(name: String, kind: TableKind) -> Result<String, Failure> {
    let is_long =
        kind == TableKind::Exact || kind == TableKind::Legacy && !super::exact_table::begins_with_digit(&name);
    let checked = if is_long { check_table_name(&name) } else { check_name("table", &name) };
    checked.map_err(|refusal| {
        Failure::from(refusal).hint(match check_table_name(&name) {
            Ok(()) => "only an exact table can have this name",
            Err(_) => "use letters, digits and _, but not _revision or _ddb_…; before an import, run ALTER TABLE … RENAME TO in the file",
        })
    })?;
    Ok(name)
}

fn unknown(statement: &Stmt<'_>, text: &str) -> Failure {
    let (what, instead) = match statement {
        Stmt::Savepoint(_) | Stmt::Release(_) | Stmt::Rollback { .. } => {
            ("savepoints within one request", "send each statement alone, in ddb txn -- COMMAND or through a driver")
        }
        Stmt::Pragma(..) => {
            let refusal = crate::catalog::Pragma::parse(text).map(|pragma| pragma.refusal());
            return refused(refusal.as_deref().unwrap_or("invalid PRAGMA"), "leave it out");
        }
        Stmt::Attach { .. } | Stmt::Detach(_) => ("ATTACH or DETACH", crate::errors::ATTACH_HINT),
        _ => ("VACUUM INTO", "copy the database with: ddb backup"),
    };
    refused(format!("ddb has no {what}"), instead)
}

fn create_table(
    name: String,
    if_not_exists: bool,
    body: &CreateTableBody<'_>,
    texts: &[ColumnText<'_>],
    kind: TableKind,
) -> Result<NewTable, Failure> {
    let CreateTableBody::ColumnsAndConstraints { columns: definitions, constraints: declared, flags } = body else {
        return Err(crate::errors::bad("near \"AS\": syntax error"));
    };

    let mut constraints = Constraints {
        kind,
        is_strict: kind == TableKind::Exact && flags.contains(TabFlags::Strict),
        ..Constraints::default()
    };
    let (columns, positions) = add_columns(definitions, texts, &mut constraints)?;
    let counts = declared
        .iter()
        .copied()
        .flatten()
        .try_fold(false, |counts, own| constraints.add(own).map(|own| counts | own))?;
    let table = NewTable { name, if_not_exists, columns, constraints, ..NewTable::default() };
    if kind == TableKind::Exact {
        super::exact_table::translate(table, definitions, declared.unwrap_or_default(), *flags)
    } else {
        with_row_id(table, (definitions, &positions), *flags, counts)
    }
}

/// Decides which column of a table is its row id, and which is numbered. `counts` says that its key has `AUTOINCREMENT`.
fn with_row_id(
    table: NewTable,
    (definitions, positions): (&[sqlite3_parser::ast::ColumnDefinition<'_>], &HashMap<String, usize>),
    flags: TabFlags,
    counts: bool,
) -> Result<NewTable, Failure> {
    let NewTable { name, if_not_exists, mut columns, mut constraints, .. } = table;
    let flags_of_table = table_flags(&columns, &constraints);
    let is_id = |column: &ColumnSpec| column.name == "id" && flags_of_table.is_none_or(|flags| !flags.ordinary_id);
    let (mut integer_key, mut row_id) = (None, None);
    for key in &constraints.keys {
        for name in key.index.terms.iter().filter_map(|(term, _)| term.as_name()) {
            let place = positions.get(&name.to_ascii_lowercase());
            let place = *place.ok_or_else(|| refused(format!("there is no column \"{name}\""), "declare it first"))?;
            let (column, is_alone) = (&mut columns[place], key.index.terms.len() == 1);

            column.not_null |= key.is_primary;
            column.unique |= is_id(column) && is_alone;
            if key.is_primary && is_alone {
                column.options.auto |= counts;
                let is_integer = type_name(definitions[place].col_type.as_ref()) == "INTEGER"
                    && !flags.contains(TabFlags::WithoutRowid);
                integer_key = (is_integer && !has_default(column)).then_some(place);
            }
            if is_alone
                && column.not_null
                && column.name == "row_id"
                && (column.kind == ColumnType::Text
                    || column.kind == ColumnType::Any && constraints.kind == TableKind::Ddb)
                && (place == 0 || constraints.kind == TableKind::Ddb)
            {
                row_id = Some(place);
            }
        }
    }
    let has_implicit_key = columns.iter().any(|column| is_id(column) && !column.unique);
    let has_id = columns.iter().any(is_id);
    // The row id is always unique and not null.
    for column in columns.iter_mut().filter(|column| is_id(column)) {
        (column.not_null, column.unique) = (false, false);
    }
    let integer_key = integer_key.map(|key| key - usize::from(!has_id && row_id.is_some_and(|place| place < key)));
    let row_id = row_id.filter(|_| !has_id).map(|place| columns.remove(place));
    let is_row_id = |name: &String| {
        has_id && name.eq_ignore_ascii_case("id") || row_id.is_some() && name.eq_ignore_ascii_case("row_id")
    };
    let row_id_keys =
        constraints.keys.extract_if(.., |key| key.index.as_columns().is_some_and(|names| names.iter().all(is_row_id)));
    constraints.row_id_resolution = row_id_keys.filter_map(|key| key.resolution).last();
    let hides_ids = !has_id && row_id.is_none();
    let integer_key = integer_key.filter(|_| !columns.iter().any(|own| own.options.auto && !is_id(own)));
    Ok(NewTable {
        name,
        if_not_exists,
        columns,
        constraints,
        has_implicit_key,
        hides_ids,
        has_text_row_id: row_id.is_some_and(|column| column.kind == ColumnType::Text),
        integer_key,
        flags: flags_of_table,
        ..NewTable::default()
    })
}

/// The columns, and their positions by their names in lower case.
fn add_columns(
    definitions: &[sqlite3_parser::ast::ColumnDefinition<'_>],
    texts: &[ColumnText<'_>],
    constraints: &mut Constraints,
) -> Result<(Vec<ColumnSpec>, HashMap<String, usize>), Failure> {
    let (mut columns, mut positions) = (Vec::new(), HashMap::new());
    let has_row_id = definitions.iter().any(|definition| plain(&definition.col_name) == "row_id");
    for definition in definitions {
        let column = constraints.add_column(definition, texts.get(columns.len()), has_row_id)?;
        if positions.insert(column.name.to_ascii_lowercase(), columns.len()).is_some() {
            let what = format!("there are two columns \"{}\"", column.name);
            return Err(refused(what, "give one of them another name; case does not matter"));
        }
        columns.push(column);
    }
    Ok((columns, positions))
}

fn has_default(ColumnSpec { default, options, .. }: &ColumnSpec) -> bool {
    default.is_some() || options.default_now.is_some() || options.default_sql.is_some()
}

/// Without `sqlite_types`, `id` is only ordinary where it cannot be the row id, which release 0.3 refused.
fn table_flags(columns: &[ColumnSpec], constraints: &Constraints) -> Option<TableFlags> {
    let is_id = |name: &str| name.eq_ignore_ascii_case("id");
    let mut composite = constraints
        .keys
        .iter()
        .filter(|key| key.is_primary && key.index.terms.len() > 1)
        .flat_map(|key| &key.index.terms);
    let is_unfit = columns.iter().find(|column| column.name == "id").is_some_and(
        |ColumnSpec { kind, default, options, .. }| {
            !matches!(kind, ColumnType::Int | ColumnType::Text | ColumnType::Any)
                || default.is_some()
                || options.default_now.is_some()
                || options.nocase
                || constraints.has_ordinary_id
                || composite.any(|(term, _)| term.as_name().is_some_and(is_id))
        },
    );
    let sqlite_types = constraints.kind != TableKind::Ddb;
    (sqlite_types || is_unfit)
        .then(|| TableFlags { sqlite_types, ordinary_id: is_unfit || !has_id_key(columns, constraints) })
}

/// Whether `id` is the whole primary key, and keeps its values and its order as the row id.
fn has_id_key(columns: &[ColumnSpec], constraints: &Constraints) -> bool {
    let key = constraints.keys.iter().find(|key| key.is_primary).and_then(|key| key.index.as_columns());
    let is_plain = |ColumnSpec { kind, default, options, .. }: &ColumnSpec| {
        matches!(kind, ColumnType::Int | ColumnType::Text)
            && default.is_none()
            && options.default_now.is_none()
            && !options.nocase
    };
    matches!(key.as_deref(), Some([only]) if only.eq_ignore_ascii_case("id"))
        && columns.iter().any(|column| column.name == "id" && is_plain(column))
}

fn alter_table(
    table: String,
    body: &AlterTableBody<'_>,
    text: Option<&ColumnText<'_>>,
    kind: TableKind,
) -> Result<Declared, Failure> {
    let mut constraints = Constraints { kind, ..Constraints::default() };
    let change = match body {
        AlterTableBody::RenameTo(to) => return Ok(Declared::Rename { table, to: table_name(plain(to), kind)? }),
        AlterTableBody::AddColumn(definition) => {
            Some(Alteration::Add(constraints.add_column(definition, text, false)?))
        }
        AlterTableBody::RenameColumn { old, new } => {
            Some(Alteration::Rename { from: plain(old), to: new_name("column", new, kind)? })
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
    if !constraints.rollback_on_null.is_empty() || constraints.keys.iter().any(|key| key.resolution.is_some()) {
        return Err(refused("an added key has no ON CONFLICT", "declare it in CREATE TABLE"));
    } else if change.is_some() && kind == TableKind::Exact && constraints.keys.iter().any(|key| key.is_primary) {
        return Err(crate::errors::bad("Cannot add a PRIMARY KEY column"));
    } else if change.is_some() {
        // The declaration of the column has these.
        constraints.keys.clear();
    }
    Ok(Declared::Alter { table, change, constraints })
}
