//! Help topics, and the generation of the man pages in `man/`.
//!
//! The text of a topic is in `topics/`; `ddb help TOPIC` prints it, and the man pages include it. `page` converts a
//! command to a man page, `roff` converts plain text to its markup.

mod groups;
mod page;
mod roff;
mod short;
mod topics;

pub(crate) use groups::with_groups;
pub(crate) use page::pages;
pub(crate) use short::with_short_help;
pub(crate) use topics::{EXIT_CODES, TOPICS, Topic, topic};
