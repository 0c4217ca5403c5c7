//! Files in many formats: each gives the same rows as a clean file, or an error with the cause and a hint.

use crate::harness::Cluster;
use predicates::prelude::*;
use serde_json::json;

/// The rows of a table as lines of JSON.
pub(super) fn rows(cluster: &Cluster, table: &str) -> Vec<String> {
    let done = cluster.pipe(&format!("export {table}"), "").success();
    String::from_utf8_lossy(&done.get_output().stdout).lines().map(String::from).collect()
}

/// Arguments, a file, the expected messages, and the table's contents afterwards.
pub(super) type Case = (&'static str, &'static [u8], &'static str, &'static [&'static str]);

pub(super) const ANN: &str = r#"{"id":"1","name":"Ann"}"#;
pub(super) const BOB: &str = r#"{"id":"2","name":"Bob"}"#;

const REFUSED: [Case; 22] = [
    ("id name", b"id,name,zip,x\n1,Ann,2,3\n", "", &["has no columns \"zip\", \"x\"", "--ignore-extra"]),
    (
        "id name",
        b"1,Ann\n2,Bob\n",
        "",
        &["line 1: table \"t\" has no columns", "looks like a row", "--columns id,name"],
    ),
    ("id name", b"1,Ann\n2,Bob\n", " --columns id", &["the first row has 2 fields, and --columns names 1"]),
    ("id name", b"%PDF-1.4\n", "", &["PDF"]),
    ("id n:float", b"{\"id\":\"1\",\"n\":9007199254740993}\n", "", &["which is float", "COLUMN:any"]),
    ("id name", b"Sales,\n,\nid,name\n1,Ann\n", "", &["line 3 has the names of its columns: --skip-lines 2"]),
    (
        "id name",
        b"id,name\n1,Ann\n2,Jos\xe9\n",
        "",
        &["line 3: the character at column 6 is not UTF-8", "--encoding windows-1252"],
    ),
    ("id name", b"id,name\n1,\"5\\\" pipe\"\n", "", &["line 2: text follows the closing quote", "--escape"]),
    (
        "id name",
        b"id,name\n1,Ann\n2,\"Bob\n3,Cy\n",
        "",
        &["line 3: the quote that opens field 2 is not closed; lines from 2"],
    ),
    ("id n:int", b"id,n\n1,\"1,999\"\n", "", &["line 2: text \"1,999\" does not fit", "is it 1999 or 1.999?"]),
    ("id n:int", b"id;n\n1;250\n2;1.000\n", "", &["line 3", "is it 1000 or 1.000? use --decimal , or --decimal ."]),
    ("id n:int", b"id,n\n1,NULL\n", "", &["--null NULL reads it as null"]),
    ("id n:float", b"id;n\n1;1 200,50\n", "", &["--decimal , reads it as 1200.50"]),
    (
        "id name",
        b"id,name,Ann\xe9e\n1,Ann,2001\n",
        "",
        &["line 1: the character at column 12", "--encoding windows-1252"],
    ),
    (
        "id name",
        b"{\"pages\":[{\"n\":1}],\"data\":[{\"id\":\"1\",\"name\":\"Ann\"}]}",
        "",
        &["no columns \"pages\", \"data\"", "--from data takes the rows in it"],
    ),
    ("id at:date", b"{\"id\":\"1\",\"at\":\"05/03/2024\"}", "", &["the column holds a date", "--dates"]),
    ("id n:float", b"id,n\n1,9007199254740993\n", "", &["a float would keep it as 9007199254740992"]),
    ("id at:timestamp", b"id,at\n1,05/03/2024\n", "", &["day or month first? use --dates '%d/%m/%Y'"]),
    ("id n:float", b"{\"id\":\"1\",\"n\":NaN}\n", "", &["line 1: NaN is not JSON; lines from 1", "write null"]),
    (
        "id name",
        b"[{\"id\":\"1\"},\n{\"id\":\"2\",\"nam\":1}]",
        "",
        &["object 2: table \"t\" has no column \"nam\"; objects from 1"],
    ),
    ("id name", b"[{\"id\":\"1\"},", "", &["the array is not closed"]),
    ("id:int n:int", b"{\"id\":\"1\",\"n\":\"7\"}\n", "", &["text \"7\" does not fit", "-o csv | ddb import"]),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn what_cannot_be_told_is_refused_with_the_cause_and_what_helps() {
    let cluster = Cluster::start(1).await;
    for (columns, file, options, said) in REFUSED {
        cluster.pipe(&format!("table create t {columns}"), "").success();
        let refused = cluster.pipe(&format!("import t -{options}"), file).code(8);
        let told = String::from_utf8_lossy(&refused.get_output().stderr).into_owned();
        for part in said {
            assert!(told.contains(part), "{:?}: {told}", String::from_utf8_lossy(file));
        }
        cluster.pipe("table drop t --yes", "").success();
    }
    cluster.pipe("import people -", "id\n1\n").code(4).stderr(predicate::str::contains("--create makes it"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_quote_costs_its_own_line_and_guesses_are_told() {
    let cluster = Cluster::start(1).await;
    cluster.pipe("table create t id name", "").success();
    let lost = "ID;Name\n1;Ann\n2;\"Bob\n3;Cy\n4;Dee\n";
    cluster.pipe("import t - --max-errors 5", lost).success().stderr(
        predicate::str::contains("read as: CSV, separated by \";\"; column \"ID\" as id, \"Name\" as name\n")
            .and(predicate::str::contains("line 3 left out: the quote that opens field 2 is not closed")),
    );
    assert_eq!(rows(&cluster, "t").len(), 3);
    cluster
        .pipe("import t - --max-errors 5 --resume --fail-rejected", lost)
        .code(8)
        .stderr(predicate::str::contains("1 line of \"-\" left out"));
    // A clean file causes no messages, and a row that equals the header survives an export.
    cluster.pipe("insert t id name=name", "").success();
    let exported = cluster.pipe("export t -o csv", "").success();
    cluster.pipe("table create u id name", "").success();
    cluster.pipe("import u -", exported.get_output().stdout.clone()).success().stderr("");
    assert_eq!(rows(&cluster, "u"), rows(&cluster, "t"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_numbers_and_texts_of_json_stay_exact() {
    let cluster = Cluster::start(1).await;
    cluster.pipe("table create t id n:float v:json", "").success();
    for write in ["insert t 1 n=9007199254740993", "update t --all --yes n=9007199254740993"] {
        cluster.pipe(write, "").code(8).stderr(predicate::str::contains("a float would keep it as 9007199254740992"));
    }
    cluster.pipe("insert t 1 n=0.1 v:=\"5\"", "").success();
    cluster.pipe("insert t 2 n=2 v:=5", "").success();
    let shown = cluster.pipe("search t -o csv", "").success().stdout("id,n,v\n1,0.1,\"\"\"5\"\"\"\n2,2.0,5\n");
    cluster.pipe("get t 1 -o csv", "").success().stdout("id,n,v\n1,0.1,\"\"\"5\"\"\"\n");
    cluster.pipe("table create u id n:float v:json", "").success();
    cluster.pipe("import u -", shown.get_output().stdout.clone()).success();
    assert_eq!(rows(&cluster, "u"), rows(&cluster, "t"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_is_made_from_a_file_packed_or_not() {
    let cluster = Cluster::start(1).await;
    let text = "First Name,zip,price,born,since\nAnn,00501,9.50,2001-02-03,2024-03-05 09:30\nBob,10001,3,,2024-03-06\n";
    let made = "id:int First_Name:text zip:text price:float born:date since:timestamp";
    cluster.pipe("import people - --create --dry-run", text).success().stdout(
        predicate::str::contains(format!("would create table people: {made}")).and(predicate::str::contains("00501")),
    );
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    std::io::Write::write_all(&mut packed, text.as_bytes()).expect("packed");
    std::fs::write(cluster.path().join("people.csv.gz"), packed.finish().expect("packed")).expect("a file");
    cluster.pipe("import people people.csv.gz --create", "").success().stderr(
        predicate::str::contains(format!("created table people: {made}")).and(predicate::str::contains("gzip")),
    );
    let first =
        r#"{"id":2,"First_Name":"Ann","zip":"00501","price":9.5,"born":"2001-02-03","since":"2024-03-05T09:30:00Z"}"#;
    assert_eq!(rows(&cluster, "people")[0], first);
    cluster.pipe("import codes - --create --type code:text", "id,code\n1,7\n").success();
    assert_eq!(rows(&cluster, "codes"), [r#"{"id":1,"code":"7"}"#]);
}

/// Files for new tables, and the first row of each.
const MADE: [(&str, &str); 8] = [
    (
        "Date;Amount, EUR;Fee, EUR\n2024-03-05;12,50;1,00\n",
        r#"{"id":2,"Date":"2024-03-05","Amount_EUR":12.5,"Fee_EUR":1.0}"#,
    ),
    ("City\tLat, Lon, Alt\nBern\t46, 7, 540\n", r#"{"id":2,"City":"Bern","Lat_Lon_Alt":"46, 7, 540"}"#),
    ("id,name\r1,\"a\nb\"\r2,Bob\r", r#"{"id":1,"name":"a\nb"}"#),
    ("id,start\n1,09:30:00\n", r#"{"id":1,"start":"09:30:00"}"#),
    ("{\"country\":\"NL\",\"2020\":5}", r#"{"id":1,"country":"NL","c2020":5}"#),
    ("id,名前,住所\n1,Ann,Leeds\n", r#"{"id":1,"column":"Ann","column_2":"Leeds"}"#),
    ("id,a_b,a b\n1,x,z\n", r#"{"id":1,"a_b":"x","a_b_2":"z"}"#),
    ("{\"id\":1,\"a-b\":\"x\",\"a b\":\"y\"}", r#"{"id":1,"a_b":"x","a_b_2":"y"}"#),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_table_has_the_columns_that_the_file_has() {
    let cluster = Cluster::start(1).await;
    for (file, wanted) in MADE {
        let done = cluster.pipe("import t - --create", file).success();
        assert_eq!(rows(&cluster, "t").first().map(String::as_str), Some(wanted), "{file}\n{done}");
        cluster.pipe("table drop t --yes", "").success();
    }
    let long = "id,name\n".to_string() + &"1,Ann,x\n".repeat(1_500);
    for (file, said) in [
        (long.as_str(), "line 2: it has 3 fields, and the header has 2; nothing was imported"),
        ("5.1,3.5,setosa\n4.9,3.0,setosa\n", "--columns A,B,C"),
        ("id,name\n1,Ann\n,Bob\n", "--generate-ids uses line numbers; --map 'id=NAME'"),
        ("\"id\" \"name\"\n\"1\" \"Ann\"\n", "--delimiter ' '"),
        ("i\0d\0,\0n\0\n\0", "--encoding utf-16le"),
        ("<html><body><table><tr><td>id</td></tr></table></body></html>", "this is HTML"),
        ("{\"id\":{\"0\":1},\"n\":{\"0\":2}}", "as pandas writes it"),
        ("id,row_id\n1,2\n", "--map 'row_id=' leaves it out"),
        ("id,diet,pulse\n1,1,85\n1,1,88\n2,1,90\n", "--map 'id=NAME' gives column \"id\" another name"),
    ] {
        cluster.pipe("import t - --create", file).code(predicate::ne(0)).stderr(predicate::str::contains(said));
        cluster.pipe("table show t", "").code(4);
    }
    cluster.pipe("import t - --create --map id=person", "id,pulse\n1,85\n1,88\n").success();
    assert_eq!(rows(&cluster, "t")[1], r#"{"id":3,"person":1,"pulse":88}"#);
    cluster.pipe("import u - --create --id Country-Code", "Country-Code,n\nAW,1\n").success();
    assert_eq!(rows(&cluster, "u"), [r#"{"row_id":"AW","Country_Code":"AW","n":1}"#]);
    for option in ["--id Kode", "--map Kode=x", "--type Kode:text"] {
        let refused = cluster.pipe(&format!("import v - --create {option}"), "code,n\nAW,1\n").code(8);
        refused.stderr(predicate::str::contains("the file has no column \"Kode\""));
        cluster.pipe("table show v", "").code(4);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_file_replaces_nothing() {
    let cluster = Cluster::start(1).await;
    cluster.pipe("import t - --create", "id,n\n1,2\n").success();
    for file in ["", "\n\n", "\u{feff}"] {
        let refused = cluster.pipe("import t - --replace-table --yes", file).code(8);
        refused
            .stderr(predicate::str::contains("\"-\" is empty").and(predicate::str::contains("the rows that it had")));
    }
    assert_eq!(rows(&cluster, "t").len(), 1);
    cluster.pipe("import t - --replace-table --yes", "id,n\n").success();
    assert_eq!(rows(&cluster, "t").len(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tables_of_sqlite_come_with_their_types() {
    let cluster = Cluster::start(1).await;
    let made = rusqlite::Connection::open(cluster.path().join("school.db")).expect("a file");
    made.execute_batch(
        "CREATE TABLE pupils (id INTEGER PRIMARY KEY, name TEXT, grade REAL);
         INSERT INTO pupils VALUES (1, 'Ann', 1.5), (2, '007', NULL);
         CREATE TABLE \"old rooms\" (id TEXT, seats INTEGER);
         INSERT INTO \"old rooms\" VALUES ('a', 3);
         CREATE TABLE exams (id INTEGER PRIMARY KEY, day DATE);",
    )
    .expect("tables");
    cluster.pipe("import pupils school.db --create", "").success();
    cluster.pipe("import exams school.db --create", "").success();
    assert_eq!(
        rows(&cluster, "pupils"),
        [r#"{"id":1,"name":"Ann","grade":1.5}"#, r#"{"id":2,"name":"007","grade":null}"#]
    );
    assert!(rows(&cluster, "exams").is_empty());
    cluster.pipe("table show exams", "").success().stdout(predicate::str::contains("date"));
    cluster.pipe("table create loose id any", "").success();
    cluster.ddb(&["import", "loose", "school.db", "--from", "old rooms", "--map", "seats=any"]).assert().success();
    assert_eq!(rows(&cluster, "loose"), [r#"{"id":"a","any":3}"#]);
    cluster.pipe("import nothing school.db --create", "").code(8).stderr(predicate::str::contains("has no table"));
}

/// A workbook as openpyxl writes it: a cover, dates, durations, and formulas that were never calculated.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sheet_of_a_workbook_comes_as_it_shows() {
    let cluster = Cluster::start(1).await;
    let file = std::fs::canonicalize("tests/data/hours.xlsx").expect("the fixture");
    let file = file.to_str().expect("a path");
    cluster.pipe("table create hours id:int name:text day:date hours:text rate:float pay:float", "").success();
    let others = "this is sheet \"Cover\"; --sheet NAME reads another: Hours";
    cluster.pipe(&format!("import hours {file}"), "").code(8).stderr(predicate::str::contains(others));
    cluster.pipe(&format!("import new {file} --create"), "").code(8).stderr(predicate::str::contains(others));
    let told = "warning: null for formulas without a result in Pay";
    cluster.pipe(&format!("import hours {file} --sheet Hours"), "").success().stderr(predicate::str::contains(told));
    let wanted = [
        r#"{"id":1,"name":"Ann","day":"2024-03-05","hours":"36:00:00","rate":20.5,"pay":null}"#,
        r#"{"id":2,"name":"Bob \"B\"","day":"2024-03-06","hours":"09:30:00","rate":18.0,"pay":null}"#,
        r#"{"id":3,"name":"007","day":null,"hours":"24:00:00","rate":18.0,"pay":null}"#,
    ];
    assert_eq!(rows(&cluster, "hours"), wanted);
    cluster.pipe("update hours 1 pay=700", "").success();
    let update = format!("import hours {file} --sheet Hours --on-conflict update");
    cluster.pipe(&update, "").code(8).stderr(predicate::str::contains("--map 'Pay='"));
    cluster.pipe(&format!("{update} --map Pay="), "").success();
    assert!(rows(&cluster, "hours")[0].contains("700"));
    let headless = format!("{update} --skip-lines 1 --columns id,pay,,,, --ignore-extra");
    cluster.pipe(&headless, "").code(8).stderr(predicate::str::contains("formulas without a result"));
    cluster.pipe("table alter hours drop pay --yes", "").success();
    cluster.pipe(&format!("{update} --ignore-extra"), "").success();
    cluster.pipe(&format!("{update} --add-columns"), "").success();
    cluster.pipe(&update, "").code(8).stderr(predicate::str::contains("--map 'Pay='"));
    cluster.pipe(&format!("import merged {file} --sheet Hours --create --on-conflict update"), "").success();
    let both = format!("import both {file} {file} --sheet Hours --create --on-conflict update");
    cluster.pipe(&both, "").code(8).stderr(predicate::str::contains("--map 'Pay='"));
    cluster.pipe(&format!("import new {file} --sheet Hours --create"), "").success();
    assert!(rows(&cluster, "new")[0].starts_with(r#"{"id":1,"Name":"Ann","Day":"2024-03-05","Hours":"36:00:00""#));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_reads_ordinary_files_where_it_is_asked_to() {
    let cluster = Cluster::start(1).await;
    cluster
        .post(1, "/v1/tables", json!({"name": "t", "columns": ["id:int", "name:text", "ok:bool"]}))
        .await
        .expect(201);
    let send = async |query: &str, body: &str| {
        let url = cluster.url(1, &format!("/v1/tables/t/import?{query}"));
        let sent = cluster.http.post(url).header("content-type", "text/csv").body(body.to_string()).send();
        let answer = sent.await.expect("an answer");
        let status = answer.status().as_u16();
        (status, serde_json::from_str::<serde_json::Value>(&answer.text().await.expect("a body")).expect("JSON"))
    };
    let file = "\u{feff}ID;Name;OK\r\n1;Ann;TRUE\r\n2;\"Bob;no\r\n\r\n4;Dee;n\r\n";
    let (status, _) = send("", file).await;
    assert_eq!(status, 422, "strict without a word");
    let (status, answer) = send("format=auto&max_errors=1", file).await;
    assert_eq!((status, &answer["rows"], &answer["rejected"][0]["line"]), (200, &json!(2), &json!(3)), "{answer}");
    assert!(answer["remarks"][0].as_str().is_some_and(|said| said.contains("separated by \";\"")), "{answer}");
    let (status, answer) = send("format=auto", "[{\"id\":7},{\"id\":8}").await;
    let message = answer["error"]["message"].as_str().expect("a message");
    assert!(status == 422 && message.contains("the array is not closed"), "{answer}");
    let (status, answer) = send("format=auto", "id,zip\n1,2\n").await;
    assert!(status == 422 && answer.to_string().contains("has no column"), "{answer}");
    assert_eq!(send("format=auto&first_line=3", "").await.0, 400);
    assert_eq!(rows(&cluster, "t").len(), 2);
    let (status, answer) = send("format=auto&map=%E5%90%8D=name&map=2019=", "id,名,2019\n8,Eve,x\n").await;
    assert_eq!((status, &answer["rows"]), (200, &json!(1)), "{answer}");
    assert_eq!(cluster.get(1, "/v1/tables/t/rows/8").await.expect(200).json["data"]["name"], "Eve");
    assert_eq!((send("format=auto&map=x", "").await.0, send("map=a=name", "id\n9\n").await.0), (400, 400));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_word_that_is_typed_is_read_as_that_of_a_file() {
    let cluster = Cluster::start(1).await;
    cluster.pipe("table create t id ok:bool n:int born:date", "").success();
    cluster.pipe("insert t 1 ok=yes n=007 born=2001-02-03", "").success();
    cluster.pipe("update t 1 ok=FALSE --if n=7", "").success();
    cluster.pipe("update t --all --yes n=3.0", "").success();
    assert_eq!(rows(&cluster, "t"), [r#"{"id":"1","ok":false,"n":3,"born":"2001-02-03"}"#]);
    let hint =
        predicate::str::contains("does not fit").and(predicate::str::contains("\"born\" holds a date, as in 2001"));
    let asked = predicate::str::contains("hint: day or month first? column");
    cluster.pipe("insert t 2 born=03/02/2001", "").code(8).stderr(hint.and(asked));
    cluster.pipe("insert t 2 n=1,999", "").code(8).stderr(predicate::str::contains("hint: is it 1999 or 1.999?"));
    cluster.pipe("search t ok=eh", "").code(8).stderr(predicate::str::contains("column \"ok\" holds true or false"));
}

/// A script, its exit code and messages, and the row in the table afterwards.
type Script = (&'static [u8], i32, &'static str, &'static str);

const SCRIPTS: [Script; 8] = [
    (b"\xef\xbb\xbfinsert t 1 a=x\r\n", 0, "", "x"),
    (b"\xff\xfei\0n\0s\0e\0r\0t\0 \0t\0 \x001\0 \0a\0=\0\xe9\0\n\0", 0, "", "é"),
    (b"# a Mac of old\rinsert t 1 a=x\r", 0, "", "x"),
    (b"insert t 1 \\\r\n a=x\r\n", 0, "", "x"),
    (b"insert t 1\xc2\xa0a='x\xc2\xa0y'\n", 0, "", "x\u{a0}y"),
    ("insert t 1 a=“x”\n".as_bytes(), 0, "line 1: curly quotes are kept as part of the text", "“x”"),
    (b"insert t 1 a=x\ninsert t 2 a=Jos\xe9\n", 2, "line 2, column 17: it is not UTF-8", ""),
    (b"select\xc2\xa0*\xc2\xa0from t;\ninsert t 1 a=x", 0, "", "x"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scripts_are_read_as_editors_save_them_and_pages_show_them() {
    let cluster = Cluster::start(1).await;
    cluster.pipe("table create t id a", "").success();
    for (script, code, said, wanted) in SCRIPTS {
        std::fs::write(cluster.path().join("script"), script).expect("a file");
        let done = cluster.pipe("shell -f script", "").code(code).stderr(predicate::str::contains(said));
        let shown = cluster.pipe("search t -o jsonl", "").success();
        let shown = String::from_utf8_lossy(&shown.get_output().stdout).into_owned();
        let row = if wanted.is_empty() { String::new() } else { format!("{{\"id\":\"1\",\"a\":\"{wanted}\"}}\n") };
        assert_eq!(shown, row, "{}\n{done}", String::from_utf8_lossy(script));
        cluster.pipe("delete t --all --yes", "").success();
    }
    // Statements from a pipe run as they arrive.
    cluster.pipe("shell -f -", SCRIPTS[6].0).code(2).stderr(predicate::str::contains("stdin: line 2, column 17"));
    assert_eq!(rows(&cluster, "t").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_files_have_their_marks_and_line_ends() {
    let cluster = Cluster::start(1).await;
    cluster.pipe("table create t id a", "").success();
    let write = |name: &str, text: &[u8]| std::fs::write(cluster.path().join(name), text).expect("a file");
    write("txn", b"\xef\xbb\xbf{\"insert\":{\"table\":\"t\",\"row_id\":\"1\",\"data\":{}}}\r\n\r\n");
    cluster.pipe("txn -f txn", "").success();
    write("text", b"\xff\xfea\0\r\0\n\0");
    cluster.pipe("update t 1 a@=text", "").success();
    write("query", "\u{feff}SELECT\u{a0}a FROM t -- all\rWHERE a > ''\r".as_bytes());
    cluster.pipe("sql -f query -o json", "").success().stdout("[\n  {\"a\":\"a\\r\\n\"}\n]\n");
    write("text", b"Jos\xe9");
    cluster
        .pipe("update t 1 a@=text", "")
        .code(2)
        .stderr(predicate::str::contains("line 1, column 4: it is not UTF-8"));
}

const TYPES: &str = "id:int text:text n:int x:float ok:bool j:json at:timestamp born:date";

/// Rows with values that look like syntax in one of the formats.
const AWKWARD: &str = r#"{"id":1,"text":"a,\"b\";\t\nc\\n","n":-7,"x":1.0,"ok":true,"j":{"a":[1,2.50]},"at":"2024-03-05T09:30:00+01:00","born":"2001-02-03"}
{"id":2,"text":"\\N","n":9223372036854775807,"x":1e+300,"ok":false,"j":"5","at":null,"born":null}
{"id":3,"text":"\"Best\" of","n":null,"x":null,"ok":null,"j":5.0,"at":"2024-03-05T09:30:00.120Z","born":"0000-01-01"}
{"id":4,"text":" 007 ","n":0,"x":-0.5,"ok":null,"j":null,"at":null,"born":null}
{"id":5,"text":"NULL","n":1,"x":0.1,"ok":true,"j":[],"at":null,"born":null}
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_goes_out_comes_back_as_it_was() {
    let cluster = Cluster::start(1).await;
    cluster.pipe(&format!("table create t {TYPES}"), "").success();
    cluster.pipe("import t -", AWKWARD).success();
    let before = rows(&cluster, "t");
    assert_eq!(before.len(), 5);
    for (out, back) in [
        ("export t", "import u -"),
        ("export t -o csv", "import u -"),
        ("search t -o json", "import u -"),
        ("search t -o jsonl", "import u -"),
        ("export t --into school.db", "import u school.db --from t"),
    ] {
        let gone = cluster.pipe(out, "").success().get_output().stdout.clone();
        cluster.pipe(&format!("table create u {TYPES}"), "").success();
        cluster.pipe(back, gone).success();
        assert_eq!(rows(&cluster, "u"), before, "{out}");
        cluster.pipe("table drop u --yes", "").success();
    }
    // These two have no types, and a JSON column cannot distinguish 5 from "5" there.
    let columns = "id,text,n,x,ok,at,born";
    let plain =
        cluster.pipe(&format!("search t --columns {columns} -o jsonl"), "").success().get_output().stdout.clone();
    for (format, option) in [("csv", ""), ("tsv", " --escape \\")] {
        let gone = cluster.pipe(&format!("search t --columns {columns} -o {format}"), "").success();
        cluster.pipe(&format!("table create u {}", TYPES.replace(" j:json", "")), "").success();
        cluster.pipe(&format!("import u -{option}"), gone.get_output().stdout.clone()).success();
        assert_eq!(rows(&cluster, "u").join("\n") + "\n", String::from_utf8_lossy(&plain), "{format}");
        cluster.pipe("table drop u --yes", "").success();
    }
    cluster
        .pipe("search t --columns text -o tsv", "")
        .success()
        .stdout(predicate::str::contains("\n\"\"\"Best\"\" of\"\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_that_look_like_a_header_or_its_mark_come_back() {
    let cluster = Cluster::start(1).await;
    let before = [r#"{"id":"id","name":"name"}"#, "{\"id\":\"\u{feff}a\",\"name\":\"b\"}"];
    cluster.pipe("table create t id name", "").success();
    cluster.pipe("import t -", before.join("\n")).success();
    for (out, back) in [("export t -o csv", "import u -"), ("export t --into t.db", "import u t.db --from t")] {
        let gone = cluster.pipe(out, "").success().get_output().stdout.clone();
        cluster.pipe("table create u id name", "").success();
        cluster.pipe(back, gone).success();
        assert_eq!(rows(&cluster, "u"), before, "{out}");
        cluster.pipe("table drop u --yes", "").success();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_is_taken_away_as_one_of_sqlite_or_for_a_spreadsheet() {
    let cluster = Cluster::start(1).await;
    cluster.pipe(&format!("table create t {TYPES}"), "").success();
    cluster.pipe("import t -", AWKWARD).success();
    cluster.pipe("export t id.le=2 --into school.db", "").success().stdout("wrote 2 rows of t into school.db\n");
    cluster
        .pipe("export t --into school.db", "")
        .code(2)
        .stderr(predicate::str::contains("replace table t of school.db"));
    cluster.pipe("export t --into school.db --yes", "").success();
    cluster.pipe("import --all school.db", "").code(5);
    cluster.pipe("table drop t --yes", "").success();
    cluster
        .pipe("import t school.db --create", "")
        .success()
        .stderr(predicate::str::contains(format!("table t: {TYPES}")));
    assert_eq!(rows(&cluster, "t").join("\n") + "\n", AWKWARD);
    cluster
        .pipe("export t id=4 -o excel --decimal ,", "")
        .success()
        .stdout("\u{feff}id;text;n;x;ok;j;at;born\n4;\" 007 \";0;-0,5;;;;\n");
}
