//! Gives SQLite's date functions the time of the request.
//!
//! One write runs as many SELECTs: for its values, each default, and each step of a trigger. SQLite would read the
//! system's clock for each. It asks its VFS for the time, so this is the default VFS with another clock.

#![expect(unsafe_code, reason = "a VFS is a table of C functions")]

use std::cell::Cell;
use std::ffi::{CStr, c_int};
use std::sync::Once;

use rusqlite::ffi;
use rusqlite::ffi::sqlite3_vfs;

const VFS_NAME: &CStr = c"ddb-clock";

/// The beginning of 1970, in milliseconds since the first Julian day.
const UNIX_EPOCH_MS: i64 = 210_866_760_000_000;

thread_local! {
    /// The time of the statement that runs on this thread, in milliseconds since 1970.
    static STATEMENT_TIME: Cell<u64> = const { Cell::new(0) };
}

/// Runs `work`, in which `'now'` is `now_ms`.
pub(crate) fn with_time<T>(now_ms: u64, work: impl FnOnce() -> T) -> T {
    let outer = STATEMENT_TIME.replace(now_ms);
    let result = work();
    STATEMENT_TIME.set(outer);
    result
}

/// Registers the VFS, and returns its name. This initializes SQLite, so its allocator has to be installed first.
pub(crate) fn clock_vfs() -> &'static CStr {
    static REGISTRATION: Once = Once::new();
    REGISTRATION.call_once(|| crate::limits::unsupervised(register));
    VFS_NAME
}

/// A failure shows when a connection is opened.
fn register() {
    // SAFETY: built-in VFSs are static, and the copy is never freed.
    unsafe {
        let Some(default) = ffi::sqlite3_vfs_find(std::ptr::null()).as_ref() else { return };
        let vfs = sqlite3_vfs { zName: VFS_NAME.as_ptr(), xCurrentTimeInt64: Some(current_time), ..*default };
        ffi::sqlite3_vfs_register(Box::leak(Box::new(vfs)), 0);
    }
}

unsafe extern "C" fn current_time(_: *mut sqlite3_vfs, time: *mut i64) -> c_int {
    // SAFETY: SQLite passes the address of an integer.
    unsafe { time.write(UNIX_EPOCH_MS.saturating_add_unsigned(STATEMENT_TIME.get())) };
    ffi::SQLITE_OK
}

#[cfg(test)]
mod tests {
    use crate::query::NOW_MS;
    use crate::transaction::Tables;

    #[test]
    fn values_defaults_and_triggers_have_the_time_of_their_request() {
        let tables = Tables::with(
            "CREATE TABLE t (given INT, plain INT DEFAULT (unixepoch()),
               computed INT DEFAULT (unixepoch('subsec') + 0), fired INT);
             CREATE TRIGGER stamp AFTER INSERT ON t BEGIN UPDATE t SET fired = unixepoch(CURRENT_TIMESTAMP); END",
        );
        tables.write("INSERT INTO t (given) VALUES (unixepoch('now'))").unwrap();
        let expected = vec![(NOW_MS / 1_000).to_string(); 5].join(",");
        assert_eq!(tables.line("SELECT given, plain, computed, fired, unixepoch() FROM t"), expected);
    }
}
