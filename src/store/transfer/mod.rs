//! Copying a store as a stream: to a follower that is far behind, and for backups.

pub(super) mod contents;
pub(super) mod export;
pub(super) mod merge;
pub(super) mod receive;
pub(super) mod stream;
