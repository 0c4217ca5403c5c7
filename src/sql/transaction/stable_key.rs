//! Whether the shard key of statements is the same in every run. Otherwise a retry would look for its answer in another shard,
//! and take effect again.

use std::collections::BTreeSet;

use crate::limits::Budget;
use crate::parse::Statements;
use crate::remote::{FirstId, TableReferences};
use crate::text::words::calls_volatile_function;
use crate::text::{Tokens, lex, unquote};
use ddb_model::Distribution;
use ddb_store::View;

impl Statements {
    /// Whether the key is that of their first constant id, or they have nothing volatile to compute it from.
    pub(crate) fn is_stable_key(&self, view: &View, distribution: Distribution, key: &str) -> bool {
        let id_position = |name: &str, values: usize| {
            let table = view.named_ignoring_case(name).pop()?;
            table.id_column().or((values > table.columns.len()).then_some(0))
        };
        let is_key = |id: &str| {
            distribution.shard_key(id) == key
                || id.trim().trim_end_matches(".0").parse::<i64>().is_ok_and(|number| number.to_string() == key)
        };
        let gives_key = |first_id: &FirstId| {
            first_id.resolve(|name| self.given.get(name), id_position).is_some_and(|hint| is_key(&hint.id))
        };
        TableReferences::of(&self.text).is_ok_and(|references| gives_key(&references.first_id))
            || !is_volatile(&self.text, view)
            || first_declared_key(&self.text, view).is_some_and(|first_id| gives_key(&first_id))
    }
}

/// The first id by the schemas, in which an `INTEGER PRIMARY KEY` may have any name.
fn first_declared_key(text: &str, view: &View) -> Option<FirstId> {
    let references = TableReferences::of(text).ok()?;
    let tables: Vec<_> = references.tables.iter().flat_map(|name| view.named_ignoring_case(name)).collect();
    let names: Vec<&str> = tables.iter().map(|table| table.id_name()).collect();
    FirstId::in_columns(&Tokens::new(text, &Budget::default()).ok()?, &names).ok()
}

/// Whether a text calls a volatile function, or names a view, which might.
fn is_volatile(text: &str, view: &View) -> bool {
    let views: BTreeSet<String> = view.all_views().map(|own| own.name.to_ascii_lowercase()).collect();
    calls_volatile_function(text)
        || lex(text).any(|(bytes, _)| views.contains(&unquote(&text[bytes]).to_ascii_lowercase()))
}
