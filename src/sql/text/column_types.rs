//! The types that a column name in a statement may have, judged by the tables and aliases that the statement names.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{TK_AS, TK_DOT, TK_ID, TK_LP};

use super::lexer::Tokens;
use ddb_model::{ColumnType, Table};

/// A qualifier that stands for more tables than this says nothing.
const MAX_TABLES_PER_ALIAS: usize = 8;

/// Which types a name may have. Several are set if it is ambiguous.
#[derive(Clone, Copy, Default)]
pub(super) struct Candidates {
    pub(super) timestamp: bool,
    pub(super) date: bool,
    pub(super) text: bool,
}

impl Candidates {
    fn add(mut self, kind: ColumnType) -> Candidates {
        self.timestamp |= kind == ColumnType::Timestamp;
        self.date |= kind == ColumnType::Date;
        self.text |= matches!(kind.for_commands(), ColumnType::Text | ColumnType::Variant | ColumnType::Any);
        self
    }
}

/// The columns of one name.
#[derive(Default)]
struct Namesakes {
    all: Candidates,
    /// Their types, sorted by the position of their table.
    by_table: Vec<(usize, ColumnType)>,
}

/// The columns of a statement's tables. All keys are in lower case.
pub(super) struct ColumnTypes<'t> {
    tokens: &'t Tokens<'t>,
    columns: HashMap<String, Namesakes>,
    /// The positions of the tables that have each name or alias.
    qualifiers: HashMap<String, BTreeSet<usize>>,
}

impl<'t> ColumnTypes<'t> {
    pub(super) fn new(tokens: &'t Tokens<'t>, tables: &[Arc<Table>]) -> ColumnTypes<'t> {
        let mut types = ColumnTypes { tokens, columns: HashMap::new(), qualifiers: HashMap::new() };
        let mut positions = HashMap::new();
        for (position, table) in tables.iter().enumerate() {
            positions.insert(table.name.to_ascii_lowercase(), position);
            for column in &table.columns {
                let namesakes = types.columns.entry(column.name.to_ascii_lowercase()).or_default();
                namesakes.all = namesakes.all.add(column.kind);
                namesakes.by_table.push((position, column.kind));
            }
        }
        for at in tokens.indexes().filter(|at| tokens.is_word(*at) && tokens.kind(at + 1) != TK_DOT) {
            let Some(position) = positions.get(&types.name(at)) else { continue };
            let alias = match tokens.kind(at + 1) {
                TK_AS => at + 2,
                TK_ID => at + 1,
                _ => at,
            };
            types.qualifiers.entry(types.name(alias)).or_default().insert(*position);
        }
        types
    }

    fn name(&self, at: usize) -> String {
        self.tokens.name(at).to_ascii_lowercase()
    }

    /// Notes that the name at `alias` stands for the date or timestamp at `column`, if that is one.
    pub(super) fn add_alias(&mut self, column: usize, alias: usize) {
        let Candidates { timestamp, date, .. } = self.of(column);
        if timestamp || date {
            let all = &mut self.columns.entry(self.name(alias)).or_default().all;
            (all.timestamp, all.date) = (all.timestamp || timestamp, all.date || date);
        }
    }

    /// The types of a token; none if it is not the name of a column.
    pub(super) fn of(&self, at: usize) -> Candidates {
        let is_column = self.tokens.is_word(at) && !matches!(self.tokens.kind(at + 1), TK_LP | TK_DOT);
        let Some(Namesakes { all, by_table }) = is_column.then(|| self.columns.get(&self.name(at))).flatten() else {
            return Candidates::default();
        };
        let qualifier = (self.tokens.previous(at) == TK_DOT).then(|| self.name(at.wrapping_sub(2)));
        let tables = qualifier.and_then(|name| self.qualifiers.get(&name));
        let tables = tables.filter(|tables| tables.len() <= MAX_TABLES_PER_ALIAS).into_iter().flatten();
        let found = tables.filter_map(|table| by_table.binary_search_by_key(table, |(table, _)| *table).ok());
        found
            .fold(None, |own: Option<Candidates>, at| Some(own.unwrap_or_default().add(by_table[at].1)))
            .unwrap_or(*all)
    }
}
