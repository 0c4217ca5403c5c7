//! Hashes of a text or a blob, in hexadecimal.

use std::sync::Arc;

use md5::Md5;
use rusqlite::{Connection, Result};
use sha1::Sha1;
use sha2::{Digest as _, Sha224, Sha256, Sha384, Sha512};

use super::builtins::{Builtins, PURE};

pub(super) const NAMES: [&str; 6] = ["md5", "sha1", "sha224", "sha256", "sha384", "sha512"];

/// Registers a function of `NAMES`.
pub(super) fn register(connection: &Connection, name: &'static str, builtins: Arc<Builtins>) -> Result<()> {
    connection.create_scalar_function(name, 1, PURE, move |context| {
        Ok(builtins.text(context.get_raw(0))?.map(|bytes| match name {
            "md5" => hex::encode(Md5::digest(bytes)),
            "sha1" => hex::encode(Sha1::digest(bytes)),
            "sha224" => hex::encode(Sha224::digest(bytes)),
            "sha256" => hex::encode(Sha256::digest(bytes)),
            "sha384" => hex::encode(Sha384::digest(bytes)),
            _ => hex::encode(Sha512::digest(bytes)),
        }))
    })
}
