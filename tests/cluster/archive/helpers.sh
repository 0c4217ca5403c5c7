# shellcheck shell=sh
# Helpers for the tests of archives, beside those of ../applications/assert.sh. The archive is in $DEST.

DEST=${DEST:-archive}

once() { ok ddb archive run "$DEST" --once "$@"; }
periods() { csv archive list "$DEST" | wc -l | tr -d ' '; }
last_time() { csv archive list "$DEST" | tail -n 1 | cut -d , -f 2; }

# The contents of a backup, without its header and the hash over that.
contents() { tail -n +2 "$1" | od -An -v -tx1 | tr -d ' \n' | sed 's/.\{32\}$//' | cksum; }

# equals BACKUP [OPTION…]: the archive gives this backup.
equals() {
    backup=$1 && shift
    rm -f extracted.ddb
    exits 0 'as of' ddb archive extract "$DEST" extracted.ddb "$@"
    prints "$(contents "$backup")" contents extracted.ddb
}

# eventually COMMAND…: repeats it for two minutes at most.
eventually() {
    deadline=$(($(date +%s) + 120))
    until "$@" >out 2>err; do
        [ "$(date +%s)" -lt "$deadline" ] || { fail "did not come true: $*" && return 1; }
        sleep 0.1
    done
}

# mentions PATTERN COMMAND…
mentions() { wanted=$1 && shift && "$@" 2>&1 | grep -E -e "$wanted"; }

# start_archiver [OPTION…]: sets $archiver to its process.
start_archiver() {
    env ddb archive run "$DEST" --interval "${INTERVAL:-200ms}" "$@" >>archiver.log 2>&1 &
    archiver=$!
}

stop_archiver() { { kill "$archiver" && wait "$archiver"; } || fail "the archiver failed: $(cat archiver.log)"; }
