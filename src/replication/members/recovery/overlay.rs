//! A copy-on-write view of a directory: it reads the real files, and keeps all changes in memory. Opening a store or a
//! log repairs it, which a dry run must not do on the disk.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use parking_lot::Mutex;

use ddb_disk::{Disk, File, RealDisk};

#[derive(Debug)]
pub(super) struct OverlayDisk {
    path: PathBuf,
    files: Mutex<BTreeMap<String, OverlayFile>>,
}

#[derive(Clone, Debug, Default)]
struct OverlayFile(Arc<Mutex<Contents>>);

#[derive(Debug, Default)]
struct Contents {
    base: Option<fs::File>,
    /// How much of `base` has not been truncated.
    base_len: u64,
    len: u64,
    /// The offset and the bytes of each write, oldest first. There are few.
    writes: Vec<(u64, Vec<u8>)>,
}

impl OverlayDisk {
    pub(super) fn new(path: &Path) -> io::Result<OverlayDisk> {
        let mut files = BTreeMap::new();
        for name in if path.try_exists()? { RealDisk::new(path).list()? } else { Vec::new() } {
            let base = fs::File::open(path.join(&name))?;
            let len = base.metadata()?.len();
            let contents = Contents { base: Some(base), base_len: len, len, writes: Vec::new() };
            files.insert(name, OverlayFile(Arc::new(Mutex::new(contents))));
        }
        Ok(OverlayDisk { path: path.into(), files: Mutex::new(files) })
    }
}

impl Disk for OverlayDisk {
    fn open(&self, name: &str) -> io::Result<Box<dyn File>> {
        Ok(Box::new(self.files.lock().get(name).ok_or(io::ErrorKind::NotFound)?.clone()))
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn File>> {
        let mut files = self.files.lock();
        if files.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        Ok(Box::new(files.entry(name.into()).or_default().clone()))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.files.lock().keys().cloned().collect())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut files = self.files.lock();
        let file = files.remove(from).ok_or(io::ErrorKind::NotFound)?;
        files.insert(to.into(), file);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.files.lock().remove(name).map(drop).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn sync_dir(&self) -> io::Result<()> {
        Ok(())
    }

    /// Each call starts from the real files again.
    fn directory(&self, name: &str) -> io::Result<Arc<dyn Disk>> {
        Ok(Arc::new(OverlayDisk::new(&self.path.join(name))?))
    }

    fn free_space(&self) -> io::Result<u64> {
        Ok(u64::MAX)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(u64::MAX)
    }
}

impl File for OverlayFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.lock().len)
    }

    fn read_at(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let contents = self.0.lock();
        let end = offset.saturating_add(out.len() as u64);
        if end > contents.len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let (stored, added) = out.split_at_mut(end.min(contents.base_len).saturating_sub(offset) as usize);
        contents.base.as_ref().map_or(Ok(()), |base| base.read_exact_at(stored, offset))?;
        added.fill(0);
        for (start, bytes) in &contents.writes {
            let (from, to) = (offset.max(*start), end.min(start + bytes.len() as u64));
            if from < to {
                let range = |origin: u64| (from - origin) as usize..(to - origin) as usize;
                out[range(offset)].copy_from_slice(&bytes[range(*start)]);
            }
        }
        Ok(())
    }

    fn write_at(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut contents = self.0.lock();
        contents.len = contents.len.max(offset + data.len() as u64);
        contents.writes.push((offset, data.to_vec()));
        Ok(())
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        let mut contents = self.0.lock();
        (contents.len, contents.base_len) = (length, contents.base_len.min(length));
        contents.writes.iter_mut().for_each(|(start, bytes)| bytes.truncate(length.saturating_sub(*start) as usize));
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_visible_only_in_the_overlay() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("a"), "0123456789").unwrap();
        let disk = OverlayDisk::new(dir.path()).unwrap();
        let file = disk.open("a").unwrap();
        file.write_at(3, b"abcd").unwrap();
        file.write_at(4, b"X").unwrap();
        file.set_len(6).unwrap();
        file.write_at(8, b"yz").unwrap();
        disk.rename("a", "b").unwrap();
        let mut read = [1; 8];
        disk.open("b").unwrap().read_at(1, &mut read).unwrap();
        assert_eq!(&read, b"12aXc\0\0y");
        assert!(file.read_at(3, &mut read).is_err());
        assert_eq!(fs::read(dir.path().join("a")).unwrap(), b"0123456789");
    }
}
