//! Compares ddb's functions with SQLite's own, and with known values where that has none.

use proptest::prelude::*;

use crate::query::{ask, oracle, same};
use ddb_model::{Code, Value};
use ddb_store::Store;

fn argument() -> impl Strategy<Value = String> {
    let others = ["NULL", "1", "-10", "1.0", "1e100", "x'61'", "x'c3a961'", "x''", "('a' || char(0) || 'b')"];
    prop_oneof![
        4 => r"[aAbé1 %_*?^\[\]-]{0,5}".prop_map(|text| format!("'{text}'")),
        4 => r"[abé%*]{0,4}".prop_map(|text| format!("'{text}'")),
        2 => r"\*?\[[ab1^\]-]{1,4}\]\*?".prop_map(|text| format!("'{text}'")),
        2 => proptest::sample::select(others.to_vec()).prop_map(String::from),
    ]
}

fn compare_text_functions(rows: &[[String; 3]]) {
    let values: Vec<String> = rows.iter().map(|row| format!("({})", row.join(", "))).collect();
    let query = format!(
        "WITH v(a, b, c) AS (VALUES {}) SELECT x.a, y.b, instr(x.a, y.b), replace(x.a, y.b, x.c), trim(x.a, y.b), \
         ltrim(x.a, y.b), rtrim(x.a, y.b), trim(x.a), unhex(x.a, y.b), x.a LIKE y.b, x.a GLOB y.b, \
         x.a LIKE y.b ESCAPE 'b', x.a LIKE y.b ESCAPE '%' FROM v x, v y",
        values.join(", ")
    );
    same(&Store::in_memory().unwrap().view(), &oracle(), &query);
}

proptest! {
    #[test]
    #[ignore = "slow"]
    fn text_functions_equal_sqlites(rows in proptest::collection::vec([argument(), argument(), argument()], 12)) {
        compare_text_functions(&rows);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn a_few_text_arguments_match_sqlite(rows in proptest::collection::vec([argument(), argument(), argument()], 12)) {
        compare_text_functions(&rows);
    }
}

#[test]
fn bounded_json_functions_equal_sqlites() {
    let (view, sqlite) = (Store::in_memory().unwrap().view(), oracle());
    let (paths, pairs) = (", '$.a'".repeat(30), ", '$.b', json('[1]'), '$.c', '[2]'".repeat(8));
    let records = "(WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 50000) \
                   SELECT json_object('all', json_group_array(json_object('x', x))) FROM c)";
    for calls in [
        "json_patch(doc, '{\"a\":null,\"z\":{\"y\":1}}'), json_patch(doc, NULL), jsonb_patch(jsonb(doc), '{b:2}')"
            .into(),
        "json_pretty(doc, ' '), json_pretty(doc)".into(),
        format!("json_extract(doc{paths}), json_extract(doc, '$.a'), json_extract(doc, '$.s')"),
        format!("json_set(doc{pairs}), jsonb_insert(doc{pairs}), json_remove(doc{paths})"),
        format!("length(json_patch(doc, {records}))"),
    ] {
        same(&view, &sqlite, &format!("SELECT json_array({calls}) FROM (SELECT '{{\"a\":[1],\"s\":\"[]\"}}' AS doc)"));
    }
    let wide = "WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 50000) \
                SELECT json_patch(o, o) FROM (SELECT json_group_object(x, x) AS o FROM c)";
    assert_eq!(ask(&view, wide).err().unwrap().code, Code::TooLarge);
}

#[test]
fn math_functions_need_no_compiler_flag() {
    let view = Store::in_memory().unwrap().view();
    let row = |values: &str| ask(&view, &format!("SELECT {values}")).unwrap().rows.remove(0);
    for (calls, expected) in [
        (
            "sqrt(4), \"SQRT\"(' 9 '), power(2, 10), mod(-7, 4), log(100), log(2, 8), log2(8), ln(1)",
            "2.0, 3.0, 1024.0, -3.0, 2.0, 3.0, 3.0, 0.0",
        ),
        (
            "floor(-1.5), ceil(1.2), trunc('1.9'), floor(9007199254740993), ceiling('7')",
            "-2.0, 2.0, 1.0, 9007199254740993, 7",
        ),
        ("degrees(pi()), cos(0), atan2(0, 1), exp(1000), acosh(1)", "180.0, 1.0, 0.0, 9e999, 0.0"),
    ] {
        assert_eq!(row(calls), row(expected), "{calls}");
    }
    let undefined = row(
        "sqrt(-1), ln(0), log(1, 2), acos(2), acosh(-3), mod(1, 0), sin('1x'), exp('inf'), ceil(x'31'), floor(NULL)",
    );
    assert_eq!(undefined, vec![Value::Null; 10]);
}
