//! The writes that create, copy, drop and purge databases. With shards, only main applies them.

use serde::{Deserialize, Serialize};

use super::database::{DEFAULT_DATABASE, check_database_name};
use super::database_list::{DEFAULT_DATABASE_ID, DatabaseId, DatabaseList, NamedDatabase, draft_name};
use crate::{Edition, MAIN, Reason, ShardId, excerpt};

/// A change of the list. Without shards it takes no revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DatabaseStep {
    /// Adds an empty database with this name, in main.
    Create(String),
    /// Makes it refuse all requests, and keeps its data. That counts from the given time, if the leader's clock is behind it.
    Drop(String, u64),
    /// Takes that back.
    Undrop(String),
    /// Removes a dropped database with its data, and since edition 8 the rights that name it.
    Purge(String),
    /// The same once its time is over, unless it has been brought back or dropped anew since the leader looked.
    Expire {
        /// The database.
        id: DatabaseId,
        /// When it was dropped.
        dropped_ms: u64,
    },
    /// As `Create`, in any shard. Since edition 8, like all that follow.
    CreateIn {
        /// Its name.
        name: String,
        /// Its shard.
        shard: ShardId,
        /// When it is dropped, if ever.
        expires_ms: Option<u64>,
    },
    /// Drops a database whose time has come, unless that has been ended since the leader looked.
    DropExpired {
        /// The database.
        id: DatabaseId,
        /// When it expires.
        expires_ms: u64,
    },
    /// Adds the empty draft of a copy, if its name is free.
    BeginCopy(DatabaseCopy),
    /// Gives that draft its name, and perhaps a time at which it is dropped.
    FinishCopy(DatabaseCopy, Option<u64>),
    /// Removes the draft with this name, if it still is one.
    AbandonCopy(String),
    /// Adds an empty draft for the backup of a lost database, which is both the name and the source of the copy.
    BeginReplacement(DatabaseCopy),
    /// Puts that draft in the place of the lost database, whose rights stay.
    FinishReplacement(DatabaseCopy),
}

/// A database that is being copied into a draft.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseCopy {
    /// The name of the copy.
    pub name: String,
    /// The database that is copied.
    pub source: String,
    /// The name of the draft.
    pub draft: String,
    /// The shard of the copy.
    pub shard: ShardId,
}

/// What a step depends on besides the list.
#[derive(Clone, Copy)]
pub struct StepContext {
    /// The leader's time.
    pub now_ms: u64,
    /// The edition of `default`.
    pub edition: Edition,
    /// The `first_revision` of a database with the step's `new_name`.
    pub first_revision: u64,
}

impl DatabaseCopy {
    /// A copy whose draft no other has, if `unique` is random.
    pub fn new(name: &str, source: &str, shard: ShardId, unique: &str) -> DatabaseCopy {
        DatabaseCopy { name: name.into(), source: source.into(), draft: draft_name(name, unique), shard }
    }
}

impl DatabaseStep {
    /// The shard in which it adds a store, unless it is refused.
    pub fn creates_in(&self) -> Option<ShardId> {
        match self {
            DatabaseStep::Create(_) => Some(MAIN),
            DatabaseStep::CreateIn { shard, .. } => Some(*shard),
            DatabaseStep::BeginCopy(copy) | DatabaseStep::BeginReplacement(copy) => Some(copy.shard),
            _ => None,
        }
    }

    /// The name that it gives to a new database.
    pub fn new_name(&self) -> Option<&str> {
        match self {
            DatabaseStep::Create(name) | DatabaseStep::CreateIn { name, .. } => Some(name),
            DatabaseStep::FinishCopy(copy, _) => Some(&copy.name),
            _ => None,
        }
    }

    pub(crate) fn needs_eighth_edition(&self) -> bool {
        use DatabaseStep::{Create, Drop, Expire, Purge, Undrop};
        !matches!(self, Create(_) | Drop(..) | Undrop(_) | Purge(_) | Expire { .. })
    }
}

impl DatabaseList {
    /// Applies a step.
    ///
    /// # Errors
    /// It is refused, and nothing has changed.
    pub fn apply(&mut self, step: &DatabaseStep, context: StepContext) -> Result<(), Reason> {
        let StepContext { now_ms, first_revision, .. } = context;
        match step {
            DatabaseStep::Create(name) => self.create(name, MAIN, None, context)?,
            DatabaseStep::CreateIn { name, shard, expires_ms } => self.create(name, *shard, *expires_ms, context)?,
            DatabaseStep::BeginCopy(copy) => {
                self.check_free(&copy.name)?;
                let source =
                    if copy.source == DEFAULT_DATABASE { DEFAULT_DATABASE_ID } else { self.find(&copy.source)?.id };
                self.add_draft(copy, source, context)?;
            }
            DatabaseStep::FinishCopy(copy, expires_ms) => {
                self.check_free(&copy.name)?;
                let (name, expires_ms) = (copy.name.clone(), *expires_ms);
                self.put(NamedDatabase {
                    name,
                    created_ms: now_ms,
                    expires_ms,
                    first_revision,
                    ..self.draft_of(copy)?
                });
            }
            DatabaseStep::BeginReplacement(copy) => self.add_draft(copy, self.find_lost(&copy.name)?.id, context)?,
            DatabaseStep::FinishReplacement(copy) => {
                let draft = self.draft_of(copy)?;
                let NamedDatabase { id, name, created_ms, expires_ms, .. } = self.find_lost(&copy.name)?.clone();
                self.remove(id);
                self.put(NamedDatabase { name, created_ms, expires_ms, ..draft });
            }
            DatabaseStep::AbandonCopy(draft) => {
                if let Some(draft) = self.find(draft).ok().filter(|known| known.is_draft() && !known.is_incoming()) {
                    self.remove(draft.id);
                }
            }
            DatabaseStep::DropExpired { id, expires_ms } => {
                let is_due = |own: &&NamedDatabase| own.dropped_ms.is_none() && own.expires_ms == Some(*expires_ms);
                if let Some(database) = self.get(*id).filter(is_due) {
                    self.put(NamedDatabase { dropped_ms: Some(now_ms.max(*expires_ms)), ..database.clone() });
                }
            }
            DatabaseStep::Drop(name, _) | DatabaseStep::Purge(name) if name == DEFAULT_DATABASE => {
                return Err(Reason::DefaultDatabaseStays {});
            }
            DatabaseStep::Drop(name, majority_ms) => {
                let database = self.find(name)?;
                database.check_not_dropped()?;
                self.put(NamedDatabase { dropped_ms: Some(now_ms.max(*majority_ms)), ..database.clone() });
            }
            DatabaseStep::Undrop(name) if name == DEFAULT_DATABASE => {}
            DatabaseStep::Undrop(name) => {
                self.put(NamedDatabase { dropped_ms: None, expires_ms: None, ..self.find(name)?.clone() });
            }
            DatabaseStep::Purge(name) => {
                let database = self.find(name)?;
                if database.dropped_ms.is_none() {
                    return Err(Reason::DatabaseNotDropped { database: name.clone() });
                }
                self.remove(database.id);
            }
            DatabaseStep::Expire { id, dropped_ms } => {
                if self.get(*id).is_some_and(|database| database.dropped_ms == Some(*dropped_ms)) {
                    self.remove(*id);
                }
            }
        }
        Ok(())
    }

    /// Refuses a name that a new database cannot have.
    ///
    /// # Errors
    /// It is invalid or taken.
    pub fn check_free(&self, name: &str) -> Result<(), Reason> {
        check_database_name(name).map_err(|_| Reason::BadDatabaseName { database: excerpt(name, 80) })?;
        let existing = self.find(name).ok();
        if existing.is_some_and(|database| database.dropped_ms.is_some()) {
            return Err(Reason::DatabaseNameKept { database: name.into() });
        }
        if existing.is_some() || name == DEFAULT_DATABASE {
            return Err(Reason::DatabaseExists { database: name.into() });
        }
        Ok(())
    }

    fn find_lost(&self, name: &str) -> Result<&NamedDatabase, Reason> {
        let database = self.find(name)?;
        database.check_not_dropped()?;
        database.is_lost().then_some(database).ok_or_else(|| Reason::DatabaseExists { database: name.into() })
    }

    fn draft_of(&self, copy: &DatabaseCopy) -> Result<NamedDatabase, Reason> {
        self.find(&copy.draft).cloned().map_err(|_| Reason::DatabasePurged {})
    }

    /// The record of one more database. A lost one that is being replaced does not count.
    fn new_database(&self, name: &str, replaced: usize, context: StepContext) -> Result<NamedDatabase, Reason> {
        let most = context.edition.max_databases();
        if self.len() + 1 >= most + replaced {
            return Err(Reason::TooManyDatabases { most: most as u64 });
        }
        Ok(NamedDatabase::new(self.next_id()?, name.into(), context.now_ms))
    }

    fn create(
        &mut self,
        name: &str,
        shard: ShardId,
        expires_ms: Option<u64>,
        context: StepContext,
    ) -> Result<(), Reason> {
        self.check_free(name)?;
        let first_revision = context.first_revision;
        self.put(NamedDatabase { shard, expires_ms, first_revision, ..self.new_database(name, 0, context)? });
        Ok(())
    }

    fn add_draft(&mut self, copy: &DatabaseCopy, source: DatabaseId, context: StepContext) -> Result<(), Reason> {
        if self.find(&copy.draft).is_err() {
            let draft = self.new_database(&copy.draft, (copy.name == copy.source).into(), context)?;
            debug_assert!(draft.is_draft());
            self.put(NamedDatabase { shard: copy.shard, source: Some(source), ..draft });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::DatabaseStep::{Create, Purge, Undrop};
    use super::*;
    use crate::cluster::database_list::RETENTION_MS;
    use crate::{Failure, MAIN, MAX_DATABASES, Refusal};

    type Step = fn(String) -> DatabaseStep;

    fn at(now_ms: u64) -> StepContext {
        StepContext { now_ms, edition: Edition(crate::EIGHTH_EDITION), first_revision: 0 }
    }

    fn drop_step(name: String) -> DatabaseStep {
        DatabaseStep::Drop(name, 0)
    }

    fn apply(list: &mut DatabaseList, step: Step, name: &str) -> &'static str {
        let before = list.clone();
        let result = list.apply(&step(name.into()), at(7));
        assert!(result.is_ok() || *list == before);
        result.map_or_else(|reason| Failure::from(Refusal::from(reason)).code.as_str(), |_| "ok")
    }

    #[test]
    fn only_a_dropped_database_is_purged_and_its_id_is_never_reused() {
        let mut list = DatabaseList::default();
        let steps: [(Step, _, _); 14] = [
            (Create, "Shop", "bad_name"),
            (Create, "default", "database_exists"),
            (drop_step, "default", "bad_request"),
            (drop_step, "shop", "database_not_found"),
            (Create, "shop", "ok"),
            (Create, "shop", "database_exists"),
            (Purge, "shop", "database_exists"),
            (drop_step, "shop", "ok"),
            (drop_step, "shop", "database_not_found"),
            (Create, "shop", "database_exists"),
            (Undrop, "shop", "ok"),
            (drop_step, "shop", "ok"),
            (Purge, "shop", "ok"),
            (Create, "shop", "ok"),
        ];
        for (number, (step, name, expected)) in steps.into_iter().enumerate() {
            assert_eq!(apply(&mut list, step, name), expected, "step {number}");
        }
        assert_eq!((list.find("shop").map(|shop| shop.id), list.get(1)), (Ok(2), None));
    }

    #[test]
    fn expiry_spares_a_database_that_was_dropped_anew() {
        let mut list = DatabaseList::default();
        apply(&mut list, Create, "shop");
        apply(&mut list, drop_step, "shop");
        assert_eq!(list.expired(6 + RETENTION_MS).count(), 0);
        let (_, late) = list.expired(7 + RETENTION_MS).next().unwrap();

        let mut renewed = list.clone();
        for step in [Undrop("shop".into()), late.clone(), drop_step("shop".into()), late.clone()] {
            renewed.apply(&step, at(8)).unwrap();
        }
        list.apply(&late, at(8)).unwrap();
        assert_eq!((renewed.len(), list.len()), (1, 0));
    }

    #[test]
    fn a_leader_whose_clock_is_behind_does_not_shorten_the_retention() {
        let mut list = DatabaseList::default();
        apply(&mut list, Create, "shop");
        list.apply(&DatabaseStep::Drop("shop".into(), RETENTION_MS), at(7)).unwrap();
        assert_eq!(list.expired(2 * RETENTION_MS - 1).count(), 0);
    }

    #[test]
    #[ignore = "slow"]
    fn the_limit_counts_default_and_dropped_databases() {
        let mut list = DatabaseList::default();
        (1..MAX_DATABASES).for_each(|number| assert_eq!(apply(&mut list, Create, &number.to_string()), "ok"));
        apply(&mut list, drop_step, "1");
        assert_eq!(apply(&mut list, Create, "more"), "too_large");
        apply(&mut list, Purge, "1");
        assert_eq!(apply(&mut list, Create, "more"), "ok");
    }

    #[test]
    fn an_expired_database_is_dropped_unless_an_undrop_has_ended_its_expiry() {
        let mut list = DatabaseList::default();
        list.apply(&DatabaseStep::CreateIn { name: "pr".into(), shard: MAIN, expires_ms: Some(50) }, at(7)).unwrap();
        assert_eq!(list.due_for_drop(49).count(), 0);
        let ((_, step), mut kept) = (list.due_for_drop(50).next().unwrap(), list.clone());
        apply(&mut kept, Undrop, "pr");
        for list in [&mut list, &mut kept] {
            list.apply(&step, at(60)).unwrap();
            assert_eq!(list.due_for_drop(u64::MAX).count(), 0);
        }
        assert_eq!([&list, &kept].map(|list| list.get(1).unwrap().dropped_ms), [Some(60), None]);
        apply(&mut list, Undrop, "pr");
        assert_eq!(list, kept);
    }

    #[test]
    fn a_copy_takes_its_name_only_at_its_end() {
        let mut list = DatabaseList::default();
        let [first, second] = ["1", "2"].map(|unique| DatabaseCopy::new("c", "default", MAIN, unique));
        for copy in [&first, &second] {
            list.apply(&DatabaseStep::BeginCopy(copy.clone()), at(7)).unwrap();
        }
        assert_eq!((list.matching("%").count(), list.drafts().count()), (0, 2));
        assert_eq!(list.apply(&DatabaseStep::FinishCopy(second.clone(), None), at(8)), Ok(()));
        let late = list.apply(&DatabaseStep::FinishCopy(first.clone(), None), at(9));
        assert_eq!(late, Err(Reason::DatabaseExists { database: "c".into() }));
        for name in [first.draft, second.draft, "c".into()] {
            apply(&mut list, DatabaseStep::AbandonCopy, &name);
        }
        assert_eq!((list.len(), list.matching("c").count()), (1, 1));
    }

    #[test]
    fn edition_7_keeps_its_limit() {
        let mut list = DatabaseList::default();
        let create =
            |number: u32| list.apply(&Create(number.to_string()), StepContext { edition: Edition(7), ..at(7) }).err();
        assert_eq!(
            (1..).map(create).enumerate().find_map(|(made, why)| Some((made, why?))),
            Some((99, Reason::TooManyDatabases { most: 100 }))
        );
    }
}
