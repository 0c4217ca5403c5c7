//! What is particular to the declaration of an exact table: its rowid, its keys, and the checks that SQLite makes.

use sqlite3_parser::ast::{
    ColumnConstraint, ColumnDefinition, NamedTableConstraint, SortOrder, TabFlags, TableConstraint,
};

use super::translate_ddl::{Declared, NewTable};
use crate::SqlError;
use crate::catalog::Scratch;
use crate::catalog::generate::table_sql;
use crate::errors::{bad, said};
use crate::parse::ColumnText;
use crate::text::{Tokens, alike, quoted};
use crate::transaction::Executor;
use crate::values::type_name;
use ddb_model::{Alteration, ColumnSpec, ColumnType, Constraint, ExactOptions, ExactType, Failure, Table, TableFlags};

/// Completes a table whose columns and constraints are translated.
pub(super) fn translate(
    mut table: NewTable,
    definitions: &[ColumnDefinition<'_>],
    declared: &[NamedTableConstraint<'_>],
    flags: TabFlags,
) -> Result<NewTable, Failure> {
    let NewTable { columns, constraints, .. } = &mut table;
    let position = |name: &str| {
        columns
            .iter()
            .position(|column| alike(&column.name, name))
            .ok_or_else(|| bad(&format!("no such column: {name}")))
    };
    let terms = constraints.keys.iter().filter(|key| key.is_primary).flat_map(|key| &key.index.terms);
    let key: Vec<usize> = terms.filter_map(|(term, _)| term.as_name()).map(position).collect::<Result<_, _>>()?;
    let mut exact = ExactOptions {
        is_strict: constraints.is_strict,
        is_without_rowid: flags.contains(TabFlags::WithoutRowid),
        rollback_on_null: constraints
            .rollback_on_null
            .iter()
            .flat_map(|name| position(name))
            .map(|place| place as u32)
            .collect(),
        ..ExactOptions::default()
    };
    if exact.is_without_rowid {
        let sorted = declared.iter().find_map(|named| match &named.constraint {
            TableConstraint::PrimaryKey { columns, .. } => Some(columns),
            _ => None,
        });
        let is_descending = |(term, place): &(usize, &usize)| match sorted {
            Some(columns) => columns[*term].order == Some(SortOrder::Desc),
            None => is_descending_key(&definitions[**place]),
        };
        exact.descending = key.iter().enumerate().filter(is_descending).map(|(_, place)| *place as u32).collect();
    }
    // The keys make their indexes, in SQLite's order.
    columns.iter_mut().for_each(|column| (column.unique, column.options.auto) = (false, false));
    match key[..] {
        [place] if !exact.is_without_rowid && is_rowid_alias(&definitions[place]) => {
            let name = columns[place].name.clone();
            let own = constraints.keys.extract_if(.., |key| matches!(&key.index.terms[..], [(term, _)] if term.as_name().is_some_and(|only| alike(only, &name))));
            constraints.row_id_resolution = own.filter_map(|key| key.resolution).last();
            columns[place] = ColumnSpec::plain(&name, ColumnType::Int);
            exact.rowid_alias = Some(name);
        }
        _ => key.iter().for_each(|place| columns[*place].not_null |= exact.is_strict || exact.is_without_rowid),
    }
    // SQLite only makes the index of an integer key once it has read WITHOUT ROWID.
    constraints
        .keys
        .sort_by_key(|own| own.is_primary && matches!(key[..], [place] if is_rowid_alias(&definitions[place])));
    let flags = Some(TableFlags { sqlite_types: true, ordinary_id: true });
    Ok(NewTable { hides_ids: exact.rowid_alias.is_none(), flags, exact: Some(exact), ..table })
}

pub(super) fn begins_with_digit(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_digit())
}

/// Whether a new table is exact, and has names that need the option `SqlNames`.
pub(super) fn needs_sql_names(table: &NewTable) -> bool {
    let has_row_id = table.columns.iter().any(|column| column.name == "row_id");
    table.exact.is_some() && (has_row_id || begins_with_digit(&table.name) || table.constraints.need_sql_names())
}

fn is_descending_key(column: &ColumnDefinition<'_>) -> bool {
    column
        .constraints
        .iter()
        .any(|named| matches!(named.constraint, ColumnConstraint::PrimaryKey { order: Some(SortOrder::Desc), .. }))
}

/// Whether SQLite makes the only column of a primary key the rowid.
fn is_rowid_alias(column: &ColumnDefinition<'_>) -> bool {
    type_name(column.col_type.as_ref()) == "INTEGER"
        && column.col_type.iter().all(|own| own.size.is_none())
        && !is_descending_key(column)
}

impl Executor<'_> {
    /// Refuses a new exact table, or a change of one, if SQLite does.
    pub(super) fn check_exact(
        &self,
        declared: &mut Declared,
        target: Option<&Table>,
        text: &str,
    ) -> Result<(), SqlError> {
        let statements = match (declared, target) {
            (Declared::Table(NewTable { exact: Some(_), .. }), _) => vec![text.to_string()],
            (Declared::Alter { change: Some(Alteration::Add(spec)), .. }, Some(table))
                if table.exact().is_some_and(|exact| exact.is_strict) =>
            {
                let tokens = Tokens::new(text, &self.env.budget)?;
                // The only numeric name that SQLite accepts there is ANY.
                if let (ColumnType::Exact(ExactType::Numeric), Some(column)) =
                    (spec.kind, ColumnText::all(&tokens).first())
                {
                    let untyped = [
                        &text[..tokens.bytes(column.range.start).end],
                        &text[tokens.bytes(column.range.start + 1).end..],
                    ]
                    .concat();
                    if let Declared::Alter { change: Some(Alteration::Add(same)), .. } =
                        *self.parse_declaration(&untyped, table.kind())?
                    {
                        *spec = same;
                    }
                }
                let (kind, class) = (ExactType::like(spec.kind), spec.default.as_ref().and_then(ExactType::of_value));
                if kind != ExactType::Untyped && class.is_some_and(|class| class != kind) {
                    self.env.reads.iter().for_each(|reads| reads.add_whole(table));
                    if self.draft.view().rows(table)? > 0 || self.draft.view().distribution(&table.name).is_hashed() {
                        return Err(bad("type mismatch on DEFAULT").into());
                    }
                }
                vec![table_sql(table), text.into()]
            }
            (Declared::Alter { change: Some(Alteration::Drop { .. }), .. }, Some(table))
                if table.is_exact() && !super::temporary::names_temp_schema(text) =>
            {
                vec![table_sql(table), text.into()]
            }
            (Declared::Rename { to, .. }, Some(table)) if table.is_exact() => {
                vec![format!("CREATE TABLE {} (a)", quoted(to))]
            }
            _ => return Ok(()),
        };
        match Scratch::with(&statements, (self.cancellation, &self.env.budget), |_| Ok(()))? {
            // ddb has functions that an empty database lacks.
            Err(error) if !said(&error).0.starts_with("no such function") => Err(bad(&said(&error).0).into()),
            _ => Ok(()),
        }
    }

    /// Gives an exact table the option `SqlNames`, if it needs it.
    pub(super) fn allow_sql_names(&mut self, table: &Table, is_needed: bool) -> Result<(), SqlError> {
        let is_missing = is_needed && table.is_exact() && !table.allows_sql_names();
        self.alter(&table.name, Vec::from_iter(is_missing.then_some(Alteration::Constrain(Constraint::AllowSqlNames))))
    }

    /// Gives a table with release 0.4's SQLite types the limits of an exact one, if it needs them.
    pub(super) fn raise_limits(&mut self, table: &Table, is_needed: bool) -> Result<(), SqlError> {
        let is_raised = is_needed && table.has_sqlite_types() && !table.has_raised_limits();
        self.alter(&table.name, Vec::from_iter(is_raised.then_some(Alteration::Constrain(Constraint::RaiseLimits))))
    }
}
