//! Compares the results of queries on indexed columns with those of plain SQLite tables, for every kind of comparison.

use std::fmt::Write as _;

use rusqlite::Connection;

use crate::QueryCancellation;
use crate::query::{Environment, LONG, QUERIES, Spec, TABLES, ask, same_as, tables_of};
use crate::text::Tokens;
use crate::values::Context;
use ddb_store::View;

/// These tests are about access paths, so SQLite compares the same converted values. `coercion` tests the conversion.
fn same(view: &View, plain: &Connection, query: &str) {
    let tables: Vec<_> = ["t", "u"].into_iter().filter_map(|name| view.table(name).ok()).collect();
    let (env, cancellation) = (Environment::default(), QueryCancellation::new(LONG));
    let tokens = Tokens::new(query, &env.budget).unwrap();
    let arena = crate::text::tree::Arena::new(&env.budget);
    let tree = arena.statement(&tokens, tokens.indexes()).unwrap();
    let converted = Context::new((&tables, &[]), &env, &cancellation).rewrite(&tokens, &tree).unwrap();
    same_as(view, query, plain, converted.as_deref().unwrap_or(query));
}

/// Two tables with all kinds of columns, and values that are easily confused.
const MIXED: [Spec; 2] = [("t", COLUMNS, ROWS), ("u", COLUMNS, ROWS)];

const COLUMNS: &[&str] = &["i:int", "f:float", "s:text", "b:bool", "at:timestamp", "x", "j:json", "d:date"];

const ROWS: &[&str] = &[
    r#"["1",0,0.0,"0",false,"2001-01-01T00:00:00Z",0,0,"2001-01-01"]"#,
    r#"["2",1,-0.0,"1",true,"2001-01-01T02:00:00+02:00",1,1,null]"#,
    r#"["3",7,7.0,"7",null,"2000-12-31T23:59:59.5Z","7","7","2000-12-31"]"#,
    r#"["4",-7,7.5,"07",true,"2001-01-01T00:00:00.000Z",7,7,"2001-01-02"]"#,
    r#"["5",9007199254740993,9007199254740992.0," 7",false,"1999-12-31T23:59:59-05:00",7.0,7.0,"2001-01-01"]"#,
    r#"["6",9007199254740992,9007199254740994.0,"7.0",null,null,7.5,7.5,null]"#,
    r#"["7",9223372036854775807,9223372036854775807.0,"a",null,"9999-12-31T23:59:59Z","07","07","9999-12-31"]"#,
    r#"["8",-9223372036854775808,-9223372036854775808.0,"A",true,null," 7"," 7","0000-01-01"]"#,
    r#"["9",null,1e300,"ab",null,"0000-01-01T00:00:00Z",true,true,"2001-02-01"]"#,
    r#"["10",null,5e-324,"a\u0000b",null,null,false,false,"2001-01-31"]"#,
    r#"["07",7,null,"é",false,"2001-02-01T00:00:00Z","true","true","1999-12-31"]"#,
    r#"[" 7",7,null,null,null,null,[1,2],[1,2],null]"#,
    r#"["a",2,2.0,"",true,null,"[1,2]","[1,2]","2001-01-01"]"#,
    r#"["A",3,0.5,"2001-01-01T00:00:00Z",null,null,null,null,null]"#,
    r#"["ab",4,-1e300,"Inf",null,"2001-01-01T00:00:00Z","","","2002-01-01"]"#,
    r#"["Inf",5,0.1,"Infinity",true,null,"a","a","2001-12-31"]"#,
    r#"["é",6,-0.1,"9007199254740993",false,null,9007199254740993,9007199254740993,null]"#,
    r#"["z",6,-0.1,"1e300",false,null,9007199254740992.0,9007199254740992.0,"2001-10-01"]"#,
];

/// The values to compare with.
const WORDS: &[&str] = &[
    "0",
    "1",
    "7",
    "-7",
    "7.0",
    "7.5",
    "'7'",
    "'07'",
    "' 7'",
    "'7.0'",
    "'+7'",
    "'a'",
    "'A'",
    "''",
    "'true'",
    "TRUE",
    "NULL",
    "x'37'",
    "9e999",
    "-9e999",
    "1e300",
    "-0.0",
    "'1e300'",
    "9007199254740992",
    "9007199254740993",
    "9007199254740992.0",
    "9223372036854775807",
    "9223372036854775808",
    "-9223372036854775808",
    "'9007199254740993'",
    "'2001-01-01T00:00:00Z'",
    "'2001-01-01T02:00:00+02:00'",
    "'2001'",
    "'2001-01'",
    "'2001-1'",
    "'2001-01-01'",
    "'2001-01-01 00:00:00'",
    "'\"a\"'",
    "'[1,2]'",
];

const NAMES: &[&str] = &["i", "f", "s", "b", "at", "x", "j", "d", "row_id"];
const SIGNS: &[&str] = &["=", "<", "<=", ">", ">=", "IS"];

fn mixed() -> (View, Connection) {
    let mut indexes: Vec<(&str, &[&str], bool)> = Vec::new();
    for columns in
        [&["i"] as &[&str], &["f"], &["s"], &["b"], &["at"], &["x"], &["d"], &["b", "i"], &["x", "s"], &["i", "s"]]
    {
        indexes.extend(["t", "u"].map(|table| (table, columns, false)));
    }
    indexes.push(("u", &["s", "i"], true));
    tables_of(&MIXED, &indexes)
}

#[test]
fn indexes_change_no_answer() {
    let (view, plain) = tables_of(
        &TABLES,
        &[
            ("students", &["name"], true),
            ("students", &["grade"], false),
            ("students", &["grade", "age"], false),
            ("students", &["age"], false),
            ("students", &["score"], false),
            ("students", &["ok"], false),
            ("students", &["born"], false),
            ("students", &["note"], false),
            ("teachers", &["name"], false),
            ("teachers", &["room"], true),
            ("marks", &["student", "mark"], false),
            ("marks", &["teacher"], false),
            ("marks", &["mark"], false),
            ("marks", &["extra"], false),
        ],
    );
    QUERIES.iter().for_each(|query| same(&view, &plain, query));
}

#[test]
#[ignore = "slow"]
fn a_column_finds_the_same_rows_for_every_word() {
    every_word(&mixed());
}

#[test]
#[ignore = "slow"]
fn a_column_without_an_index_finds_the_same_rows_for_every_word() {
    every_word(&tables_of(&MIXED, &[]));
}

fn every_word((view, plain): &(View, Connection)) {
    for name in NAMES {
        for (at, word) in WORDS.iter().enumerate() {
            let other = WORDS[(at + 7) % WORDS.len()];
            // One row with many columns is one query instead of many.
            let mut query = String::from("SELECT");
            for sign in SIGNS {
                let of = |condition: String| {
                    format!("(SELECT json_group_array(row_id ORDER BY row_id) FROM t WHERE {condition}),")
                };
                query += &of(format!("{name} {sign} {word}"));
                query += &of(format!("{name} {sign} (SELECT {word})"));
                query += &of(format!("{name} {sign} (SELECT CAST({word} AS INTEGER))"));
                query += &of(format!("{name} {sign} CAST({word} AS TEXT)"));
            }
            let _ = write!(query, "(SELECT count(*) FROM t WHERE {name} IN ({word}, {other})),");
            let _ =
                write!(query, "(SELECT count(*) FROM t WHERE {name} IN (SELECT {name} FROM u WHERE {name} >= {word}))");
            same(view, plain, &query);
        }
    }
}

#[test]
#[ignore = "slow"]
fn columns_of_all_kinds_are_joined_alike() {
    joined_alike(&mixed(), NAMES);
}

#[test]
fn integers_and_texts_are_joined_by_indexes() {
    joined_alike(&mixed(), &["i", "s"]);
}

#[test]
#[ignore = "slow"]
fn columns_without_indexes_are_joined_alike() {
    joined_alike(&tables_of(&MIXED, &[]), NAMES);
}

#[test]
fn integers_and_texts_are_joined_without_indexes() {
    joined_alike(&tables_of(&MIXED, &[]), &["i", "s"]);
}

fn joined_alike((view, plain): &(View, Connection), names: &[&str]) {
    for own in names {
        for other in names {
            for sign in SIGNS {
                same(
                    view,
                    plain,
                    &format!("SELECT t.row_id, u.row_id FROM t CROSS JOIN u ON u.{own} {sign} t.{other}"),
                );
            }
            same(view, plain, &format!("SELECT t.row_id, u.row_id FROM t LEFT JOIN u ON u.{own} = t.{other}"));
        }
    }
}

#[test]
fn groups_are_those_of_plain_tables() {
    let (view, plain) = tables_of(&MIXED, &[]);
    for own in NAMES {
        for other in NAMES {
            let all = "count(*), min(f), group_concat(row_id, ',')";
            for query in [
                format!("SELECT {own}, {all} FROM t GROUP BY {own}"),
                format!("SELECT {own}, {other}, {all} FROM t GROUP BY {own}, {other} ORDER BY {own}, {other}"),
                format!("SELECT {own}, {all} FROM t WHERE {other} > 1 GROUP BY {own} ORDER BY {own} DESC"),
                format!(
                    "SELECT t.{own}, {} FROM t JOIN u ON u.row_id = t.row_id GROUP BY t.{own}",
                    all.replace("(f", "(u.f").replace("(row", "(t.row")
                ),
                format!(
                    "SELECT count(*) FROM t WHERE i > (SELECT count(*) FROM u WHERE u.{own} = t.{other} GROUP BY s)"
                ),
            ] {
                same(&view, &plain, &query);
            }
        }
    }
}

#[test]
fn a_list_of_another_type_finds_each_row_once() {
    let (view, plain) = mixed();
    for own in NAMES {
        for other in NAMES {
            same(&view, &plain, &format!("SELECT row_id FROM t WHERE {own} IN (SELECT {other} FROM u)"));
            same(
                &view,
                &plain,
                &format!("SELECT row_id FROM t WHERE {own} IN (SELECT {other} FROM u) ORDER BY row_id"),
            );
        }
    }
}

#[test]
fn plans_name_the_index_that_they_use() {
    let (view, _) = mixed();
    let wide = "SELECT * FROM t a CROSS JOIN u";
    for (query, plan) in [
        ("SELECT * FROM t WHERE i = 7", "INDEX 3:index i: i =="),
        ("SELECT * FROM t WHERE i IN (1, 2)", "INDEX 3:index i: i =any"),
        ("SELECT * FROM t WHERE f > 0 AND f <= 7.5", "INDEX 3:index f: f > and f <="),
        ("SELECT * FROM t WHERE s GLOB 'a*'", "INDEX 3:index s: s >= and s <"),
        ("SELECT * FROM t WHERE b = TRUE AND i > 3", "INDEX 3:index b_i: b == and i >"),
        ("SELECT * FROM t WHERE at = '2001-01-01T00:00:00Z'", "INDEX 3:index at: at ="),
        ("SELECT * FROM t WHERE at > '2001'", "INDEX 3:index at: at >"),
        ("SELECT * FROM t WHERE d BETWEEN '2001' AND '2002'", "INDEX 3:index d: d >= and d <="),
        ("SELECT * FROM t WHERE at GLOB '2001*'", "INDEX 0:all rows"),
        ("SELECT * FROM t WHERE x = 7", "INDEX 3:index x: x =="),
        ("SELECT * FROM t WHERE x > 7", "INDEX 0:all rows"),
        ("SELECT * FROM t WHERE x IN (7, 'a')", "INDEX 0:all rows"),
        ("SELECT * FROM t WHERE s = 'a' COLLATE NOCASE", "INDEX 0:all rows"),
        ("SELECT * FROM u WHERE f > 7 AND s = 'a' AND d > '2001'", "INDEX 3:index s: s = where f >"),
        ("SELECT * FROM u WHERE row_id > 'a' AND f > 7 AND x = 7", "INDEX 2:row id > where f >"),
        ("SELECT * FROM t WHERE i = 7 AND row_id = 'a'", "INDEX 1:row id ="),
        ("SELECT * FROM u WHERE s = 'a' AND i = 7", "INDEX 3:index s_i: s = and i =="),
        ("SELECT d, count(f) FROM t WHERE x > 7 GROUP BY d", "INDEX 0:all rows grouped by d with "),
        ("SELECT s, i FROM t GROUP BY s, i ORDER BY s, i", "INDEX 0:all rows grouped by s, i with row_id"),
        (&format!("{wide} ON u.i = a.i"), "u VIRTUAL TABLE INDEX 3:index i: i ="),
        // The small table is read, and rows of the large one are looked up.
        ("SELECT * FROM t JOIN u ON u.s = t.s WHERE t.row_id = '7'", "u VIRTUAL TABLE INDEX 3:index s: s ="),
    ] {
        let said = format!("{:?}", ask(&view, &format!("EXPLAIN QUERY PLAN {query}")).unwrap().rows);
        assert!(said.contains(plan), "{query}: {said}");
    }
    for (query, sorted) in [
        ("SELECT * FROM t WHERE i > 0 ORDER BY i", false),
        ("SELECT * FROM t WHERE s > 'a' ORDER BY s, row_id", false),
        ("SELECT * FROM t WHERE s = 'a' ORDER BY row_id", false),
        ("SELECT * FROM t WHERE i > 0 ORDER BY i DESC", false),
        ("SELECT * FROM t WHERE i > 0 ORDER BY i, s", true),
        ("SELECT * FROM t WHERE at = 'a' ORDER BY at, s", true),
    ] {
        let said = format!("{:?}", ask(&view, &format!("EXPLAIN QUERY PLAN {query}")).unwrap().rows);
        assert_eq!(said.contains("TEMP B-TREE"), sorted, "{query}: {said}");
    }
}
