//! Tests of the mapping of names.

use super::*;

fn plan(columns: &[&str], names: &[&str], options: &Options) -> Result<Vec<String>, String> {
    let columns = columns.iter().map(|name| (name.to_string(), ColumnType::Text)).collect();
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    let plan = Names::new(&Target::new("t", columns, None), options).and_then(|own| own.plan(&names, b',', options));
    let place = |column: Column| match column.place {
        ColumnPlace::Kept(name) => name,
        ColumnPlace::Left => "-".into(),
        ColumnPlace::Nameless(_) => String::new(),
    };
    plan.map(|plan| plan.columns.into_iter().map(place).collect())
        .map_err(|failure| format!("{} | {}", failure.message, failure.hint.unwrap_or_default()))
}

#[test]
fn a_name_stands_for_the_column_that_it_looks_like() {
    let plain = Options::default();
    let table = ["id", "first_name", "total_usd", "ano"];
    let header = ["ID", "First Name", "Total (USD)", "Año", ""];
    assert_eq!(plan(&table, &header, &plain).unwrap(), ["id", "first_name", "total_usd", "ano", ""]);
    let extra = Options { ignore_extra: true, ..Options::default() };
    assert_eq!(plan(&["id"], &["id", "remarks"], &extra).unwrap(), ["id", "-"]);
    assert_eq!(plan(&["id", "a"], &["id", "a", "A"], &extra).unwrap(), ["id", "a", "-"]);
    let map = vec![("Umsatz".into(), "revenue".into()), ("x".into(), String::new())];
    let map = Options { map, ..Options::default() };
    assert_eq!(plan(&["id", "revenue"], &["id", "UMSATZ", "x"], &map).unwrap(), ["id", "revenue", "-"]);
}

#[test]
fn what_cannot_be_told_is_refused_with_the_option_that_helps() {
    let plain = Options::default();
    for (table, header, said) in [
        (&["id", "name"][..], &["id", "remarks", "zip"][..], "table \"t\" has no columns \"remarks\", \"zip\" | its"),
        (&["id", "name"], &["id", "nam"], "did you mean \"name\"? --map 'nam=name' says so, and --ignore-extra"),
        (&["id", "name"], &["id", "name", "name"], "the header has column \"name\" twice"),
        (&["id", "a_b"], &["id", "A b", "a-b"], "\"A b\" and \"a-b\" of the file both map to column \"a_b\""),
        (&["id", "a_b", "ab"], &["id", "A b"], "has no column \"A b\""),
        (&["id", "name"], &["name"], "it has no row id: column \"id\" is missing"),
    ] {
        let failure = plan(table, header, &plain).unwrap_err();
        assert!(failure.contains(said), "{failure}");
    }
}

#[test]
fn a_new_table_has_names_that_columns_can_have() {
    for (name, wanted) in [
        ("First Name", "First_Name"),
        ("Año", "Ano"),
        ("2020", "c2020"),
        ("_rev", "rev"),
        ("Total (USD)", "Total_USD"),
        ("名前", "column"),
        (" Id ", "id"),
    ] {
        assert_eq!(made(name), wanted);
    }
    for (name, wanted) in
        [("Straße Nr.", "Straße_Nr"), ("An\u{303}o", "Año"), ("2020年", "c2020年"), ("€", "column"), (" Id ", "id")]
    {
        assert_eq!(kept(name), wanted);
    }
    assert_eq!(kept(&"名".repeat(30)), "名".repeat(21));
}
