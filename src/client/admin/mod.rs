//! Administration: members, shards and users.

mod members;
mod shards;
mod users;

pub use members::MembersChange;
