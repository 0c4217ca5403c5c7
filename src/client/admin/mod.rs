//! Administration: databases, members, shards and users.

mod databases;
mod members;
mod shards;
mod users;

pub use members::MembersChange;
