//! Makes the backup of one database from its replayed stores.

use crate::error::Result;
use ddb_backup::{About, Packer};
use ddb_model::{Distribution, MAIN};
use ddb_store::{Export, FrameMerger, Merged, View};

/// The bytes of a backup, which are read from temporary stores. Their files are already unlinked.
pub struct Extracted {
    packer: Packer,
    parts: Vec<Export>,
    merger: Option<FrameMerger>,
    /// The tables that are left out.
    pub warnings: Vec<String>,
}

impl Extracted {
    /// The views are those of all shards, shard 0 first.
    pub(super) fn new(about: About, revision: u64, views: &[View]) -> Result<Extracted> {
        let (main, is_default) = (&views[0], views[0].access().database().is_none());
        let (mut tables, mut parts) = (Vec::new(), Vec::new());
        let map = main.shard().map(|local| &local.map);
        let is_lost = |name: &str| map.is_some_and(|map| map.lost_in(name).is_some());
        for view in views {
            let (mut own, is_main) = (view.tables_and_views()?, view.shard_id() == MAIN);
            own.retain(|(table, _)| (is_main || table.view().is_none()) && !is_lost(&table.name));
            parts.push(
                view.contents(&own.iter().map(|(table, _)| table.clone()).collect::<Vec<_>>(), is_main && is_default),
            );
            tables.extend(own);
        }
        tables.sort_by(|a, b| a.0.name.cmp(&b.0.name));
        tables.dedup_by(|part, table| (part.0.id == table.0.id).then(|| table.1 += part.1).is_some());
        let users = if is_default { main.access().users.size() as u64 } else { 0 };
        let mut header = about.header((revision, main.edition()), &tables, Some(users));
        let placed = header.tables.iter().filter_map(|rows| Some((rows.table.clone(), map?.distribution(&rows.table))));
        header.shards = placed.filter(|(_, shards)| *shards != Distribution::default()).collect();
        let lost = map
            .iter()
            .flat_map(|map| map.placements.values())
            .map(|placement| &placement.name)
            .filter(|name| is_lost(name));
        let warnings = lost
            .map(|name| format!("table \"{name}\" was lost with its shard; restore it from an earlier moment"))
            .collect();
        let packer = Packer::new(&header).map_err(std::io::Error::from)?;
        Ok(Extracted { packer, merger: Some(FrameMerger::new(parts.len())), parts, warnings })
    }

    /// The next bytes of the backup; `None` at its end.
    ///
    /// # Errors
    /// A temporary store fails.
    pub fn next_piece(&mut self) -> Result<Option<Vec<u8>>> {
        while let Some(merger) = &mut self.merger {
            match merger.advance()? {
                Merged::Needs(part) => merger.push(part, &self.parts[part].next().transpose()?.unwrap_or_default())?,
                Merged::Frame(frame) => return Ok(Some(self.packer.pack(&frame))),
                Merged::End(frame) => {
                    self.merger = None;
                    return Ok(Some([self.packer.pack(&frame), self.packer.end()].concat()));
                }
            }
        }
        Ok(None)
    }
}
