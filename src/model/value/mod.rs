//! Values and row ids: their types, spellings and order.

mod base64;
mod compare;
mod decimal;
mod exact_type;
pub(crate) mod increment;
pub(crate) mod json;
mod numeric_id;
mod row_id;
pub mod spelling;
mod stored_time;
mod time;
mod uuid;
mod value;
pub mod value_from_text;
mod variant;
mod vector;

pub use base64::{decode_base64, encode_base64};
pub use compare::{compare_numbers, compare_untyped, untyped_number};
pub use decimal::{Decimal, Precision};
pub use exact_type::ExactType;
pub use numeric_id::{NumericId, integer_id};
pub use row_id::{Ids, MAX_ROW_ID, Row, RowKey, check_row_id};
pub use stored_time::stored_instant;
pub use time::{instant, is_date, is_relative_time, relative_time, span_ms, utc, utc_ms};
pub use uuid::uuid_spellings;
pub use value::{Cell, Misfit, Value, ValueRef};
pub use vector::{DIMENSION_BYTES, MAX_DIMENSIONS, VectorError, parse_vector, vector_blob};

pub(crate) use compare::{Literal, Number, SortKey, TextOrder, shown};
pub(crate) use stored_time::{
    DUMMY_DATE, MAX_NEVER_SECONDS, MAX_SECONDS, NANOS_PER_HOUR, NANOS_PER_MS, NANOS_PER_SECOND, TimeScale,
    stored_elapsed_time, stored_time_of_day,
};
pub(crate) use time::is_relative_word;
pub(crate) use value::exact_float;
pub(crate) use variant::with_affinity;
