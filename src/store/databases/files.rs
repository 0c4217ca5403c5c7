//! The files of the named databases: `database-ID-GENERATION.redb`, beside the file of `default`.
//!
//! The generation is 0, or the log index of the snapshot that has brought the file. A file is in use if `default` lists its
//! database, and its generation is the highest that `default` has reached. So the rename that installs the `default` of a
//! snapshot also switches to all its other files.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::{Received, Store, StoreError};
use ddb_disk::{Disk, RealDisk, fail_point, lacks_descriptor};
use ddb_model::DatabaseId;

pub(super) const PREFIX: &str = "database-";
const SUFFIX: &str = ".redb";

/// Where the stores of named databases are kept.
pub enum DatabaseFiles {
    /// In this directory.
    Directory(PathBuf),
    /// On a disk that only this process has.
    Disk(Arc<dyn Disk>),
    /// Nowhere.
    Memory,
}

pub(super) fn file_name(id: DatabaseId, generation: u64) -> String {
    format!("{PREFIX}{id}-{generation}{SUFFIX}")
}

/// The file that is in use for a database while `default` is at this log index.
pub(super) fn current_file(names: &[String], id: DatabaseId, index: u64) -> Option<String> {
    let prefix = format!("{PREFIX}{id}-");
    let generations = names.iter().filter_map(|name| name.strip_prefix(&prefix)?.strip_suffix(SUFFIX)?.parse().ok());
    generations.filter(|generation| *generation <= index).max().map(|generation| file_name(id, generation))
}

impl DatabaseFiles {
    fn disk(&self) -> Option<Arc<dyn Disk>> {
        match self {
            DatabaseFiles::Directory(path) => Some(Arc::new(RealDisk::new(path))),
            DatabaseFiles::Disk(disk) => Some(disk.clone()),
            DatabaseFiles::Memory => None,
        }
    }

    /// A file's name in messages.
    pub(super) fn shown(&self, name: &str) -> String {
        match self {
            DatabaseFiles::Directory(path) => path.join(name).display().to_string(),
            DatabaseFiles::Disk(_) | DatabaseFiles::Memory => name.into(),
        }
    }

    fn error(&self, name: &str) -> impl Fn(io::Error) -> StoreError {
        move |error| StoreError::io(&self.shown(name), error)
    }

    /// The names of the files of databases, and of their temporary files.
    ///
    /// # Errors
    /// The directory cannot be read.
    pub fn list(&self) -> Result<Vec<String>, StoreError> {
        let mut names = self.disk().map_or(Ok(Vec::new()), |disk| disk.list()).map_err(self.error(""))?;
        names.retain(|name| name.starts_with(PREFIX));
        Ok(names)
    }

    pub(super) fn open(&self, name: &str, cache_bytes: usize) -> Result<Store, StoreError> {
        match self {
            DatabaseFiles::Directory(path) => Store::open_with_cache(&path.join(name), cache_bytes),
            DatabaseFiles::Disk(disk) => Store::in_named_file(name, disk.open(name).map_err(self.error(name))?),
            DatabaseFiles::Memory => Store::in_memory(),
        }
    }

    /// An empty store whose name is durable. It replaces what an earlier attempt has left.
    pub(super) fn create(&self, name: &str, cache_bytes: usize) -> Result<Store, StoreError> {
        self.remove(&[name])?;
        fail_point("database-create").map_err(self.error(name))?;
        let DatabaseFiles::Disk(disk) = self else { return self.open(name, cache_bytes) };
        let store = Store::in_named_file(name, disk.create(name).map_err(self.error(name))?)?;
        disk.sync_dir().map_err(self.error(name)).map(|()| store)
    }

    /// Creates a file without contents durably, unless it exists.
    pub(super) fn create_empty(&self, name: &str) -> Result<(), StoreError> {
        let Some(disk) = self.disk() else { return Ok(()) };
        match disk.create(name) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(self.error(name)(error)),
            _ => disk.sync_dir().map_err(self.error(name)),
        }
    }

    /// The store of a received copy, whose name is durable. In a directory it needs no further descriptor.
    pub(super) fn install(&self, name: &str, copy: Received, cache_bytes: usize) -> Result<Store, StoreError> {
        if let DatabaseFiles::Directory(path) = self {
            return Store::from_received(copy, &path.join(name));
        }
        let store = self.create(name, cache_bytes)?;
        store.install(copy).map(|()| store)
    }

    /// Removes files if they exist, and durably if a descriptor is free for that. A start removes those that come back.
    pub(super) fn remove(&self, names: &[impl AsRef<str>]) -> Result<(), StoreError> {
        let Some(disk) = self.disk() else { return Ok(()) };
        let mut has_removed = false;
        for name in names.iter().map(AsRef::as_ref) {
            match disk.remove(name) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => has_removed = result.map(|()| true).map_err(self.error(name))?,
            }
        }
        match if has_removed { disk.sync_dir() } else { Ok(()) } {
            Err(error) if lacks_descriptor(&error) => Ok(()),
            result => result.map_err(self.error("")),
        }
    }
}
