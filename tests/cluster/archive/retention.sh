# shellcheck shell=sh
# The retention that an archive records. See clock.rs for the passing days.

# Writes a row on each of these days, and archives it with a run that names no --keep.
archive_days() {
    for day; do
        echo "+${day}d" >clock.new && mv clock.new clock
        ddb insert t "$day" -q
        once
    done
}

first_revision() { csv archive list "$DEST" | head -n 1 | cut -d , -f 3; }

run_without_keep_follows_the_recorded_retention() {
    ddb table create t id:int -q
    once --keep forever
    archive_days 20 40 80
    exits 0 '186 days are kept' ddb archive run "$DEST" --once --keep 6m
    exits 0 '1116 days are kept' ddb archive run "$DEST" --once --keep 36m
    prints 1 first_revision
    exits 0 'deleted the expired moments before' ddb archive run "$DEST" --once --keep 50d
    has "$(csv archive list "$DEST" | cut -d , -f 1)"
    once && lacks deleted
    prints 2 first_revision
    # Without the option, 14 days stay although less is recorded.
    once --keep 1d
    archive_days 83 86
    prints 3 first_revision
    archive_days 98
    prints 5 first_revision
}

retention_set_beside_a_running_archiver_holds() {
    ddb table create t id:int -q
    start_archiver
    eventually ddb archive list "$DEST"
    once --keep forever
    ddb insert t 0 -q
    stop_archiver
    archive_days 20 40
    prints 1 first_revision
}

archive_without_a_recorded_retention_is_kept() {
    cp -R "$1" archive
    for _ in 1 2; do
        exits 0 '^warning: .*nothing is deleted' ddb archive run archive --once
    done
    once --keep forever
    once
    ok ddb archive check archive --full
}

retention_in_minutes_gets_a_warning() {
    exits 0 'm means minutes' ddb archive run "$DEST" --once --keep 6m
    once --keep 360s
    once --keep 1440m
    exits 0 'm means minutes' ddb history --keep 6m
    has 'kept for 6m'
    ok ddb history --keep 90d
    exits 0 '186 days are kept' ddb history --keep 6m
    has 'kept for 4464h'
    ok ddb history --keep 360s
    has 'kept for 6m'
}
