//! From the bytes of a file to UTF-8 text of a known format.

mod decode;
mod decompress;
pub(crate) mod detect_format;
mod incomplete_marker;
mod other_formats;

pub(crate) use decode::{decode, unreadable};
pub use decompress::{Packing, unpacked};
pub use incomplete_marker::INCOMPLETE_MARKER;
pub(crate) use incomplete_marker::MarkerScanner;
pub(crate) use other_formats::{MAGIC_BYTES, check_is_text};
