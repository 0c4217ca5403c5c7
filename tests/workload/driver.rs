//! The steps of a workload, and the laws about writes: acknowledged ones last (L2), refused and repeated ones change
//! nothing (L3).

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::future::try_join_all;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::attempts::REPEATED_REQUEST;
use super::create_table::create_table;
use super::generator::{GENERATED_IDS, Generator, KINDS, Kind, Operation, RENAME_TABLE, Scope};
use super::history::Command;
use super::open_transaction::{OPEN_TRANSACTION, QUEUED_TRANSACTIONS};
use super::orphans::OLD_ORPHANS;
use super::table::{EXPIRED, TableState};
use super::undo_migration::UNDO_OF_MIGRATION;
use super::undrop::Removal;
use super::{Checked, Release, Request, Response, Transport, oracle};

/// How many of a table's last requests a failure shows.
const SHOWN_REQUESTS: usize = 8;
/// After this many steps, every kind of operation must have taken effect.
const MAX_STEPS: u64 = 3_000;

/// The kinds that a hashed table refuses, as they need several shard keys or the rows of all shards.
const NOT_FOR_HASHED: [&str; 24] = [
    "transaction by key",
    "transaction",
    "take rows",
    "replace table",
    "change type",
    "SQL by index",
    "SQL by scan",
    "SQL transaction",
    "SQL queue",
    "SQL migration",
    "SQL table rebuild",
    "change type and expiry",
    "foreign key",
    "check",
    "column of edition 3",
    "view",
    "SQL with shell arguments",
    "import by key",
    "raise last id",
    "triggers",
    "generated column",
    "temporary table",
    "CREATE TABLE AS",
    "key with ON CONFLICT",
];
/// Those of which it refuses unique indexes, and limits.
const PARTLY_FOR_HASHED: [&str; 2] = ["create index", "increment"];

/// The kinds that take a revision of `default`, whichever database they are sent to.
const ONLY_IN_DEFAULT: [&str; 2] = ["user", "token rotation"];

#[derive(Clone, Copy)]
pub(crate) struct Options {
    pub(crate) seed: u64,
    /// The beginning of its tables' names and of its idempotency keys.
    pub(crate) prefix: &'static str,
    pub(crate) release: Release,
    /// Whether it has the cluster to itself, with faults only between steps. Then it also restores all tables and trims
    /// the history, and nothing else may shorten that.
    pub(crate) is_exclusive: bool,
    /// Whether its tables are hashed over shards 0 to 2.
    pub(crate) is_hashed: bool,
    /// Whether it runs in a named database.
    pub(crate) is_named: bool,
}

impl Options {
    /// Beside other clients and faults.
    pub(crate) fn shared(seed: u64, prefix: &'static str, release: Release) -> Options {
        Options { seed, prefix, release, is_exclusive: false, is_hashed: false, is_named: false }
    }
}

/// What is known about the table with one name.
#[derive(Default)]
pub(super) struct Slot {
    pub(super) name: String,
    /// Its state after each step since it was created or replaced; empty if it does not exist.
    pub(super) states: Vec<TableState>,
    /// Acknowledged requests, with their keys.
    pub(super) acknowledged: Vec<Request>,
    pub(super) commands: Vec<Command>,
    pub(super) backup: Option<(Bytes, TableState)>,
    pub(super) trace: Vec<String>,
}

pub(crate) struct Workload<T> {
    pub(super) transport: T,
    pub(super) options: Options,
    pub(super) rng: StdRng,
    pub(super) slots: [Slot; 3],
    /// The slot of the current step.
    pub(super) current: usize,
    serial: u64,
    pub(crate) steps: u64,
    /// How often each kind of operation or check took effect.
    pub(crate) counts: BTreeMap<&'static str, u64>,
}

impl<T: Transport> Workload<T> {
    pub(crate) fn new(transport: T, options: Options) -> Workload<T> {
        let slots = [0, 1, 2].map(|slot| Slot { name: format!("{}_{slot}", options.prefix), ..Slot::default() });
        let rng = StdRng::seed_from_u64(options.seed << 32 | u64::from(crc32fast::hash(options.prefix.as_bytes())));
        Workload { transport, options, rng, slots, current: 0, serial: 2, steps: 0, counts: BTreeMap::new() }
    }

    /// Runs one step. An error has the seed and the last requests to the table.
    pub(crate) async fn step(&mut self) -> Checked {
        self.steps += 1;
        // Few tables at first, so that a short run does more than create them.
        let used = self.slots.len().min(1 + self.steps as usize / 10);
        self.current = (self.options.seed as usize + self.rng.random_range(0..used)) % self.slots.len();
        self.act().await.map_err(|error| self.report(&error))
    }

    /// Whether every kind of operation has taken effect; an error if that takes too many steps.
    pub(crate) fn is_complete(&self) -> Checked<bool> {
        match self.missing_kind() {
            Some(kind) if self.steps > MAX_STEPS => Err(self.report(&format!("\"{kind}\" never took effect"))),
            missing => Ok(missing.is_none()),
        }
    }

    /// Requires that every node has the tables as they were last read.
    pub(crate) async fn check_nodes(&mut self) -> Checked {
        for slot in 0..self.slots.len() {
            self.current = slot;
            let Slot { name, states, .. } = &self.slots[slot];
            let check = async |node| {
                let found = TableState::read(&self.transport, node, name).await?;
                if let Some(state) = found.as_ref().filter(|_| self.can_match()) {
                    state.check_words(&self.transport, node).await?;
                }
                TableState::require_same(&format!("L2, through node {node}"), states.last(), found.as_ref())
            };
            try_join_all((1..=self.transport.nodes()).map(check)).await.map_err(|error| self.report(&error))?;
        }
        Ok(())
    }

    /// Moves the table of the last step to these shards. It has to arrive as it was, and its history begins there.
    pub(crate) async fn move_table(&mut self, shards: &[u64]) -> Checked {
        let Some(before) = self.slot().states.last().cloned() else { return Ok(()) };
        let body = serde_json::json!({"tables": [self.slot().name], "shards": shards});
        let (node, request) = (self.node(), Request::new("POST", "/v1/move?yes=true&timeout=700ms").json(body));
        while let response = self.transport.retry(node, &request).await?
            && response.status != 200
        {
            // An earlier step may have left a replacement of the table unfinished.
            if response.code() == "change_in_progress" {
                return Ok(());
            }
            if !response.is_ok() {
                return Err(self.report(&format!("{request}: {response}")));
            }
        }
        self.slot().states.clear();
        self.slot().commands.clear();
        let after = self.observe(0).await.map_err(|error| self.report(&error))?;
        TableState::require_same("L2, after a move", Some(&before), after.as_ref()).map_err(|error| self.report(&error))
    }

    fn can_match(&self) -> bool {
        !self.options.is_hashed
    }

    fn can_undo_migrations(&self) -> bool {
        !self.options.is_hashed
    }

    fn can_keep_orphans(&self) -> bool {
        self.options.release == Release::Current && !self.options.is_hashed
    }

    fn kinds(&self) -> impl Iterator<Item = Kind> + use<T> {
        let Options { release, is_named, .. } = self.options;
        KINDS
            .into_iter()
            .filter(move |(name, since, ..)| *since <= release && !(is_named && ONLY_IN_DEFAULT.contains(name)))
    }

    fn missing_kind(&self) -> Option<&'static str> {
        let mut names: Vec<&str> = self.kinds().map(|(name, ..)| name).collect();
        names.retain(|name| !(self.options.is_hashed && NOT_FOR_HASHED.contains(name)));
        names.extend(["refusal", "repetition", "concurrent writes", "index check"]);
        names.extend(["undo", "restore", "read of the past", "feed"]);
        names.extend(Removal::ALL.into_iter().filter(|way| way.suits(self.options)).map(Removal::name));
        names.push(OPEN_TRANSACTION);
        names.extend((!self.options.is_hashed).then_some(QUEUED_TRANSACTIONS));
        names.extend(self.can_undo_migrations().then_some(UNDO_OF_MIGRATION));
        names.extend(self.can_keep_orphans().then_some(OLD_ORPHANS));
        names.extend((self.options.release == Release::Current).then_some(REPEATED_REQUEST));
        if self.options.is_exclusive {
            names.extend(["full restore", "trimmed history"]);
        }
        names.into_iter().find(|name| !self.counts.contains_key(name))
    }

    fn report(&self, error: &str) -> String {
        let Slot { name, trace, .. } = &self.slots[self.current];
        let last = trace[trace.len().saturating_sub(SHOWN_REQUESTS)..].join("\n  ");
        format!("{error}\nseed {}, step {}; the last requests to {name}:\n  {last}", self.options.seed, self.steps)
    }

    async fn act(&mut self) -> Checked {
        let Some(before) = self.slot().states.last().cloned() else {
            let operation = create_table(&self.slots[self.current].name, self.current, self.options);
            return self.write("create table", Scope::Table, operation).await;
        };
        let is_exclusive = self.options.is_exclusive;
        let choice = self.rng.random_range(0..100);
        // These end the history, so they come once, and not at the start.
        let is_due = |kind| is_exclusive && self.steps > 60 && !self.counts.contains_key(kind);
        match choice {
            _ if self.can_undo_migrations() && self.steps % 40 == 25 => self.undo_migration().await,
            _ if self.can_keep_orphans() && self.steps % 40 == 10 => self.write_beside_orphans().await,
            _ if self.options.release == Release::Current && self.steps % 20 == 17 => self.repeat_request().await,
            _ if !self.options.is_hashed && self.steps % 40 == 32 => self.run_queued_transactions(before).await,
            0..8 => self.write_concurrently(&before).await,
            8..13 => self.repeat(&before).await,
            13..17 => {
                let (node, Some(index)) = (self.node(), before.indexes().choose(&mut self.rng)) else { return Ok(()) };
                self.count("index check");
                before.check_index(&self.transport, node, index).await
            }
            17..25 => self.undo(&before, 3).await,
            25..29 => self.back_up_or_restore(&before).await,
            29..32 if is_due("full restore") => self.restore_all().await,
            32..35 if is_due("trimmed history") => self.trim_history().await,
            35..39 => self.remove_and_undo(&before).await,
            39..45 => self.run_open_transaction(before).await,
            _ => {
                // Those that have not taken effect yet are more likely, above all late in a run, which waits for them.
                let weight = if self.steps > 100 { 20 } else { 2 };
                let is_refused = |name| self.options.is_hashed && NOT_FOR_HASHED.contains(&name);
                let missing =
                    || self.kinds().filter(|(name, ..)| !self.counts.contains_key(name) && !is_refused(*name));
                let kinds: Vec<Kind> = self.kinds().chain((0..weight).flat_map(|_| missing())).collect();
                let mut kind = *kinds.choose(&mut self.rng).unwrap();
                // A run would otherwise wait long for an index to drop.
                if self.steps > 100 && kind.0 == "drop index" && before.droppable_indexes().next().is_none() {
                    kind = self.kinds().find(|(name, ..)| *name == "create index").unwrap();
                }
                let operation = self.generate(kind, &before);
                self.write(kind.0, kind.2, operation).await
            }
        }
    }

    pub(super) fn slot(&mut self) -> &mut Slot {
        &mut self.slots[self.current]
    }

    pub(super) fn node(&mut self) -> u64 {
        self.rng.random_range(1..=self.transport.nodes())
    }

    pub(super) fn count(&mut self, kind: &'static str) {
        *self.counts.entry(kind).or_default() += 1;
    }

    fn generate(&mut self, (.., generate): Kind, table: &TableState) -> Operation {
        generate(&mut self.generator(table))
    }

    pub(super) fn generator<'a>(&'a mut self, table: &'a TableState) -> Generator<'a> {
        self.serial += 1;
        Generator { rng: &mut self.rng, table, serial: self.serial }
    }

    /// Goes on with a new table, because a write to this one may still take effect.
    pub(super) fn abandon_table(&mut self) {
        *self.slot() = Slot { name: format!("{}_{}", self.options.prefix, self.serial), ..Slot::default() };
    }

    /// Sends requests at the same time, each under a new key.
    ///
    /// `None` if one was refused after an attempt with an unknown outcome. A refusal before the log is not stored under
    /// the key, so that attempt may still take effect at any time. The workload then goes on with a new table.
    pub(super) async fn send_all(&mut self, requests: Vec<Request>) -> Checked<Option<Vec<Response>>> {
        let mut keyed = Vec::new();
        for request in requests {
            self.serial += 1;
            keyed.push((
                self.node(),
                request.header("idempotency-key", format!("{}-{}", self.options.prefix, self.serial)),
            ));
        }
        let responses = try_join_all(keyed.iter().map(|(node, request)| self.transport.retry(*node, request))).await?;
        for ((_, request), response) in keyed.into_iter().zip(&responses) {
            self.slot().trace.push(format!("{request}\n      {response:.120}", response = response.to_string()));
            if response.is_ok() {
                self.slot().acknowledged.push(request);
            } else if response.status == 401 && request.headers.iter().any(|(name, _)| *name == "authorization") {
                // A concurrent request creates or revokes its token.
            } else if !matches!(response.status, 400 | 404 | 409 | 410 | 412 | 422) || response.code() == "bad_json" {
                return Err(format!("an unexpected answer: {response}"));
            }
        }
        if responses.iter().any(|response| response.was_retried && !response.is_ok() && !response.is_settled()) {
            self.abandon_table();
            return Ok(None);
        }
        Ok(Some(responses))
    }

    /// As `send_all`, for one request.
    pub(super) async fn send(&mut self, request: Request) -> Checked<Option<Response>> {
        Ok(self.send_all(vec![request]).await?.and_then(|mut responses| responses.pop()))
    }

    /// Reads the table after a write with this revision, and checks its history.
    pub(super) async fn observe(&mut self, revision: u64) -> Checked<Option<TableState>> {
        let node = self.node();
        let Some(state) = TableState::read(&self.transport, node, &self.slots[self.current].name).await? else {
            return Ok(None);
        };
        if state.revision < revision {
            return Err(format!("L2: revision {revision} was acknowledged, and a read has {}", state.revision));
        }
        self.check_history(&state).await?;
        if self.can_match() && (self.slot().states.is_empty() || self.steps.is_multiple_of(3)) {
            state.check_words(&self.transport, node).await?;
        }
        self.slot().states.push(state.clone());
        Ok(Some(state))
    }

    async fn write(&mut self, kind: &'static str, scope: Scope, operation: Operation) -> Checked {
        let (before, mut revision) = (self.slot().states.last().cloned(), 0);
        for request in operation.requests {
            let is_bulk_change = request.path.contains("/rows?filter=") && !request.path.contains("limit=");
            let has_batches = is_bulk_change || kind.starts_with("import") || request.path.ends_with("/import");
            let Some(response) = self.send(request).await? else { return Ok(()) };
            if !response.is_ok() {
                if self.options.is_hashed
                    && response.code() == "cross_shard"
                    && !NOT_FOR_HASHED.contains(&kind)
                    && !PARTLY_FOR_HASHED.contains(&kind)
                {
                    return Err(format!("a hashed table must take \"{kind}\": {response}"));
                }
                self.count("refusal");
                let after = self.observe(0).await?;
                // These say so if they stopped between two batches.
                let is_partial = has_batches && !response.is_not_applied();
                if is_partial && response.to_string().contains("nothing was written") {
                    return Err(format!("L3: the message denies what was written: {response}"));
                }
                return if is_partial {
                    Ok(())
                } else {
                    TableState::require_same("L3", before.as_ref(), after.as_ref())
                };
            }
            revision = response.revision();
        }
        self.count(kind);
        if scope == Scope::Table {
            self.forget_table();
        }
        // Their table is still there, but its states are forgotten.
        if kind == RENAME_TABLE {
            self.slot().commands.clear();
        }
        let is_ordered = before.as_ref().is_none_or(|table| scope.is_ordered_with(table, revision));
        let after = self.observe(if is_ordered { revision } else { 0 }).await?;
        if after.is_none() != (kind == "drop table") {
            return Err(format!(
                "L2: the table {} after \"{kind}\"",
                if after.is_none() { "is gone" } else { "exists" }
            ));
        }
        let Some((before, after)) = before.zip(after) else { return Ok(()) };
        let ttl = operation.ttl.as_ref().unwrap_or(&before.schema["ttl"]);
        if after.schema["ttl"] != *ttl && after.schema["type_change"]["state"] != "failed" {
            return Err(format!("L2: rows expire by {}, not by {ttl}", after.schema["ttl"]));
        }
        // It is unknown whether the write met such rows.
        if before.has_expired_rows() {
            return Ok(());
        }
        oracle::check(&before, &operation.sql, &after)?;
        if scope == Scope::Rows && !operation.sql.contains(EXPIRED) {
            self.slot().commands.extend(Command::new(revision, before, &after));
            // Only an undo that follows at once is sure to succeed.
            if self.rng.random_ratio(1, 5) {
                return self.undo(&after, 1).await;
            }
        }
        Ok(())
    }

    /// Sends several writes at once, which then conflict and share log entries.
    async fn write_concurrently(&mut self, before: &TableState) -> Checked {
        let contests_ids = self.rng.random_ratio(1, 3);
        let mut requests = Vec::new();
        let mut scopes = Vec::new();
        for _ in 0..self.rng.random_range(2..=5) {
            let kind = self.kinds().filter(|(_, _, scope, _)| *scope != Scope::Table).choose(&mut self.rng).unwrap();
            let kind @ (_, _, scope, _) = if contests_ids { GENERATED_IDS } else { kind };
            requests.extend(self.generate(kind, before).requests);
            scopes.resize(requests.len(), scope);
        }
        let Some(responses) = self.send_all(requests).await? else { return Ok(()) };
        self.count("concurrent writes");
        let revisions = scopes.into_iter().zip(responses.iter().map(Response::revision));
        let revisions = revisions.filter(|(scope, revision)| scope.is_ordered_with(before, *revision));
        let revisions = revisions.map(|(_, revision)| revision);
        let after = self.observe(revisions.max().unwrap_or(0)).await?;
        after.map(drop).ok_or_else(|| "L2: the table is gone".into())
    }

    /// Sends a recent acknowledged request again under its key.
    async fn repeat(&mut self, before: &TableState) -> Checked {
        let (node, recent) = (self.node(), self.slots[self.current].acknowledged.iter().rev().take(5));
        let Some(request) = recent.choose(&mut self.rng).cloned() else { return Ok(()) };
        let response = self.transport.retry(node, &request).await?;
        self.slot().trace.push(format!("again: {request}\n      {response}"));
        self.count("repetition");
        // Its token may have been revoked, and rights are checked before the key. So is a move, which asks for a retry.
        let is_final = response.status != 401 && response.json["error"]["retryable"] != true;
        if response.is_not_applied() && is_final || response.is_settled() {
            return Err(format!("L3: the repetition of an acknowledged write denies its effect: {response}"));
        }
        TableState::require_same("L3, after a repetition", Some(before), self.observe(0).await?.as_ref())
    }
}

impl Scope {
    /// Whether a read of `table` has to reach the revision of such a write. Some kinds write to a table of their own,
    /// which may be in another shard.
    fn is_ordered_with(self, table: &TableState, revision: u64) -> bool {
        self != Scope::Cluster || table.shares_shard_with(revision)
    }
}
