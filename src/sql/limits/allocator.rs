//! SQLite's allocator, wrapped so that its heap is counted and the `watchdog` can refuse allocations.
//!
//! rusqlite has no safe way to set it. The wrappers pass their arguments on unchanged, and dereference nothing.
#![expect(unsafe_code, reason = "sqlite3_config and the allocator's methods are C functions")]

use std::ffi::{c_int, c_void};
use std::ptr::null_mut;
use std::sync::OnceLock;

use rusqlite::ffi;

use super::{memory, watchdog};

/// The methods of SQLite's default allocator.
struct System {
    malloc: unsafe extern "C" fn(c_int) -> *mut c_void,
    realloc: unsafe extern "C" fn(*mut c_void, c_int) -> *mut c_void,
    free: unsafe extern "C" fn(*mut c_void),
    size: unsafe extern "C" fn(*mut c_void) -> c_int,
}

static SYSTEM: OnceLock<System> = OnceLock::new();

/// Installs the wrappers; call it before opening any connection. Returns false if a program that embeds ddb has used
/// SQLite first, which then keeps its allocator.
pub(crate) fn install() -> bool {
    static INSTALLED: OnceLock<bool> = OnceLock::new();
    *INSTALLED.get_or_init(|| wrap().is_some())
}

fn wrap() -> Option<()> {
    // SAFETY: all fields are nullable pointers.
    let mut methods: ffi::sqlite3_mem_methods = unsafe { std::mem::zeroed() };
    // SAFETY: the option takes a pointer to this struct, and fills it. Once SQLite is initialized it does nothing.
    unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_GETMALLOC, &raw mut methods) };
    let system = System {
        malloc: methods.xMalloc.replace(malloc)?,
        realloc: methods.xRealloc.replace(realloc)?,
        free: methods.xFree.replace(free)?,
        size: methods.xSize?,
    };
    SYSTEM.set(system).ok()?;
    // Each kept statement has a connection, which by default reserves 130 KiB. SQLite's own count takes a global mutex.
    // SAFETY: each option gets the integers and the null pointer that it takes.
    unsafe {
        ffi::sqlite3_config(ffi::SQLITE_CONFIG_LOOKASIDE, 400 as c_int, 16 as c_int);
        ffi::sqlite3_config(ffi::SQLITE_CONFIG_PAGECACHE, null_mut::<c_void>(), 0 as c_int, 0 as c_int);
        ffi::sqlite3_config(ffi::SQLITE_CONFIG_MEMSTATUS, 0 as c_int);
    }
    // SAFETY: the option takes a pointer to this struct, and copies it.
    let status = unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MALLOC, &raw const methods) };
    (status == ffi::SQLITE_OK).then_some(())
}

unsafe extern "C" fn malloc(bytes: c_int) -> *mut c_void {
    let Some(system) = SYSTEM.get().filter(|_| watchdog::may_allocate(bytes as usize, bytes as usize)) else {
        return null_mut();
    };
    // SAFETY: the size is SQLite's, and a block is only measured if there is one.
    unsafe {
        let block = (system.malloc)(bytes);
        if !block.is_null() {
            memory::resize_heap((system.size)(block) as isize);
        }
        block
    }
}

unsafe extern "C" fn realloc(old: *mut c_void, bytes: c_int) -> *mut c_void {
    let Some(system) = SYSTEM.get() else { return null_mut() };
    // SAFETY: SQLite passes a live block of this allocator. If null is returned, that block stays valid.
    unsafe {
        let before = (system.size)(old);
        if bytes > before && !watchdog::may_allocate((bytes - before) as usize, bytes as usize) {
            return null_mut();
        }
        let block = (system.realloc)(old, bytes);
        if !block.is_null() {
            memory::resize_heap(((system.size)(block) - before) as isize);
        }
        block
    }
}

unsafe extern "C" fn free(block: *mut c_void) {
    let Some(system) = SYSTEM.get() else { return };
    // SAFETY: SQLite passes a live block of this allocator, and does not use it again.
    unsafe {
        memory::resize_heap(-(system.size)(block) as isize);
        (system.free)(block);
    }
}
