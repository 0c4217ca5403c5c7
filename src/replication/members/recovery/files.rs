//! The file operations of a recovery: measuring and copying a data directory, and keeping its owner.

use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::MARKER;
use crate::directory::sync_directory;
use crate::peer::COPY_FILE;
use ddb_disk::fail_point;

/// The suffix of the original directory after a recovery.
const BEFORE: &str = "before-recovery";

/// Gives everything in a directory the owner and group of the original.
pub(super) fn give_to_owner(path: &Path, original: &fs::Metadata) -> io::Result<()> {
    let own = fs::symlink_metadata(path)?;
    if own.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| give_to_owner(&entry?.path(), original))?;
    }
    if (own.uid(), own.gid()) == (original.uid(), original.gid()) {
        return Ok(());
    }
    chown(path, Some(original.uid()), Some(original.gid()))
}

/// Copies a directory recursively, except for its lock and its markers, and syncs the copy to disk.
pub(super) fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        let kind = entry.file_type()?;
        if kind.is_dir() {
            copy_all(&entry.path(), &copy)?;
        // The node creates a new lock and a new local socket.
        } else if kind.is_file() && !["lock", COPY_FILE, MARKER].iter().any(|name| entry.file_name() == *name) {
            fail_point("recover-copy")?;
            fs::copy(entry.path(), &copy)?;
            fs::File::open(&copy)?.sync_all()?;
        }
    }
    sync_directory(to)
}

/// An unused path next to `path`.
pub(super) fn free_name(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let numbered = |number| path.with_file_name(format!("{name}.{BEFORE}-{number}"));
    (1..).map(numbered).find(|path| !path.exists()).unwrap_or_else(|| numbered(0))
}

/// The total length of the files below a directory.
pub(super) fn total_bytes(path: &Path) -> io::Result<u64> {
    let size = |entry: fs::DirEntry| match entry.metadata()? {
        metadata if metadata.is_dir() => total_bytes(&entry.path()),
        metadata => Ok(metadata.len()),
    };
    fs::read_dir(path)?.map(|entry| size(entry?)).sum()
}

/// Whether the kernel reports a mount point, as Linux does since 5.8.
#[cfg(target_os = "linux")]
pub(super) fn is_mount_point(path: &Path) -> bool {
    use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
    let status = statx(CWD, path, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::empty());
    status.is_ok_and(|status| status.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

#[cfg(not(target_os = "linux"))]
pub(super) fn is_mount_point(_: &Path) -> bool {
    false
}

/// Treats a missing file as success.
pub(super) fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
