//! Small JSON files with a checksum, which are replaced atomically.

use std::io;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use ddb_disk::{Disk, fail_point};

/// The suffix of a file that is being written.
const NEW: &str = ".tmp";

/// The format of the small files: a value, and the CRC-32 of its JSON without spaces.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Checksummed<T> {
    crc32: u32,
    pub(super) value: T,
}

fn checksum<T: Serialize>(value: &T) -> serde_json::Result<u32> {
    serde_json::to_vec(value).map(|bytes| crc32fast::hash(&bytes))
}

/// Reads a file's value, if its checksum matches.
pub(super) fn read_checksummed<T: Serialize + serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    let Checksummed { crc32, value } = serde_json::from_slice(bytes).map_err(|e| e.to_string())?;
    match checksum(&value) {
        Ok(sum) if sum == crc32 => Ok(value),
        Ok(_) => Err("its checksum does not match".into()),
        Err(e) => Err(e.to_string()),
    }
}

/// Replaces a file atomically, even on a power failure.
pub(crate) fn write_json<T: Serialize>(disk: &Arc<dyn Disk>, name: &str, value: &T) -> io::Result<()> {
    fail_point("stamp-write")?;
    let temporary = format!("{name}{NEW}");
    match disk.remove(&temporary) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
        _ => {}
    }
    let file = disk.create(&temporary)?;
    file.write_at(0, &serde_json::to_vec_pretty(&Checksummed { crc32: checksum(value)?, value })?)?;
    file.sync_data()?;
    fail_point("stamp-rename")?;
    disk.rename(&temporary, name)?;
    fail_point("stamp-renamed")?;
    disk.sync_dir()
}
