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
    # Release 0.6 has stored six months in this way.
    ok ddb history --keep 186d
    exits 2 'write 300s' ddb history --keep 5m --max-mb 77
    exits 0 'kept for 4464h' ddb history
    lacks '77 MiB'
    ok ddb history --keep 300s
    has 'kept for 5m'
}

minutes_do_not_shorten_a_long_retention() {
    ddb table create t id:int -q
    # The archive spans no time yet, so only its record tells. Release 0.6 has stored six months in this way.
    once --keep 186d
    for day in 0 20 40 60; do
        archive_days $day
        exits 2 'write 360s' ddb archive run "$DEST" --once --keep 6m
    done
    prints 1 first_revision
    once --keep 360s
    ok test "$(first_revision)" -gt 1
}

minutes_stay_minutes_after_a_pause() {
    ddb table create t id:int -q
    for day in 0 18 36 37; do
        echo "+${day}d" >clock.new && mv clock.new clock
        ddb insert t "$day" -q
        exits 0 'm means minutes' ddb archive run "$DEST" --once --keep 30m
    done
    ok test "$(first_revision)" -gt 3
}
