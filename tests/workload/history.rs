//! The laws about earlier states: backups (L4), reads of the past and feeds (L5), undo (L6).

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use ddb_backup::Reader;
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::table::{Cells, Rows, TableState, list, require_equal, rows_of, text, unexpired};
use super::transport::{PATIENCE, RETRY_PAUSE};
use super::{Checked, Request, Response, Transport, Workload};

/// An acknowledged change of rows, which can be undone.
#[derive(Clone)]
pub(super) struct Command {
    revision: u64,
    before: TableState,
    /// The rows that it wrote, with their revisions; `None` for deleted ones.
    written: Vec<(String, Option<u64>)>,
    after: Rows,
}

impl Command {
    /// `None` if it wrote no row.
    pub(super) fn new(revision: u64, before: TableState, after: &TableState) -> Option<Command> {
        let ids: BTreeSet<&String> = before.rows.keys().chain(after.rows.keys()).collect();
        let ids = ids.into_iter().filter(|id| before.row_revisions.get(*id) != after.row_revisions.get(*id));
        let written: Vec<_> = ids.map(|id| (id.clone(), after.row_revisions.get(id).copied())).collect();
        (!written.is_empty()).then_some(Command { revision, before, written, after: after.rows.clone() })
    }
}

/// A row after an `alter` record with these columns.
fn alter_row(cells: &Cells, columns: &[Value]) -> Cells {
    let cell = |column: &Value| {
        let old = || &cells[&text(column.get("renamed_from").unwrap_or(&column["name"]))];
        let value = if column["added"] == true { &column["default"] } else { old() };
        let number = || text(value).parse::<f64>().unwrap();
        let value = match column["type"].as_str().filter(|_| column["converted_from"].is_string() && !value.is_null()) {
            Some(_) if column["converted_from"] == "bytes" => {
                json!(String::from_utf8(BASE64_STANDARD.decode(text(value)).unwrap()).unwrap())
            }
            Some("int") => json!(number() as i64),
            Some("float") => json!(number()),
            Some(_) if column["converted_from"] == "decimal(6,2)" => json!(format!("{:.2}", number())),
            Some(_) => json!(text(value)),
            None => value.clone(),
        };
        (text(&column["name"]), value)
    };
    columns.iter().map(cell).collect()
}

/// The rows of a copy that begins with `from`, and knows nothing but the records of a feed up to `revision`.
fn copy(from: &TableState, lines: &[Value], revision: u64) -> Checked<Rows> {
    let mut rows = from.rows.clone();
    let records = lines.iter().filter(|line| line["revision"].as_u64() <= Some(revision));
    for change in records.flat_map(|line| list(&line["changes"])) {
        if change["op"] == "alter" {
            rows.values_mut().for_each(|cells| *cells = alter_row(cells, list(&change["columns"])));
        } else if !change["row_id"].is_null() {
            let id = text(&change["row_id"]);
            let image = |name: &str| Rows::from_iter(change[name].as_object().map(|cells| (id.clone(), cells.clone())));
            require_equal(&format!("L5, before {change}"), &Rows::from_iter(rows.remove_entry(&id)), &image("before"))?;
            rows.extend(image("after"));
        }
    }
    Ok(rows)
}

/// As `copy`, with the columns taken from `to`, for a feed that repeats its `alter` records.
fn follow(from: &TableState, lines: &[Value], to: &TableState) -> Checked<Rows> {
    let mut rows = from.rows.clone();
    for line in lines.iter().filter(|line| line["revision"].as_u64() <= Some(to.revision)) {
        for change in list(&line["changes"]).iter().filter(|change| !change["row_id"].is_null()) {
            let id = text(&change["row_id"]);
            let image = |name: &str| Rows::from_iter(change[name].as_object().map(|cells| (id.clone(), cells.clone())));
            let known = Rows::from_iter(rows.remove_entry(&id));
            require_equal(&format!("L5, before {change}"), &to.project(&known), &to.project(&image("before")))?;
            rows.extend(image("after"));
        }
    }
    Ok(rows)
}

/// A current row with the columns that an update has changed as they were before; `None` if others have overwritten them.
fn merge([before, written, current]: [Option<&Cells>; 3]) -> Option<Cells> {
    let (before, written) = before.zip(written)?;
    let mut cells = current?.clone();
    let changed: Vec<&String> = before.keys().filter(|name| before[*name] != written[*name]).collect();
    [written, before].iter().find(|image| changed.iter().all(|name| cells[*name] == image[*name]))?;
    cells.extend(changed.into_iter().map(|name| (name.clone(), before[name].clone())));
    Some(cells)
}

fn restore(file: Bytes, parameters: &str) -> Request {
    Request::new("POST", format!("/v1/restore?replace=true&yes=true{parameters}"))
        .body("application/octet-stream", file)
}

impl<T: Transport> Workload<T> {
    /// The name belongs to another table from now on, or to none.
    pub(super) fn forget_table(&mut self) {
        self.slot().states.clear();
    }

    /// Whether the history lacks the changes after `revision` for a good reason.
    async fn is_unavailable(&mut self, response: &Response, revision: u64) -> Checked<bool> {
        match response.code() {
            // Full disks shorten it.
            "compacted" if !self.options.is_exclusive => Ok(self.oldest_revision().await? > revision),
            _ => Ok(false),
        }
    }

    async fn oldest_revision(&mut self) -> Checked<u64> {
        let node = self.node();
        let history = self.transport.get(node, "/v1/history".into()).await?;
        history.json["oldest"].as_u64().ok_or_else(|| format!("the history has no beginning: {history}"))
    }

    /// Reads a recent state again, or follows the feed from there to `now`.
    pub(super) async fn check_history(&mut self, now: &TableState) -> Checked {
        let (node, recent) = (self.node(), self.slots[self.current].states.iter().rev().take(6));
        let Some(then) = recent.choose(&mut self.rng).cloned() else { return Ok(()) };
        let reads_past = self.rng.random_bool(0.5);
        if reads_past && self.options.is_hashed {
            return self.check_past_of_shards(node, &then).await;
        }
        let query = if reads_past { "rows?limit=1000&at" } else { "changes?follow=false&since" };
        let path = format!("/v1/tables/{}/{query}", now.name);
        let shard = now.schema["shards"][0].as_u64().unwrap_or(0);
        let response = self.get_at(node, &path, then.revision, shard).await?;
        let law = format!("L5, {path}={}", then.revision);
        if !response.is_ok() {
            let is_excused = self.is_unavailable(&response, then.revision).await?;
            return if is_excused { Ok(()) } else { Err(format!("{law}: {response}")) };
        }
        if reads_past {
            self.count("read of the past");
            return require_equal(&law, &then.rows, &rows_of(&response.json));
        }
        let lines = serde_json::Deserializer::from_slice(&response.body).into_iter().collect::<Result<Vec<Value>, _>>();
        let lines = lines.map_err(|error| format!("{law}: {error}"))?;
        if !self.options.is_exclusive && lines.last().is_some_and(|line| line["error"].is_object()) {
            // A fault has ended the feed, which says so.
            return Ok(());
        }
        self.count("feed");
        // The feed of a hashed table has each `alter` once for each shard.
        if !self.options.is_hashed {
            return require_equal(&law, &now.rows, &copy(&then, &lines, now.revision)?);
        }
        require_equal(&law, &now.project(&now.rows), &now.project(&follow(&then, &lines, now)?))
    }

    /// Gets a path that ends in the parameter for a revision. A shard refuses the revisions of others, so this goes back to
    /// its own numbers, at which it has the same rows until one is its write.
    async fn get_at(&mut self, node: u64, path: &str, revision: u64, shard: u64) -> Checked<Response> {
        let mut earlier = (0..revision).rev().filter(|number| number % (u64::from(ddb_model::MAX_SHARD) + 1) == shard);
        let mut response = self.transport.get(node, format!("{path}={revision}")).await?;
        while response.code() == "cross_shard"
            && let Some(own) = earlier.next()
        {
            response = self.transport.get(node, format!("{path}={own}")).await?;
        }
        Ok(response)
    }

    /// Reads a state of a hashed table again, shard by shard.
    async fn check_past_of_shards(&mut self, node: u64, then: &TableState) -> Checked {
        let mut rows = Rows::new();
        for shard in list(&then.schema["shards"]) {
            let path = format!("/v1/tables/{}/rows?limit=1000&shard={shard}&at", then.name);
            let response = self.get_at(node, &path, then.revision, shard.as_u64().unwrap_or(0)).await?;
            if !response.is_ok() {
                return Err(format!("L5, shard {shard} at {}: {response}", then.revision));
            }
            rows.extend(rows_of(&response.json));
        }
        self.count("read of the past");
        require_equal(&format!("L5, at {}", then.revision), &then.rows, &rows)
    }

    /// Undoes one of the last `depth` commands.
    pub(super) async fn undo(&mut self, now: &TableState, depth: usize) -> Checked {
        let slot = &self.slots[self.current];
        let Some(command) = slot.commands.iter().rev().take(depth).choose(&mut self.rng).cloned() else {
            return Ok(());
        };
        if now.has_expired_rows() {
            return Ok(());
        }
        // The states of another table are forgotten.
        let is_same_table = slot.states.first().is_some_and(|first| first.revision < command.revision);
        let is_last = slot.states.iter().rev().nth(1).is_some_and(|state| state.revision < command.revision);
        let merges_columns = self.steps.is_multiple_of(2);
        let on_conflict = if merges_columns { "update" } else { "error" };
        let request =
            Request::new("POST", "/v1/undo").json(json!({"revision": command.revision, "on_conflict": on_conflict}));
        let Some(response) = self.send(request).await? else { return Ok(()) };
        let after = self.observe(response.revision()).await?.ok_or("L6: the table is gone")?;
        if response.is_ok() && is_same_table {
            let (mut expected, current) = (now.project(&now.rows), now.project(&now.rows));
            let (before, written) = (now.project(&command.before.rows), now.project(&command.after));
            for (id, revision) in &command.written {
                if merges_columns && let Some(cells) = merge([&before, &written, &current].map(|rows| rows.get(id))) {
                    expected.insert(id.clone(), cells);
                    continue;
                }
                let is_unchanged = now.row_revisions.get(id) == revision.as_ref();
                if !is_unchanged && ![written.get(id), before.get(id)].contains(&current.get(id)) {
                    return Err(format!("L6: row {id} was reverted although it has changed since"));
                }
                expected.remove(id);
                expected.extend(before.get(id).map(|cells| (id.clone(), cells.clone())));
            }
            self.count("undo");
            self.slot().commands.extend(Command::new(response.revision(), now.clone(), &after));
            return require_equal("L6", &unexpired(&expected), &after.project(&unexpired(&after.rows)));
        }
        // A unique index that is being built may have had duplicates, and takes no new ones.
        let is_building = |index: &Value| index["unique"] == true && index["state"] == "building";
        if command.before.indexes().iter().any(is_building) && response.code() == "unique_violation" {
            return Ok(());
        }
        if is_last && !self.is_unavailable(&response, command.before.revision).await? {
            return Err(format!("L6: the last command cannot be undone: {response}"));
        }
        TableState::require_same("L6, after a refusal", Some(now), Some(&after))
    }

    /// A backup that has passed the check.
    async fn back_up(&mut self, parameters: &str) -> Checked<Bytes> {
        let (node, mut reader) = (self.node(), Reader::default());
        let file = self.transport.get(node, format!("/v1/backup{parameters}")).await?.body;
        reader.take(&file).and_then(|_| reader.finish()).map_err(|error| format!("L4: a bad backup: {error}"))?;
        Ok(file)
    }

    /// Makes a backup of the table, or replaces the table by the last one.
    pub(super) async fn back_up_or_restore(&mut self, now: &TableState) -> Checked {
        let Some((file, then)) = self.slot().backup.take() else {
            self.slot().backup = Some((self.back_up(&format!("?table={}", now.name)).await?, now.clone()));
            return Ok(());
        };
        match self.send(restore(file, &format!("&table={}", now.name))).await? {
            Some(response) if response.is_ok() => {
                self.count("restore");
                self.forget_table();
                TableState::require_same("L4", Some(&then), self.observe(response.revision()).await?.as_ref())
            }
            Some(response) => Err(format!("L4: {response}")),
            None => Ok(()),
        }
    }

    /// Replaces all tables by their backup, which drops later ones, and ends the history and all idempotency keys.
    pub(super) async fn restore_all(&mut self) -> Checked {
        let file = self.back_up("").await?;
        let query = "CREATE TABLE after_backup (n INT); CREATE VIEW after_backup_view AS SELECT n FROM after_backup";
        let create = Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}));
        self.send(create).await?.filter(Response::is_ok).ok_or("the later table was refused")?;
        let refused = self.send(restore(file.clone(), "")).await?;
        refused.filter(|response| response.code() == "not_empty").ok_or("L4: a restore has left a later table")?;
        let restored = self.send(restore(file, "&users=true&drop_others=true")).await?;
        restored.filter(Response::is_ok).ok_or("L4: the backup was refused")?;
        let node = self.node();
        if String::from_utf8_lossy(&self.transport.get(node, "/v1/tables".into()).await?.body).contains("after_backup")
        {
            return Err("L4: a restore has not dropped a later table or view".into());
        }
        self.count("full restore");
        self.slots.iter_mut().for_each(|slot| slot.acknowledged.clear());
        self.restart_history("L4").await
    }

    /// Has the leader drop the history.
    pub(super) async fn trim_history(&mut self) -> Checked {
        let keep = |time: &str| Request::new("PUT", "/v1/history").json(json!({"keep": time}));
        let written = self.slot().commands.last().map(|command| command.before.revision + 1);
        let (began, oldest) = (Instant::now(), self.oldest_revision().await?);
        if written.is_none_or(|revision| revision <= oldest) {
            return Ok(());
        }
        self.send(keep("1ms")).await?;
        while self.oldest_revision().await? == oldest {
            if began.elapsed() > PATIENCE {
                return Err("the history is not trimmed".into());
            }
            sleep(RETRY_PAUSE * 10).await;
        }
        self.send(keep("24h")).await?;
        self.count("trimmed history");
        self.restart_history("L2").await
    }

    /// Forgets all earlier states, and requires that no table has changed.
    async fn restart_history(&mut self, law: &str) -> Checked {
        for slot in 0..self.slots.len() {
            self.current = slot;
            let before = std::mem::take(&mut self.slot().states).pop();
            self.slot().commands.clear();
            TableState::require_same(law, before.as_ref(), self.observe(0).await?.as_ref())?;
        }
        Ok(())
    }
}
