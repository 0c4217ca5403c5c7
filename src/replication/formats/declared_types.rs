//! The rules of editions 6 and 7 for an application's columns: exact sums, boolean letters and typed filters.

use ddb_model::{
    Alteration, Cell, Change, Constraint, Filter, FilterType, OnConflict, Op, Operation, Precondition, Proposal,
    PutMode, PutRow, TimeOp, Value, Write,
};

use super::triggers::Recorder;

const TABLES: &str =
    "-- ddb dump \nPRAGMA sqlite_types = ON; CREATE TABLE tabs (id INTEGER PRIMARY KEY, total DECIMAL(10,2) DEFAULT 0.1);
    PRAGMA sqlite_types = EXACT; CREATE TABLE votes (id INT, paid BOOLEAN, PRIMARY KEY (id, paid));
    CREATE TABLE bills (id INTEGER PRIMARY KEY, total DECIMAL(10,2) DEFAULT 0.1, paid BOOLEAN);
    INSERT INTO tabs (id) VALUES (1), (2), (3), (4); INSERT INTO bills (id) VALUES (1), (2), (3), (4)";

fn letter(text: &str) -> Cell {
    Cell::Exact(Value::Text(text.into()))
}

fn update(table: &str, column: &str, cell: Cell) -> Write {
    let cells = vec![(column.into(), cell)];
    Write::Put { table: table.into(), row_id: "1".into(), cells, mode: PutMode::Update, when: Precondition::Always }
}

/// Writes a cell to the rows 1 to 4, each by another kind of write.
fn updates(table: &str, column: &str, cell: &Cell) -> [Write; 4] {
    let cells = || vec![(column.to_string(), cell.clone())];
    let change = || Change::Update(cells());
    let put = Operation::Put { table: table.into(), row_id: "2".into(), cells: cells(), mode: PutMode::Update };
    [
        update(table, column, cell.clone()),
        Write::Transaction { checks: vec![], operations: vec![put] },
        Write::ChangeRows {
            table: table.into(),
            row_ids: vec!["3".into()],
            filters: vec![],
            change: change(),
            last: true,
        },
        Write::TakeRows { table: table.into(), row_ids: vec!["4".into()], filters: vec![], change: change(), most: 1 },
    ]
}

fn increments(table: &str) -> [Write; 4] {
    updates(table, "total", &Cell::Increment(Value::Float(0.2)))
}

/// Writes a letter to five bills, and to the key of a new vote.
fn letter_writes(text: &str) -> Vec<Write> {
    let mut writes = Vec::from(updates("bills", "paid", &letter(text)));
    let rows = vec![PutRow { line: 1, row_id: "5".into(), cells: vec![(0, letter(text))] }];
    writes.push(Write::PutRows {
        table: "bills".into(),
        columns: vec!["paid".into()],
        rows,
        on_conflict: OnConflict::Update,
    });
    let cells = vec![("id".into(), Cell::Exact(Value::Int(1))), ("paid".into(), letter(text))];
    writes.push(Write::InsertNew { table: "votes".into(), row_id: "u".into(), cells });
    writes
}

pub(super) fn edit_writes() -> Vec<Vec<Proposal>> {
    let mut recorder = Recorder::new();
    recorder.apply_sql(TABLES);
    for table in ["tabs", "bills"] {
        for write in increments(table) {
            recorder.apply(write).unwrap();
        }
        recorder.assert_rows(&format!("SELECT count(*) FROM {table} WHERE total = 0.3"), &[4]);
    }
    for text in ["f", "t"] {
        for write in letter_writes(text) {
            recorder.apply(write).unwrap();
        }
        recorder
            .assert_rows(&format!("SELECT count(*) FROM bills JOIN votes USING (paid) WHERE paid = '{text}'"), &[5]);
    }
    for cell in [Cell::Text("t".into()), letter("T"), letter("true")] {
        assert_eq!(recorder.apply(update("bills", "paid", cell)), Err("type_mismatch"));
    }
    record_sums(&mut recorder);
    recorder.batches
}

/// Adds to columns of each declaration, and to values that are no decimals.
fn record_sums(recorder: &mut Recorder) {
    let cases = [
        ("numeric", "0.1", Value::Float(0.2), Some("0.3")),
        ("NUMBER (5)", "1.1", Value::Int(-1), Some("0.1")),
        ("Money", "2.3", Value::Float(-0.3), Some("2")),
        ("REAL", "0.1", Value::Float(0.2), Some("0.1 + 0.2")),
        ("NUM", "0.1", Value::Float(0.2), Some("0.1 + 0.2")),
        ("DECIMAL", "NULL", Value::Float(0.2), Some("0.2")),
        ("DECIMAL", "1e50", Value::Float(0.2), Some("1e50")),
        ("DECIMAL", "9223372036854775807", Value::Int(1), None),
        ("DECIMAL", "'none'", Value::Float(0.2), None),
    ];
    for (number, (declared, stored, amount, sum)) in cases.into_iter().enumerate() {
        let table = format!("sum{number}");
        recorder.apply_sql(&format!(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE {table} (n {declared}); INSERT INTO {table} VALUES ({stored})"
        ));
        assert_eq!(recorder.apply(update(&table, "n", Cell::Increment(amount))).is_ok(), sum.is_some(), "{table}");
        recorder.assert_rows(&format!("SELECT count(*) FROM {table} WHERE n = {}", sum.unwrap_or(stored)), &[1]);
    }
}

/// Compares the same mixed values by each type and operator. A row's `hits` gets one bit for each filter that it passes.
pub(super) fn filter_writes() -> Vec<Vec<Proposal>> {
    let mut recorder = Recorder::new();
    recorder.apply_sql(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE mixed (at DATETIME, n INTEGER, clock TIME, flag BOOLEAN, uuid char(32), hits INT);
         INSERT INTO mixed SELECT column1, column1, column1, column1, column1, 0 FROM (VALUES
            (1704067200000), (1704067200), (1900000000000), (1704067200.5), (2460310.5), ('2024-01-01 01:00:00 +01:00'),
            ('2023-12-31'), ('10:00'), ('10:00:00.000000'), ('2000-01-01 10:00:00'), ('23:59:59'), ('t'), ('f'), (1), (0),
            ('0123456789abcdef0123456789abcdef'), ('01234567-89AB-CDEF-0123-456789ABCDEF'), ('soon'), (x'00'), (NULL))",
    );
    let mut bit = 1;
    for (kind, column, text) in [
        (FilterType::Millis, "at", "2024-01-01T00:00:00Z"),
        (FilterType::Seconds, "n", "2024-01-01T00:00:00Z"),
        (FilterType::TimeOfDay, "clock", "10:00:00"),
        (FilterType::Boolean, "flag", "true"),
        (FilterType::Uuid, "uuid", "0123456789abcdef0123456789abcdef"),
    ] {
        let mut ops = vec![TimeOp::Eq, TimeOp::Ne, TimeOp::In];
        if !matches!(kind, FilterType::Boolean | FilterType::Uuid) {
            ops.extend([TimeOp::Lt, TimeOp::Le, TimeOp::Gt, TimeOp::Ge]);
        }
        for op in ops {
            let filters = vec![Filter { column: column.into(), op: Op::Typed(kind, op), text: text.into() }];
            let row_ids = (1..=20).map(|id: u32| id.to_string()).collect();
            let change = Change::Update(vec![("hits".into(), Cell::Increment(Value::Int(bit)))]);
            recorder.apply(Write::ChangeRows { table: "mixed".into(), row_ids, filters, change, last: true }).unwrap();
            bit *= 2;
        }
    }
    // The rows that pass `flag=true`.
    recorder.assert_rows("SELECT rowid FROM mixed WHERE hits & (1 << 21)", &[12, 14]);
    recorder.apply_sql("PRAGMA sqlite_types = EXACT; CREATE TABLE [2fa] (row_id INT); INSERT INTO [2fa] VALUES (7)");
    recorder.assert_rows("SELECT row_id FROM [2fa]", &[7]);
    recorder.apply_sql("CREATE TABLE staff (id INTEGER PRIMARY KEY, boss INT REFERENCES staff)");
    recorder.apply(Write::alter_table("staff".into(), vec![Alteration::Constrain(Constraint::NoEnforce)])).unwrap();
    recorder.apply_sql("INSERT INTO staff VALUES (1, 9)");
    recorder.batches
}

/// The filter types of edition 7. Each filter marks the rows that it passes.
pub(super) fn as_typed_filter_writes() -> Vec<Vec<Proposal>> {
    use FilterType::{BooleanOrText, Elapsed, UnboundedMillis, UnboundedSeconds, ValueOrText};
    let mut recorder = Recorder::new();
    recorder.apply_sql(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE odd (at DATETIME, n INTEGER, clock TIME, flag BOOLEAN, data BLOB, mark INT);
         INSERT INTO odd SELECT column1, column1, column1, column1, column1, 0 FROM (VALUES
            (1704067200), (253402300799), (9223372036854775807), ('2024-01-01 0:00'), ('23:59:59'), ('24:30:00'),
            ('100:00'), ('true'), ('Y'), ('t'), (1), (x'b6bb9e'), (NULL))",
    );
    let cases: [(_, _, _, _, &[i64]); 9] = [
        (UnboundedMillis, "at", TimeOp::Gt, "2000-01-01T00:00:00Z", &[3]),
        (UnboundedSeconds, "n", TimeOp::Ge, "2000-01-01T00:00:00Z", &[1, 2, 3]),
        (UnboundedSeconds, "at", TimeOp::Eq, "2024-01-01T00:00:00Z,2024-01-01 0:00", &[1, 4]),
        (Elapsed, "clock", TimeOp::Gt, "23:00:00", &[5, 6, 7]),
        (Elapsed, "clock", TimeOp::Le, "24:30", &[5, 6]),
        (BooleanOrText, "flag", TimeOp::In, "Y", &[9, 10, 11]),
        (BooleanOrText, "flag", TimeOp::Ne, "true", &[1, 2, 3, 4, 5, 6, 7, 9, 12]),
        (ValueOrText, "n", TimeOp::Eq, "1,true", &[8, 11]),
        (ValueOrText, "data", TimeOp::Eq, "true", &[8, 12]),
    ];
    for ((kind, column, op, text, expected), mark) in cases.into_iter().zip(1..) {
        let filters = vec![Filter { column: column.into(), op: Op::Typed(kind, op), text: text.into() }];
        let row_ids = (1..=13).map(|id: u32| id.to_string()).collect();
        let change = Change::Update(vec![("mark".into(), Cell::Exact(Value::Int(mark)))]);
        recorder.apply(Write::ChangeRows { table: "odd".into(), row_ids, filters, change, last: true }).unwrap();
        recorder.assert_rows(&format!("SELECT rowid FROM odd WHERE mark = {mark}"), expected);
    }
    recorder.batches
}

#[test]
fn filters_of_edition_7_pass_the_expected_rows() {
    assert!(!as_typed_filter_writes().is_empty());
}

#[test]
fn edition_5_adds_floats_and_refuses_letters() {
    let mut recorder = Recorder::with_edition(5);
    recorder.apply_sql(TABLES);
    for table in ["tabs", "bills"] {
        for write in increments(table) {
            recorder.apply(write).unwrap();
        }
        recorder.assert_rows(&format!("SELECT count(*) FROM {table} WHERE total = 0.1 + 0.2"), &[4]);
    }
    for write in letter_writes("t") {
        assert_eq!(recorder.apply(write), Err("type_mismatch"));
    }
}

#[test]
fn commands_with_triggers_add_exactly_and_store_letters() {
    let mut recorder = Recorder::new();
    recorder.apply_sql(TABLES);
    recorder.apply_sql("CREATE TRIGGER tip AFTER UPDATE OF total ON bills BEGIN UPDATE tabs SET total = total + 0.2 WHERE id = new.id; END");
    for write in increments("bills").into_iter().chain(letter_writes("t")) {
        recorder.apply_with_triggers(&write).unwrap();
    }
    recorder.assert_rows("SELECT count(*) FROM bills WHERE total = 0.3 AND paid = 't'", &[4]);
    // SQL keeps SQLite's sum.
    recorder.assert_rows("SELECT count(*) FROM tabs WHERE total = 0.1 + 0.2", &[4]);
}
