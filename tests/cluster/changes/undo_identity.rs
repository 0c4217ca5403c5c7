//! An undo changes the table that the command changed, and is refused where it would leave wrong values or break something.

use super::dropped_tables::run;

const FUNCTIONS: &str = r#"
    write() { rev sql --write --yes "$1"; }
    rebuild() { write "CREATE TABLE n (id INTEGER PRIMARY KEY, $1); INSERT INTO n SELECT $2 FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t"; }
    write 'CREATE TABLE t (id INTEGER PRIMARY KEY, price); INSERT INTO t VALUES (1, 2.5), (2, 3.5)'
"#;

#[test]
fn undo_stays_with_a_table_that_was_renamed() {
    let script = r#"
        inserted=$(write 'INSERT INTO t VALUES (3, 4.5)') deleted=$(write 'DELETE FROM t WHERE id = 1')
        write 'ALTER TABLE t RENAME TO old; CREATE TABLE t (id INTEGER PRIMARY KEY, price)'
        write 'INSERT INTO t VALUES (3, 4.5)'
        ddb undo $inserted --yes
        ddb undo $deleted --yes
        is '1 2' sql 'SELECT id FROM old'
        is 3 sql 'SELECT id FROM t'
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn rebuild_that_did_more_than_copy_has_to_be_undone_first() {
    let script = r#"
        deleted=$(write 'DELETE FROM t WHERE id = 1')
        refused() {
            at=$(rebuild "$1" "$2")
            says 5 "revision $at rebuilt table .t., and $3" undo $deleted --yes
            grep "ddb undo $at" said
            ddb undo $at --yes
        }
        refused price 'id, price * 100' 'changed the values of column "price"'
        refused 'price, cents NOT NULL' '*, price * 100' 'computed the values of column "cents"'
        refused price 'id + 100, price' 'did not copy'
        rebuild 'price, stock DEFAULT 7' '*, 7'
        ddb undo $deleted --yes
        is '1,2.5,7 2,3.5,7' search t
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn value_of_a_column_that_was_dropped_is_not_lost_in_silence() {
    let script = r#"
        deleted=$(write 'DELETE FROM t WHERE id = 1') updated=$(write 'UPDATE t SET price = 0')
        write 'ALTER TABLE t ADD n INT; UPDATE t SET n = price; ALTER TABLE t DROP price; ALTER TABLE t RENAME n TO price'
        says 5 'dropped and added again' undo $deleted --yes
        says 5 'dropped and added again' undo $updated --on-conflict update --yes
        write 'ALTER TABLE t RENAME price TO cents'
        says 0 'column .price. is gone' undo $deleted --yes
        filled=$(write 'UPDATE t SET cents = 5 WHERE id = 1')
        write 'ALTER TABLE t DROP cents; ALTER TABLE t ADD cents'
        ddb undo $filled --yes
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn skip_leaves_both_halves_of_a_changed_id() {
    let script = r#"
        moved=$(write 'UPDATE t SET id = id + 10')
        write 'INSERT INTO t VALUES (1, 9); INSERT INTO t VALUES (3, 4.5)'
        ddb undo $moved --on-conflict skip --yes
        is '1,9 2,3.5 3,4.5 11,2.5' search t
        moved=$(write 'UPDATE t SET id = 13 WHERE id = 3')
        write 'UPDATE t SET price = 7 WHERE id = 13'
        ddb undo $moved --on-conflict skip --yes
        is '1,9 2,3.5 11,2.5 13,7' search t
        migrated=$(write 'CREATE INDEX i ON t (price); UPDATE t SET id = 12 WHERE id = 2')
        write 'INSERT INTO t VALUES (2, 0)'
        says 5 'another key' undo $migrated --on-conflict skip --yes
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn skip_follows_an_id_that_changed_with_other_values() {
    let script = r#"
        ddb table create own id:int price
        write 'INSERT INTO own SELECT * FROM t'
        for table in t own; do
            moved=$(write "UPDATE $table SET id = id + 10, price = price + 1")
            write "INSERT INTO $table VALUES (1, 9)"
            ddb undo $moved --on-conflict skip --yes
            is '1,9 2,3.5 11,3.5' search $table
            moved=$(write "UPDATE $table SET id = 3, price = 0 WHERE id = 2; UPDATE $table SET id = 2 WHERE id = 1")
            write "UPDATE $table SET price = 7 WHERE id = 3"
            ddb undo $moved --on-conflict skip --yes
            is '2,9 3,7 11,3.5' search $table
        done
        migrated=$(write 'CREATE INDEX i ON t (price); UPDATE t SET id = 12, price = 8 WHERE id = 2')
        write 'INSERT INTO t VALUES (2, 0)'
        says 5 'another key' undo $migrated --on-conflict skip --yes
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn skip_doubles_no_row_in_the_undo_of_an_undo_or_of_a_migration() {
    let script = r#"
        moved=$(write 'UPDATE t SET id = id + 10')
        undone=$(rev undo $moved --yes)
        write 'UPDATE t SET price = 7 WHERE id = 1; INSERT INTO t VALUES (12, 9)'
        ddb undo $undone --on-conflict skip --yes
        is '1,7 2,3.5 12,9' search t
        migrated=$(write 'CREATE INDEX i ON t (price); UPDATE t SET id = id + 100')
        write 'UPDATE t SET price = 8 WHERE id = 101'
        says 5 'another key' undo $migrated --on-conflict skip --yes
        rebuilt=$(rebuild price 'id + 100, price + 1')
        write 'UPDATE t SET price = 6 WHERE id = 201'
        says 5 'another key' undo $rebuilt --on-conflict skip --yes
        is '201,6 202,4.5 212,10' search t
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn skip_pairs_no_rows_that_merely_have_equal_values() {
    let script = r#"
        write 'UPDATE t SET price = 0'
        reloaded=$(write 'DELETE FROM t; INSERT INTO t VALUES (8, 0), (9, 0)')
        write 'DELETE FROM t WHERE id = 8'
        ddb undo $reloaded --on-conflict skip --yes
        is '1,0 2,0' search t
        migrated=$(write 'CREATE INDEX i ON t (price); DELETE FROM t; INSERT INTO t VALUES (8, 0)')
        write 'INSERT INTO t VALUES (1, 5)'
        ddb undo $migrated --on-conflict skip --yes
        is '1,5 2,0' search t
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn skip_leaves_the_children_of_a_parent_whose_unique_value_is_taken() {
    let script = r#"
        write 'CREATE UNIQUE INDEX i ON t (price); CREATE TABLE c (id INTEGER PRIMARY KEY, t REFERENCES t ON DELETE CASCADE)'
        write 'INSERT INTO c VALUES (1, 1), (2, 2)'
        deleted=$(write 'DELETE FROM t')
        write 'INSERT INTO t VALUES (7, 2.5)'
        ddb undo $deleted --on-conflict skip --yes
        is '2,3.5 7,2.5' search t
        is 2,2 search c
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn undo_of_a_migration_indexes_no_row_that_a_trigger_keeps_out() {
    let script = r#"
        write "CREATE TABLE p (id INTEGER PRIMARY KEY, body, public, junk);
            CREATE VIRTUAL TABLE f USING fts5(body, content=p, content_rowid=id);
            CREATE TRIGGER i AFTER INSERT ON p WHEN new.public BEGIN INSERT INTO f (rowid, body) VALUES (new.id, new.body); END;
            INSERT INTO p VALUES (1, 'fox', 1, 0), (2, 'fox', 0, 0)"
        dropped=$(write 'ALTER TABLE p DROP junk')
        ddb undo $dropped --yes
        is 1 sql "SELECT rowid FROM f('fox')"
        filled=$(write "ALTER TABLE p DROP junk; INSERT INTO p VALUES (3, 'fox', 1)")
        says 5 'only some rows' undo $filled --yes
        ddb backup saved
        says 5 'only some rows' restore saved --table p --replace --yes
        ddb restore saved --table p,f --replace --yes
        is '1 3' sql "SELECT rowid FROM f('fox')"
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn trigger_that_looks_its_row_up_indexes_all_rows() {
    let script = r#"
        write "CREATE TABLE p (id INTEGER PRIMARY KEY, body, junk);
            CREATE VIRTUAL TABLE f USING fts5(body, content=p, content_rowid=id);
            CREATE TRIGGER i AFTER INSERT ON p BEGIN INSERT INTO f (rowid, body) SELECT id, body FROM p WHERE p.id = new.id;
                UPDATE p SET junk = 0 WHERE junk > 0 AND id = new.id; END;
            INSERT INTO p VALUES (1, 'fox', 0)"
        filled=$(write "ALTER TABLE p ADD more; INSERT INTO p (id, body) VALUES (3, 'fox')")
        ddb undo $filled --yes
        is 1 sql "SELECT rowid FROM f('fox')"
        ddb backup saved
        ddb restore saved --table p --replace --yes
        fill='INSERT INTO f (rowid, body)'
        write "CREATE TRIGGER j AFTER INSERT ON p BEGIN
            DELETE FROM f WHERE rowid = new.id; $fill VALUES (new.id, new.body); END"
        ddb restore saved --table p --replace --yes
        for body in "$fill SELECT id, new.body FROM t WHERE id = new.id" \
            "$fill VALUES (new.id, iif(new.junk, '', new.body))" \
            "$fill VALUES (new.id, replace(new.body, 'x', 'y'))" "$fill VALUES (new.id, new.junk)" \
            "$fill VALUES (new.junk, new.body)" "$fill SELECT id, body FROM p WHERE id = new.junk" \
            "UPDATE f SET body = new.body WHERE new.junk" "DELETE FROM f WHERE rowid = new.junk" \
            "INSERT INTO f (rowid) VALUES (new.id)" \
            "SELECT RAISE(IGNORE) WHERE new.junk; $fill VALUES (new.id, new.body)"; do
            write "DROP TRIGGER IF EXISTS j; CREATE TRIGGER j AFTER INSERT ON p BEGIN $body; END"
            says 5 'only some rows' restore saved --table p --replace --yes
        done
        delete="INSERT INTO f (f, rowid, body) VALUES ('delete', old.id, old.body)"
        write "DROP TRIGGER j; CREATE TRIGGER u AFTER UPDATE ON p WHEN new.body <> old.body BEGIN
            $delete; $fill VALUES (new.id, coalesce(new.body, ''));
            $fill VALUES (new.id, ifnull(new.body, \"\")); $fill VALUES (new.id, CAST(new.body AS TEXT)); END"
        ddb restore saved --table p --replace --yes
        for trigger in "UPDATE ON p WHEN new.junk BEGIN $delete" "UPDATE OF junk ON p BEGIN $delete" \
            "UPDATE ON p WHEN new.junk BEGIN $fill VALUES (new.id, new.body)" \
            "INSERT ON t BEGIN DELETE FROM f WHERE rowid = new.id" \
            "INSERT ON t BEGIN $fill SELECT id, body FROM p WHERE id = new.id" \
            "INSERT ON t BEGIN $fill VALUES (new.id, CASE WHEN new.price THEN 'x' END)"; do
            write "DROP TRIGGER IF EXISTS j; CREATE TRIGGER j AFTER $trigger; END"
            says 5 'only some rows' restore saved --table p --replace --yes
        done
        write "DROP TRIGGER j; CREATE TRIGGER j BEFORE UPDATE ON p BEGIN $delete; END;
            CREATE TRIGGER u AFTER UPDATE ON p WHEN new.body <> old.body BEGIN $fill VALUES (new.id, new.body); END"
        says 5 'only some rows' restore saved --table p --replace --yes
        write "DROP TRIGGER j; CREATE TRIGGER j BEFORE UPDATE ON p WHEN NEW.body <> OLD.body BEGIN $delete; END"
        ddb restore saved --table p --replace --yes
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

#[test]
fn later_view_or_trigger_refuses_the_undo_of_an_unchanged_rebuild() {
    let script = r#"
        at=$(rebuild 'price, b' '*, 0')
        write 'CREATE TABLE o (a); CREATE TRIGGER g AFTER INSERT ON o BEGIN UPDATE t SET b = 1; END'
        says 5 'drop trigger "g"' undo $at --yes
        says 5 'drop trigger "g"' undo $at --table t --yes
        write 'DROP TRIGGER g; CREATE VIEW v AS SELECT b FROM t'
        says 5 'drop view "v"' undo $at --yes
        write 'DROP VIEW v'
        says 0 'brought back table t' undo $at --yes
    "#;
    run("1", &[FUNCTIONS, script].concat());
}

const NOTES: &str = r#"
    write "CREATE TABLE notes (id INTEGER PRIMARY KEY, body); INSERT INTO notes VALUES (1, 'fox'), (2, 'owl')"
    ddb backup saved
    changed=$(write "UPDATE notes SET body = 'cat' WHERE id = 1; DELETE FROM notes WHERE id = 2; INSERT INTO notes VALUES (3, 'dog')")
    index() { write "CREATE VIRTUAL TABLE words USING fts5(body, content=$1, content_rowid=id); INSERT INTO words (words) VALUES ('rebuild')"; }
    finds() { is "$1" sql "SELECT rowid FROM words('fox OR owl')"; is "$2" sql "SELECT rowid FROM words('cat OR dog')"; }
"#;

#[test]
fn documents_follow_their_content_in_the_same_revision() {
    let script = r#"
        indexed=$(index notes)
        test $(rev undo $changed --yes) = $((indexed + 1))
        finds '1 2' ''
        ddb undo $((indexed + 1)) --yes
        finds '' '1 3'
        restored=$(rev restore saved --table notes --replace --yes)
        finds '1 2' ''
        says 0 'brought back tables notes, words' undo $restored --yes
        finds '' '1 3'
        ddb verify
    "#;
    run("1", &[FUNCTIONS, NOTES, script].concat());
}

#[test]
fn skipped_row_keeps_its_document() {
    let script = r#"
        index notes
        write "ALTER TABLE notes ADD seen; CREATE TRIGGER changed AFTER UPDATE OF body ON notes BEGIN
            INSERT INTO words (words, rowid, body) VALUES ('delete', old.id, old.body);
            INSERT INTO words (rowid, body) VALUES (new.id, new.body); END"
        changed=$(write "UPDATE notes SET body = 'fox'")
        write 'UPDATE notes SET seen = 1 WHERE id = 3'
        ddb undo $changed --on-conflict skip --yes
        finds 3 1
    "#;
    run("1", &[FUNCTIONS, NOTES, script].concat());
}

#[test]
fn row_that_a_trigger_leaves_out_gets_no_document() {
    let script = r#"
        index notes
        write "CREATE TRIGGER added AFTER INSERT ON notes WHEN new.id < 10 BEGIN
            INSERT INTO words (rowid, body) VALUES (new.id, new.body); END"
        write "INSERT INTO notes (id, body) VALUES (10, 'fox'), (11, 'owl')"
        ddb undo $(write "UPDATE notes SET body = 'cat' WHERE id = 10; DELETE FROM notes WHERE id = 11") --yes
        finds '' '1 3'
    "#;
    run("1", &[FUNCTIONS, NOTES, script].concat());
}

#[test]
fn undo_indexes_no_text_that_a_trigger_hides() {
    let script = r#"
        index notes
        write "CREATE TRIGGER changed AFTER UPDATE ON notes BEGIN
            INSERT INTO words (words, rowid, body) VALUES ('delete', old.id, old.body);
            INSERT INTO words (rowid, body) VALUES (new.id, replace(new.body, 'owl', '')); END"
        says 5 'drop that table' undo $changed --yes
        write "UPDATE notes SET body = 'fox owl' WHERE id = 1"
        changed=$(write "UPDATE notes SET body = 'cat' WHERE id = 1")
        says 5 'leave out --table' undo $changed --table notes --yes
        ddb undo $changed --yes
        finds 1 3
        is '' sql "SELECT rowid FROM words('owl')"
    "#;
    run("1", &[FUNCTIONS, NOTES, script].concat());
}

#[test]
fn documents_of_a_view_are_filled_again() {
    let script = r#"
        write 'CREATE VIEW bodies AS SELECT id, body FROM notes'
        index bodies
        ddb undo $changed --yes
        finds '1 2' ''
        write "UPDATE notes SET body = 'cat'; INSERT INTO words (words) VALUES ('rebuild')"
        ddb restore saved --table notes --replace --yes
        finds '1 2' ''
    "#;
    run("1", &[FUNCTIONS, NOTES, script].concat());
}
