//! What is particular to the declaration of an exact table: its rowid, its keys, and the checks that SQLite makes.

use sqlite3_parser::ast::{ColumnConstraint, ColumnDefinition, SortOrder, TabFlags};

use super::execute_ddl::alike;
use super::translate_ddl::{Declared, NewTable};
use super::type_names::type_name;
use crate::SqlError;
use crate::catalog::Scratch;
use crate::catalog::generate::table_sql;
use crate::errors::{bad, said};
use crate::parse::ColumnText;
use crate::text::Tokens;
use crate::transaction::Executor;
use ddb_model::{Alteration, ColumnSpec, ColumnType, Constraint, ExactOptions, ExactType, Failure, Table, TableFlags};

/// Completes a table whose columns and constraints are translated.
pub(super) fn translate(
    mut table: NewTable,
    definitions: &[ColumnDefinition<'_>],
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
    let flags = Some(TableFlags { sqlite_types: true, ordinary_id: true });
    Ok(NewTable { hides_ids: exact.rowid_alias.is_none(), flags, exact: Some(exact), ..table })
}

/// Whether SQLite makes the only column of a primary key the rowid.
fn is_rowid_alias(column: &ColumnDefinition<'_>) -> bool {
    let is_descending = column
        .constraints
        .iter()
        .any(|named| matches!(named.constraint, ColumnConstraint::PrimaryKey { order: Some(SortOrder::Desc), .. }));
    type_name(column.col_type.as_ref()) == "INTEGER"
        && column.col_type.iter().all(|own| own.size.is_none())
        && !is_descending
}

impl Executor<'_> {
    /// Refuses a new exact table, or a new column of a `STRICT` one, if SQLite does.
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
                let tokens = Tokens::new(text, &self.notes.budget)?;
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
                vec![table_sql(table), text.into()]
            }
            _ => return Ok(()),
        };
        match Scratch::with(&statements, (self.cancellation, &self.notes.budget), |_| Ok(()))? {
            // ddb has functions that an empty database lacks.
            Err(error) if !said(&error).0.starts_with("no such function") => Err(bad(&said(&error).0).into()),
            _ => Ok(()),
        }
    }

    /// Gives a table with release 0.4's SQLite types the limits of an exact one, if it needs them.
    pub(super) fn raise_limits(&mut self, table: &Table, is_needed: bool) -> Result<(), SqlError> {
        let is_raised = is_needed && table.has_sqlite_types() && !table.has_raised_limits();
        self.alter(&table.name, Vec::from_iter(is_raised.then_some(Alteration::Constrain(Constraint::RaiseLimits))))
    }
}
