//! The VFS of index files. It puts a checksum into the last bytes of each page, so that damage gives an error, not wrong results.
//!
//! It wraps `unix-excl`, whose connections share memory instead of a mapped file, whose truncation would end the process. SQLite
//! only sees zeros in those bytes, so its own checksums of the WAL stay valid.

#![expect(unsafe_code, reason = "a VFS is a table of C functions")]

use std::ffi::{CStr, c_char, c_int, c_void};
use std::sync::OnceLock;

use rusqlite::ffi::{self, SQLITE_IOERR, SQLITE_OK, sqlite3_file, sqlite3_io_methods, sqlite3_vfs};
use rusqlite::{Connection, Error};

pub(super) const NAME: &CStr = c"ddb-checksum";
const INNER_NAME: &CStr = c"unix-excl";

const PAGE_BYTES: usize = 4096;
const DATA_BYTES: usize = PAGE_BYTES - size_of::<u64>();
/// A page with its header in the WAL.
const FRAME_BYTES: usize = 24 + PAGE_BYTES;

/// The methods of a file, followed by those that they wrap.
#[repr(C)]
struct Methods {
    outer: sqlite3_io_methods,
    inner: sqlite3_io_methods,
}

/// Opens a database whose URI names this VFS.
pub(super) fn connect(uri: &str) -> rusqlite::Result<Connection> {
    static REGISTRATION: OnceLock<c_int> = OnceLock::new();
    check(*REGISTRATION.get_or_init(register))?;
    let (connection, mut reserved) = (Connection::open(uri)?, (PAGE_BYTES - DATA_BYTES) as c_int);
    connection.pragma_update(None, "page_size", PAGE_BYTES as c_int)?;
    // SAFETY: the connection is open, and this operation takes an `int`.
    check(unsafe {
        ffi::sqlite3_file_control(
            connection.handle(),
            c"main".as_ptr(),
            ffi::SQLITE_FCNTL_RESERVE_BYTES,
            (&raw mut reserved).cast(),
        )
    })?;
    Ok(connection)
}

fn register() -> c_int {
    // SAFETY: built-in VFSs are static, and the copy is never freed.
    unsafe {
        let Some(inner) = ffi::sqlite3_vfs_find(INNER_NAME.as_ptr()).as_ref() else { return ffi::SQLITE_CANTOPEN };
        ffi::sqlite3_vfs_register(
            Box::leak(Box::new(sqlite3_vfs { zName: NAME.as_ptr(), xOpen: Some(open), ..*inner })),
            0,
        )
    }
}

/// Converts a result code of SQLite.
pub(super) fn check(code: c_int) -> rusqlite::Result<()> {
    if code == SQLITE_OK { Ok(()) } else { Err(Error::SqliteFailure(ffi::Error::new(code), None)) }
}

fn checksum(data: &[u8], offset: i64) -> [u8; 8] {
    xxhash_rust::xxh3::xxh3_64_with_seed(data, offset.cast_unsigned()).to_le_bytes()
}

unsafe extern "C" fn open(
    _: *mut sqlite3_vfs,
    name: *const c_char,
    file: *mut sqlite3_file,
    flags: c_int,
    granted: *mut c_int,
) -> c_int {
    /// For databases and for WALs, which differ in their locking.
    static METHODS: [OnceLock<Methods>; 2] = [const { OnceLock::new() }; 2];
    let kind = [ffi::SQLITE_OPEN_MAIN_DB, ffi::SQLITE_OPEN_WAL].iter().position(|kind| flags & kind != 0);
    // SAFETY: `register` has found the inner VFS, and has copied its size of files. An open file has methods.
    unsafe {
        let vfs = ffi::sqlite3_vfs_find(INNER_NAME.as_ptr());
        let code = (*vfs).xOpen.map_or(SQLITE_IOERR, |open| open(vfs, name, file, flags, granted));
        if let (SQLITE_OK, Some(kind)) = (code, kind) {
            let inner = *(*file).pMethods;
            let outer = sqlite3_io_methods {
                xRead: Some(read),
                xWrite: Some(write),
                xDeviceCharacteristics: Some(characteristics),
                ..inner
            };
            (*file).pMethods = std::ptr::from_ref(METHODS[kind].get_or_init(|| Methods { outer, inner })).cast();
        }
        code
    }
}

/// Lacks `SQLITE_IOCAP_SUBPAGE_READ`, so that pages are read whole.
extern "C" fn characteristics(_: *mut sqlite3_file) -> c_int {
    ffi::SQLITE_IOCAP_POWERSAFE_OVERWRITE
}

unsafe extern "C" fn read(file: *mut sqlite3_file, buffer: *mut c_void, length: c_int, offset: i64) -> c_int {
    // SAFETY: `open` has given the file `Methods`.
    let code = unsafe {
        (*(*file).pMethods.cast::<Methods>())
            .inner
            .xRead
            .map_or(SQLITE_IOERR, |read| read(file, buffer, length, offset))
    };
    if !matches!(code, SQLITE_OK | ffi::SQLITE_IOERR_SHORT_READ) {
        return code;
    }
    // SAFETY: the read has filled the buffer, with zeros past the end of the file.
    let bytes = unsafe { std::slice::from_raw_parts_mut(buffer.cast::<u8>(), length as usize) };
    match bytes.len() {
        PAGE_BYTES if bytes[DATA_BYTES..] != checksum(&bytes[..DATA_BYTES], offset) => return ffi::SQLITE_IOERR_DATA,
        end @ (PAGE_BYTES | FRAME_BYTES) => bytes[end - size_of::<u64>()..].fill(0),
        _ => {}
    }
    code
}

unsafe extern "C" fn write(file: *mut sqlite3_file, buffer: *const c_void, length: c_int, offset: i64) -> c_int {
    // SAFETY: the buffer has that length.
    let mut page = (length as usize == PAGE_BYTES).then(|| unsafe { buffer.cast::<[u8; PAGE_BYTES]>().read() });
    if let Some((data, tail)) = page.as_mut().map(|page| page.split_at_mut(DATA_BYTES)) {
        tail.copy_from_slice(&checksum(data, offset));
    }
    let buffer = page.as_ref().map_or(buffer, |page| page.as_ptr().cast());
    // SAFETY: `open` has given the file `Methods`, and the copy is as long as the original.
    unsafe {
        (*(*file).pMethods.cast::<Methods>())
            .inner
            .xWrite
            .map_or(SQLITE_IOERR, |write| write(file, buffer, length, offset))
    }
}
