//! Lets a timeout end FTS5's `snippet`, which takes quadratic time in the matches of a document, and meanwhile allocates nothing.
//!
//! A function of the same name calls it with an API that asks the watchdog. FTS5 has no call that returns a built-in function,
//! so this reads its private list.

#![expect(unsafe_code, reason = "rusqlite does not wrap FTS5's API")]

use std::ffi::{CStr, c_char, c_int, c_void};
use std::ptr::null_mut;
use std::sync::OnceLock;

use rusqlite::Connection;
use rusqlite::ffi::{self, Fts5Context, Fts5ExtensionApi, fts5_extension_function};

use super::checksum_vfs::check;
use crate::limits::may_continue;

const _: () = assert!(
    matches!(ffi::SQLITE_VERSION_NUMBER, 3_054_001 | 3_055_000),
    "unknown version of SQLite: build with --locked, or compare `Registry` and `Function` with its `Fts5Global` and \
     `Fts5Auxiliary` and add it here"
);

const NAME: &CStr = c"snippet";

/// Both are the same for all connections.
static BUILT_IN: OnceLock<fts5_extension_function> = OnceLock::new();
static API: OnceLock<Fts5ExtensionApi> = OnceLock::new();

#[repr(C)]
struct Registry {
    api: ffi::fts5_api,
    connection: *mut ffi::sqlite3,
    _cursors: i64,
    functions: *const Function,
}

#[repr(C)]
struct Function {
    _registry: *const Registry,
    name: *const c_char,
    _data: *const c_void,
    call: fts5_extension_function,
    _destructor: *const c_void,
    next: *const Function,
}

pub(super) fn make_interruptible(sqlite: &Connection) -> rusqlite::Result<()> {
    let (mut statement, mut registry) = (null_mut(), null_mut::<Registry>());
    // SAFETY: `fts5()` stores a pointer that lives as long as the connection. The structs are those of the pinned SQLite.
    let code = unsafe {
        let mut code =
            ffi::sqlite3_prepare_v2(sqlite.handle(), c"SELECT fts5(?)".as_ptr(), -1, &raw mut statement, null_mut());
        if code == ffi::SQLITE_OK {
            ffi::sqlite3_bind_pointer(statement, 1, (&raw mut registry).cast(), c"fts5_api_ptr".as_ptr(), None);
            ffi::sqlite3_step(statement);
            code = ffi::sqlite3_finalize(statement);
        }
        if !registry.is_null()
            && (*registry).connection == sqlite.handle()
            && let Some(create) = (*registry).api.xCreateFunction
        {
            let mut functions =
                std::iter::successors((*registry).functions.as_ref(), |function| function.next.as_ref());
            BUILT_IN.get_or_init(|| functions.find(|function| CStr::from_ptr(function.name) == NAME)?.call);
            code = create(registry.cast(), NAME.as_ptr(), null_mut(), Some(snippet), None);
        }
        code
    };
    check(code)
}

unsafe extern "C" fn snippet(
    api: *const Fts5ExtensionApi,
    cursor: *mut Fts5Context,
    context: *mut ffi::sqlite3_context,
    count: c_int,
    values: *mut *mut ffi::sqlite3_value,
) {
    let Some(Some(built_in)) = BUILT_IN.get() else { return };
    // SAFETY: the arguments are FTS5's, and the copy of its API outlives the call.
    unsafe {
        let api = Fts5ExtensionApi { xInstCount: Some(count_matches), ..*API.get_or_init(|| *api) };
        built_in(&raw const api, cursor, context, count, values);
    }
}

/// `snippet` calls this for each passage that it scores.
unsafe extern "C" fn count_matches(cursor: *mut Fts5Context, count: *mut c_int) -> c_int {
    // SAFETY: the arguments are passed on unchanged.
    let code =
        API.get().and_then(|api| api.xInstCount).map_or(ffi::SQLITE_MISUSE, |inner| unsafe { inner(cursor, count) });
    if may_continue() { code } else { ffi::SQLITE_INTERRUPT }
}
