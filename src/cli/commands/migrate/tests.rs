//! Tests of which files and sections of a directory run, and in what order.

use super::files::{Migration, read_all};
use super::remarks::Remarks;
use super::sections::forward_part;

/// Reads a directory with these files, which all have the same text.
fn read(names: &str, text: &str) -> Vec<Migration> {
    let directory = tempfile::tempdir().unwrap();
    for path in names.split_whitespace().map(|name| directory.path().join(name)) {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    read_all(directory.path(), &|_| false, true, &mut Remarks::default()).unwrap()
}

fn running(names: &str, text: &str) -> String {
    read(names, text).into_iter().filter(|file| !file.is_skipped).map(|file| file.name).collect::<Vec<_>>().join(" ")
}

#[test]
fn versions_compare_number_by_number() {
    for names in [
        "0_a.sql 02_b.sql 2_a.up.sql 10.sql 20260101000000000000000_x.sql seed.sql",
        "1_z.sql 1.9_b.sql 1.10_c.sql 1.10.1_a.sql 2_2fa.sql 2_a.sql",
        "beforeMigrate.sql V1__9.sql V1_2__a.sql V1.10__a.sql v9__b.sql V10__c.sql R__view.sql afterMigrate.sql",
        "B5__all.sql V6__a.sql",
        "2024-9-30_a.sql 2024-10-01_a.sql",
        "00000000000000_a/up.sql 20170301120000_a/up.sql 2018-01-14-171611_a/up.sql 2018-01-14_180000_a/up.sql",
        "0_init/migration.sql 20231231120000_a/migration.sql 20240101_a/migration.sql",
    ] {
        assert_eq!(running(names, ""), names);
    }
}

#[test]
fn only_a_file_beside_its_forward_file_is_a_rollback() {
    for (forward, others) in [
        ("V1__t.sql V2.0__add.sql", "U1__t.sql U2__remove.sql U3__lone.sql afterUndo.sql afterMigrateError__log.sql"),
        ("1_t.sql", "1_t.rollback.sql 01_T_UNDO.sql 1_rollback.sql 1_revert_t.sql rollback_1_t.sql 1.down.sql"),
        ("1_t-up.sql 002_s_up.sql", "1_t-down.sql 002_s_down.sql"),
        ("001.do.sql 2.do.c.sql 3.do.add.sql", "001.undo.sql 2.undo.c.sql 3.undo.remove.sql"),
        ("1_add_t_up.sql 2_create_users.sql", "1_drop_t_down.sql 2_users_rollback.sql"),
        ("schema.sql up.sql", "down.sql schema_down.sql"),
        ("1_scale_down.sql 2_undo_log_up.sql", "1_scale_down_undo.sql 2_undo_log_down.sql"),
        ("1_scale_up.sql 2_scale_down.sql 2_users.sql 3_count.sql 3_countdown.sql U4__t.sql", ""),
        ("1_scale_down.up.sql 1_scale_up.up.sql afterClean.sql", "._3.sql README.md 1_a/up.sql"),
        ("1_scale/up.sql 1_scale_down/up.sql", "1_scale/down.sql .old/up.sql"),
    ] {
        assert_eq!(running(&format!("{forward} {others}"), "DROP TABLE t"), forward);
    }
    let same_day = "20240101_scale_down.sql 20240101_sign_up.sql";
    assert_eq!(running(same_day, "UPDATE t SET action = 'DROP it' -- DROP it"), same_day);
}

#[test]
fn rollback_sections_become_empty_lines() {
    for (text, forward) in [
        ("-- +goose Up\nA;\n-- +goose Down\nB;\n-- up\nC;", "\nA;\n\n\n\n\n"),
        ("-- +goose Up\n-- Up\n-- Down\nA;", "\n\n\nA;"),
        ("-- migrate:down transaction:false\nit's\n-- migrate:up\nA;", "\n\n\nA;"),
        ("-- Up\nA;\n--DOWN \nB;", "\nA;\n\n\n"),
        ("-- Up Migration\nA\n-- Down Migration\nDROP b", "\nA\n\n\n"),
        ("-- Up\nDELETE FROM a\n-- down\nWHERE b;\n-- Down\nC;", "\nDELETE FROM a\n\nWHERE b;\n\n\n"),
        ("-- Up\nA\n-- Down\n;\nDROP b;", "\nA\n\n\n\n"),
        ("-- Up\nA\n-- Down\nCOMMIT;\nDROP b;", "\nA\n\n\n\n"),
        ("-- Up\nSELECT 1 UNION\n-- down\nSELECT 2;", "\nSELECT 1 UNION\n\nSELECT 2;"),
        ("# --- !Ups\nA;\n# --- !Downs\nB;", "\nA;\n\n\n"),
        ("A (\n-- up\na,\n-- down\nb);", "A (\n\na,\n\nb);"),
        ("A;\n-- //@UNDO\nB;", "A;\n\n\n"),
        ("A;\n---- create above / drop below ----\nB;", "A;\n\n\n"),
    ] {
        assert_eq!(forward_part(text), (forward.into(), None), "{text}");
    }
    assert_eq!(forward_part("-- Up\nALTER TABLE t ADD a text\n-- Down\nTRUNCATE t;\nDELETE FROM t;").1, Some(3));
    for text in
        ["-- down to ten\nA", "A -- Down\nB", "A; '\n-- Down\n'", "/*\n-- Down\n*/ A", "-- migrate:downloads\nA"]
    {
        assert_eq!(forward_part(&format!("-- Up\n{text}")).0, format!("\n{text}"));
    }
    assert_eq!(forward_part("A;\n-- Down\nB;"), ("A;\n\nB;".into(), Some(2)));
}

#[test]
fn a_comment_that_resembles_a_rollback_marker_is_doubtful() {
    for (up, down, line) in [
        ("-- Up", "-- Down: drop it", Some(3)),
        ("-- Up: add it", "-- DOWN (rollback)", Some(3)),
        ("-- +micrate Up", "-- +micrate Down", Some(3)),
        ("-- migrate up", "-- migrate down", Some(3)),
        ("/* Up */", "/* Rollback */", Some(3)),
        ("-- Up", "-- Down", None),
        ("-- Up", "-- down to ten", None),
        ("-- Up", "-- Rollback: DROP TABLE t", None),
        ("-- Up", "'\n-- Down\n'", None),
        ("-- +goose Up", "-- Down\nC;\n-- +goose Down", None),
        ("", "-- Rollback", None),
        ("", "-- Down", Some(3)),
        ("", "-- Down Migration", Some(3)),
    ] {
        assert_eq!(read("1.sql", &format!("{up}\nA;\n{down}\nB;"))[0].doubtful_line, line, "{down}");
    }
    for (text, line) in
        [("-- Down\nA;\n-- Up\nB;", Some(1)), ("-- Down\nA;", None), ("A (\n-- up\na,\n-- down\nb);", None)]
    {
        assert_eq!(read("1.sql", text)[0].doubtful_line, line, "{text}");
    }
    assert_eq!(read("1.sql", "-- Up\nA;\n-- Rollback\n-- B;")[0].doubtful_line, None);
}

#[test]
fn line_ends_do_not_change_the_checksum() {
    for text in ["SELECT 1;\n", "SELECT 1;\r\n"] {
        assert_eq!(read("1.sql", text)[0].sha256, "b4e0497804e46e0a0b0b8c31975b062152d551bac49c3c2e80932567b4085dcd");
    }
}
