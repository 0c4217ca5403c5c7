//! What must hold for any text that is split and cut.

use std::time::Duration;

use super::clauses::Statement;
use super::split_statements::split;
use super::statements::Statements;
use crate::dml::check_syntax;
use crate::limits::{Budget, QueryCancellation, sandbox};
use crate::query::Environment;
use crate::text::{Tokens, find_semicolon};
use crate::values::{Audit, Context, ParameterFlags};
use ddb_model::{ColumnSpec, SqlParams, SqlQuery, Table, Value};

pub use crate::vector::fuzz::{vector, vectors};

/// Texts to start from.
pub fn scripts() -> Vec<Vec<u8>> {
    [
        "WITH w(a) AS (SELECT 1) INSERT OR IGNORE INTO main.t AS x (id, \"a\") SELECT a, ?1 FROM w WHERE 1 \
         ON CONFLICT (id) DO UPDATE SET (a, [b]) = (SELECT 1, 2) WHERE excluded.at > at ON CONFLICT DO NOTHING RETURNING *",
        "UPDATE t SET a = b IS DISTINCT FROM 'x;', (b, at) = (:b, 1e3) FROM t u JOIN t v USING (id) WHERE (u.a, u.b) IN (SELECT 1, 2)",
        "DELETE FROM t WHERE id = (SELECT id FROM t WHERE a = -1 AND (b IS NULL) ORDER BY at LIMIT 1) RETURNING id -- é",
        "DELETE FROM t INDEXED BY i WHERE b BETWEEN max(at, 1) AND (SELECT at FROM t) /* ; */ ORDER BY CAST(a AS INT) LIMIT 0, 3",
        "WITH c(n) AS (VALUES (?)) SELECT *, CASE at WHEN 0 THEN max(b ->> 1) OVER (ORDER BY 1) END FROM t NATURAL JOIN c WHERE n < b ->> ?",
        "BEGIN; CREATE TABLE u (id INT GENERATED ALWAYS AS IDENTITY (START 1), a TEXT DEFAULT (-1), UNIQUE (a)); COMMIT",
        "PRAGMA foreign_keys = OFF; ALTER TABLE t ADD c INT REFERENCES t; CREATE INDEX i ON t (a); REPLACE INTO t DEFAULT VALUES",
    ]
    .map(Vec::from)
    .to_vec()
}

/// No text panics. A statement that SQLite accepts has no syntax error in ddb, and neither have its clauses.
///
/// # Panics
/// That does not hold.
#[expect(clippy::unwrap_used, reason = "a panic is how the fuzzer is told")]
pub fn script(bytes: &[u8]) {
    let (text, budget) = (String::from_utf8_lossy(bytes), Budget::default());
    let columns = ["id:int", "a:date", "b:text", "at:timestamp"].map(|column| ColumnSpec::parse(column).unwrap());
    let (tokens, tables) =
        (Tokens::new(&text, &budget).unwrap(), [Table::declare(1, "t", &columns, 1).unwrap().into()]);
    let parameters = ParameterFlags { has_ambiguous_number: true, has_number: true, ..ParameterFlags::default() };
    let env = Environment { audit: Some(Audit::default()), parameters, ..Environment::default() };
    let cancellation = QueryCancellation::new(Duration::from_secs(1));
    let mut analysis = Context::new((&tables, &[]), &env, &cancellation);
    let arena = crate::text::tree::Arena::new(&env.budget);
    let Ok(tree) = arena.statement(&tokens, tokens.indexes()) else { return };
    let _ = analysis.rewrite(&tokens, &tree);
    analysis.take_hints();
    assert!(find_semicolon(&text).ok().is_none_or(|at| text[at..].starts_with(';')));
    let Ok(names) = split(&text, &mut budget.empty()).map(|split| split.parameters) else { return };
    let params = SqlParams::Named(names.used.into_iter().map(|name| (name, Value::Null)).collect());
    match Statements::parse(&SqlQuery { text: text.to_string(), params }) {
        Ok(statements) if is_valid(&text) => {
            for select in statements.all.iter().flat_map(selects) {
                assert_eq!(check_syntax(&select, 1), Ok(()), "{text}\n{select}");
            }
        }
        Err(failure) if tokens.is_reliable && tokens.is_any(0, &["with", "insert", "replace", "update", "delete"]) => {
            assert!(!failure.message.contains("syntax error") || !is_valid(&text), "{text}\n{failure}");
        }
        _ => {}
    }
}

/// Whether SQLite accepts a single statement.
fn is_valid(text: &str) -> bool {
    let prepare = |sqlite: rusqlite::Connection| {
        sqlite.execute_batch("CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, at)")?;
        sqlite.prepare(text).map(drop)
    };
    !text.to_ascii_lowercase().contains("pragma") && sandbox::open().and_then(prepare).is_ok()
}

/// Each clause of a statement in a SELECT.
fn selects(statement: &Statement) -> Vec<String> {
    let Some(dml) = statement.dml() else { return Vec::new() };
    let mut all =
        vec![format!("{} SELECT {} FROM t AS {}", dml.with, dml.returning.as_deref().unwrap_or("1"), dml.alias)];
    match statement {
        Statement::Insert(insert) => {
            all.extend(insert.rows.clone());
            let updates = insert.upserts.iter().filter_map(|clause| clause.update.as_ref());
            all.extend(
                updates.map(|(set, filter)| format!("SELECT {}, ({})", set.values, filter.as_deref().unwrap_or("1"))),
            );
        }
        Statement::Update(update) => {
            let from = update.from.as_ref().map_or("t", |(from, _)| from);
            all.push(format!("SELECT {} FROM {from}{}", update.set.values, update.selection.text));
        }
        Statement::Delete(delete) => all.push(format!("SELECT 1 FROM t{}", delete.selection.text)),
        _ => {}
    }
    all
}

#[cfg(test)]
mod tests {
    #[test]
    #[ignore = "slow"]
    fn any_text_is_cut_as_sqlite_reads_it() {
        ddb_testing::fuzz::altered(&super::scripts(), super::script);
    }

    #[test]
    fn a_few_texts_are_cut_as_in_sqlite() {
        ddb_testing::fuzz::altered_some(&super::scripts(), 50, super::script);
    }
}
