# shellcheck shell=sh
# Restores into a cluster whose schema has changed since the backup.

# Runs the command at the end of the last warning.
follow_warning() { ok sh -c "$(sed -n 's/^warning: .*, run: //p' err)"; }

bad_migration_is_taken_back() {
    app_sql "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO users VALUES (1, 'a');
        CREATE VIEW ids AS SELECT id FROM users"
    once
    app_sql 'CREATE TABLE profiles (id INTEGER PRIMARY KEY, user_id INTEGER REFERENCES users);
        CREATE TABLE tags (profile_id INTEGER REFERENCES profiles); CREATE VIEW later AS SELECT * FROM profiles;
        ALTER TABLE users DROP COLUMN name; INSERT INTO profiles VALUES (1, 1), (2, NULL); INSERT INTO tags VALUES (1)'
    set -- ddb restore --archive archive --replace
    lacking='backup lacks: later, profiles, tags; nothing was restored'
    before=$(revision)
    for mode in '' --dry-run --yes '--yes -o json'; do
        # shellcheck disable=SC2086
        exits 5 "$lacking" "$@" $mode && has drop-others
    done
    app_sql 'INSERT INTO users VALUES (2); INSERT INTO profiles VALUES (3, 2)'
    exits 2 'drop all other tables and views \(later, profiles, tags\)' "$@" --drop-others
    exits 0 'later, profiles, tags would be dropped' "$@" --drop-others --dry-run -o table && lacks ^warning
    prints $((before + 1)) revision
    exits 0 '"dropped":\["later","profiles","tags"\]' "$@" --drop-others --yes -o json && lacks ^warning
    rows 1,a 'SELECT * FROM users'
    rows 'ids users' 'SELECT name FROM sqlite_master ORDER BY name'
}

whole_restore_gives_exactly_the_backup_or_nothing() {
    ddb database create shop -q >/dev/null && export DDB_DATABASE=shop
    mkdir m && echo 'CREATE TABLE users (name TEXT)' >m/1.sql
    ddb migrate m/ -q && ddb backup all.ddb -q && ddb backup some.ddb --table users -q
    echo 'CREATE TABLE notes (body TEXT); CREATE UNIQUE INDEX one_name ON users (name);
        CREATE TRIGGER noted AFTER INSERT ON notes BEGIN DELETE FROM users; END' >m/2.sql
    ddb migrate m/ -q
    # The client cannot look into a pipe, so these refusals are the node's.
    for mode in --dry-run --yes; do
        exits 5 'backup lacks: notes;' ddb restore - --replace "$mode" <all.ddb
        exits 2 'only selected tables' ddb restore - --replace --drop-others "$mode" <some.ddb
    done
    exits 2 'requires --replace' ddb restore all.ddb --drop-others --yes
    exits 2 'cannot be used' ddb restore all.ddb --table users --replace --drop-others --yes
    ddb restore some.ddb --replace --yes -q 2>/dev/null
    rows 0 'SELECT count(*) FROM notes'
    ok ddb lock restore -- ddb restore all.ddb --replace --drop-others --yes
    prints 'ddb_locks ddb_migrations users' ddb table list --keys-only
    ok ddb restore all.ddb --replace --yes
    ok ddb migrate m/
    exits 5 UNIQUE\|unique ddb sql --write "INSERT INTO users VALUES ('a'), ('a')"
}

suggested_command_names_the_cluster() {
    app_sql 'CREATE TABLE tree (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES tree)'
    ddb backup all.ddb -q
    exits 0 'run: ddb --config config.json table' ddb --config config.json restore all.ddb --table tree --as copy
    follow_warning
}

search_in_the_past_warns_of_values_that_an_import_changes() {
    ddb sql --write -q "CREATE TABLE t (id INTEGER PRIMARY KEY, b BLOB); INSERT INTO t VALUES (1, x'01')"
    ok ddb search t --at "$(revision)" --columns id,b -o jsonl
    app_sql "INSERT INTO t VALUES (2, 'text')"
    before=$(revision)
    app_sql 'ALTER TABLE t DROP COLUMN b'
    exits 0 '^warning: .*would change' ddb search t --at "$before" --columns id,b -o jsonl -q
}

dry_run_finds_missing_parents_and_taken_names() {
    app_sql "CREATE TABLE p (code TEXT UNIQUE COLLATE NOCASE); CREATE TABLE c (code TEXT REFERENCES p (code));
        CREATE VIEW v AS SELECT 1; INSERT INTO p VALUES ('a'); INSERT INTO c VALUES ('A')"
    ddb backup all.ddb -q
    exits 0 'not enforced' ddb restore all.ddb --table c --as d --dry-run
    app_sql 'DELETE FROM c; DELETE FROM p'
    for mode in --dry-run --yes; do exits 5 'table "p"' ddb restore all.ddb --table c --replace "$mode"; done
    ok ddb restore all.ddb --table c,p --replace --dry-run
    app_sql 'DROP TABLE c; DROP TABLE p'
    for mode in --dry-run --yes; do
        exits 5 'already has' ddb restore all.ddb "$mode"
        exits 5 '"v"' ddb restore all.ddb --table p --as v "$mode"
    done
}

restored_copy_of_a_tree_refers_to_itself() {
    app_sql 'CREATE TABLE tree (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES Tree ON DELETE CASCADE);
        INSERT INTO tree VALUES (1, NULL), (2, 1)'
    ddb backup all.ddb -q
    exits 0 '^warning: .*not enforced' ddb restore all.ddb --table tree --as copy
    follow_warning
    app_sql 'DELETE FROM tree'
    rows 2 'SELECT count(*) FROM copy'
    app_sql 'DELETE FROM copy WHERE id = 1'
    rows 0 'SELECT count(*) FROM copy'
}
