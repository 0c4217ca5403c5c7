//! The rules of apply that differ between editions.
//!
//! A crashed node's log, a lagging replica and an archive replay old entries, and each must have the result that it had
//! under its own release. So these rules never change and never go. Each is a method of the edition, and this is the only
//! file that names an edition before `OLDEST_EDITION`.

use super::edition::{EIGHTH_EDITION, NEWEST_EDITION};

/// The edition with which a write is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Edition(pub u32);

impl Default for Edition {
    fn default() -> Edition {
        Edition::INITIAL
    }
}

impl Edition {
    /// That of data which records none: a new store, or one of release 0.1.
    pub const INITIAL: Edition = Edition(1);

    /// The newest that this release knows.
    pub const NEWEST: Edition = Edition(NEWEST_EDITION);
}

/// Time, refusals and ids.
impl Edition {
    /// The time of a write is the leader's. Before, each node stamped its own writes, and the latest stamp counted.
    pub fn uses_leader_clock(self) -> bool {
        self.0 >= 2
    }

    /// `now` and `+30m` are times. Before, they were refused like any other text.
    pub fn reads_relative_times(self) -> bool {
        self.0 >= 2
    }

    /// Refusals are stored as facts. Before, their text was stored, in the wordings that are marked `was`.
    pub fn stores_refusals_as_facts(self) -> bool {
        self.0 >= 2
    }

    /// The highest deleted integer id is stored, so that no generated id repeats it. Before, none were generated.
    pub fn stores_deleted_ids(self) -> bool {
        self.0 >= 2
    }

    /// A generated id ignores the rows that its batch has deleted. Before, they counted, which `reset-ids` cannot allow.
    pub fn generates_ids_from_live_rows(self) -> bool {
        self.0 >= 5
    }
}

/// Rows, indexes and schemas.
impl Edition {
    /// An index takes values of any length. Before, a long one was refused, even if an update left it unchanged.
    pub fn indexes_long_values(self) -> bool {
        self.0 >= 3
    }

    /// Foreign keys are checked. Before, there were none, and no record of a table's children.
    pub fn enforces_foreign_keys(self) -> bool {
        self.0 >= 3
    }

    /// An enforced key may have orphans, and a write is refused only for those that it adds. Before, a key with orphans was
    /// suspended, and the removal of a parent table was refused for any orphan.
    pub fn tolerates_old_orphans(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// An import that replaces large rows takes only the first ones. Before, it took all, and could end the history.
    pub fn cuts_large_imports(self) -> bool {
        self.0 >= 3
    }

    /// A restore takes rows above the size limit, which added columns can cause. Before, it refused them.
    pub fn restores_oversized_rows(self) -> bool {
        self.0 >= 3
    }

    /// A change of types can also change the expiry. Before, the new expiry was dropped.
    pub fn changes_ttl_with_types(self) -> bool {
        self.0 >= 3
    }

    /// A table at the limit of 32 indexes gets a higher one. Before, the index was refused.
    pub fn raises_index_limit(self) -> bool {
        self.0 >= 4
    }

    /// A step that changes types ends after a number of bytes of index entries. Before, only its rows counted.
    pub fn limits_retype_entries(self) -> bool {
        self.0 >= 5
    }

    /// A command's `t` and `f` are stored as such in an application's boolean. Before, they were refused.
    pub fn stores_boolean_letters(self) -> bool {
        self.0 >= 6
    }

    /// Increments of an application's decimals are exact. Before, they were added as floats.
    pub fn adds_decimals_exactly(self) -> bool {
        self.0 >= 6
    }

    /// A table that gets its first expression turns floats into the texts of queries. Before, it took the shortest.
    pub fn writes_floats_as_sqlite(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// A whole restore refuses or drops the tables that its backup lacks. Before, they stayed.
    pub fn restores_without_other_tables(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// The pages that a checkpoint copies count against the budget, and an index build can be refused for it. Before,
    /// only keys and values counted.
    pub fn charges_copied_pages(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }
}

/// The history. The checksum and the digest cover its records, so their bytes are results too.
impl Edition {
    /// Changes are recorded. Before, there was no history.
    pub fn keeps_history(self) -> bool {
        self.0 >= 2
    }

    /// The history records its gaps in time. Before, a time was looked up in the records alone.
    pub fn keeps_timeline(self) -> bool {
        self.0 >= 3
    }

    /// A later batch of a command has a record even without changes. Before, it had none.
    pub fn records_empty_batches(self) -> bool {
        self.0 >= 3
    }

    /// A drop records who could read the table. Before, a later right to its name also opened its changes.
    pub fn records_readers(self) -> bool {
        self.0 >= 3
    }

    /// Of several changes of a table in one write, the schema before the first is kept. Before, it was that of the last.
    pub fn keeps_first_schema(self) -> bool {
        self.0 >= 3
    }

    /// A large record is stored in parts. Before, one above 12 MiB made the history begin anew.
    pub fn splits_records(self) -> bool {
        self.0 >= 3
    }

    /// A dropped table is retained for an undo. Before, its rows were deleted at once.
    pub fn retains_dropped_tables(self) -> bool {
        self.0 >= 4
    }

    /// The parts of a record fit a chunk of the file. Before, they had about 4 MiB.
    pub fn fits_parts_into_chunks(self) -> bool {
        self.0 >= 7
    }

    /// Changes of views are recorded, for the undo of a migration. Before, they left no trace.
    pub fn records_views(self) -> bool {
        self.0 >= 7
    }

    /// So are the steps that build an index or check rows.
    pub fn records_build_steps(self) -> bool {
        self.0 >= 7
    }
}

/// Users and tokens.
impl Edition {
    /// Each user has separate idempotency keys. Before, all shared them.
    pub fn separates_idempotency_keys(self) -> bool {
        self.0 >= 3
    }

    /// The revision that created a user is stored. Before, a user could read the past of an earlier one of that name.
    pub fn records_user_creation(self) -> bool {
        self.0 >= 3
    }

    /// A chain of roles that is too long is refused, and a token reaches the end of the longest. Before, such a chain was
    /// accepted, and the token's own `as:` counted as a link.
    pub fn limits_role_chains(self) -> bool {
        self.0 >= 3
    }

    /// A dropped user's `as:` is taken from tokens. Before, it gave them the rights of the next user of that name.
    pub fn drops_roles_from_tokens(self) -> bool {
        self.0 >= 3
    }

    /// The secret of another token is refused. Before, the new token replaced that one.
    pub fn refuses_used_secrets(self) -> bool {
        self.0 >= 3
    }

    /// An expired token makes room for a new one. Before, it counted towards the limit.
    pub fn evicts_expired_tokens(self) -> bool {
        self.0 >= 3
    }

    /// A token with `admin` acts on the account of its own user. Before, it needed `as:` for that.
    pub fn admin_token_owns_account(self) -> bool {
        self.0 >= 4
    }

    /// The revision of each grant is stored, where the user's past begins. Before, a right opened the whole history.
    pub fn records_grants(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// In an exact column without a type, `a!=9` takes every value that `a=9` does not. Before, it also spared the text `9.0`.
    pub fn negates_untyped_equality(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// The history links the deletion and the insertion that change the id of a row.
    pub fn records_key_changes(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// Each database has a record of its own. Before, one record listed all.
    pub fn stores_databases_apart(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// The log index of the last purge is stored, up to which the nodes then remove their logs.
    pub fn purge_erases_log(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// A cluster can have both shards and named databases.
    pub fn has_databases_on_shards(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// The disk cost of a removed database does not count against the windows of `default`, so that this replays alone.
    pub fn retires_disk_cost(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }

    /// The most databases of a cluster.
    pub fn max_databases(self) -> usize {
        if self.0 >= EIGHTH_EDITION { crate::MAX_DATABASES } else { 100 }
    }

    /// The most users of a cluster.
    pub fn max_users(self) -> usize {
        if self.0 >= EIGHTH_EDITION { crate::MAX_USERS } else { 10_000 }
    }

    /// The most tokens of a user, without logins.
    pub fn max_tokens(self) -> usize {
        if self.0 >= EIGHTH_EDITION { crate::MAX_TOKENS } else { 1_000 }
    }

    /// The purge of a database ends the rights in it. Before, they opened the next one of that name.
    pub fn purge_ends_rights(self) -> bool {
        self.0 >= EIGHTH_EDITION
    }
}

/// Replicas and shards.
impl Edition {
    /// Replicas may differ, because release 0.2 could lose writes. They are compared before the edition is raised.
    pub fn may_have_lost_writes(self) -> bool {
        self.0 == 2
    }

    /// The store has a running checksum, and a minority that differs is quarantined. Before, it may be the side that has
    /// all writes.
    pub fn keeps_checksum(self) -> bool {
        self.0 >= 3
    }

    /// Each version of the shard catalog has an id. Before, an older copy of main went unnoticed.
    pub fn assigns_catalog_ids(self) -> bool {
        self.0 >= 4
    }

    /// A recovered shard's map goes back to the revision of its last move. Before, it kept its revision.
    pub fn rewinds_recovered_map(self) -> bool {
        self.0 >= 4
    }
}
