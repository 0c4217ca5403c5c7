//! Tests of the store through its handle.

mod cascades;
mod changes;
mod checkpoint;
mod child_index;
mod common;
mod copy;
mod crash;
mod cursor;
mod damage;
mod existing_keys;
mod files;
mod garbage_collection;
mod goldens;
mod imports;
mod indexes;
mod limits;
mod map;
mod newer;
mod pages;
mod reader;
mod refusals;
mod restore;
mod retained;
mod retype;
mod runs;
mod shrink;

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
