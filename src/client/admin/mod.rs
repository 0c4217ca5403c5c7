//! Administration: databases, members, shards and users.

mod databases;
mod members;
mod shards;
mod slow;
mod users;

pub use members::MembersChange;
