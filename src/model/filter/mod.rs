//! Filters and sort orders, and the row ids and index entries that they select.

mod condition;
mod filter;
mod index_span;
mod loose_bound;
mod numeric_ids;
mod order;
mod relative_bound;
mod row_id_plan;
mod search_index_plan;

pub use condition::Condition;
pub use filter::{Filter, MAX_FILTER_BYTES, MAX_FILTERS, Op, TimeOp};
pub use index_span::IndexSpan;
pub use loose_bound::LooseBound;
pub use numeric_ids::{NumericIdBound, is_integer_id};
pub use order::{Order, SortPosition, Walk};
pub use relative_bound::TimeBounds;
pub use row_id_plan::{KeyRange, RowIdPlan};
pub use search_index_plan::{IndexPlan, equality_range};
