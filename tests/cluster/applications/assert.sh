# Assertions for the scripts in this folder. A failure is recorded in the file `failures`, and the script goes on.

fail() { printf '%s\n' "${CASE:-} $*" "$(cat out err)" >>failures; }

# prints EXPECTED COMMAND…: it succeeds, and the lines of its stdout, joined by spaces, are EXPECTED.
prints() {
    expected=$1 && shift
    { "$@" >out 2>err && [ "$(paste -sd ' ' out)" = "$expected" ]; } || fail "$*: expected $expected"
}

# exits CODE PATTERN COMMAND…: it has this exit code, and a line of its output matches PATTERN.
exits() {
    expected=$1 pattern=$2 code=0 && shift 2
    "$@" >out 2>err || code=$?
    { [ "$code" = "$expected" ] && grep -qE -e "$pattern" out err; } || fail "$*: exit $code, expected $expected and $pattern"
}

# ok COMMAND…: it succeeds without a warning.
ok() { { "$@" >out 2>err && ! grep -q '^warning' err; } || fail "$*"; }

# The output of the last assertion's command has, or lacks, a pattern.
has() { grep -qE -e "$1" out err || fail "missing: $1"; }
lacks() { ! grep -qE -e "$1" out err || fail "unexpected: $1"; }

csv() { ddb "$@" -o csv --no-header; }
rows() { prints "$1" csv sql "$2"; }
app_sql() { ddb sql --write --yes -q "$1"; }
own_sql() { ddb sql --write --yes --sqlite-types=off -q "$1"; }
# kind_sql KIND SQL: it runs as a dump, because only there does ON make tables of release 0.4's kind.
kind_sql() { printf '%s\n' '-- ddb dump of a test' "PRAGMA sqlite_types = $1; $2" | ddb sql --write --yes -q -f -; }
legacy_sql() { kind_sql ON "$1"; }
is_exact() { exits 0 '"exact": *true' ddb table show "$1" -o json; }
revision() { csv history --all --limit 1 | cut -d , -f 2; }
tab() { DDB_COMPLETE=fish ddb "$@" | cut -f 1; }

require_logins() {
    echo 'correct horse battery' >password
    ddb user create root admin --password-file password
    ddb login root --password-file password
    ddb auth on --yes
}

# token NAME RIGHT…: creates a user, and writes its token to the file NAME.
token() {
    ddb user create "$@" --no-password
    ddb token create "$@" --user "$1" >"$1"
}
