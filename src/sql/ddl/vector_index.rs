//! `CREATE INDEX … (libsql_vector_idx(column, 'option=value', …))`.

use sqlite3_parser::ast::{Expr, SortedColumn};

use crate::catalog::column_of;
use crate::catalog::generate::is_constraint;
use crate::errors::{SqlError, refused};
use crate::text::{alike, single_word, unquoted};
use crate::transaction::Executor;
use crate::vector::functions::HINT;
use crate::vector::{find_vector_indexes, rowid_column};
use ddb_model::{
    Alteration, ColumnDefault, Constraint, Failure, Index, MAX_DIMENSIONS, Metric, Reason, Refusal, Table,
    VECTOR_INDEX_MARKER, Value, VectorIndex, excerpt, normalize_name,
};

/// The options that tune libSQL's graph. An exact search has no use for them.
const IGNORED_OPTIONS: [&str; 6] = ["type", "max_neighbors", "compress_neighbors", "alpha", "search_l", "insert_l"];

const FORM_HINT: &str = "write CREATE INDEX name ON table (libsql_vector_idx(column, 'metric=cosine'))";

/// A vector index whose column is still a name.
#[derive(Clone, Debug)]
pub(crate) struct UnboundVectorIndex {
    column: String,
    metric: Metric,
}

fn invalid(what: &str, hint: &str) -> Failure {
    refused(format!("vector index: {what}"), hint)
}

/// The arguments of a term that calls the marker.
fn marker_arguments<'e, 'b>(term: &'e Expr<'b>) -> Option<&'e [Expr<'b>]> {
    match term {
        Expr::FunctionCall { name, args, .. } if alike(&unquoted(name.0), VECTOR_INDEX_MARKER) => {
            Some(args.unwrap_or_default())
        }
        _ => None,
    }
}

impl UnboundVectorIndex {
    /// `None` for the terms of an ordinary index. `is_restricted` says that it has `UNIQUE` or `WHERE`.
    pub(super) fn new(terms: &[SortedColumn<'_>], is_restricted: bool) -> Result<Option<UnboundVectorIndex>, Failure> {
        let Some(arguments) = terms.iter().find_map(|term| marker_arguments(&term.expr)) else { return Ok(None) };
        if terms.len() > 1 {
            return Err(invalid(
                "must contain exactly one column wrapped into the libsql_vector_idx function",
                FORM_HINT,
            ));
        } else if is_restricted {
            return Err(invalid("UNIQUE and WHERE are not supported", FORM_HINT));
        }
        let name = arguments.first().filter(|first| matches!(first, Expr::Id(_) | Expr::Name(_))).and_then(single_word);
        let name = name.ok_or_else(|| invalid("libsql_vector_idx first argument must be a column token", FORM_HINT))?;
        let mut index = UnboundVectorIndex { column: normalize_name(&name).into(), metric: Metric::default() };
        for option in &arguments[1..] {
            let not_text = || invalid("all arguments after first must be strings", FORM_HINT);
            index.set_option(&single_word(option).ok_or_else(not_text)?)?;
        }
        Ok(Some(index))
    }

    fn set_option(&mut self, option: &str) -> Result<(), Failure> {
        match option.to_ascii_lowercase().split_once('=') {
            Some(("metric", "cosine" | "cos")) => self.metric = Metric::Cosine,
            Some(("metric", "l2")) => self.metric = Metric::L2,
            Some((name, _)) if IGNORED_OPTIONS.contains(&name) => {}
            _ => {
                let what = format!("invalid vector index parameter '{}'", excerpt(option, 80));
                return Err(invalid(&what, "the metric is chosen by 'metric=cosine' or 'metric=l2'"));
            }
        }
        Ok(())
    }

    fn bind(&self, table: &Table) -> Result<VectorIndex, Failure> {
        let place = column_of(table, &self.column)?;
        let declared = table.declared_type(place).map_or_else(|| table.columns[place].kind.to_string(), String::from);
        let declared = excerpt(&declared, 80);
        let dimensions = table.declared_dimensions(place, "FLOAT32");
        if dimensions.is_some() && !table.is_exact() {
            let hint = "declare it F32_BLOB(n), or rebuild the table as an exact one";
            return Err(invalid(&format!("a column {declared} holds vectors only in an exact table"), hint));
        }
        let dimensions = match dimensions.or_else(|| table.declared_dimensions(place, "F32_BLOB")) {
            None => return Err(invalid(&format!("unexpected vector column type: {declared}"), HINT)),
            Some(number) if (1..=MAX_DIMENSIONS as u64).contains(&number) => number as u32,
            Some(_) => {
                let hint = format!("a vector has 1 to {MAX_DIMENSIONS} numbers");
                return Err(invalid(&format!("invalid number of dimensions: {declared}"), &hint));
            }
        };
        if rowid_column(table).is_none() {
            let hint = "give it an INTEGER PRIMARY KEY, or rebuild it as an exact table without WITHOUT ROWID";
            return Err(invalid(&format!("table \"{}\" has no rowid", table.name), hint));
        }
        Ok(VectorIndex { column: table.columns[place].id, dimensions, metric: self.metric })
    }
}

impl Executor<'_> {
    pub(super) fn create_vector_index(
        &mut self,
        table: &str,
        name: &str,
        index: &UnboundVectorIndex,
        if_not_exists: bool,
    ) -> Result<(), SqlError> {
        let table = self.altered(table)?;
        if self.is_index_name_taken(&table, name) {
            let exists = Reason::IndexExists { table: table.name.clone(), index: name.into() };
            return if if_not_exists { Ok(()) } else { Err(Failure::from(Refusal::from(exists)).into()) };
        }
        let definition = index.bind(&table)?;
        check_vector_default(&table, definition.column)?;
        // The index of a constraint may have the name, which SQL does not see.
        let mut name = name.to_string();
        while table.indexes.iter().any(|index| alike(&index.name, &name)) {
            name.push('_');
        }
        self.alter(&table.name, vec![Alteration::Constrain(Constraint::AddVectorIndex { name, definition })])
    }

    /// As for other indexes. But a search names no table, so no two tables of any kind share the name of a vector index.
    fn is_index_name_taken(&mut self, table: &Table, name: &str) -> bool {
        let is_hidden = |index: &Index| is_constraint(table, index) || table.is_key_index(index);
        let is_own = table.indexes.iter().any(|index| {
            alike(table.declared_index_name(index).unwrap_or(&index.name), name)
                && !(table.has_sqlite_types() && is_hidden(index))
        });
        let view = self.draft.view();
        let remote = self.statements.remote_schemas.clone();
        let remote_tables = remote.iter().flat_map(|remote| remote.others(self.draft.before()));
        let is_searched = !find_vector_indexes(view.shown().chain(remote_tables), name).is_empty();
        let is_remote = remote.is_some_and(|remote| remote.has_index(self.draft.before(), name));
        is_own || is_searched || table.has_sqlite_types() && (is_remote || !self.declaring_tables(name).is_empty())
    }
}

/// Refuses an index on a column whose default is the text of a list as bytes, which release 0.7 has stored. They could pass as
/// other numbers.
fn check_vector_default(table: &Table, column: u32) -> Result<(), Failure> {
    match table.place_of(column).and_then(|place| table.default_of(place)) {
        Some(ColumnDefault::Constant(Value::Bytes(bytes)))
            if !table.is_exact() && bytes.is_ascii() && matches!(bytes.trim_ascii(), [b'[', .., b']']) =>
        {
            let what = format!("the default of column \"{}\" is a text", table.column_name(column));
            Err(invalid(&what, "set it again with ALTER COLUMN … SET DEFAULT"))
        }
        _ => Ok(()),
    }
}

/// Refuses another type for the column at `place` while it has a vector index.
pub(super) fn check_keeps_type(table: &Table, place: usize, declared: Option<&str>) -> Result<(), Failure> {
    let plain = |name: Option<&str>| name.unwrap_or_default().replace(char::is_whitespace, "").to_ascii_uppercase();
    match table.vector_index_on(place) {
        Some((index, _)) if plain(declared) != plain(table.declared_type(place)) => {
            let column = table.columns[place].name.clone();
            let reason = Reason::ColumnInUse { table: table.name.clone(), column, constraint: index.name.clone() };
            Err(Refusal::from(reason).into())
        }
        _ => Ok(()),
    }
}
