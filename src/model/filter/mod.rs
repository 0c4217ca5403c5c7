//! Filters and sort orders, and the row ids and index entries that they select.

mod checked_filters;
mod condition;
mod filter;
mod filter_check;
mod filter_type;
mod index_span;
mod normalize;
mod numeric_ids;
mod order;
mod row_id_plan;
mod search_index_plan;

pub use checked_filters::CheckedFilters;
pub use condition::Condition;
pub use filter::{Filter, MAX_FILTER_BYTES, MAX_FILTERS, Op, TimeOp};
pub use filter_type::FilterType;
pub use index_span::IndexSpan;
pub use numeric_ids::{IdBound, is_integer_id};
pub use order::{Order, SortPosition, Walk};
pub use row_id_plan::{KeyRange, RowIdPlan};
pub use search_index_plan::{IndexPlan, equality_range};
