//! Secondary indexes: their definitions, and the bytes of their entries.

mod index;
mod index_decode;
mod index_expression;
mod vector_index;

pub use index::{Entry, Index, IndexSpec, IndexState, MAX_INDEX_COLUMNS, MAX_INDEXED_BYTES, MAX_INDEXES};
pub use index_decode::{covered_columns, decode_indexed};
pub use index_expression::{IndexExpression, IndexTerm};
pub use vector_index::{Metric, VECTOR_INDEX_MARKER, VectorIndex};

pub(crate) use index::BLOB;
pub(crate) use index::{NULL, NUMBER, TEXT, begin_text, encode_value};
