//! Reading the contents of a backup: frames of schemas, rows and users, checked as they arrive.

use std::collections::BTreeMap;
use std::sync::Arc;

use ddb_model::{AccessControl, Ids, RestoreStep, RowKey, Table, Unchecked, Value, hidden_name};

use super::stream::{Frame, bad, parse};
use crate::error::StoreError;
use crate::tables::{RowRecord, decode, decode_table, keys, users};

/// The name of the file in messages.
const BACKUP: &str = "the backup";

/// The most rows returned together.
const ROWS: usize = 1_000;

/// The size of decoded rows after which a frame is interrupted. With their defaults they may be far larger than it.
const ROW_BYTES: usize = 4 << 20;

/// The most bytes of users and tokens. They are restored by one write, which must fit into a message between nodes.
const MAX_USER_BYTES: usize = 32 << 20;

/// A part of a backup's contents.
#[derive(Debug, Clone)]
pub enum Held {
    /// A table, which precedes all rows.
    Table(Arc<Table>),
    /// Rows of a table: their keys, and their values in column order; the value of an `id` column is null.
    Rows(Arc<Table>, Vec<(RowKey, Vec<Value>)>),
    /// The end of a table, after all rows, with the highest deleted row id, or 0.
    End(Arc<Table>, i64),
    /// The highest value that the numbered column of a table has had.
    LastNumber(Arc<Table>, i64),
    /// Users, tokens and login settings, which come last, if there are any.
    Users(Arc<AccessControl>),
}

impl Held {
    /// The table that it belongs to; none for users.
    pub fn table(&self) -> Option<&Arc<Table>> {
        match self {
            Held::Table(table) | Held::Rows(table, _) | Held::End(table, _) | Held::LastNumber(table, _) => Some(table),
            Held::Users(_) => None,
        }
    }

    /// The step by which `restore` takes it, for a table that will have this name; none for users, which come with the
    /// last step.
    pub fn step(self, restore: &str, name: &str, revision: u64) -> Option<RestoreStep> {
        let hidden = hidden_name(restore, name);
        match self {
            Held::Table(table) => {
                let step = RestoreStep::add_table(table.hidden(restore, name, revision));
                // Under another name it is a copy, which must not hold the parents of the original.
                Some(if table.name == name { step } else { step.without_enforcement() })
            }
            Held::LastNumber(_, number) => Some(RestoreStep::LastNumber { table: hidden, number }),
            Held::Rows(_, rows) => Some(RestoreStep::Rows { table: hidden, rows }),
            Held::End(table, highest_id) => {
                let (ttl, hides_ids) = (table.ttl, table.hides_ids());
                let is_plain = ttl.is_none() && !hides_ids && table.ids() == Ids::Text;
                (!is_plain).then_some(RestoreStep::Finish { table: hidden, ttl, hides_ids, highest_id })
            }
            Held::Users(_) => None,
        }
    }
}

/// Reads the frames of `View::contents`, in order.
#[derive(Default)]
pub struct Contents {
    /// By table id: the table, the number of rows received, and whether they are complete.
    tables: BTreeMap<u32, (Arc<Table>, u64, bool)>,
    /// The records of users and tokens.
    users: Vec<(Vec<u8>, Vec<u8>)>,
    /// By table id: the highest deleted row id.
    deleted_ids: BTreeMap<u32, i64>,
    user_bytes: usize,
    last_key: Vec<u8>,
    pairs: u64,
    user_count: u64,
    ended: bool,
    /// How many pairs of an interrupted frame were read.
    resume_at: usize,
}

impl Contents {
    /// Reads the next frame.
    ///
    /// # Errors
    /// The frame is not one that `View::contents` can produce.
    pub fn take(&mut self, frame: &[u8]) -> Result<Vec<Held>, StoreError> {
        let mut held = self.take_some(frame)?;
        while self.is_within_frame() {
            held.extend(self.take_some(frame)?);
        }
        Ok(held)
    }

    /// Whether `take_some` needs the same frame again.
    pub fn is_within_frame(&self) -> bool {
        self.resume_at > 0
    }

    /// As `take`, with limited memory.
    pub fn take_some(&mut self, frame: &[u8]) -> Result<Vec<Held>, StoreError> {
        let pairs = match parse(frame)? {
            Some((_, length)) if length != frame.len() => return Err(bad("a frame is longer than it says")),
            Some(_) if self.ended => return Err(bad("it has data after its end")),
            Some((Frame::Pairs(pairs), _)) => pairs,
            Some((Frame::End(count), _)) => return self.end(count),
            None => return Err(bad("a frame is truncated")),
        };
        let (mut held, mut bytes) = (Vec::new(), 0);
        for (index, (key, value)) in pairs.into_iter().enumerate().skip(std::mem::take(&mut self.resume_at)) {
            if bytes >= ROW_BYTES {
                self.resume_at = index;
                break;
            }
            if key <= self.last_key.as_slice() {
                return Err(bad("its keys are out of order"));
            }
            self.last_key.clear();
            self.last_key.extend_from_slice(key);
            self.pairs += 1;
            match key.first() {
                Some(&keys::TABLE) => held.push(Held::Table(self.table(key, value)?)),
                Some(&keys::ROW) => bytes += self.row(key, value, &mut held)?,
                Some(&keys::COUNT) => self.count(key, value)?,
                Some(&keys::USER | &keys::TOKEN) => self.user(key, value)?,
                Some(&keys::DELETED_ID) => held.extend(self.deleted_id(key, value)?),
                _ => return Err(bad("it contains something that is neither a table, a row nor a user")),
            }
        }
        Ok(held)
    }

    /// Whether the last frame was read.
    pub fn is_whole(&self) -> bool {
        self.ended
    }

    /// The tables read so far with their numbers of rows, by name.
    pub fn tables(&self) -> Vec<(Arc<Table>, u64)> {
        let mut tables: Vec<_> = self.tables.values().map(|(table, rows, _)| (table.clone(), *rows)).collect();
        tables.sort_unstable_by(|(a, _), (b, _)| a.name.cmp(&b.name));
        tables
    }

    /// The number of users.
    pub fn users(&self) -> u64 {
        self.user_count
    }

    fn table(&mut self, key: &[u8], record: &[u8]) -> Result<Arc<Table>, StoreError> {
        let table = decode_table(BACKUP, record)?;
        if !table.is_sound() || key != keys::table(&table.name) || self.tables.contains_key(&table.id) {
            return Err(bad("a table is invalid"));
        }
        let table = Arc::new(table);
        self.tables.insert(table.id, (table.clone(), 0, false));
        Ok(table)
    }

    /// Returns its decoded size, with its index entries.
    fn row(&mut self, key: &[u8], record: &[u8], held: &mut Vec<Held>) -> Result<usize, StoreError> {
        let known = keys::table_id(key).and_then(|id| self.tables.get_mut(&id));
        let Some((table, count, _)) = known else { return Err(bad("a row belongs to no table")) };
        let id = keys::row_key(key);
        if !RowKey::new(table, &id.text(table)).is_ok_and(|same| same == id) {
            return Err(bad(&format!("a row of table \"{}\" has an id that is invalid", table.name)));
        }
        let mut values = RowRecord::read(BACKUP, table, record)?.values;
        // Release 0.2 left a null in rows that a transaction wrote before it added such a column.
        for (column, value) in table.columns.iter().zip(&mut values) {
            if let (true, Value::Null, Some(default)) = (column.not_null, &*value, &column.default) {
                value.clone_from(default);
            }
        }
        // A column whose rows were still being checked is not restored.
        let unchecked =
            |place: &usize| table.unchecked().any(|part| *part == Unchecked::Column(table.columns[*place].id));
        (0..table.columns.len()).rev().filter(unchecked).for_each(|place| drop(values.remove(place)));
        let (bytes, row) =
            (values.iter().map(Value::size).sum::<usize>() + table.index_bytes(Some(&values)), (id, values));
        *count += 1;
        match held.last_mut() {
            Some(Held::Rows(of, rows)) if of.id == table.id && rows.len() < ROWS => rows.push(row),
            _ => held.push(Held::Rows(table.clone(), vec![row])),
        }
        Ok(bytes)
    }

    fn count(&mut self, key: &[u8], record: &[u8]) -> Result<(), StoreError> {
        let count: u64 = decode(BACKUP, record)?;
        let known = keys::table_id(key).and_then(|id| self.tables.get_mut(&id));
        let Some((table, rows, whole)) = known else { return Err(bad("a count belongs to no table")) };
        if *rows != count {
            return Err(bad(&format!("{rows} of the {count} rows of table \"{}\" came", table.name)));
        }
        *whole = true;
        Ok(())
    }

    fn deleted_id(&mut self, key: &[u8], record: &[u8]) -> Result<Option<Held>, StoreError> {
        let table = keys::table_id(key).filter(|id| self.tables.contains_key(id));
        let table = table.ok_or_else(|| bad("a deleted row id belongs to no table"))?;
        if key == keys::last_number(table) {
            return Ok(Some(Held::LastNumber(self.tables[&table].0.clone(), decode(BACKUP, record)?)));
        }
        self.deleted_ids.insert(table, decode(BACKUP, record)?);
        Ok(None)
    }

    fn user(&mut self, key: &[u8], record: &[u8]) -> Result<(), StoreError> {
        self.user_bytes += key.len() + record.len();
        if self.user_bytes > MAX_USER_BYTES {
            return Err(bad("it has more than 32 MiB of users and tokens, which one write cannot restore"));
        }
        self.users.push((key.to_vec(), record.to_vec()));
        Ok(())
    }

    fn end(&mut self, count: u64) -> Result<Vec<Held>, StoreError> {
        if count != self.pairs || !self.tables.values().all(|(_, _, whole)| *whole) {
            return Err(bad("a part of it is missing"));
        }
        self.ended = true;
        let highest = |id| self.deleted_ids.get(id).copied().unwrap_or_default();
        let mut held: Vec<Held> =
            self.tables.iter().map(|(id, (table, ..))| Held::End(table.clone(), highest(id))).collect();
        let users = std::mem::take(&mut self.users);
        if !users.is_empty() {
            let access = users::load(BACKUP, users.into_iter().map(Ok))?;
            self.user_count = access.users.size() as u64;
            held.push(Held::Users(Arc::new(access)));
        }
        Ok(held)
    }
}
