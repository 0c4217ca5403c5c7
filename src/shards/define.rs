//! Creates, alters, renames and drops hashed tables, in all their shards or in none.
//!
//! The node that has the request tries the change on its own copy of the schema. Main then copies the stored answers
//! of names that change their shards, closes the table in all shards, and commits the change in the catalog, from which
//! each shard applies it.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::admin::check_active;
use super::call::Define;
use super::node::Shards;
use ddb_model::{
    Actor, Answer, Applied, Code, DefineAction, Distribution, Effect, Failure, IdempotencyKey, MAIN, MapChange,
    MoveKind, Principal, Reason, Refusal, Requester, SchemaUpdate, Write,
};
use ddb_replication::blocking::read_error;

/// The pause before a change is tried again after another one.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// How long the shards are given to adopt a change before it is answered. Requests wait for those that have not.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(1);

impl Shards {
    /// Changes the schema of the hashed table `name`, in one of its shards; or creates it in `target`, in main.
    #[crate::boxed]
    pub async fn define(
        &self,
        actor: &Actor,
        (name, target): (&str, Option<Distribution>),
        write: Write,
        key: Option<IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        // The catalog carries the steps as bytes, whose edition no later write checks.
        if write.needs() > self.group.local().edition() {
            self.group.await_edition(write.needs(), deadline).await?;
        }
        loop {
            let before = self.required()?;
            let answer = self.try_define(actor, (name, target), &write, key.as_ref(), deadline).await;
            if answer.is_ok() || Instant::now() + RETRY_PAUSE >= deadline || self.refresh(deadline).await.is_err() {
                return answer;
            }
            // Another change has come in between, perhaps this very request through another node.
            let map = &self.required()?.map;
            let is_busy =
                map.move_of(name).is_some_and(|(_, own)| own.kind != MoveKind::Tables && !own.kind.is_restore());
            let was_changed = map.placement(name).epoch != before.map.placement(name).epoch;
            if !(is_busy || was_changed)
                || answer
                    .as_ref()
                    .is_err_and(|failure| failure.fate == ddb_model::WriteOutcome::Unknown && key.is_none())
            {
                return answer;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn try_define(
        &self,
        actor: &Actor,
        (name, target): (&str, Option<Distribution>),
        write: &Write,
        key: Option<&IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        let view = self.read(deadline).await?.seen_by(&Requester { actor: actor.clone(), trial: None })?;
        let stored = view.stored_answers(key.map(|key| key.key.clone())).map_err(read_error(&self.group))?.pop();
        if let Some(((digest, answer), key)) = stored.zip(key) {
            return if digest == key.digest {
                answer
            } else {
                Err(Refusal::from(Reason::KeyReused { key: key.key.clone() }).into())
            };
        }
        let local = self.required()?;
        if target.is_none() && !(local.owns(name) && local.map.distribution(name).is_hashed()) {
            return Err(Refusal::from(Reason::WrongShard { table: name.into() }).into());
        }
        let epoch = view.shard().map_or(0, |local| local.map.placement(name).epoch);
        let mut steps: Vec<Write> = write.script().map_or_else(|| vec![write.clone()], |script| script.steps.clone());
        let is_new = |step: &Write| target.is_some() || step.created_table().is_some();
        steps
            .iter()
            .filter(|step| !is_new(step))
            .try_for_each(|step| step.check_for_hashed(name))
            .map_err(Refusal::from)?;
        let principal = view.access().principal(actor).filter(|_| view.access().is_on());
        let by = principal.as_ref().and_then(Principal::user).map(String::from);
        let (tried, now_ms) = (write.clone(), self.group.leaders_time_ms());
        let effect = self.group.read_blocking(move || view.dry_run_write(&tried, now_ms)).await??.effect;
        steps.iter_mut().for_each(|step| step.fix_time(now_ms));
        let new_name = steps.iter().find_map(Write::renamed_table).map(|(_, to)| to.to_string());
        let (action, steps) = match target {
            Some(target) => (DefineAction::Create(target), steps),
            None if steps.iter().any(|step| matches!(step, Write::DropTable { .. } | Write::PurgeTable { .. })) => {
                (DefineAction::Drop, Vec::new())
            }
            None if steps.iter().any(is_new) => {
                return Err(Refusal::from(Reason::WrongShard { table: name.into() }).into());
            }
            None => match new_name.filter(|to| !to.eq_ignore_ascii_case(name)) {
                Some(to) => (DefineAction::Rename(to), steps),
                None => (DefineAction::Alter, steps),
            },
        };
        match &effect {
            Effect::Created(table) | Effect::Altered(table) => table.check_hashable(),
            Effect::Defined(table, options) => table.clone().with_options(options.clone()).check_hashable(),
            _ => Ok(()),
        }
        .map_err(Refusal::from)?;
        let update = SchemaUpdate { steps, answer: key.map(|key| (key.clone(), effect.clone())), by };
        let update = postcard::to_vec(&update).map_err(|error| Failure::internal(error.to_string()))?.into();
        let revision = self.call(MAIN, &Define { name: name.into(), action, epoch, update }, deadline).await?;
        Ok(Applied { revision, effect })
    }

    /// Makes a change that was tried, in main; returns its revision.
    pub(super) async fn commit_definition(
        &self,
        Define { name, action, epoch, update }: Define,
        deadline: Instant,
    ) -> Result<u64, Failure> {
        let map = &self.read(deadline).await?.shard().cloned().unwrap_or_default().map;
        let mut shards = map.distribution(&name);
        if let DefineAction::Create(target) = action {
            check_active(map, target)?;
            self.check_vacant(map, std::slice::from_ref(&name), deadline).await?;
            shards = target;
        }
        if let DefineAction::Rename(to) = &action {
            self.check_vacant(map, std::slice::from_ref(to), deadline).await?;
            self.move_names(vec![to.clone()], Distribution::default(), deadline).await?;
        }
        self.check_serving(shards, deadline).await?;
        let room =
            if action == DefineAction::Drop { None } else { Some(self.reserve_catalog(update.len(), deadline).await?) };
        let job = self
            .change_map(&Actor::Trusted, MapChange::Define { name: name.clone(), action, epoch, update }, deadline)
            .await?;
        drop(room);
        let late =
            || Failure::new(Code::Timeout, format!("{shards} did not change table \"{name}\" in time")).unknown();
        let revision = self.await_move(job, &name, deadline).await?.ok_or_else(late)?;
        let _ =
            self.publish_to(shards.shards().collect::<Vec<_>>(), deadline.min(Instant::now() + PUBLISH_TIMEOUT)).await;
        Ok(revision)
    }
}
