//! Tests of the store through its handle.

mod common;
mod newer;

#[cfg(test)]
pub(crate) use common::{applied, apply, contents, create, delete, drop_table, keyed, on, plain, put, try_on};

use super::*;
use ddb_model::RowKey;

#[test]
fn handles_and_iterators_can_be_sent_to_other_threads() {
    fn sent<T: Send + 'static>() {}
    fn shared<T: Send + Sync + Clone + 'static>() {}
    shared::<Store>();
    shared::<View>();
    sent::<Scan>();
    sent::<RowReader<std::iter::Empty<Result<RowKey, StoreError>>>>();
    sent::<Export>();
    sent::<Receiver>();
    sent::<Received>();
}
