//! Tests that convert whole files.

use super::{Options, Reader, Surveyor, Target};
use ddb_model::{Cell, ColumnSpec, ColumnType, Failure, RowKey, Table};
use ddb_protocol::{LineFormat, RecordEnds, RowReader};

/// The clean file with its header, and the errors of refused lines.
fn read(
    columns: &[(&str, ColumnType)],
    file: &[u8],
    options: &Options,
    step: usize,
) -> Result<(String, Vec<String>), Failure> {
    let columns = columns.iter().map(|(name, kind)| (name.to_string(), *kind)).collect();
    let mut reader = Reader::new(Target::new("t", columns, None), options.clone());
    for piece in file.chunks(step) {
        reader.push(piece)?;
    }
    reader.push(&[])?;
    let clean = reader.take();
    if let Some(failure) = reader.stopped() {
        return Err(failure.clone());
    }
    let blank = "\n".repeat(clean.first_line as usize - usize::from(!reader.head().is_empty()) - 1);
    let head = String::from_utf8(reader.head().to_vec()).unwrap();
    let text = head + &blank + &String::from_utf8(clean.bytes).unwrap();
    Ok((text, clean.refused.iter().map(|(line, failure)| format!("{line}: {}", failure.message)).collect()))
}

const PEOPLE: [(&str, ColumnType); 3] =
    [("id", ColumnType::Int), ("name", ColumnType::Text), ("price", ColumnType::Float)];

#[test]
fn an_ordinary_file_becomes_the_clean_one_however_it_is_cut() {
    let clean = "id,name,price\n1,Ann,12.5\n2,Bob,\n";
    let utf16: Vec<u8> = [0xff, 0xfe].into_iter().chain(clean.encode_utf16().flat_map(u16::to_le_bytes)).collect();
    for (file, wanted) in [
        (clean.as_bytes(), clean),
        (&utf16, clean),
        (b"\xef\xbb\xbfID;Name;Price\r\n1;Ann;12,5\r\n2;Bob;\r\n", clean),
        (b"id\tname\tprice\r1\tAnn\t12.5\r2\tBob\t\r", clean),
        (b"id,name,price\r1,Ann,12.5\r2,Bob,\n", clean),
        (b"id,name,price\n1,Ann,12.5\r2,Bob,\n", clean),
        (b"id,name,price\n1, \"Ann\" ,12.5\n002.0,Bob,\\N\n", clean),
        (b",id,name,price,\n0,1,Ann,12.5,\n1,2,Bob,\"\",\n", clean),
        (
            b"id,name,price\n\n1,Ann,12.5\n,,\nid,name,price\n2,Bob,\n,,\n\x1a",
            "id,name,price\n\n1,Ann,12.5\n\n\n2,Bob,\n",
        ),
        (b"id,name,price\n1,\"a\nb\",\n\"2\",\"\",\"\"", "id,name,price\n1,\"a\nb\",\n2,\"\",\n"),
    ] {
        for step in [1, 2, 3, 7, 64, 1 << 20] {
            let (text, refused) = read(&PEOPLE, file, &Options::default(), step).unwrap();
            assert_eq!((text.as_str(), refused.len()), (wanted, 0), "{:?} by {step}", String::from_utf8_lossy(file));
        }
    }
}

#[test]
fn texts_come_without_the_traces_of_other_programs() {
    let columns = [("id", ColumnType::Text), ("name", ColumnType::Any)];
    let clean = "id,name\n1,Ann\n2,Bob\n";
    for (file, wanted) in [
        ("\u{feff}id,name\n1,Ann\n\u{feff}id,name\n2,Bob\n", "id,name\n1,Ann\n\n2,Bob\n"),
        ("id,name\r\r\n1,Ann\r\r\n2,\"Bob\"\r\r\n", clean),
        ("id, name\n1, Ann\n2, \"Bob\"\n", clean),
        ("id,name\r1,\"A\nn\"\r2,Bob\r", "id,name\n1,\"A\nn\"\n2,Bob\n"),
        ("{\"id\":\"1\"}\r{\"id\":\"2\"}\r", "{\"id\":\"1\"}\n{\"id\":\"2\"}\n"),
        ("{\"id\":\"1\"}\n\u{feff}{\"id\":\"2\"}\n", "{\"id\":\"1\"}\n{\"id\":\"2\"}\n"),
    ] {
        for step in [1, 2, 3, 1000] {
            let (text, refused) = read(&columns, file.as_bytes(), &Options::default(), step).unwrap();
            assert_eq!((text.as_str(), refused.len()), (wanted, 0), "{file:?} by {step}: {refused:?}");
        }
    }
    let failure = read(&columns, b"id,name,Ann\xe9e\n1,Ann,2001\n", &Options::default(), 9).unwrap_err();
    assert_eq!(failure.message, "line 1: the character at column 12 is not UTF-8");
    assert!(failure.hint.is_some_and(|hint| hint.contains("--encoding windows-1252")));
}

#[test]
fn leading_zeros_of_a_sheet_stay_only_in_columns_declared_text() {
    let kinds = [("id", ColumnType::Text), ("zip", ColumnType::Text), ("code", ColumnType::Any)];
    let target = Target::new("t", kinds.map(|(name, kind)| (name.to_string(), kind)).into(), None);
    let mut reader = Reader::new(target, Options { typed: true, sheet: true, ..Options::default() });
    reader.push(b"\"id\",\"zip\",\"code\"\n007,00501,00501\n").and_then(|()| reader.push(&[])).unwrap();
    assert_eq!(reader.take().bytes, b"{\"id\":\"7\",\"zip\":\"00501\",\"code\":501}\n");
    let warnings = reader.warnings();
    assert!(matches!(&warnings[..], [code, id] if code.starts_with("column code ") && id.starts_with("column id ")));
}

#[test]
#[ignore = "slow"]
fn pages_are_read_however_they_are_cut() {
    let page = |id: usize| {
        format!("{{\"a\":\"]}}\\\"\",\"data\":{{\"rows\":[{{\"id\":{id}}}],\"z\":[{{\"b\":\"}}\"}}]}},\"n\":12}}\n")
    };
    let (file, options) =
        ((1..=2_000).map(page).collect::<String>(), Options { from: Some("data.rows".into()), ..Options::default() });
    let rows: String = (1..=2_000).map(|id| format!("{{\"id\":{id}}}\n")).collect();
    for step in [1, 7, 4_096] {
        assert_eq!(read(&PEOPLE, file.as_bytes(), &options, step).unwrap().0, rows);
    }
    for cut in 2..page(2_000).len() {
        assert!(read(&PEOPLE, &file.as_bytes()[..file.len() - cut], &options, 1 << 20).is_err(), "{cut}");
    }
}

#[test]
fn guesses_about_commas_and_points_are_told() {
    for (file, said) in [
        ("id;price\n1;12,50\n", "commas were read as decimal commas in column price"),
        ("id;price\n1;336.465\n2;1.5\n", ""),
        ("id,price\n1,336.465\n", ""),
    ] {
        let columns = PEOPLE.iter().map(|(name, kind)| (name.to_string(), *kind)).collect();
        let mut reader = Reader::new(Target::new("t", columns, None), Options::default());
        reader.push(file.as_bytes()).and_then(|()| reader.push(&[])).unwrap();
        let told = [reader.remarks(), reader.warnings()].concat();
        let told = told.into_iter().find(|told| !told.starts_with("read as")).unwrap_or_default();
        assert!(told.starts_with(said) && told.is_empty() == said.is_empty(), "{file}: {told}");
    }
}

#[test]
fn no_line_is_ready_while_a_number_is_ambiguous() {
    let begin = || {
        let columns = PEOPLE.iter().map(|(name, kind)| (name.to_string(), *kind)).collect();
        let mut reader = Reader::new(Target::new("t", columns, None), Options::default());
        reader.push(format!("id;name;price\n1;{};7\n2;;1.250\n", "x".repeat(70_000)).as_bytes()).unwrap();
        assert!(reader.ready() == 0 && !reader.is_stopped());
        reader
    };
    let mut reader = begin();
    reader.push(b"3;;2.5\n").unwrap();
    assert!(reader.ready() > 0 && reader.take().bytes.ends_with(b"\n2,,1.250\n3,,2.5\n"));

    let (mut ended, mut flushed, mut long) = (begin(), begin(), begin());
    ended.push(&[]).and_then(|()| flushed.flush()).unwrap();
    long.push(format!("3;{};4.500\n", "x".repeat(1 << 20)).repeat(8).as_bytes()).unwrap();
    for reader in [ended, flushed, long] {
        assert_eq!(reader.stopped().unwrap().message, "line 3: the number \"1.250\" in column \"price\" is ambiguous");
    }
}

#[test]
fn a_file_of_one_column_loses_no_line_in_silence() {
    let (columns, file) = ([("word", ColumnType::Text)], b"word\n\na\n\r\n\nword\nb\n\n\n");
    let options = Options { numbered: true, ..Options::default() };
    let refused = read(&columns, file, &options, 3).unwrap().1;
    let begins = ["2: it is empty", "4: it is empty", "5: it is empty", "6: it repeats the header"];
    assert!(
        refused.len() == 4 && refused.iter().zip(begins).all(|(said, begin)| said.starts_with(begin)),
        "{refused:?}"
    );
    let options = Options { null: vec![String::new()], skip_lines: 1, columns: vec!["word".into()], ..options };
    assert_eq!(read(&columns, file, &options, 3).unwrap(), ("word\n,\na\n,\n,\nword\nb\n".into(), Vec::new()));
}

#[test]
fn a_bad_line_is_refused_alone() {
    let file =
        b"id,name,price\n1,Ann,1\n2,\"Bob,2\n3,Cy,3\nx,Dee,4\n5,Eve\n6,Jos\xe9,6\n7,\"F\" G,7\n8,Hal,1e999\n9,Ida,9\n";
    for step in [1, 10, 1000] {
        let (text, refused) = read(&PEOPLE, file, &Options::default(), step).unwrap();
        let bad = "\"\"!\n";
        assert_eq!(
            text,
            format!("id,name,price\n1,Ann,1\n{bad}3,Cy,3\nx,Dee,4\n{bad}{bad}{bad}8,Hal,1e999\n9,Ida,9\n")
        );
        assert_eq!(
            refused,
            [
                "3: the quote that opens field 2 is not closed",
                "5: row id \"x\" is not an integer, which column \"id\" of table \"t\" requires",
                "6: it has 2 fields, and the header has 3",
                "7: the character at column 6 is not UTF-8",
                "8: text follows the closing quote of field 2",
                "9: text \"1e999\" does not fit column \"price\" of table \"t\", which is float",
            ]
        );
    }
}

/// A file longer than the part used for format detection.
#[test]
fn a_long_file_is_read_alike_however_it_is_cut() {
    let rows = (1..5000).map(|n| match (n % 4, n % 40) {
        (0, _) => format!("{n};\"a;\n{n}\";0,5\r\n"),
        (1, _) => format!("{n}; \"say \"\"{n}\"\"\";\r\n"),
        (2, _) => format!("{n}.0;é {n};{n}\r\n"),
        (_, 3) => format!("{n};\"lost;{n}\r\n"),
        _ => format!("{n};;-1,5\r\n"),
    });
    let file = "\u{feff}Id;NAME;price\r\n".to_string() + &rows.collect::<String>();
    let whole = read(&PEOPLE, file.as_bytes(), &Options::default(), file.len()).unwrap();
    assert!(
        whole.1.len() == 125 && whole.0.contains("\n4,\"a;\n4\",0.5\n5,\"say \"\"5\"\"\",\n6,é 6,6\n"),
        "{}",
        whole.0
    );
    for step in [1, 997, 4096] {
        assert!(read(&PEOPLE, file.as_bytes(), &Options::default(), step).unwrap() == whole, "by {step}");
    }
}

#[test]
fn objects_are_found_wherever_they_begin_and_end() {
    let one_a_line = "{\"id\":1,\"name\":\"Ann\"}\n{\"id\":2,\"name\":\"Bob\"}\n";
    for (file, wanted) in [
        (one_a_line, one_a_line),
        ("\u{feff}[{\"id\":1,\"name\":\"Ann\"},{\"id\":2,\"name\":\"Bob\"}]", one_a_line),
        (
            "[\n  {\"ID\":1,\"Name\":\"Ann\"},\n  {\"id\":2,\n\"name\":\"Bob\"}\n]\n",
            "{\"id\":1,\"name\":\"Ann\"}\n{\"id\":2, \"name\":\"Bob\"}\n",
        ),
        ("{\n \"id\": 1\n}\n{\n \"id\": 2, \"name\": \"}\"\n}\n", "{  \"id\": 1 }\n{  \"id\": 2, \"name\": \"}\" }\n"),
        ("{\"id\":1,\"na\\u006de\":\"x\"}\n\n{\"id\":2}", "{\"id\":1,\"name\":\"x\"}\n\n{\"id\":2}\n"),
        (
            "{\"id\":1}\n{\"id\":\"2\", \"name\":\"3\"}\n{\"id\":\"x\"}\n",
            "{\"id\":1}\n{\"id\":2,\"name\":\"3\"}\n{\"id\":\"x\"}\n",
        ),
        ("[]", ""),
        ("", ""),
    ] {
        for step in [1, 5, 1000] {
            let (text, refused) = read(&PEOPLE, file.as_bytes(), &Options::default(), step).unwrap();
            assert_eq!((text.as_str(), refused.len()), (wanted, 0), "{file} by {step}: {refused:?}");
        }
    }
    let (text, refused) =
        read(&PEOPLE, b"{\"id\":1,\"price\":NaN}\n{\"id\":2,\"zip\":1}\n{\"id\":3\n", &Options::default(), 9).unwrap();
    assert_eq!(text, "!\n!\n{\"id\":3\n", "what is no object is left for the node");
    assert_eq!(refused, ["1: NaN is not JSON", "2: table \"t\" has no column \"zip\""]);
    for (file, said) in [
        ("[{\"id\":1},", "line 1: the array is not closed"),
        ("[1,2]", "line 1: an object was expected, not \"1,2]\""),
        ("[{\"id\":1},\n{\"id\":2", "line 2: the object that begins there is not closed"),
    ] {
        let failure = read(&PEOPLE, file.as_bytes(), &Options::default(), 3).unwrap_err();
        assert!(failure.message.starts_with(said), "{file}: {}", failure.message);
    }
}

#[test]
fn the_rows_of_an_object_are_taken_where_somebody_says_so() {
    let file = "{\"count\":2, \"of\":[1],\n \"rows\" : [{\"id\":1},\n{\"id\":2}], \"next\":[{}]}\n";
    let from = |name: &str| Options { from: Some(name.into()), ..Options::default() };
    for step in [1, 7, 1000] {
        let (text, refused) = read(&PEOPLE, file.as_bytes(), &from("rows"), step).unwrap();
        assert_eq!((text.as_str(), refused.len()), ("{\"id\":1}\n{\"id\":2}\n", 0));
        assert!(read(&PEOPLE, file.as_bytes(), &from("row"), step).is_err());
    }
    let mut reader = Reader::new(Target::open("t", None), Options::default());
    reader.push(file.as_bytes()).and_then(|()| reader.push(&[])).unwrap();
    assert!(reader.remarks().last().is_some_and(|said| said.contains("--from rows takes")));
}

#[test]
fn typed_rows_keep_numbers_and_texts_apart() {
    let columns = [("id", ColumnType::Int), ("zip", ColumnType::Text), ("x", ColumnType::Any)];
    let options = Options { typed: true, ..Options::default() };
    let file = b"\nid,\"zip\",\"x\"\n1,501,2.5\n2,\"a\nb\",\"7\"\n3,,\n";
    let (text, refused) = read(&columns, file, &options, 4).unwrap();
    let rows = "{\"id\":1,\"zip\":\"501\",\"x\":2.5}\n{\"id\":2,\"zip\":\"a\\nb\",\"x\":\"7\"}\n{\"id\":3,\"zip\":null,\"x\":null}\n";
    assert_eq!((text, refused.len()), (format!("\n\n{rows}"), 0));
}

#[test]
fn the_numbers_of_a_sheet_stay_whatever_its_texts_have() {
    let options =
        Options { typed: true, sheet: true, decimal: Some(b','), null: vec!["NA".into()], ..Options::default() };
    let file = b"\"id\",\"name\",\"price\"\n1,\"NA\",1.234\n2,\"Bob\",\"1.234,5\"\n3,\"\",\"NA\"\n";
    let (text, refused) = read(&PEOPLE, file, &options, 64).unwrap();
    let rows = [
        "{\"id\":1,\"name\":null,\"price\":1.234}",
        "{\"id\":2,\"name\":\"Bob\",\"price\":1234.5}",
        "{\"id\":3,\"name\":\"\",\"price\":null}",
    ];
    assert_eq!((text.trim_ascii(), refused.len()), (rows.join("\n").as_str(), 0));
}

#[test]
fn a_sheet_with_numbers_and_texts_in_a_column_makes_it_text() {
    let file = b"\"id\",\"code\",\"age\",\"n\"\n1,\"01\",30,7\n2,18,\"NA\",8\n3,20,#DIV/0!,9\n";
    for (sheet, null, wanted) in [
        (true, &[][..], "id:int code:text age:text n:int"),
        (true, &["NA", "#DIV/0!"], "id:int code:text age:int n:int"),
        (false, &[], "id:int code age n:int"),
    ] {
        let null: Vec<String> = null.iter().map(ToString::to_string).collect();
        let is_said = !null.is_empty();
        let options = Options { typed: true, sheet, null, ..Options::default() };
        let mut surveyor = Surveyor::new("t", None, &options);
        surveyor.push(file).and_then(|()| surveyor.push(&[])).unwrap();
        let made = surveyor.finish(&[]).unwrap();
        assert_eq!(made.columns.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "), wanted);
        let told = made.remarks.iter().any(|told| told.contains("column age has NA, #DIV/0! besides other values"));
        assert_eq!(told, sheet && !is_said, "{:?}", made.remarks);
    }
}

#[test]
fn a_row_without_an_end_is_not_gathered_for_ever() {
    for format in ["id,name,price\n", "{"] {
        let mut reader = Reader::new(
            Target::new("t", PEOPLE.iter().map(|(name, kind)| (name.to_string(), *kind)).collect(), None),
            Options { longest: 1 << 20, ..Options::default() },
        );
        reader.push(format.as_bytes()).unwrap();
        let mut pushed = 0;
        while reader.stopped().is_none() {
            reader.push(&[b'x'; 1 << 16]).unwrap();
            pushed += 1 << 16;
            assert!(pushed < 4 << 20, "it was gathered on");
        }
    }
}

/// Whatever a file contains, a node splits the clean lines as intended, and refuses those reported as bad.
#[test]
fn hostile_files_become_lines_that_a_node_takes_or_refuses_as_told() {
    let seeds = [
        "ID;Name;price\r\n1;\"A;\"\"b\"\"\";12,50\r\n;;\r\n",
        "\u{feff}id,name,price\n1, \"Ann\" ,\\N\n2,\"lost\n3,x,1,\n\u{1a}",
        ",id,name\n0,1,NULL\n1,2,\n",
        "sep=|\nid|name\n7| x\n",
        "[{\"id\":1,\"Na\\u006de\":\"x\"},\n {\"id\":2,\"price\":-1.5}]",
        "{\"id\":1,\"name\":\"a\"}\n{\"id\":2,\"name\":\"\\\"\"}\n",
        "id\rname\r",
    ];
    let seeds: Vec<Vec<u8>> = seeds.iter().map(|text| text.as_bytes().to_vec()).collect();
    let specs = PEOPLE.iter().map(|(name, kind)| ColumnSpec::plain(name, *kind)).collect::<Vec<_>>();
    let table = Table::declare(1, "t", &specs, 1).unwrap();
    ddb_testing::fuzz::altered(&seeds, |file| {
        let columns = PEOPLE.iter().map(|(name, kind)| (name.to_string(), *kind)).collect();
        let mut reader = Reader::new(Target::new("t", columns, None), Options::default());
        if reader.push(file).and_then(|()| if file.is_empty() { Ok(()) } else { reader.push(&[]) }).is_err() {
            return;
        }
        let (format, clean) = (reader.format().unwrap(), reader.take());
        let mut strict = RowReader::new(format, table.clone(), None);
        if !reader.head().is_empty() {
            assert_eq!(strict.read(1, reader.head()), Ok(None));
        }
        let (mut line, mut rest) = (clean.first_line, clean.bytes.as_slice());
        while let Some(length) = RecordEnds::new(format).next(rest) {
            let read = strict.read(line, &rest[..length]);
            let told = clean.refused.iter().any(|(number, _)| *number == line);
            if format == LineFormat::Csv && !told {
                let said = read.as_ref().map_or_else(|failure| failure.message.clone(), |_| String::new());
                assert!(!["quote", "field", "UTF-8"].iter().any(|word| said.contains(word)), "{said}");
            }
            if let (true, Ok(Some(row))) = (told, read) {
                let fits = |(column, cell): (u32, Cell)| cell.fit(PEOPLE[column as usize].1).is_ok();
                assert!(
                    RowKey::new(&table, &row.row_id).is_err() || !row.cells.into_iter().all(fits),
                    "line {line} of {:?}",
                    String::from_utf8_lossy(file)
                );
            }
            line += rest[..length].iter().filter(|byte| **byte == b'\n').count() as u64;
            rest = &rest[length..];
        }
        assert!(rest.is_empty(), "every clean line has an end");
    });
}
