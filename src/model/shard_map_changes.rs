//! The rules by which main changes the map of shards. They run in apply, so they are frozen like a write.

use super::{
    MAIN, MapChange, Move, MoveKind, MoveStep, Placement, Reason, RecoveredShard, Shard, ShardId, ShardMap, ShardNodes,
    ShardState, placement_key,
};

/// The most names that are kept in the map although they are back in main, and have never moved with a table.
const MAX_RETURNED_NAMES: usize = 1_000;

impl ShardMap {
    /// Makes a change at this revision, or leaves the map as it is.
    ///
    /// # Errors
    /// Why the change is refused.
    pub fn change(&mut self, change: &MapChange, revision: u64) -> Result<(), Reason> {
        match change {
            MapChange::Add { id, nodes, main } => self.add(*id, nodes, main, revision),
            MapChange::SetNodes(id, nodes) if self.group_id(*id) != Some(&nodes.cluster) => {
                Err(Reason::CatalogChanged {})
            }
            MapChange::SetNodes(id, nodes) => self.active_shard(*id).map(|shard| shard.nodes = nodes.clone()),
            MapChange::Rejoin(recovered) => self.rejoin(recovered, revision),
            MapChange::Remove { id, is_lost } => self.remove(*id, *is_lost, revision),
            MapChange::Forget(name) if !self.is_lost(name) => Err(Reason::CatalogChanged {}),
            MapChange::Forget(name) => {
                self.place(name, MAIN, revision, revision).history_start = revision;
                Ok(())
            }
            MapChange::Begin { kind, names, target } => self.begin(*kind, names, *target, revision),
            MapChange::Advance { job, attempt, step } => self.advance(*job, *attempt, *step, revision),
            MapChange::Cancel(job) => self.moves.remove(job).map(drop).ok_or(Reason::CatalogChanged {}),
        }
    }

    fn active_shard(&mut self, id: ShardId) -> Result<&mut Shard, Reason> {
        let shard = self.shards.get_mut(&id).filter(|shard| shard.state == ShardState::Active);
        shard.ok_or(Reason::NoSuchShard { shard: id.into() })
    }

    fn check_unused(&self, id: ShardId) -> Result<(), Reason> {
        match self.placements.values().find(|placement| placement.shard == id) {
            Some(placement) => Err(Reason::ShardHasTables { shard: id.into(), table: placement.name.clone() }),
            None => Ok(()),
        }
    }

    fn add(&mut self, id: ShardId, nodes: &ShardNodes, main: &ShardNodes, revision: u64) -> Result<(), Reason> {
        match self.shards.get_mut(&id) {
            Some(known) if known.state == ShardState::Active && known.nodes.cluster == nodes.cluster => {
                known.nodes = nodes.clone();
                return Ok(());
            }
            Some(known) if known.state == ShardState::Active => return Err(Reason::ShardExists { shard: id.into() }),
            _ => self.check_unused(id)?,
        }
        let shard = |nodes: &ShardNodes, history_end| Shard {
            nodes: nodes.clone(),
            state: ShardState::Active,
            changed: revision,
            history_end,
        };
        if self.shards.is_empty() {
            self.since = revision;
            self.shards.insert(MAIN, shard(main, 0));
        }
        let history_end = self.shards.get(&id).map_or(0, |earlier| earlier.history_end);
        self.shards.insert(id, shard(nodes, history_end));
        self.layout = revision;
        Ok(())
    }

    fn moves_of_shard(&self, id: ShardId) -> Vec<u64> {
        let is_involved = |own: &Move| own.target == id || self.sources(own).contains(&id);
        self.moves.iter().filter(|(_, own)| is_involved(own)).map(|(job, _)| *job).collect()
    }

    fn rejoin(&mut self, recovered: &RecoveredShard, revision: u64) -> Result<(), Reason> {
        let RecoveredShard { id, nodes, former_ids, tables, copies, .. } = recovered;
        let shard = self.active_shard(*id)?;
        if shard.nodes.cluster == nodes.cluster {
            return Ok(());
        } else if !former_ids.contains(&shard.nodes.cluster) {
            return Err(Reason::ShardExists { shard: (*id).into() });
        }
        (shard.nodes, shard.changed) = (nodes.clone(), revision);
        // It may have lost what it did for them.
        let involved = self.moves_of_shard(*id);
        self.moves.retain(|job, _| !involved.contains(job));
        for (key, placement) in self.placements.iter_mut().filter(|(_, own)| own.shard == *id) {
            if !tables.contains(key) && !copies.contains(&(key.clone(), placement.job)) {
                (placement.is_lost, placement.epoch) = (true, revision);
            }
        }
        self.layout = revision;
        Ok(())
    }

    /// Gives a recovered shard back the names of its tables that were dropped or renamed by writes that it has lost, unless
    /// `is_used` says that main uses them by now.
    pub fn reclaim(&mut self, recovered: &RecoveredShard, is_used: impl Fn(&str) -> bool, revision: u64) {
        for key in &recovered.tables {
            let Placement { name, shard, history_start, is_lost, .. } = self.placement(key).clone();
            let is_returned = shard == MAIN && !is_lost && history_start <= recovered.known_revision;
            if is_returned && self.move_of(key).is_none() && !is_used(key) {
                self.place(if name.is_empty() { key } else { &name }, recovered.id, revision, revision);
            }
        }
    }

    fn remove(&mut self, id: ShardId, is_lost: bool, revision: u64) -> Result<(), Reason> {
        self.active_shard(id)?;
        let (involved, unused) = (self.moves_of_shard(id), self.check_unused(id));
        if !is_lost {
            unused.clone()?;
            involved.first().map_or(Ok(()), |_| Err(Reason::MoveInProgress {}))?;
        }
        self.moves.retain(|job, _| !involved.contains(job));
        let shard = self.active_shard(id)?;
        (shard.state, shard.changed) = (if is_lost { ShardState::Lost } else { ShardState::Removed }, revision);
        if unused.is_err() {
            shard.history_end = revision;
        }
        let history_end = shard.history_end;
        self.history_start = history_end.max(self.history_start);
        self.layout = revision;
        Ok(())
    }

    fn begin(&mut self, kind: MoveKind, names: &[String], target: ShardId, revision: u64) -> Result<(), Reason> {
        self.active_shard(target)?;
        if kind == MoveKind::Tables && self.table_move().is_some() {
            return Err(Reason::MoveInProgress {});
        }
        for name in names {
            self.check_not_lost(name)?;
            if self.move_of(name).is_some() {
                return Err(Reason::TableMoving { table: name.clone() });
            } else if self.placement(name).shard == target && !kind.is_restore() {
                return Err(Reason::CatalogChanged {});
            }
        }
        let names = names.iter().map(|name| (placement_key(name), name.clone())).collect();
        // Without rows there is nothing to copy first.
        let is_closed = kind == MoveKind::Names;
        self.moves.insert(revision, Move { kind, names, target, attempt: is_closed.into(), is_closed });
        Ok(())
    }

    fn advance(&mut self, job: u64, attempt: u32, step: MoveStep, revision: u64) -> Result<(), Reason> {
        let is_due = |own: &&mut Move| own.attempt == attempt && own.is_closed == (step != MoveStep::Close);
        let own = self.moves.get_mut(&job).filter(is_due);
        let own = own.ok_or(Reason::CatalogChanged {})?;
        match step {
            MoveStep::Close => (own.attempt, own.is_closed) = (attempt + 1, true),
            MoveStep::Reopen => own.is_closed = false,
            MoveStep::Commit(_) => self.moves.remove(&job).into_iter().for_each(|own| self.commit(job, &own, revision)),
        }
        Ok(())
    }

    fn commit(&mut self, job: u64, own: &Move, revision: u64) {
        for name in own.names.values() {
            let target = if own.kind.is_restore() { self.placement(name).shard } else { own.target };
            let placement = self.place(name, target, job, revision);
            if own.kind == MoveKind::Tables {
                placement.history_start = revision;
            }
        }
        if own.kind == (MoveKind::Restore { is_whole: true }) {
            self.restored = revision;
        }
        let is_returned =
            |placement: &Placement| placement.shard == MAIN && placement.history_start == 0 && !placement.is_lost;
        let mut epochs: Vec<u64> =
            self.placements.values().filter(|own| is_returned(own)).map(|own| own.epoch).collect();
        epochs.sort_unstable();
        if let Some(&oldest) = epochs.iter().rev().nth(MAX_RETURNED_NAMES) {
            self.placements.retain(|_, own| !is_returned(own) || own.epoch >= oldest);
        }
    }

    fn place(&mut self, name: &str, shard: ShardId, job: u64, revision: u64) -> &mut Placement {
        let placement = self.placements.entry(placement_key(name)).or_default();
        if let Some(source) = self.shards.get_mut(&placement.shard).filter(|own| own.state == ShardState::Active) {
            source.history_end = revision;
        }
        let (moves, history_start) = (placement.moves + 1, placement.history_start);
        *placement = Placement { name: name.into(), shard, epoch: revision, job, moves, history_start, is_lost: false };
        self.layout = revision;
        placement
    }
}
