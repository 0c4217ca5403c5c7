//! The real disk: a directory of the file system, and an open file.

use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rustix::io::Errno;

use super::{Disk, File};

/// Whether opening failed because the process or the system has no file descriptors left.
pub fn lacks_descriptor(error: &io::Error) -> bool {
    [Errno::MFILE, Errno::NFILE].iter().any(|code| error.raw_os_error() == Some(code.raw_os_error()))
}

/// A directory of the file system.
#[derive(Clone, Debug)]
pub struct RealDisk {
    directory: PathBuf,
    /// The directory, kept open since its first sync: later syncs must not fail for lack of a file descriptor.
    opened: Arc<OnceLock<fs::File>>,
}

impl RealDisk {
    /// The directory at `path`, which must exist.
    pub fn new(path: &Path) -> RealDisk {
        RealDisk { directory: path.to_path_buf(), opened: Arc::default() }
    }

    fn file(&self, name: &str, options: &fs::OpenOptions) -> io::Result<Box<dyn File>> {
        Ok(Box::new(RealFile(options.open(self.directory.join(name))?)))
    }
}

impl Disk for RealDisk {
    fn open(&self, name: &str) -> io::Result<Box<dyn File>> {
        self.file(name, fs::File::options().read(true).write(true))
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn File>> {
        self.file(name, fs::File::options().read(true).write(true).create_new(true))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                names.push(entry.file_name().to_string_lossy().into_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.directory.join(from), self.directory.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.directory.join(name))
    }

    fn sync_dir(&self) -> io::Result<()> {
        if let Some(opened) = self.opened.get() {
            return opened.sync_all();
        }
        let opened = fs::File::open(&self.directory)?;
        opened.sync_all()?;
        let _ = self.opened.set(opened);
        Ok(())
    }

    fn directory(&self, name: &str) -> io::Result<Arc<dyn Disk>> {
        let inner = RealDisk::new(&self.directory.join(name));
        // Only its owner may read what is in it: all data, and the hashes of passwords.
        match fs::DirBuilder::new().mode(0o700).create(&inner.directory) {
            Err(e) if e.kind() != io::ErrorKind::AlreadyExists => return Err(e),
            // A crash may have come between creation and sync, so sync in any case.
            _ => self.sync_dir()?,
        }
        Ok(Arc::new(inner))
    }

    fn free_space(&self) -> io::Result<u64> {
        let space = rustix::fs::statvfs(&self.directory)?;
        Ok(space.f_bavail.saturating_mul(space.f_frsize))
    }

    fn size(&self) -> io::Result<u64> {
        let space = rustix::fs::statvfs(&self.directory)?;
        Ok(space.f_blocks.saturating_mul(space.f_frsize))
    }
}

/// Reads what the system has cached, without waiting for the disk.
#[cfg(target_os = "linux")]
fn read_cached(file: &fs::File, offset: u64, out: &mut [u8]) -> Result<usize, Errno> {
    rustix::io::preadv2(file, &mut [io::IoSliceMut::new(out)], offset, rustix::io::ReadWriteFlags::NOWAIT)
}

#[cfg(not(target_os = "linux"))]
fn read_cached(_: &fs::File, _: u64, _: &mut [u8]) -> Result<usize, Errno> {
    Err(Errno::NOSYS)
}

/// Whether the system can tell if a read of this file would wait for the disk.
pub fn supports_nonblocking_reads(file: &fs::File) -> bool {
    matches!(read_cached(file, 0, &mut [0]), Ok(_) | Err(Errno::AGAIN))
}

/// Gives the space of these bytes back to the file system. They read as zeros afterwards.
///
/// # Errors
/// The file system's error; not all can do this.
pub fn punch_hole(file: &fs::File, bytes: Range<u64>) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{FallocateFlags, fallocate};
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        Ok(fallocate(file, flags, bytes.start, bytes.end - bytes.start)?)
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = (file, bytes);
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// Makes btrfs overwrite the files that are created in a directory from now on, like `chattr +C`. Otherwise it keeps an old
/// extent as long as any part of it is in use.
///
/// # Errors
/// The file system's error; most have no such attribute.
pub fn disable_copy_on_write(directory: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
        let directory = fs::File::open(directory)?;
        Ok(ioctl_setflags(&directory, ioctl_getflags(&directory)? | IFlags::NOCOW)?)
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = directory;
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// An open file of the file system.
#[derive(Debug)]
pub struct RealFile(pub fs::File);

impl File for RealFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read_at(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        if super::is_nonblocking() {
            if read_cached(&self.0, offset, out) == Ok(out.len()) {
                return Ok(());
            }
            // Where the system cannot tell what is cached, any read may wait.
            super::check_may_block()?;
        }
        self.0.read_exact_at(out, offset)
    }

    fn write_at(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write_all_at(data, offset)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }
}
