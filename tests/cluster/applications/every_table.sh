# Law L13: every command that names rows or values, on every kind of table and key.

# The columns after the key, and how their application stores the times of the first two rows.
strict() {
    KIND=OFF COLUMNS='name TEXT, at TIMESTAMP, price DECIMAL(10,2), done BOOLEAN, meta JSON'
    PAST="'2020-03-17T18:00:00Z'" FUTURE="'2090-03-17T18:00:00Z'"
}
django() {
    KIND=${SQLITE_TYPES:-ON} COLUMNS='"name" varchar(40) NULL, "at" datetime NULL, "price" decimal NULL, "done" bool NULL,
        "meta" text NULL CHECK ((JSON_VALID("meta") OR "meta" IS NULL))'
    PAST="'2020-03-17 18:00:00'" FUTURE="'2090-03-17 18:00:00'"
}
prisma() {
    KIND=${SQLITE_TYPES:-ON} COLUMNS='"name" TEXT, "at" DATETIME, "price" DECIMAL, "done" BOOLEAN, "meta" JSONB'
    PAST="'2020-03-17T18:00:00.000+00:00'" FUTURE="'2090-03-17T18:00:00.000+00:00'"
}
prisma_millis() { prisma && PAST=1584468000000 FUTURE=3793456800000; }
# Drizzle declares a time as an integer.
drizzle() { prisma_millis && COLUMNS='`name` text, `at` integer, `price` numeric, `done` integer, `meta` text'; }

# The key's declaration, its columns, and what precedes a row's number in its key.
key() { DECLARATION=$1 KEY=$2 PREFIX=${3:-} CONSTRAINT=${4:-}; }
serial() { key '"id" integer NOT NULL PRIMARY KEY AUTOINCREMENT' id; }
uuid() { key '"id" char(32) NOT NULL PRIMARY KEY' id 0123456789abcdef0123456789abcde; }
named() { key 'item_id INTEGER PRIMARY KEY' item_id; }
slug() { key 'slug TEXT NOT NULL PRIMARY KEY' slug item-; }
composite() { key 'shelf INTEGER NOT NULL, place TEXT NOT NULL' shelf,place 7,p ', PRIMARY KEY (shelf, place)'; }

literal() { echo "'$PREFIX$1'" | sed "s/,/','/"; }
assignments() { case $KEY in id) echo "$PREFIX$1" ;; *,*) echo "shelf=7 place=p$1" ;; *) echo "$KEY=$PREFIX$1" ;; esac; }
names() { rows "$1" "SELECT name FROM $T ORDER BY $KEY"; }
finds() { found=$1 && shift && prints "$found" csv search "$T" --columns name --order "$KEY" "$@"; }

check_keys() {
    ok ddb insert "$T" "${PREFIX}3" --key name=c
    exits 5 already ddb insert "$T" "${PREFIX}3" --key name=again
    ok ddb insert "$T" "${PREFIX}3" --key name=C --upsert
    ok ddb insert "$T" $(assignments 4) name=d
    exits 8 'column|key' ddb insert "$T" "${PREFIX}8" --key "${KEY%,*}=9"
    exits 2 . ddb insert "$T" name=unset
    ok ddb update "$T" "${PREFIX}4" --key name=D
    exits 4 . ddb update "$T" "${PREFIX}9" --key name=none
    prints D csv get "$T" "${PREFIX}4" --key --columns name
    names 'a b C D'
    prints "${PREFIX}1 ${PREFIX}2 ${PREFIX}3 ${PREFIX}4" tab get "$T" --key ''
    ok ddb delete "$T" "${PREFIX}4" --key
    exits 0 '"name":"D"' ddb history "$T" "${PREFIX}4" --key -o jsonl
    lacks '"name":"C"'
    ok ddb txn -- sh -ec "ddb insert $T ${PREFIX}5 --key name=e; ddb update $T ${PREFIX}5 --key name=E
        ddb delete $T ${PREFIX}3 --key; ddb get $T ${PREFIX}5 --key --columns name -o raw"
    has '^E$'
    names 'a b E'
    ok ddb delete "$T" "${PREFIX}5" --key
}

# ddb converts no time into a number.
check_numbers() {
    exits 8 'in milliseconds' ddb search "$T" at.lt=2024-01-01
    exits 8 'in milliseconds' ddb update "$T" "${PREFIX}1" --key at=-2h
    exits 8 'in milliseconds' ddb update "$T" "${PREFIX}2" --key name=early --if at.lt=now
    exits 0 "${T}_at" ddb search "$T" at.lt=$FUTURE --explain
    finds a at.lt=$FUTURE
}

check_times() {
    finds a at.lt=2024-01-01
    finds a at.lt=2090-03-17T09:00:00Z
    finds 'a B' at.le=2090-03-17T20:00:00+02:00
    finds B at.gt=now
    exits 0 "${T}_at" ddb search "$T" at.lt=-30d --explain
    exits 5 . ddb update "$T" "${PREFIX}2" --key name=early --if at.lt=now
    ok ddb update "$T" "${PREFIX}1" --key at=-2h --if at.lt=now
    finds a at.gt=-3h at.lt=-1h
    rows a "SELECT name FROM $T WHERE at > $PAST AND at < $FUTURE"
}

check_values() {
    ok ddb update "$T" "${PREFIX}1" --key done=true 'meta:={"a":1}' price=4.5 "$QUOTED=3"
    rows a "SELECT name FROM $T WHERE done AND meta ->> 'a' = 1 AND price = 4.5"
    finds a done=true price.lt=10 "$QUOTED.ge=3"
    exits 8 price ddb delete "$T" --where price.lt= --yes
    printf '%s\n' "$KEY,name,price" "${PREFIX}2,B,1.200" "${PREFIX}6,f,7" | tr , ';' >rows.csv
    ok ddb import "$T" rows.csv --decimal , --on-conflict update
    rows B "SELECT name FROM $T WHERE price = 1200"
    names 'a B f'
    for format in csv jsonl; do
        stored=$(csv sql "SELECT quote(at), quote(price), * FROM $T ORDER BY name" | paste -sd ' ')
        ddb export "$T" -o $format >export.$format
        ok ddb update "$T" --where name!=none price=0 --yes
        ok ddb import "$T" export.$format --on-conflict replace
        rows "$stored" "SELECT quote(at), quote(price), * FROM $T ORDER BY name"
    done
}

check_undo_after_rebuild() {
    ok ddb delete "$T" --where "$1" --yes -o json
    deletion=$(sed -n 's/.*"revision": *\([0-9]*\).*/\1/p' out)
    kind_sql $KIND "CREATE TABLE new_$T ($DECLARATION, $COLUMNS, $QUOTED INT, added INT NOT NULL DEFAULT 0 $CONSTRAINT);
        INSERT INTO new_$T SELECT *, 0 FROM $T; DROP TABLE $T; ALTER TABLE new_$T RENAME TO $T"
    names 'B f'
    prints a csv get "$T" "${PREFIX}1" --key --columns name --at $((deletion - 1))
    exits 0 . ddb undo "$deletion" --yes
    names 'a B f'
}

# check_table APPLICATION KEY [PREPARATION]
check_table() {
    $1 && $2 && T=$1_$2_$KIND CASE="$* $KIND:" QUOTED='"x.y, z"'
    [ $KIND != OFF ] || QUOTED='"xyz"'
    kind_sql $KIND "CREATE TABLE $T ($DECLARATION, $COLUMNS, $QUOTED INT $CONSTRAINT);
        CREATE INDEX ${T}_at ON $T (at);
        INSERT INTO $T ($KEY, name, at, price) VALUES ($(literal 1), 'a', $PAST, 20), ($(literal 2), 'b', $FUTURE, 20)"
    ${3:-true}
    check_keys
    check_values
    case $PAST in
        \'*) check_times && old=at.lt=-30m ;;
        *) check_numbers && old=at.lt=$FUTURE ;;
    esac
    # Only shard 0 takes a rebuild in one request.
    [ "${3:-}" = move_table ] || check_undo_after_rebuild $old
}

add_trigger() {
    ddb sql --write -q "CREATE TABLE ${T}_log (name TEXT);
        CREATE TRIGGER ${T}_i AFTER INSERT ON $T BEGIN INSERT INTO ${T}_log VALUES (new.name); END;
        CREATE TRIGGER ${T}_u AFTER UPDATE ON $T BEGIN INSERT INTO ${T}_log VALUES (new.name); END;
        CREATE TRIGGER ${T}_d AFTER DELETE ON $T BEGIN INSERT INTO ${T}_log VALUES (old.name); END"
}
move_table() { ddb table move "$T" --shards 1 --yes; }

commands_on_a_django_table() { check_table django named; }

commands_on_every_table_and_key() {
    for application in strict django prisma prisma_millis drizzle; do
        for kind_of_key in serial uuid named slug composite; do check_table $application $kind_of_key; done
    done
    SQLITE_TYPES=EXACT
    for application in django prisma_millis drizzle; do
        for kind_of_key in serial uuid named slug composite; do check_table $application $kind_of_key; done
    done
}

commands_with_logins_and_triggers() {
    require_logins
    token app schema
    export DDB_TOKEN_FILE=app
    check_table django uuid add_trigger
    check_table prisma_millis composite add_trigger
    check_table strict named add_trigger
    SQLITE_TYPES=EXACT
    check_table prisma composite add_trigger
    check_table django named add_trigger
}

commands_in_another_shard() {
    check_table django slug move_table
    check_table prisma_millis serial move_table
    SQLITE_TYPES=EXACT
    check_table django slug move_table
    ddb sql --write -q 'CREATE TABLE far (k INT PRIMARY KEY, v INT); CREATE TABLE near (x);
        INSERT INTO far VALUES (30, 1), (10, 1), (20, 1); INSERT INTO near VALUES (1)'
    ddb table move far --shards 1 --yes
    rows '1,30 2,10' 'SELECT rowid, k FROM far WHERE v = 1 AND rowid <= 2 AND EXISTS (SELECT 1 FROM near) ORDER BY rowid LIMIT 5'
}

foreign_keys_across_kinds() {
    for kinds in EXACT,OFF OFF,EXACT EXACT,ON ON,EXACT; do
        for key in 'id INTEGER' 'nr INT' 'code TEXT'; do
            kind_sql ${kinds%,*} "CREATE TABLE p ($key PRIMARY KEY, v TEXT);
                PRAGMA sqlite_types = ${kinds#*,};
                CREATE TABLE c (name TEXT PRIMARY KEY, p ${key#* } REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE)"
            for parent in 2 1; do ok ddb insert p --key "$parent" && ok ddb insert c --key "c$parent" "p=$parent"; done
            exits 5 . ddb insert c --key c3 p=3
            ok ddb delete p --key 2
            rows c1,1 'SELECT * FROM c'
            ok ddb undo "$(revision)" --yes
            ok ddb insert p --key 2 v=new --upsert
            ok ddb sql --write "UPDATE p SET ${key% *} = '9' WHERE v = 'new'"
            rows 'c1,1 c2,9' 'SELECT * FROM c ORDER BY name'
            ddb sql --write --yes -q 'DROP TABLE c; DROP TABLE p'
        done
    done
}
