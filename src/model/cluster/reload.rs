//! The answer to a configuration reload.
//!
//! Their JSON is these structs, field by field.

use serde::{Deserialize, Serialize};

/// A setting whose value in the file differs from the one in use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigChange {
    /// Its key, as in the file.
    pub key: String,
    /// The value in use.
    pub from: String,
    /// The new value.
    pub to: String,
}

/// The result of reloading a node's configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reloaded {
    /// The node.
    pub node: u64,
    /// The changes that are in effect now.
    pub changed: Vec<ConfigChange>,
    /// The changes that require a restart.
    pub restart: Vec<ConfigChange>,
}
