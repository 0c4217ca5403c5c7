//! The parser takes what SQLite takes, and finds the same parts.

use super::{Action, Arena, Root, Rows, Tree};
use crate::limits::{Budget, sandbox};
use crate::text::Tokens;

fn with_tree<T>(text: &str, read: impl FnOnce(&Tree<'_>, &Tokens<'_>) -> T) -> Result<T, String> {
    let tokens = Tokens::new(text, &Budget::default()).unwrap();
    let arena = Arena::new(&Budget::default());
    let tree = arena.statement(&tokens, tokens.indexes()).map_err(|failure| failure.message)?;
    Ok(read(&tree, &tokens))
}

#[test]
fn every_keyword_is_parsed_where_sqlite_takes_it_for_a_name() {
    const KEYWORDS: &str = "abort action add after all alter always analyze and as asc attach before begin between by \
        cascade case cast check collate column commit conflict cross current current_time database default deferred \
        delete desc distinct do each else end escape except exclude exists explain fail filter first following for from \
        full glob group groups having if ignore in indexed inner insert instead into is isnull join key last left like \
        limit match materialized natural no not nothing notnull null nulls of offset on or order others outer over \
        partition plan pragma preceding query raise range recursive regexp replace returning right row rows select set \
        temp then ties union update using values view when where window with without";
    let sqlite = sandbox::open().unwrap();
    for template in [
        "SELECT @, t.@, 1 @, 2 AS @ FROM t",
        "SELECT @ FROM t",
        "SELECT 1 @ FROM t",
        "SELECT f(1) @ FROM t",
        "SELECT f(1) @",
        "SELECT f(1) @ WHERE 1",
        "SELECT f(1) @ LIMIT 1",
        "SELECT f(1) OVER @ FROM t WINDOW @ AS ()",
        "SELECT f(1) OVER (@ ORDER BY 1), f(2) OVER (@) FROM t WINDOW @ AS (PARTITION BY @)",
        "SELECT @(1), (@), 1 IN (@), 1 IN @, 1 COLLATE @",
        "SELECT @.a, @.* FROM @",
        "SELECT 1 FROM t @ JOIN u ON @ WHERE @ GROUP BY @ ORDER BY @ DESC LIMIT @",
        "SELECT 1 FROM t @",
        "SELECT 1 FROM t LEFT @ JOIN u",
        "SELECT 1 FROM (@), (t) @, t INDEXED BY @",
        "SELECT CASE @ WHEN @ THEN @ ELSE @ END",
        "SELECT 1 BETWEEN @ AND @, 1 @ 2",
        "WITH @ (@) AS (SELECT 1) SELECT * FROM @",
        "INSERT INTO @ AS @ (@) SELECT @ WHERE @ ON CONFLICT (@) WHERE @ DO UPDATE SET @ = @ WHERE @ RETURNING @",
        "INSERT INTO t SELECT 1 @ RETURNING 1 @",
        "UPDATE OR @ t SET a = 1",
        "UPDATE @ SET @ = @ FROM @ WHERE @",
        "DELETE FROM @ WHERE @",
    ] {
        for text in KEYWORDS.split_whitespace().map(|word| template.replace('@', word)) {
            let is_refused = |error: rusqlite::Error| {
                ["syntax error", "incomplete input"].iter().any(|cause| error.to_string().contains(cause))
            };
            let is_valid = !sqlite.prepare(&text).is_err_and(is_refused);
            let is_parsed = with_tree(&text, |tree, _| matches!(tree.root, Root::Query(_) | Root::Write(_))).unwrap();
            assert!(is_parsed || !is_valid, "{text}");
        }
    }
}

#[test]
fn required_predicates_follow_the_precedence_of_operators() {
    for (condition, required) in [
        ("a = 1 AND (b < 2 AND (c IS NULL)) AND (d = 1 OR e = 1) AND NOT f = 1", "a, b, c"),
        ("a BETWEEN 1 AND b = 2", "a BETWEEN 1 AND b"),
        ("a = 1 OR b = 1 AND c = 1", ""),
        ("CASE WHEN a AND b = 1 THEN end END = 1 AND c || d NOT IN t", "CASE WHEN a AND b = 1 THEN end END, c || d"),
    ] {
        let found = with_tree(&format!("DELETE FROM t WHERE {condition}"), |tree, tokens| {
            let Root::Write(write) = tree.root else { return String::new() };
            let predicates = write.filter.iter().flat_map(|filter| filter.required_predicates());
            predicates.map(|predicate| tokens.span(predicate.left.range.clone())).collect::<Vec<_>>().join(", ")
        });
        assert_eq!(found.as_deref(), Ok(required));
    }
}

#[test]
fn only_nesting_is_limited_and_no_chain_of_operators() {
    let nested = format!("SELECT {}1{}", "(".repeat(7_000), ")".repeat(7_000));
    assert!(with_tree(&nested, |_, _| ()).unwrap_err().contains("nested too deeply"));
    let chain = format!("SELECT 1 WHERE a = 1{}", " AND a = 1".repeat(50_000));
    assert_eq!(with_tree(&chain, |tree, _| tree.predicates.len()), Ok(50_001));
}

#[test]
fn plain_values_of_an_insert_get_no_nodes() {
    for (rows, is_list) in [
        ("VALUES (1, 'a'), (-2, ?) ON CONFLICT DO NOTHING", true),
        ("VALUES (1, 'a'), (2, lower('B'))", false),
        ("VALUES (1), (2) UNION SELECT 3", false),
    ] {
        let found = with_tree(&format!("INSERT INTO t {rows}"), |tree, _| match tree.root {
            Root::Write(write) => Some(matches!(write.action, Action::Insert { rows: Rows::List(_), .. })),
            _ => None,
        });
        assert_eq!(found, Ok(Some(is_list)), "{rows}");
    }
}
