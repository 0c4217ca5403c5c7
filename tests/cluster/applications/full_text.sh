# Full-text search. `words` is an FTS5 table with `notes` as its external content.

NOTES="CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT, state TEXT);
    CREATE VIRTUAL TABLE words USING fts5(body, content=notes, content_rowid=id);
    CREATE TRIGGER added AFTER INSERT ON notes BEGIN INSERT INTO words(rowid, body) VALUES (NEW.id, NEW.body); END;
    CREATE TRIGGER removed AFTER DELETE ON notes BEGIN
        INSERT INTO words(words, rowid, body) VALUES ('delete', OLD.id, OLD.body); END;
    INSERT INTO notes VALUES (1, 'a quick fox', 'open'), (2, 'fox', 'done'), (3, 'dog', 'open');"
SEARCH="SELECT highlight(words, 0, '[', ']') FROM words('fox') ORDER BY rank"
FOUND='[fox] a quick [fox]'

create_notes() { ddb sql --write --yes -q "$NOTES"; }

match_finds_words_in_any_table() {
    ddb table create plain id body state:text n:int
    ddb insert plain fox 'body=Crème brûlée and more crème' state=open n=7
    ddb insert plain b 'body=creme' state=done
    ddb insert plain a 'body=one more creme in a long line of words' state=open
    before=$(revision)
    prints 'b fox a' ddb search plain --match CREME --keys-only
    prints 'fox' ddb search plain --match creme state=open --limit 1 --keys-only
    prints 'fox b a' ddb search plain --match 'cr*' --order -id --keys-only
    prints 2 ddb search plain --match '"more creme" open' --count
    for absent in fox 7 '' '*' 'creme OR x'; do prints 0 ddb search plain --match "$absent" --count; done
    ddb delete plain b
    prints 'fox a' ddb search plain --match creme --keys-only
    prints 'b fox a' ddb search plain --match creme --keys-only --at "$before"
    app_sql 'CREATE VIEW v AS SELECT * FROM plain'
    exits 2 'for tables' ddb search v --match creme
    exits 2 'at most 4096' ddb search plain --match "$(seq 2000)"
}

interrupted_search_leaves_no_files() {
    mkdir scratch
    mkfifo endless
    env TMPDIR="$PWD/scratch" ddb sql --backup "$1" -o csv --no-header \
        "WITH n(x) AS (SELECT rowid FROM words('fox') UNION ALL SELECT x FROM n) SELECT x FROM n" >endless &
    { read -r _ && kill $! && ! wait $!; } <endless || fail 'the search was not interrupted'
    prints '' ls scratch
}

searches_follow_undo_backups_and_dumps() {
    create_notes
    exits 0 'an FTS5 table' ddb table show words
    before=$(revision)
    ddb backup saved
    ddb dump >dump.sql
    ddb delete notes 2
    deleted=$(revision)
    ddb insert notes 4 body=owl
    rows 'a quick [fox]' "$SEARCH"
    prints "$FOUND" csv sql --at "$before" "$SEARCH"
    prints "$FOUND" csv sql --backup saved "$SEARCH"
    interrupted_search_leaves_no_files saved
    ddb undo "$deleted" --yes
    rows "$FOUND" "$SEARCH"
    prints 1 ddb search words --match owl --count
    ddb restore saved --replace --yes
    prints 0 ddb search words --match owl --count
    app_sql 'DROP TABLE notes; DROP TABLE words'
    ok ddb import --all dump.sql
    rows "$FOUND" "$SEARCH"
}

later_migrations_keep_their_fts5_table() {
    mkdir m
    echo "$NOTES" >m/1.sql
    ok ddb migrate m
    echo 'CREATE VIRTUAL TABLE boxes USING rtree(id, a, b); DELETE FROM words WHERE rowid = 1' >m/2.sql
    exits 0 'left out virtual table "boxes"' ddb migrate m --skip-unsupported
    rows '[fox]' "$SEARCH"
}

external_content_needs_its_own_right() {
    create_notes
    require_logins
    token indexer read:words write:words
    token reader read:notes
    rows "$FOUND" "$SEARCH"
    prints '1 2' csv sql --token-file indexer "SELECT rowid FROM words('fox')"
    for refused in "$SEARCH" 'SELECT * FROM words' "INSERT INTO words(words) VALUES ('rebuild')" \
        "INSERT INTO words(words, rank) VALUES ('integrity-check', 1)" "INSERT INTO words(words, rank) VALUES ('rank', 'bm25(1)')"; do
        exits 9 'notes|schema' ddb sql --write --token-file indexer "$refused"
    done
    exits 9 words ddb sql --token-file reader "SELECT rowid FROM words('fox')"
    exits 9 words ddb search words --match fox --token-file reader
    prints '1 2' csv sql --token-file indexer 'SELECT id FROM words_docsize WHERE id < 3'
    exits 9 words ddb sql --token-file reader 'SELECT id FROM words_docsize WHERE id < 3'
    # Without a right on the content, an UPDATE copies nothing from there.
    ddb sql --write --token-file indexer "DELETE FROM words WHERE rowid = 1; UPDATE words SET body = body WHERE rowid < 3"
    prints 2 csv sql --token-file indexer "SELECT rowid FROM words('fox')"
}

searches_need_one_shard() {
    create_notes
    ddb table create other id:int body:text
    ddb insert other 1 body=fox
    ddb table move notes words --shards 1 --yes
    rows "$FOUND" "$SEARCH"
    exits 8 'one shard' ddb sql "SELECT 1 FROM words('fox'), other"
    exits 8 'one shard' ddb sql 'SELECT words.body FROM words, other'
    ddb table move other --shards 0,1 --yes
    exits 2 '--shard' ddb search other --match fox
    prints 1 sh -c 'for shard in 0 1; do ddb search other --match fox --keys-only --shard $shard; done'
}

costly_document_fails_only_its_searches() {
    ddb sql --write -q "CREATE VIRTUAL TABLE costly USING fts5(body, tokenize=trigram, prefix='$(printf '3 %.0s' $(seq 30))3');
        WITH n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 60000)
        INSERT INTO costly SELECT group_concat(char(256 + abs(random() % 1000)), '') FROM n"
    exits 8 'lacks the memory' ddb sql --timeout 60s "SELECT rowid FROM costly('fox')"
    create_notes
    rows "$FOUND" "$SEARCH"
}

undo_and_restore_show_no_content_to_others() {
    app_sql "CREATE TABLE c (id INTEGER PRIMARY KEY, body TEXT); INSERT INTO c VALUES (1, 'secret'), (2, 'secret')"
    require_logins
    token bob schema:f
    ddb sql --write --token-file bob 'CREATE VIRTUAL TABLE f USING fts5(body, content=c, content_rowid=id)'
    ddb backup c.ddb --table c
    ddb delete c 1
    exits 0 'a user may read it, but not its content' ddb undo "$(revision)" --yes
    exits 0 'a user may read it, but not its content' ddb restore c.ddb --table c --replace --yes
    app_sql "CREATE TABLE other (a); UPDATE c SET body = 'changed'"
    exits 9 'may not read its content' ddb undo "$(revision)" --yes
    prints '' csv export f --token-file bob
}
