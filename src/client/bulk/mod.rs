//! Transfers of whole tables: imports, exports, backups and archives.

mod archive;
mod export;
mod import;
mod replace_table;
mod restore;

pub use archive::Frames;
pub use export::Export;
pub(crate) use export::Stream;
pub use import::{Import, Piece, PieceError, Pieces};
pub use restore::Restore;
