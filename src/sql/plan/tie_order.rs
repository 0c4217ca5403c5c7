//! The order of the rows that `ORDER BY` leaves tied. Without `ORDER BY`, all rows are tied.
//!
//! Ties come as they do from the *natural path*: the index that SQLite would choose without statistics, or else the
//! table. That depends on the schema and the query, and never on a limit, a size or a sample. Whichever
//! path is cheapest has to give the same order.

use std::cmp::Reverse;

use sqlite3_parser::dialect::TokenType::{TK_COMMA, TK_DESC, TK_LP, TK_RP};

use super::choose_index::{Asked, Needs, Sign, VtabColumn, access_paths, plan_path};
use super::index_order::{SortTerm, index_columns};
use crate::text::lex;
use ddb_model::{Index, IndexState, Table};

/// An index, or the table itself.
struct Path {
    index: Option<usize>,
    /// The conditions that narrow it.
    taken: Vec<Asked>,
    /// Its order up to the row id, without the columns that have one value.
    terms: Vec<SortTerm>,
    /// How many of these begin the order of the query.
    sorted: usize,
}

impl Path {
    fn new(table: &Table, index: Option<usize>, asked: &[Asked], order: &[SortTerm]) -> Option<Path> {
        let taken = plan_path(table, index, 1.0, asked, Needs::default())?.taken;
        let mut terms = index.map_or_else(Vec::new, |index| declared_terms(table, index));
        terms.retain(|term| !has_one_value(&taken, term.column));
        match terms.iter().position(|term| term.column == VtabColumn::RowId) {
            Some(position) => terms.truncate(position + 1),
            None => terms.push(SortTerm::tie(VtabColumn::RowId, false)),
        }
        let sorted = terms.iter().zip(order).take_while(|(term, wanted)| term.column == wanted.column).count();
        // SQLite reads an index in the direction of the first term. Other tables follow the last, which costs less.
        let deciding = if table.is_exact() { 0 } else { order.len().saturating_sub(1) };
        if deciding < sorted && terms[deciding].is_descending != order[deciding].is_descending {
            terms.iter_mut().for_each(|term| term.is_descending = !term.is_descending);
        }
        Some(Path { index, taken, terms, sorted })
    }

    /// The natural path has the greatest: given row ids, then most equalities, sorted terms and bounds. Among equals it
    /// is the table, an exact table's index with all `used` columns, or else the shortest and newest index.
    fn rank(&self, table: &Table, used: Option<&[usize]>) -> impl Ord + use<> {
        let equalities = self.taken.iter().filter(|taken| taken.sign.is_equal()).count();
        let bounds = self.taken.iter().filter(|taken| taken.sign != Sign::NotNull).count() - equalities;
        let has_ids = self.index.is_none() && equalities > 0;
        let is_table = self.index.map(|index| table.indexes[index].id) == table.clustered_key().map(|key| key.id);
        let columns = self.index.and_then(|index| index_columns(table, index)).unwrap_or_default();
        let is_covering = table.is_exact()
            && used.is_some_and(|used| used.iter().all(|position| columns.contains(&VtabColumn::Column(*position))));
        (has_ids, equalities, self.sorted, bounds, is_table, is_covering, Reverse(self.terms.len()), self.index)
    }

    fn ties(&self, order: &[SortTerm]) -> Vec<SortTerm> {
        self.terms.iter().copied().filter(|term| order.iter().all(|sorted| sorted.column != term.column)).collect()
    }
}

/// The terms that complete `order`. There are none if it leaves no ties, or if they would hinder a join.
pub(crate) fn tie_order(table: &Table, asked: &[Asked], order: &[SortTerm], used: Option<&[usize]>) -> Vec<SortTerm> {
    if is_total(table, asked, order) {
        return Vec::new();
    }
    let varying: Vec<SortTerm> = order.iter().copied().filter(|term| !has_one_value(asked, term.column)).collect();
    let mut paths: Vec<Path> =
        access_paths(table, asked).filter_map(|index| Path::new(table, index, asked, &varying)).collect();
    paths.sort_by_cached_key(|path| Reverse(path.rank(table, used)));
    let Some(mut natural) = paths.first() else { return Vec::new() };
    // An index with the whole order must be able to give a first page without sorting its ties.
    if let Some(sorting) = paths.iter().find(|path| path.sorted > 0 && path.sorted == varying.len()) {
        let whole = [varying, natural.ties(order)].concat();
        let plan = plan_path(table, sorting.index, 1.0, asked, Needs { order: &whole, ..Needs::default() });
        // The entries of one value can be read in either direction of their row ids.
        let only_ids_remain = table.is_exact() && natural.ties(order).len() == 1 && sorting.ties(order).len() == 1;
        if !only_ids_remain && plan.is_none_or(|plan| plan.walk.is_none()) {
            natural = sorting;
        }
    }
    let is_taken = |asked: &Asked| natural.taken.iter().any(|taken| taken.at == asked.at);
    if asked.iter().filter(|asked| asked.is_join).all(is_taken) { natural.ties(order) } else { Vec::new() }
}

/// The order for `SELECT DISTINCT` of the columns in `needs.order`, which SQLite does not sort. If a covering index has
/// equal rows together, SQLite need not remember them.
pub(crate) fn distinct_order(table: &Table, asked: &[Asked], needs: Needs<'_>) -> Vec<SortTerm> {
    let mut plans = access_paths(table, asked).filter_map(|index| plan_path(table, index, 1.0, asked, needs));
    if plans.any(|plan| plan.walk.is_some() && (plan.is_covering || plan.index.is_none())) {
        needs.order.into()
    } else {
        tie_order(table, asked, &[], needs.columns)
    }
}

pub(crate) fn has_descending_index(table: &Table) -> bool {
    table.indexes.iter().any(|index| directions(table, index).contains(&true))
}

fn has_one_value(asked: &[Asked], column: VtabColumn) -> bool {
    asked.iter().any(|asked| asked.place == column && asked.sign.is_equal() && asked.sign != Sign::AnyOf)
}

/// Whether the equalities and the order include a whole key.
fn is_total(table: &Table, asked: &[Asked], order: &[SortTerm]) -> bool {
    let is_included = |column: VtabColumn| {
        let is_given = |asked: &Asked| matches!(asked.sign, Sign::Equal | Sign::Literal) && !asked.matches_null;
        asked.iter().any(|asked| asked.place == column && is_given(asked))
            || !column.is_nullable(table) && order.iter().any(|term| term.column == column)
    };
    let is_key = |index: &usize| table.indexes[*index].unique && table.indexes[*index].state == IndexState::Ready;
    let mut keys = (0..table.indexes.len()).filter(is_key).filter_map(|index| index_columns(table, index));
    is_included(VtabColumn::RowId) || keys.any(|columns| columns.into_iter().all(is_included))
}

/// The columns of an index with their declared directions. Those of a key `WITHOUT ROWID` are in the table.
fn declared_terms(table: &Table, index: usize) -> Vec<SortTerm> {
    let mut directions = directions(table, &table.indexes[index]).into_iter();
    let term = |column: VtabColumn| {
        let in_key = column.position().is_some_and(|position| table.is_descending(position));
        SortTerm::tie(column, directions.next().unwrap_or(in_key))
    };
    index_columns(table, index).into_iter().flatten().map(term).collect()
}

/// Whether each term of an exact table's `CREATE INDEX` has `DESC`. Entries always ascend, so only the text tells.
fn directions(table: &Table, index: &Index) -> Vec<bool> {
    let text = table.index_source_sql(index).filter(|_| table.is_exact()).unwrap_or_default();
    let mut directions = Vec::new();
    let mut depth = 0;
    // A column may be named `desc`.
    let mut previous = [TK_LP; 2];
    for kind in lex(text).filter_map(|(_, kind)| kind.ok()) {
        if depth == 1 && matches!(kind, TK_COMMA | TK_RP) {
            directions.push(previous[1] == TK_DESC && !matches!(previous[0], TK_LP | TK_COMMA));
        }
        match kind {
            TK_LP => depth += 1,
            TK_RP if depth == 1 => break,
            TK_RP => depth -= 1,
            _ => {}
        }
        previous = [previous[1], kind];
    }
    directions
}
