//! Applies the confirmations of archivers.

use std::collections::BTreeMap;

use super::batch::Batch;
use super::keys;
use super::records::{decode, encode};
use crate::error::StoreError;
use ddb_model::{ArchiveSlot, ArchiveStep, MAX_ARCHIVES};

pub(super) fn apply(batch: &mut Batch<'_>, step: &ArchiveStep, now_ms: u64) -> Result<(), StoreError> {
    let file = batch.file();
    let mut slots: BTreeMap<u32, ArchiveSlot> =
        batch.look(&keys::archives(), |record| decode(file, record))?.unwrap_or_default();
    match *step {
        ArchiveStep::Forget => slots.clear(),
        // The proposer refuses this, unless another archive has just taken the last place.
        ArchiveStep::Confirm { id, .. } if slots.len() >= MAX_ARCHIVES && !slots.contains_key(&id) => {}
        ArchiveStep::Confirm { id, interval_ms, current_ms, index } => {
            let slot = slots.entry(id).or_insert(ArchiveSlot { time_ms: now_ms, ..ArchiveSlot::default() });
            let time_ms = current_ms.unwrap_or(slot.time_ms).min(now_ms);
            // The slower of two archivers must not ask for entries that are purged already.
            *slot = ArchiveSlot {
                index: index.max(slot.index),
                interval_ms,
                time_ms,
                has_copy: slot.has_copy || current_ms.is_some(),
            };
        }
    }
    batch.put(keys::archives(), encode(file, &slots)?);
    Ok(())
}
