//! Numbers in untyped columns and ids, and parameters beside the numbers of exact tables.

use super::tests::{named, no_params, query};
use crate::transaction::{Tables, shown};
use ddb_model::{Code, Condition, Filter, Order, SqlParams, Value};

const STUDENTS: &str = "
    CREATE TABLE s (id PRIMARY KEY, name, grade, least);
    INSERT INTO s VALUES ('1', 'Ann', '8', '10'), ('2', 'Bob', '9', 4), ('10', 'Cy', '17', '100'), ('s7', 'Di', 12, NULL);
    CREATE VIEW good AS SELECT id, grade FROM s WHERE grade > 10";

fn check(tables: &Tables, cases: &[(&str, &str)], parameter: &str) {
    for (text, expected) in cases {
        let params = if text.contains(":p") { named(parameter) } else { no_params() };
        assert_eq!(query(tables, text, params), (expected.to_string(), String::new()), "{text}");
    }
}

#[test]
fn untyped_numbers_compare_as_numbers_and_stay_as_they_are_stored() {
    let cases = [
        ("SELECT id FROM s WHERE grade > 10", "10 s7"),
        ("SELECT id FROM good", "10 s7"),
        ("SELECT id FROM s WHERE 10 >= grade", "1 2"),
        ("SELECT id FROM s WHERE grade > :p", "10 s7"),
        ("SELECT id FROM s WHERE grade NOT BETWEEN :p AND 12", "1 10"),
        ("SELECT id FROM s WHERE grade < least", "1 10"),
        ("SELECT id FROM s WHERE (grade, id) > (:p, '1')", "2 10 s7"),
        ("SELECT id FROM s WHERE grade = 9", "2"),
        ("SELECT id FROM s WHERE :p = grade", "2"),
        ("SELECT id FROM s WHERE grade <> 9.0", "1 10 s7"),
        ("SELECT id FROM s WHERE grade IN (8, 12, '17')", "1 10 s7"),
        ("SELECT id FROM s WHERE grade NOT IN (:p, 17)", "1 s7"),
        ("SELECT id FROM s WHERE grade IN (SELECT value FROM json_each('[9, 12]'))", "2 s7"),
        ("SELECT s.id FROM json_each('[9, 12]') JOIN s ON grade = value", "2 s7"),
        ("SELECT id FROM s WHERE grade = '[9]' ->> 0", "2"),
        ("SELECT 9 IN (SELECT grade FROM s)", "1"),
        ("SELECT CASE grade WHEN 9 THEN 'nine' END, nullif(grade, 9) IS NULL FROM s WHERE id = 2", "nine,1"),
        ("SELECT name, quote(max(grade)), max(grade) = 17 FROM s", "Cy,'17',1"),
        ("SELECT quote(min(grade)), max(id), min(id), max(id || '') FROM s", "'8',s7,1,s7"),
        ("SELECT quote(max(grade, 10)) FROM s", "10 10 '17' 12"),
        ("SELECT max(grade) OVER (ORDER BY id) FROM s", "8 9 17 17"),
        ("SELECT group_concat(grade, '<' ORDER BY grade) FROM s", "8<9<12<17"),
        // A quoted bound compares as in SQLite.
        ("SELECT id FROM s WHERE grade > '10'", "1 2 10"),
        ("SELECT id FROM s WHERE grade = '12'", ""),
    ];
    check(&Tables::with(STUDENTS), &cases, "9");
}

#[test]
fn untyped_numbers_sort_as_numbers_however_the_term_is_written() {
    let cases = [
        ("SELECT quote(grade) FROM s ORDER BY grade", "'8' '9' 12 '17'"),
        ("SELECT grade AS name FROM s ORDER BY name DESC", "17 12 9 8"),
        ("SELECT coalesce(least, 5) FROM s ORDER BY (1)", "4 5 10 100"),
        ("SELECT * FROM good ORDER BY 2", "s7,12 10,17"),
        ("SELECT a.* FROM good a JOIN s b ON a.id = b.id ORDER BY grade", "s7,12 10,17"),
        ("SELECT DISTINCT grade FROM s GROUP BY 1 ORDER BY 1", "8 9 12 17"),
        ("SELECT grade FROM s UNION SELECT 10 ORDER BY 1", "8 9 10 12 17"),
        ("SELECT max(grade) FROM s UNION ALL SELECT min(grade) FROM s ORDER BY 1", "8 17"),
        ("SELECT rank() OVER (ORDER BY grade) FROM s ORDER BY id", "1 2 4 3"),
        ("SELECT id FROM s UNION SELECT '3' ORDER BY 1", "1 2 3 10 s7"),
        ("SELECT coalesce(id, 0) FROM s ORDER BY 1 DESC", "s7 10 2 1"),
        ("SELECT id FROM s ORDER BY id COLLATE BINARY", "1 10 2 s7"),
    ];
    check(&Tables::with(STUDENTS), &cases, "");
}

#[test]
fn sql_and_filters_agree_on_untyped_values_with_and_without_an_index() {
    let texts = ["9", "10", "-0", "9.0", "1.10", "007", "1e1", "", "abc", "ABD", "2024-01-05", "9007199254740993"];
    let values = texts.map(|text| format!("('{text}')")).join(",") + ", (9), (1.1), (9007199254740992.0), (-3)";
    for (column, index) in [("v", ""), ("v", "; CREATE INDEX i ON t (v)"), ("v COLLATE NOCASE", "")] {
        let tables = Tables::with(&format!(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, {column}); INSERT INTO t (v) VALUES {values}{index}"
        ));
        let view = tables.store.view();
        let table = view.table("t").unwrap();
        let mut rows: Vec<_> = view.scan(&table, None).map(Result::unwrap).collect();
        for (text, (sign, word)) in texts
            .iter()
            .flat_map(|text| [("=", "="), ("<>", "!="), ("<", ".lt="), (">=", ".ge=")].map(|operator| (text, operator)))
        {
            let filter = [Filter::parse(&format!("v{word}{text}")).unwrap().bind(&table).unwrap()];
            let passed = rows.iter().filter(|(_, row)| Condition::all_pass(&filter, row));
            let expected = shown(&passed.map(|(_, row)| vec![row.id.clone()]).collect::<Vec<_>>());
            let select = format!("SELECT id FROM t WHERE v {sign} :p ORDER BY id");
            assert_eq!(query(&tables, &select, named(text)).0, expected, "{column}{index}: {sign} {text}");
            if let Some(number) = ddb_model::integer_id(text) {
                assert_eq!(tables.line(&select.replace(":p", text)), expected, "{column}{index}: {sign} {text}");
                let params = SqlParams::Named(vec![("p".into(), Value::Int(number))]);
                assert_eq!(query(&tables, &select, params).0, expected, "{column}{index}: {sign} {text}");
            }
        }
        let order = Order::parse(&table, "v").unwrap().unwrap();
        rows.sort_by_key(|(key, row)| order.standing(key, row));
        let ids: Vec<_> = rows.iter().map(|(_, row)| vec![row.id.clone()]).collect();
        assert_eq!(tables.line("SELECT id FROM t ORDER BY v, id"), shown(&ids));
        let ends = tables
            .line("SELECT (SELECT id FROM (SELECT id, min(v) FROM t)), (SELECT id FROM (SELECT id, max(v) FROM t))");
        assert_eq!(ends, shown(&[[&ids[0][..], &ids[ids.len() - 1]].concat()]));
    }
}

#[test]
fn equalities_and_ranges_of_ids_read_only_their_rows() {
    let tables = Tables::with(
        "CREATE TABLE t (id PRIMARY KEY, v, n INT); CREATE INDEX by_v ON t (v, n);
         WITH c(x) AS (SELECT 1 UNION SELECT x + 1 FROM c LIMIT 300) INSERT INTO t SELECT x, x || '', x FROM c;
         INSERT INTO t (id) VALUES ('7/a'), ('x')",
    );
    for (condition, ids) in [
        ("v = 7", "7"),
        ("v = :p ORDER BY n", "7"),
        ("v IN (:p, 20) ORDER BY id", "7 20"),
        ("id > 6 AND id <= :p", "7"),
        ("id BETWEEN '9' AND 10", "9 10"),
        ("id GLOB 'x*'", "x"),
        ("id COLLATE BINARY >= '7/' AND id COLLATE BINARY < '70'", "7/a"),
        ("id = (SELECT :p)", "7"),
    ] {
        let params = || if condition.contains(":p") { named("7") } else { no_params() };
        let output = tables.run_with(
            &format!("DELETE FROM t WHERE id IN (SELECT id FROM t WHERE {condition}) RETURNING id"),
            params(),
        );
        let output = output.expect(condition);
        assert_eq!(shown(&output.results[0].rows), ids, "{condition}");
        // A write to another row is no conflict, which it would be after a scan.
        tables.write("UPDATE t SET n = n + 1 WHERE id = 100").unwrap();
        let write = output.script.into_checked_write(output.filters, output.reads, output.guards);
        tables.store.view().dry_run_write(&write, 0).unwrap().expect(condition);
    }
    let cases = [
        ("SELECT id FROM t WHERE id > '' LIMIT 2", "1 2"),
        ("SELECT id FROM t WHERE id > 299.5", "300 7/a x"),
        ("SELECT id FROM t WHERE id COLLATE BINARY BETWEEN '7' AND '70'", "7 70 7/a"),
        ("SELECT id FROM t WHERE id < (SELECT min(id) FROM t) + 2", "1 2"),
        ("SELECT a.id FROM t a JOIN t b ON b.v = a.id WHERE a.id = 30", "30"),
        ("SELECT max(id) > 99, max(id) = 300 FROM t WHERE n > 0", "1,1"),
    ];
    check(&tables, &cases, "");
}

#[test]
fn writes_follow_the_numbers_in_untyped_columns_and_ids() {
    let tables = Tables::with(STUDENTS);
    for (condition, ids) in [
        ("id < 3", "1 2"),
        ("id > 2", "10 s7"),
        ("grade > 10", "10 s7"),
        ("NOT grade = 9", "1 10 s7"),
        ("id IN (SELECT id FROM s ORDER BY grade DESC LIMIT 1)", "10"),
    ] {
        let output = tables.run(&format!("DELETE FROM s WHERE {condition} RETURNING id")).expect(condition);
        assert_eq!((shown(&output.results[0].rows), output.warnings), (ids.into(), Vec::new()), "{condition}");
    }
    tables.write("INSERT INTO s (id) VALUES ('2024-01-05')").unwrap();
    let failure = tables.run("DELETE FROM s WHERE id >= '2025'").unwrap_err();
    assert!(failure.message.contains("integers come before"), "{failure}");
    tables.write("CREATE TABLE c (student INT REFERENCES s ON DELETE CASCADE); INSERT INTO c VALUES (10)").unwrap();
    assert_eq!(tables.write("INSERT INTO c VALUES (11)").unwrap_err().code, Code::ForeignKeyViolation);
    tables.write("DELETE FROM s WHERE id = 10").unwrap();
    assert_eq!(tables.line("SELECT count(*) FROM c"), "0");
}

#[test]
fn a_number_in_an_untyped_column_equals_that_untyped_id() {
    for index in ["", "CREATE INDEX i ON m (student);"] {
        let tables = Tables::with(&format!(
            "{STUDENTS}; CREATE TABLE m (id PRIMARY KEY, student); {index}
             INSERT INTO m VALUES (1, 2), (2, '10'), (3, 's7'), (4, '01'), (5, NULL)"
        ));
        let cases = [
            ("SELECT m.id FROM s JOIN m ON m.student = s.id ORDER BY 1", "1 2 3"),
            ("SELECT m.id FROM s CROSS JOIN m ON s.id = student ORDER BY 1", "1 2 3"),
            ("SELECT m.id FROM s LEFT JOIN m ON student IS s.id WHERE s.id = 2", "1"),
            ("SELECT id FROM s WHERE NOT EXISTS (SELECT 1 FROM m WHERE student = s.id)", "1"),
            ("SELECT id FROM s WHERE id IN (SELECT student FROM m) ORDER BY 1", "2 10 s7"),
            ("SELECT student IS lead(m.id) OVER (ORDER BY m.id) FROM m LIMIT 2", "1 0"),
            ("SELECT student = lead(json_extract(m.id, '$')) OVER (ORDER BY m.id) FROM m LIMIT 2", "1 0"),
            ("SELECT student = max(s.id) FROM m, s WHERE m.id = 1 AND s.id IN (1, 2)", "1"),
            ("SELECT id FROM m WHERE student NOT IN (SELECT id FROM s)", "4"),
            ("SELECT m.id FROM s, m WHERE CASE student WHEN s.id THEN 1 END ORDER BY 1", "1 2 3"),
            ("SELECT m.id FROM s, m WHERE nullif(s.id, student) IS NULL ORDER BY 1", "1 2 3"),
            ("SELECT m.id FROM s, m WHERE s.id = 2 AND student <> s.id ORDER BY 1", "2 3 4"),
        ];
        check(&tables, &cases, "");
        let orphans = tables.run("DELETE FROM s WHERE id NOT IN (SELECT student FROM m WHERE id < 5) RETURNING id");
        assert_eq!(shown(&orphans.unwrap().results[0].rows), "1");
    }
}

const ORDERS: &str = r#"PRAGMA sqlite_types = EXACT;
    CREATE TABLE o (id INTEGER PRIMARY KEY, price INT, qty INT, zip TEXT, free, doc JSON);
    INSERT INTO o VALUES (1, 5, 3, '20095', 20, '{"n":1}'), (2, 50, 3, '020', '20', '{"n":30}')"#;

#[test]
fn a_parameter_is_a_number_beside_a_number_of_an_exact_table() {
    let cases = [
        ("SELECT id FROM o WHERE price * qty < :p", "1"),
        ("SELECT count(*) FROM o HAVING count(*) * 20 > :p", "2"),
        ("SELECT count(*) FROM o HAVING max(price) > :p", "2"),
        ("SELECT quote(max(price, :p)) FROM o", "20 50"),
        ("SELECT id FROM o WHERE coalesce(price, 0) BETWEEN :p AND 99", "2"),
        ("SELECT id FROM o WHERE doc ->> 'n' > :p", "2"),
        ("SELECT id FROM o WHERE free = :p", "1 2"),
        ("SELECT id FROM o WHERE :p IN (price * 4, qty)", "1"),
        ("SELECT id FROM o WHERE substr(zip, 1, 2) = :p", "1"),
        ("SELECT id FROM o WHERE max(zip, :p) = zip", "1"),
        ("SELECT id FROM o WHERE price * qty < CAST(:p AS TEXT) || ''", "1 2"),
        ("SELECT id FROM o WHERE price * qty < '20'", "1 2"),
    ];
    check(&Tables::with(ORDERS), &cases, "20");
}

#[test]
fn a_write_to_an_exact_table_takes_no_row_for_a_parameter_that_is_no_number() {
    let tables = Tables::with(ORDERS);
    for condition in ["price * qty < :p", ":p > doc ->> 'n' + 1", "doc ->> 'n' < :p AND id = 2", "price < :p"] {
        let delete = |parameter| tables.run_with(&format!("DELETE FROM o WHERE {condition}"), named(parameter));
        assert_eq!(delete("2").unwrap().results[0].changed, Some(0), "{condition}");
        for word in ["x", ""] {
            assert_eq!(delete(word).unwrap_err().code, Code::TypeMismatch, "{condition}");
        }
    }
    let output = tables.run_with("DELETE FROM o WHERE :p = '' OR price * qty < :p", named("")).unwrap();
    assert_eq!(output.results[0].changed, Some(2));
}

#[test]
fn case_and_nullif_match_an_untyped_id_as_equality_does() {
    let tables = Tables::with(
        "CREATE TABLE s (id PRIMARY KEY); INSERT INTO s VALUES ('2'), ('2.5');
         CREATE TABLE m (id PRIMARY KEY, student); INSERT INTO m VALUES (1, 2), (2, 2.0), (3, 2.5), (4, '2.50')",
    );
    for condition in ["student = s.id", "CASE student WHEN s.id THEN 1 END", "nullif(student, s.id) IS NULL"] {
        assert_eq!(tables.line(&format!("SELECT m.id FROM s, m WHERE {condition} ORDER BY 1")), "1 3", "{condition}");
    }
    for (number, id) in [("2", "2"), ("1 + 1", "2"), ("(SELECT 2)", "2"), ("2.5", "2.5")] {
        for condition in ["id = #", "nullif(id, #) IS NULL", "nullif(#, id) IS NULL"] {
            let condition = condition.replace('#', number);
            assert_eq!(tables.line(&format!("SELECT id FROM s WHERE {condition}")), id, "{condition}");
        }
    }
}
