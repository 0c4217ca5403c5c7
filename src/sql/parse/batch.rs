//! A driver's batch: statements that were parsed one by one, each with its own parameters, as one transaction.

use super::statements::{Statements, Syntax};
use ddb_model::{SqlAction, SqlContext, SqlParams, SqlQuery};

impl Statements {
    /// `None` unless they read and write rows, and do nothing else. Each has two results: its own, and one with
    /// `last_insert_rowid()` and the number of rows that it has read.
    pub fn batch(mut parts: Vec<Statements>, context: SqlContext) -> Option<Statements> {
        if parts.iter().any(|part| part.count() != 1 || part.declare()) || parts.iter().all(Statements::writes_nothing)
        {
            return None;
        }
        parts.iter_mut().for_each(|part| part.context = context);
        let mut batch =
            Statements::parse(&SqlQuery { text: "-- batch".into(), params: SqlParams::Listed(Vec::new()) }).ok()?;
        (batch.parts, batch.context) = (parts, context);
        Some(batch)
    }

    fn syntaxes(&self) -> impl Iterator<Item = &Syntax> {
        std::iter::once(self).chain(&self.parts).map(|part| &**part)
    }

    /// Whether no statement writes, or everything is rolled back at the end.
    pub fn writes_nothing(&self) -> bool {
        self.syntaxes().all(Syntax::writes_nothing)
    }

    /// The tables whose rows they change, sorted, each once.
    pub fn changed_tables(&self) -> Vec<String> {
        let mut names: Vec<String> = self.syntaxes().flat_map(Syntax::changed_tables).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// The actions of the statements, for a dry run; empty if everything is rolled back at the end.
    pub fn actions(&self) -> Vec<SqlAction> {
        self.syntaxes().flat_map(Syntax::actions).collect()
    }
}
