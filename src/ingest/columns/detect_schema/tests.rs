//! Tests of schema detection.

use super::*;
use crate::DateForm;

fn survey(text: &str, types: &[(String, ColumnType)]) -> Survey {
    let mut surveyor = Surveyor::new("t", None, &Options::default());
    surveyor.push(text.as_bytes()).unwrap();
    surveyor.push(&[]).unwrap();
    surveyor.finish(types).unwrap()
}

fn columns(text: &str) -> String {
    survey(text, &[]).columns.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_column_is_what_all_its_values_are() {
    for (text, wanted) in [
        (
            "id,n,price,ok,at\n1,7,9.50,yes,2024-03-05 09:30\n2,,3,no,2024-03-06\n",
            "id:int n:int price:float ok:bool at:timestamp",
        ),
        (
            "zip,phone,flag,born\n00501,+4912,0,2001-02-03\n10001,+31,1,2002-02-03\n",
            "id:int zip:text phone:text flag:int born:date",
        ),
        ("Id;First Name;price\na;\"1\";12,50\n", "id:text First_Name:int price:float"),
        ("id,a,b,c,d\n1,F,N,3.1,y\n2,F,F,3.10,N\n", "id:int a:text b:text c:text d:bool"),
        ("{\"id\":1.0,\"x\":1e19}\n{\"id\":2,\"x\":10000000000000000000}", "id:int x:float"),
        (
            "{\"id\":1,\"h\":7,\"x\":0.5}\n{\"id\":18446744073709551615,\"h\":-9223372036854775809,\"x\":9223372036854775809}",
            "id:text h:text x",
        ),
        ("row_id,name\n1,Ann\n", "name:text"),
        ("id,n\n1,7\n2\n3,x\n", "id:int n:text"),
        ("id,x\n1.0,1.0\n2.0,2.0\n", "id:int x:float"),
        ("id,x,y\n1,0.23837975086644292,0.12345678901234567890\n2,1.2345678901234567e-05,1\n", "id:int x:float y:text"),
        ("id,Price ($),Price (%),名前,住所\n1,2,3,a,b\n", "id:int Price:int Price_2:int column:text column_2:text"),
        ("{\"id\":1,\"2020\":5,\"名前\":\"a\",\"住所\":\"b\"}", "id:int c2020:int column:text column_2:text"),
        ("{\"id\":1,\"Name\":\"a\"}\n{\"id\":\"b\",\"NAME\":\"c\"}\n", "id Name:text NAME:text"),
        (
            "{\"id\":\"1\",\"n\":1,\"x\":1.5,\"tags\":[1]}\n{\"id\":\"2\",\"n\":\"a\",\"x\":2}\n",
            "id:text n x:float tags:json",
        ),
        (
            "{\"id\":1,\"a\":\"2001-02-03\",\"b\":\"2001-02-03T04:05:06Z\"}\n{\"id\":2,\"a\":null,\"b\":\"2001-02-03\"}\n",
            "id:int a:date b:text",
        ),
    ] {
        assert_eq!(columns(text), wanted, "{text}");
    }
}

#[test]
fn numbers_with_commas_wait_for_a_word_on_them() {
    let text = "id,n,x,all\n1,\"6,718\",.5,\"a,b\"\n2,776,-1.5,7\n";
    let found = survey(text, &[]);
    let said = found.warnings.iter().filter(|said| said.contains("--decimal")).collect::<Vec<_>>();
    assert!(said.len() == 1 && said[0].starts_with("column n has numbers with commas"), "{said:?}");
    assert_eq!(columns(text), "id:int n:text x:float all:text");
    let mut surveyor = Surveyor::new("t", None, &Options { decimal: Some(b'.'), ..Options::default() });
    surveyor.push(text.as_bytes()).unwrap();
    surveyor.push(&[]).unwrap();
    assert_eq!(surveyor.finish(&[]).unwrap().columns[1].to_string(), "n:int");
}

#[test]
fn a_column_with_another_word_for_null_is_text_until_somebody_says_so() {
    let found = survey("id,age,ok,city\n1,30,yes,NA\n2,NA,-,Leeds\n", &[]);
    let columns: Vec<String> = found.columns.iter().map(ToString::to_string).collect();
    assert_eq!(columns, ["id:int", "age:text", "ok:text", "city:text"]);
    let said = found.remarks.join("\n");
    let wanted = [
        "column age has NA besides other values, which makes a column text: --null NA reads",
        "column ok has -",
        "--null=-",
    ];
    assert!(wanted.iter().all(|wanted| said.contains(wanted)) && !said.contains("city"), "{said}");
    for (text, said) in [
        ("id,start\n1,09:30:00\n", ""),
        ("id,x\n1,0.12345678901234567890\n", ""),
        ("id,n\n1,\"1 200,50\"\n2,7\n", "column n has numbers with commas, which stay text: --decimal , reads them"),
    ] {
        let found = survey(text, &[]);
        let told = found.remarks.into_iter().chain(found.warnings).find(|told| !told.starts_with("read as"));
        assert!(told.as_deref().unwrap_or_default().starts_with(said) && told.is_some() != said.is_empty(), "{told:?}");
    }
}

#[test]
fn no_table_is_made_for_rows_that_would_not_go_into_it() {
    let large = format!("{{\"n\":1,\"rows\":[{{\"a\":\"{}\"}}]}}", "x".repeat(MAX_ROW_BYTES));
    for (text, said) in [
        (large.as_str(), "the file is one object, and larger than a row may be"),
        ("{\"id\":{\"0\":1,\"1\":2},\"n\":{\"0\":1,\"1\":2}}", "an object of columns, as pandas writes it"),
        ("{\"id\":{\"a\":1}}\n{\"id\":{\"a\":2}}", "column \"id\" has values that cannot be row ids"),
        ("{\"id\":1.5}", "column \"id\" has values that cannot be row ids"),
        ("id,row_id\n1,2\n", "the file has column \"row_id\" besides its row id"),
    ] {
        let mut surveyor = Surveyor::new("t", None, &Options::default());
        surveyor.push(text.as_bytes()).and_then(|()| surveyor.push(&[])).unwrap();
        let failure = surveyor.finish(&[]).unwrap_err();
        assert!(failure.message.contains(said) && failure.hint.is_some(), "{failure:?}");
    }
}

#[test]
fn an_object_that_nodes_refuse_is_found_before_there_is_a_table() {
    for (text, said) in [
        ("[{\"id\":1,\"n\":9223372036854775807},{\"id\":2,\"n\":10000000000000000000}]", None),
        ("[{\"id\":1},{\"id\":2,\"n\":1e400}]", Some("object 2: ")),
        ("{\"id\":1}\n\n{\"id\":2,\"n\":\"a\"\n", Some("line 3: it is not the expected JSON")),
    ] {
        let mut surveyor = Surveyor::new("t", None, &Options::default());
        surveyor.push(text.as_bytes()).and_then(|()| surveyor.push(&[])).unwrap();
        let bad = surveyor.bad().map(|bad| bad.message.clone());
        assert_eq!(bad.is_some(), said.is_some(), "{text}: {bad:?}");
        assert!(bad.unwrap_or_default().starts_with(said.unwrap_or_default()), "{text}");
    }
}

#[test]
fn a_source_with_types_may_have_no_rows() {
    let declared = vec![("n".to_string(), ColumnType::Int)];
    let options = Options { typed: true, format: Some(LineFormat::Csv), declared, ..Options::default() };
    let mut surveyor = Surveyor::new("t", None, &options);
    surveyor.push(b"\"id\",\"n\"\n").and_then(|()| surveyor.push(&[])).unwrap();
    let columns = surveyor.finish(&[]).unwrap().columns;
    assert_eq!(columns.iter().map(ToString::to_string).collect::<Vec<_>>(), ["id:text", "n:int"]);
}

#[test]
fn dates_that_somebody_explains_make_columns_of_dates() {
    let options = Options { dates: DateForm::parse("%d.%m.%Y").ok(), ..Options::default() };
    let mut surveyor = Surveyor::new("t", None, &options);
    surveyor.push(b"id,born,seen\n1,5.3.2001,5.3.2001 09:30\n2,,6.3.2001\n").unwrap();
    surveyor.push(&[]).unwrap();
    let made = surveyor.finish(&[]).unwrap().columns;
    assert_eq!(made.iter().map(ToString::to_string).collect::<Vec<_>>(), ["id:int", "born:date", "seen:timestamp"]);
}

#[test]
fn what_was_decided_is_told_and_can_be_said_otherwise() {
    let text = "First Name,born,n\nAnn,05/03/2001,1\n";
    let found = survey(text, &[("n".into(), ColumnType::Text)]);
    assert!(found.numbered && found.remarks.iter().any(|said| said.contains("column born has dates")), "{found:?}");
    assert_eq!(found.map, [("First Name".to_string(), "First_Name".to_string())]);
    assert_eq!(found.columns.last().map(ToString::to_string).as_deref(), Some("n:text"));
    assert_eq!(found.first[0][0], ("First_Name".into(), Some("Ann".into())));
}
