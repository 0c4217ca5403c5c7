//! Reads the files that earlier releases have written, of which the large ones are stored with gzip.

use std::fs;
use std::path::Path;

/// Whether the name of a file ends in `.gz`.
pub fn is_packed(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "gz")
}

/// The contents of a file, unpacked if it `is_packed`.
pub fn read(path: &Path) -> Vec<u8> {
    let bytes = fs::read(path).expect("a file");
    if !is_packed(path) {
        return bytes;
    }
    let mut unpacked = Vec::new();
    std::io::copy(&mut flate2::read::GzDecoder::new(&bytes[..]), &mut unpacked).expect("unpacked");
    unpacked
}
