//! Editions: the versions of the rules that a cluster uses.
//!
//! A write never changes its meaning. A new rule is a new variant of `Write`, or of a type inside it, and
//! `Write::needs` names the edition that allows it. Only a rule that affects all writes checks the edition when it is
//! applied (`frozen_rules`). A cluster uses one edition, which `Write::RaiseEdition` raises; docs/design/developing.md describes
//! how to add a rule.

use crate::{
    APPLICATION_ID, Alteration, Constraint, Definition, MapChange, RestoreStep, ScriptStep, ShardStep, Table,
    TableOption, Write, hidden_parts,
};

/// The edition of release 0.8.
pub const EIGHTH_EDITION: u32 = 8;

/// The edition of the last release. Peers must know it, and a leader raises older data to it, so only apply meets the
/// editions before it.
pub const OLDEST_EDITION: u32 = 7;

/// The newest edition that this release knows.
pub const NEWEST_EDITION: u32 = if cfg!(feature = "next-edition") { 9 } else { 8 };

/// What an edition after the oldest brings, for people.
pub fn brought_by(edition: u32) -> &'static [&'static str] {
    match edition {
        EIGHTH_EDITION => &[
            "a user sees the past of a table only from the moment of the grant",
            "foreign keys that were suspended check new writes and run their actions, whatever orphans exist",
            "in new tables, untyped ids that are integers sort as numbers",
            "ddb undo --on-conflict skip neither loses nor doubles a row whose id was changed",
            "PRAGMA application_id is stored",
            "a purge ends the rights in its database",
            "checks, indexes and generated columns take COLLATE, and new ones write floats as queries do",
            "sqlite_sequence lists a table whose counter is 0",
            "a restore can drop what the backup lacks: ddb restore --replace --drop-others",
            "a write is refused unless a majority has the disk space for the pages that it changes",
            "a driver's request can be repeated after the loss of a node: ddb proxy",
            "a cluster holds 10,000 databases, which can be copied and can expire, and rights take patterns of them",
            "a cluster can have both shards and named databases: ddb database move",
        ],
        _ => &[],
    }
}

impl TableOption {
    /// The edition in which it may be stored. Only what is newer than the oldest edition is listed.
    fn needs(&self) -> u32 {
        match self {
            TableOption::NumericIds | TableOption::SqliteFloatText | TableOption::SequenceRow => EIGHTH_EDITION,
            TableOption::Check(check) if check.expression.has_collate() => EIGHTH_EDITION,
            TableOption::Generated(generated) if generated.expression.has_collate() => EIGHTH_EDITION,
            TableOption::IndexExpression(_, index) if index.needs_eighth_edition() => EIGHTH_EDITION,
            _ => OLDEST_EDITION,
        }
    }
}

impl Table {
    /// The edition that a release has to know to read it.
    pub fn needs(&self) -> u32 {
        let by_name = if self.name == APPLICATION_ID { EIGHTH_EDITION } else { OLDEST_EDITION };
        self.options().iter().map(TableOption::needs).fold(by_name, u32::max)
    }
}

impl Write {
    /// The edition in which it may be proposed. Only what is newer than the oldest edition is listed.
    pub fn needs(&self) -> u32 {
        match self {
            Write::RaiseEdition { to } => OLDEST_EDITION.max(*to),
            Write::Script(script) | Write::TakeNext { script, .. } | Write::CheckedScript { script, .. } => {
                let own = if self.claimed_attempt().is_some() { EIGHTH_EDITION } else { OLDEST_EDITION };
                script.writes().map(Write::needs).fold(own, u32::max)
            }
            Write::FenceAttempt(_) => EIGHTH_EDITION,
            Write::Access(step) if step.needs_eighth_edition() => EIGHTH_EDITION,
            Write::Restore(RestoreStep::ShowAll { access, .. })
                if access.all_rights().any(crate::Right::needs_eighth_edition) =>
            {
                EIGHTH_EDITION
            }
            Write::Database(step) if step.needs_eighth_edition() => EIGHTH_EDITION,
            Write::Continue { write, .. } => write.needs(),
            Write::Define(Definition::CreateTable { changes, .. })
                if changes.contains(&Alteration::Constrain(Constraint::NumericIds)) =>
            {
                EIGHTH_EDITION
            }
            Write::Step(ScriptStep::ListSequence { .. }) => EIGHTH_EDITION,
            Write::Define(Definition::AlterTable { changes, .. })
                if changes
                    .iter()
                    .any(|change| matches!(change, Alteration::Constrain(own) if own.needs_eighth_edition())) =>
            {
                EIGHTH_EDITION
            }
            Write::Restore(RestoreStep::TableWithOptions(table, _))
                if hidden_parts(&table.name).is_some_and(|(_, name)| name == APPLICATION_ID) =>
            {
                EIGHTH_EDITION
            }
            Write::Restore(RestoreStep::TableWithOptions(_, options)) => {
                options.iter().map(TableOption::needs).fold(OLDEST_EDITION, u32::max)
            }
            Write::Step(ScriptStep::AllowMissingParents) => EIGHTH_EDITION,
            Write::Define(Definition::CreateView { name, .. }) if name == APPLICATION_ID => EIGHTH_EDITION,
            Write::Restore(RestoreStep::ShowAlone { .. })
            | Write::Shard(ShardStep::AdoptWithDatabases(..) | ShardStep::CopyDatabase(_))
            | Write::Shard(ShardStep::Change(
                MapChange::CommitRestore { .. } | MapChange::MoveDatabase(..) | MapChange::RejoinWithDatabases(..),
            )) => EIGHTH_EDITION,
            #[cfg(feature = "next-edition")]
            Write::Truncate { .. } => NEWEST_EDITION,
            _ => OLDEST_EDITION,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Choice, RowKey, Script};

    #[test]
    fn nested_writes_raise_the_required_edition() {
        let newer = Write::RaiseEdition { to: 9 };
        let script = |steps, choices| Script { revision: 1, seen: vec![], steps, choices, answer: None };
        let choice = Choice { table: "t".into(), row: RowKey(vec![1]), steps: vec![newer.clone()], answer: None };
        assert_eq!(script(vec![newer.clone()], vec![]).into_write(vec![]).needs(), 9);
        assert_eq!(script(vec![], vec![choice]).into_write(vec![]).needs(), 9);
        assert_eq!(Write::Continue { command: 1, write: Box::new(newer) }.needs(), 9);
    }
}
