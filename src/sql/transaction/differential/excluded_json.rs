//! `excluded.x` is JSON in an upsert exactly where it is in SQLite.

use super::exact::check_script;

const TABLES: &str = "CREATE TABLE p (k TEXT PRIMARY KEY, last TEXT, n INT, log)
    INSERT INTO p VALUES ('a', '', 0, '[]'), ('b', '', 0, '[]')
    CREATE TABLE source (k, last)
    INSERT INTO source VALUES ('a', '[1]'), ('b', '[2]')";

const APPEND: &str = "ON CONFLICT (k) DO UPDATE SET log = json_insert(log, '$[#]', excluded.last)";

fn check_upserts(setup: &str, upserts: impl IntoIterator<Item = String>) {
    let steps: String = upserts.into_iter().map(|upsert| format!("\n{upsert}\nSELECT * FROM p ORDER BY k")).collect();
    check_script(&format!("{TABLES}{setup}{steps}"));
}

#[test]
fn a_text_stays_a_text_beside_json_functions() {
    let upsert = |text: &str| format!("INSERT INTO p (k, last, log) VALUES ('a', {text}, json_array({text})) {APPEND}");
    check_upserts("", ["'hello'", r#"'"Hi", she said'"#, "'[1]'", "'{ no JSON'", "'[' || '1]'"].map(upsert));
}

#[test]
fn json_stays_json_within_expressions() {
    let upsert = |value: &str| {
        format!(
            "INSERT INTO p (k, last, n) VALUES ('a', json_object('x', 1), json('7'))
             ON CONFLICT DO UPDATE SET log = json_array({value}) WHERE subtype(excluded.last)"
        )
        .replace('\n', " ")
    };
    let values = [
        "excluded.last",
        "(excluded.last)",
        "coalesce(excluded.last, 0)",
        "CASE WHEN 1 THEN excluded.last END",
        "excluded.last || ''",
        "excluded.n, typeof(excluded.n), excluded.k, excluded.log",
    ];
    check_upserts("", values.map(upsert));
}

#[test]
fn each_source_of_rows_keeps_or_loses_json_as_in_sqlite() {
    let sources = [
        "VALUES ('a', json('[1]')), ('b', '[2]'), ('a', '[3]' -> '$')",
        r#"SELECT 'a', value FROM json_each('[[1], "[2]", {"x": 3}]') WHERE 1"#,
        "SELECT k, json(last) AS doc FROM source WHERE doc <> ''",
        "SELECT DISTINCT k, iif(k = 'a', json(last), last) doc FROM source WHERE 1",
        r#"SELECT DISTINCT 'a', value FROM json_each('[[1], "[1]"]') WHERE 1"#,
        "SELECT 'a', json_group_array(k) FROM source WHERE 1",
        "SELECT * FROM (SELECT k, json(last) FROM source) WHERE 1",
        "SELECT s.*, json('[4]') FROM (SELECT 'a') s WHERE 1",
        "SELECT 'a', json('[5]') UNION ALL VALUES ('b', json('[6]'))",
        "SELECT k, json(log) FROM p WHERE k = 'b'",
    ];
    check_upserts("", sources.map(|source| format!("INSERT INTO p (k, last) {source} {APPEND}")));
}

#[test]
fn triggers_and_returning_keep_json_only_for_a_single_row() {
    let rows = ["('a', json('[1]'))", "('a', json('[2]')), ('b', json('[3]'))"];
    check_upserts("", rows.map(|rows| format!("INSERT INTO p (k, last) VALUES {rows} {APPEND} RETURNING log")));
    let triggers = format!(
        "\nCREATE TRIGGER own AFTER INSERT ON p BEGIN SELECT 1; END
         CREATE TRIGGER feed AFTER INSERT ON source BEGIN INSERT INTO p (k, last) VALUES (new.k, json_array(new.last)) {APPEND}; END
         INSERT INTO source VALUES ('a', '[')"
    );
    check_upserts(&triggers, rows.map(|rows| format!("INSERT INTO p (k, last) VALUES {rows} {APPEND}")));
}
