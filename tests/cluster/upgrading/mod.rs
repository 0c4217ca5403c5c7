//! What earlier releases stored and offered, and the answers of later ones.

mod crate_api;
pub(crate) mod formats;
mod newer_nodes;
mod release_0_3;
mod release_0_4;
mod release_0_5;
mod release_0_6;
mod release_0_7;
mod release_0_8;
pub(crate) mod release_fixture;

pub(crate) use formats::copy;
