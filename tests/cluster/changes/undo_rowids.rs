//! Rows whose key is not their rowid stay the same rows through rebuilds, and through the copies that undos make.

use super::dropped_tables::run;

const FUNCTIONS: &str = r#"
    write() { rev sql --write --yes "$1"; }
    rebuild() { write "CREATE TABLE n (k TEXT PRIMARY KEY NOT NULL, $1); INSERT INTO n SELECT * FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t"; }
    undo() { for at; do ddb undo $at --yes; done; }
"#;

const TEXT_KEYS: &str = r#"
    write 'CREATE TABLE t (k TEXT PRIMARY KEY, v, city)'
    inserted=$(write "INSERT INTO t VALUES ('a', 1, 'Cairo'), ('b', 2, 'Doha')")
"#;

#[test]
fn row_with_a_text_key_keeps_its_identity_through_undos() {
    let script = r#"
        write "CREATE TABLE t (k TEXT PRIMARY KEY, name, city); INSERT INTO t VALUES ('a', 'Ann', 'Cairo'), ('b', 'Bob', 'Doha')"
        delete="DELETE FROM t WHERE k = 'a'" drop='ALTER TABLE t DROP name'
        first=$(write 'ALTER TABLE t DROP city') second=$(write "$delete") third=$(write "$drop")
        undo $third $second $first
        is 'a,Ann,Cairo b,Bob,Doha' sql 'SELECT * FROM t'

        first=$(write 'ALTER TABLE t DROP city') second=$(write "$drop") third=$(write "$delete")
        undone=$(rev undo $second --yes)
        ddb undo $(rev undo $undone --yes) --yes
        says 5 'computed the values of column "name"' undo $third --yes
        ddb undo $first --yes
        is 'b,Bob,Doha' sql 'SELECT * FROM t'
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn deleted_row_returns_although_a_later_one_has_its_rowid() {
    let script = r#"
        dropped=$(write 'ALTER TABLE t DROP city')
        deleted=$(write "DELETE FROM t WHERE k = 'b'")
        rebuilt=$(rebuild v)
        write "INSERT INTO t VALUES ('c', 3)"
        undo $rebuilt $deleted $dropped
        is 'a,1,Cairo b,2,Doha c,3,' sql 'SELECT * FROM t ORDER BY k'
        write "DELETE FROM t WHERE k = 'c'"
        undo $inserted
        is 0 sql 'SELECT count(*) FROM t'
    "#;
    run("1", &[FUNCTIONS, TEXT_KEYS, script].concat());
}

#[test]
fn row_keeps_its_rowid_although_its_key_changed_in_a_rebuilt_table() {
    let script = r#"
        updated=$(write "UPDATE t SET k = 'z' WHERE k = 'a'")
        rebuilt=$(rebuild 'v, city')
        undo $updated $rebuilt
        is '1,a 2,b' sql 'SELECT rowid, k FROM t'
        undo $inserted
        is 0 sql 'SELECT count(*) FROM t'
    "#;
    run("1", &[FUNCTIONS, TEXT_KEYS, script].concat());
}

#[test]
fn key_that_changed_twice_returns_across_a_copy() {
    let script = r#"
        first=$(write "UPDATE t SET k = 'y' WHERE k = 'b'")
        last=$(write "UPDATE t SET k = 'z' WHERE k = 'y'")
        undo $(write 'ALTER TABLE t DROP city') $first..$last
        is 'a b' sql 'SELECT k FROM t ORDER BY v'
    "#;
    run("1", &[FUNCTIONS, TEXT_KEYS, script].concat());
}

#[test]
fn replaced_row_returns_to_its_rowid_across_a_copy() {
    let script = r#"
        dropped=$(write 'ALTER TABLE t DROP city')
        replaced=$(write "REPLACE INTO t VALUES ('b', 9)")
        undo $(write 'ALTER TABLE t DROP v') $replaced $dropped
        is 'a,1,Cairo b,2,Doha' sql 'SELECT * FROM t ORDER BY k'
    "#;
    run("1", &[FUNCTIONS, TEXT_KEYS, script].concat());
}
