//! Random expressions, and functions of odd arguments: replicas evaluate them as SQLite does, and their printed
//! form means the same.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rusqlite::types::ValueRef;

use super::harness::seeds;
use crate::catalog::without_affinity;
use crate::query::oracle;
use crate::transaction::tests::Tables;
use ddb_model::{Code, RowKey, Value};

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, i INT, r REAL, t TEXT, n TEXT COLLATE NOCASE, a, b BLOB)";

const INTEGERS: [&str; 8] = ["NULL", "0", "1", "2", "-3", "12", "9223372036854775807", "-9223372036854775807"];
const REALS: [&str; 6] = ["NULL", "0.0", "1.0", "2.5", "-0.125", "1e18"];
const TEXTS: [&str; 13] =
    ["NULL", "''", "'a'", "'A'", "'ab '", "'12'", "' 2.5'", "'1e2'", "'3x'", "'é'", "'a%'", "'{\"a\":1}'", "'[1,'"];

/// Each `#` is an operand.
const FORMS: [&str; 60] = [
    "# = #",
    "# <> #",
    "# < #",
    "# <= #",
    "# > #",
    "# >= #",
    "# AND #",
    "# OR #",
    "NOT #",
    "# IS #",
    "# IS NOT #",
    "# IS NULL",
    "# NOTNULL",
    "# IS TRUE",
    "# IS NOT FALSE",
    "# IN (#, #)",
    "# NOT IN (#, #, #)",
    "# BETWEEN # AND #",
    "# NOT BETWEEN # AND #",
    "# LIKE #",
    "# NOT LIKE 'a_%'",
    "# LIKE 'a!%' ESCAPE '!'",
    "CASE WHEN # THEN # END",
    "CASE WHEN # THEN # ELSE # END",
    "CASE # WHEN # THEN # ELSE # END",
    "# + #",
    "# - #",
    "# * #",
    "# / #",
    "# % #",
    "# || #",
    "- #",
    "coalesce(#, #)",
    "ifnull(#, #)",
    "length(#)",
    "lower(#)",
    "upper(#)",
    "trim(#)",
    "abs(#)",
    "json_valid(#)",
    "CAST(# AS INT)",
    "CAST(# AS VARCHAR(3))",
    "CAST(# AS DOUBLE)",
    "CAST(# AS DECIMAL)",
    "# NOT GLOB #",
    "# & #",
    "# | #",
    "# << #",
    "# >> #",
    "~ #",
    "# -> 'a'",
    "# ->> '$'",
    "nullif(#, #)",
    "min(#, #)",
    "max(#, #)",
    "iif(#, #, #)",
    "substr(#, #)",
    "replace(#, #, #)",
    "typeof(#)",
    "round(#, #)",
];

fn pick(rng: &mut StdRng, all: &[&'static str]) -> &'static str {
    all.choose(rng).unwrap()
}

fn literal(rng: &mut StdRng) -> &'static str {
    pick(rng, &[&INTEGERS[..], &REALS, &TEXTS].concat())
}

fn expression(rng: &mut StdRng, depth: u32) -> String {
    if depth == 0 || rng.random_ratio(1, 6) {
        return if rng.random_bool(0.7) { pick(rng, &["id", "i", "r", "t", "n", "a"]) } else { literal(rng) }.into();
    }
    let mut parts = pick(rng, &FORMS).split('#');
    let first = parts.next().unwrap().to_string();
    parts.fold(first, |text, rest| format!("{text}({}){rest}", expression(rng, depth - 1)))
}

/// The parts of an expression that are in parentheses.
fn operands(text: &str) -> impl Iterator<Item = &str> {
    let mut open = Vec::new();
    text.match_indices(['(', ')']).filter_map(move |(at, sign)| {
        open.extend((sign == "(").then_some(at));
        Some(&text[open.pop_if(|_| sign == ")")?..=at])
    })
}

/// Whether SQLite wrote a real with 17 digits that differ from the shortest form, which replicas use.
fn has_extra_digits(literal: &str) -> bool {
    let digits = |text: &str| text.split('e').next().unwrap().replace(['-', '.'], "").trim_matches('0').to_string();
    literal.contains('.') && literal.parse::<f64>().is_ok_and(|real| digits(&format!("{real:e}")) != digits(literal))
}

fn compare_expressions(seeds: std::ops::RangeInclusive<u64>) {
    let (mut differences, mut compared) = (Vec::new(), 0);
    for seed in seeds {
        let rng = &mut StdRng::seed_from_u64(seed);
        let row = [pick(rng, &INTEGERS), pick(rng, &REALS), pick(rng, &TEXTS), pick(rng, &TEXTS), literal(rng)];
        let schema = format!("{TABLE}; INSERT INTO t VALUES (2, {}, X'00')", row.join(", "));
        let (ours, sqlite) = (Tables::with(&schema), oracle());
        sqlite.execute_batch(&schema).unwrap();
        let value =
            |text: &str| sqlite.query_row(&format!("SELECT quote({text}) FROM t"), [], |row| row.get::<_, String>(0));
        for _ in 0..30 {
            let text = expression(rng, 3);
            // Such as an overflow in abs.
            let Ok(expected) = value(&text) else { continue };
            // An infinite number has no literal, and the last digits of a real in a text depend on SQLite's version.
            if expected.contains("e+999") || expected.starts_with('\'') && expected.contains('.') && expected.len() > 16
            {
                continue;
            }
            let check = format!("coalesce({text}, NULL) IS {expected}");
            match ours.write(&format!("ALTER TABLE t ADD CONSTRAINT c CHECK ({check})")) {
                Ok(_) => {
                    let table = ours.store.view().table("t").unwrap();
                    let printed = table.checks().next().unwrap().expression.to_sql(&table);
                    if value(&printed).ok().as_deref() != Some("1") {
                        differences.push(format!("SEED={seed}: {check} is printed as {printed}"));
                    }
                    let opposite = ours.run(&format!("ALTER TABLE t ADD CHECK (NOT ({printed}))"));
                    assert_eq!(opposite.err().map(|failure| failure.code), Some(Code::CheckViolation), "{printed}");
                    ours.write("ALTER TABLE t DROP CONSTRAINT c").unwrap();
                    compared += 1;
                }
                Err(failure) if failure.message.contains("no CASE x WHEN column") => {}
                Err(_)
                    if operands(&text).filter_map(|operand| value(operand).ok()).any(|own| has_extra_digits(&own)) => {}
                Err(failure) => differences.push(format!("SEED={seed} {row:?}: {text} is {expected}: {failure}")),
            }
        }
    }
    assert!(differences.is_empty() && compared > 20, "{}", differences.join("\n"));
}

#[test]
#[ignore = "slow"]
fn random_expressions_have_the_values_that_sqlite_gives_them() {
    compare_expressions(seeds(20));
}

#[test]
fn one_seed_of_expressions_matches_sqlite() {
    compare_expressions(1..=1);
}

/// Literals, separated by semicolons like the other lists below.
const ODD: &str = "NULL; 0; 1; -1; 2; -3; 12; 63; 64; -64; 9223372036854775807; -9223372036854775808; 1.0; 2.5; -0.5; \
    1e18; -1e300; ''; 'a'; 'A'; 'b'; ' aébaé '; 'é'; '12'; ' 2.50 '; '1e2'; '1e17'; '-0.0'; '3x'; '1e'; '.'; '+.5'; '0x1'; \
    '9223372036854775808'; X''; X'61'; X'3132'; X'C3A961'";
const SMALL: &str = "NULL; 0; 1; -1; 3; -3; 1.0; ''; 'a'; 'B'; 9223372036854775807; -9223372036854775808";

const DOCUMENTS: [&str; 8] = [
    r#"{"a": [1, 2.50, {"b": null}], "a": 2, "b c": "x\n\u00e9\"]", "": true}"#,
    r#"[[], {}, -0, 1E2, false, "\ud83d\ude00\/", 9223372036854775808]"#,
    r#"{a: [+1, .5, 5.e1, -0x1F, NaN,], /* c */ 'b c': '"\x41\'\0\v', é$: 1,} // d"#,
    r#"{"\u0061": {"b": [7]}, "1": 1, nullx: [-Infinity]}"#,
    "['a\\\r\nb\t\u{1}',\u{a0}-9223372036854775808]",
    r#""a""#,
    "-1.5e+1",
    "null",
];
const PATHS: &str = r#"NULL; 0; 2; 5; -1; -9; 1.5; ''; 'a'; '1'; 'b c'; '[1]'; '[]'; 'a.b'; '$'; '$.a'; '$.a[1]'; '$.a[3]';
    '$.a[2].b'; '$.a.b[0]'; '$."b c"'; '$.""'; '$."\u0061"'; '$[#]'; '$[#-0]'; '$[#-4]'; '$[#-9'; '$[99999999999999999999]';
    '$.'; '$a'; '$['; '$[-1]'; '$[0]x'; '$[0][0]'; '$."a'; '$.x.'"#;

fn list(items: &str) -> Vec<String> {
    items.split(';').map(|item| item.trim().into()).collect()
}

/// The texts as literals, each with variants in which characters are dropped, or replaced by those of the others.
fn mutated(texts: &[&str], variants: u64) -> Vec<String> {
    let (alphabet, mut all) =
        (Vec::from_iter(texts.concat().chars()), Vec::from_iter(texts.iter().map(|text| text.to_string())));
    for seed in seeds(variants) {
        let rng = &mut StdRng::seed_from_u64(seed);
        for text in texts {
            let mut characters = Vec::from_iter(text.chars());
            let (at, count) = (rng.random_range(0..characters.len()), rng.random_range(0..3));
            characters.splice(at..=at, alphabet.sample(rng, count).copied());
            all.push(String::from_iter(characters));
        }
    }
    all.iter().map(|text| format!("'{}'", text.replace('\'', "''"))).collect()
}

/// `None` for what ddb cannot store: an infinite number, or a text that is not UTF-8.
fn stored(value: ValueRef<'_>) -> Option<Value> {
    Some(match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Int(number),
        ValueRef::Real(number) => Value::Float(number.is_finite().then_some(number)?),
        ValueRef::Text(bytes) => Value::Text(str::from_utf8(bytes).ok()?.into()),
        ValueRef::Blob(bytes) => Value::Bytes(bytes.into()),
    })
}

/// Compares the values, types and errors of expressions over `x`, `y` and `z`, for each combination of the arguments.
/// The column `n` has the text of `x`, and ignores case. Also checks that the printed form compiles to the same tree.
fn compare(forms: &str, arguments: &[&[String]]) {
    const COLUMNS: &str = "x, y, z, n TEXT COLLATE NOCASE, expected";
    let (sqlite, mut differences) = (oracle(), Vec::new());
    let sources = [0, 1, 2].map(|at| arguments.get(at).map_or("NULL".into(), |values| values.join("), (")));
    let rows = format!("SELECT *, NULL, NULL FROM (VALUES ({}))", sources.join(")), (VALUES ("));
    sqlite.execute_batch(&format!("CREATE TABLE t ({COLUMNS}); INSERT INTO t {rows}; UPDATE t SET n = x")).unwrap();
    let mut select = sqlite.prepare("SELECT * FROM t").unwrap();
    let rows = select.query_map([], |row| Ok([0, 1, 2, 3, 4].map(|at| stored(row.get_ref_unwrap(at)).unwrap())));
    let mut rows: Vec<_> = rows.unwrap().map(Result::unwrap).collect();
    let create = |check: &str| {
        Tables::with(&format!("CREATE TABLE t ({COLUMNS}, CHECK ({check}))")).store.view().table("t").unwrap()
    };
    for form in list(forms) {
        let table = create(&format!("coalesce({form}, NULL) IS expected AND typeof({form}) = typeof(expected)"));
        let expression = &table.checks().next().unwrap().expression;
        let printed = without_affinity(&expression.to_sql(&table));
        assert_eq!(&create(&printed).checks().next().unwrap().expression, expression, "{printed}");
        // This check passes unless evaluation fails.
        let lenient = create(&format!("typeof({form}) <> ''"));
        let mut query = sqlite.prepare(&format!("SELECT {form} FROM t WHERE rowid = ?")).unwrap();
        for (id, row) in (1..).zip(&mut rows) {
            let expected = query.query_row([id], |row| Ok(stored(row.get_ref_unwrap(0))));
            let agrees = if let Ok(Some(value)) = &expected {
                row[4] = value.clone();
                table.check_row(&RowKey::int(id), row).is_ok()
            } else {
                lenient.check_row(&RowKey::int(id), row).is_ok() == expected.is_ok()
            };
            differences.extend((!agrees).then(|| format!("{form} of {:?} is {expected:?}", &row[..arguments.len()])));
        }
    }
    assert!(differences.is_empty(), "{}", differences[..differences.len().min(30)].join("\n"));
}

#[test]
fn scalar_functions_match_sqlite() {
    let (odd, small) = (list(&format!("{ODD}; char(97, 0, 98); char(0)")), list(SMALL));
    compare("hex(x); ltrim(x); rtrim(x); round(x); ~x; date(x); unixepoch(x); json_type(x); x -> '$'", &[&odd]);
    compare("CAST(x AS POINT); CAST(x AS REAL); CAST(x AS DATE); CAST(x AS CLOB); CAST(x AS BLOB)", &[&odd]);
    compare("instr(x, y); substring(x, y); ltrim(x, y); rtrim(x, y); glob(x, y); if(x, y)", &[&odd, &odd]);
    compare("x & y; x | y; x << y; x >> y; (x | y) + 1; x & (y << 1); nullif(x, y); round(x, y)", &[&odd, &odd]);
    compare("substr(x, y, z); replace(x, y, z); min(x, y, z); max(x, y, z)", &[&odd, &small, &small]);
    let numbers = mutated(&["2.675", "-0.125", "1.005", "0.049", "9999.995", "123456789.987654"], 20);
    compare("round(x, y)", &[&numbers, &list("0; 1; 2; 3; 8; 15; 17; 40")]);
}

#[test]
fn casts_and_choices_compare_as_in_sqlite() {
    let forms = "CAST(x AS INT) = y; CAST(x AS TEXT) < y; CAST(x AS TEXT) < coalesce(y, y); CAST(y AS REAL) = n; \
        CAST(n AS TEXT) = y; CAST(y AS TEXT) = n; CAST(y || '' AS TEXT) = n; CAST(x AS BLOB) > y; \
        CAST(x AS TEXT) IN (y, 12); x IN (CAST(y AS INT), 7); CAST(x AS NUMERIC) BETWEEN '1' AND y; \
        CASE CAST(x AS TEXT) WHEN 12 THEN 1 END; CAST(X'3132' AS CHAR) = 12; \
        min(n, y); max(y, n); max('B', n, y); nullif(n, y); nullif('A', CAST(n AS TEXT)); max(n, n) = 'A'";
    compare(forms, &[&list(ODD), &list(ODD)]);
}

#[test]
fn glob_matches_sqlite() {
    let patterns = mutated(&["*[^a-c]*", "[]-a]?", "a*b*", "[a-]", "[c-a-é]", "[^]]", "?*[*]"], 30);
    compare("x GLOB y", &[&list("''; 'a'; 'A'; 'b'; 'c'; '-'; ']'; '^a'; 'é'; 'abab'; ']é'; 'a*'; '['"), &patterns]);
}

#[test]
fn json_functions_match_sqlite() {
    let mut documents = mutated(&DOCUMENTS, 40);
    documents.extend([1000, 1001].map(|depth| format!("'{}{}'", "[".repeat(depth), "]".repeat(depth))));
    compare("x -> '$'; x ->> '$'; x ->> 'b c'; x ->> -1; json_type(x); json_array_length(x)", &[&documents]);
    documents.truncate(DOCUMENTS.len());
    documents.extend(documents.clone().iter().map(|text| format!("jsonb({text})")));
    documents.extend(list(r#"NULL; '['; X'5B315D'; jsonb_set('{}', '$.a', '"\')"#));
    let forms = "x -> y; x ->> y; x -> 'a' ->> y; json_extract(x, y); json_extract(x, '$.a', y); json_type(x, y); \
        json_array_length(x, y)";
    compare(forms, &[&documents, &list(PATHS)]);
}

#[test]
fn date_functions_match_sqlite() {
    let times = list(
        "2024-02-29; 2023-02-31 24:00:00.0; 1969-12-31T23:59:59.9999Z; 9999-12-31 23:59 -00:01; 12:34:56; \
        0000-01-01 00:00+14:00; -4713-11-24 12:00; 1500-03-01T; 24:00z; 2460000.499999999; 5373484.5",
    );
    let times = mutated(&Vec::from_iter(times.iter().map(String::as_str)), 60);
    compare("date(x); datetime(x); unixepoch(x); datetime(x + 0)", &[&times]);
}

#[test]
fn an_operand_that_is_skipped_raises_no_error() {
    let forms = "iif(y, x ->> 0, 2); iif(y, 1, x ->> 0); iif(y, 1, x ->> 0, 2, 3); coalesce(y, x ->> 0, 1); \
        CASE y WHEN 0 THEN x ->> 0 WHEN 1 THEN 1 ELSE x ->> 1 END; y IN (1, x ->> 0); y + (x ->> 0); \
        iif(y AND x ->> 0, 1); iif(NOT (y OR x ->> 0), 1); iif(x ->> 0 OR y, 1); iif(y BETWEEN 1 AND x ->> 0, 1)";
    compare(forms, &[&list("'[1]'; '['"), &list("NULL; 0; 1")]);
}

#[test]
fn the_clock_and_unbounded_work_are_refused() {
    let tables = Tables::with("CREATE TABLE t (x TEXT CHECK (date(x) <> ''), y TEXT CHECK (replace(y, '0', y) <> ''))");
    assert!(tables.write("CREATE INDEX i ON t (date('NOW'))").unwrap_err().message.contains("'now'"));
    tables.write("INSERT INTO t VALUES ('soon', '00')").unwrap();
    tables.write("INSERT INTO t (x) VALUES ('now')").unwrap_err();
    assert_eq!(tables.write("INSERT INTO t (y) VALUES (hex(zeroblob(100000)))").unwrap_err().code, Code::TooLarge);
}

#[test]
fn only_casts_that_spell_constants_lose_their_affinity() {
    let others = "CAST(x AS TEXT) || CAST(X'31' AS INTEGER) || CAST((X'31') AS TEXT)";
    assert_eq!(
        without_affinity(&format!("{others} = CAST(X'00' AS TEXT)")),
        format!("{others} = +CAST(X'00' AS TEXT)")
    );
}

#[test]
fn queries_find_all_rows_beside_indexes_on_functions() {
    let tables = Tables::with(
        "CREATE TABLE t (k INT, doc TEXT); CREATE UNIQUE INDEX a ON t (doc ->> 0); \
         CREATE INDEX b ON t (k) WHERE k = 1 AND doc GLOB '*1*'; CREATE INDEX c ON t (CAST(k AS TEXT)) WHERE k = 1; \
         INSERT INTO t VALUES (1, '[1]'), (1, '[2]')",
    );
    tables.write("INSERT INTO t VALUES (2, '[2, 3]')").unwrap_err();
    tables.write("INSERT INTO t VALUES (1, '[2, 3]') ON CONFLICT (doc ->> 0) DO NOTHING").unwrap();
    assert_eq!(tables.line("SELECT count(*) FROM t WHERE k = 1"), "2");
}
