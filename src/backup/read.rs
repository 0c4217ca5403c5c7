//! Reading a backup, which verifies all of it.

use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use super::{BadBackup, FORMAT};
use ddb_model::{BackupHeader, IndexState, NEWEST_EDITION, Table};
use ddb_store::{Contents, Held, LONGEST_FRAME};

/// The longest first line: twice what ten thousand tables with the longest names need.
const LONGEST_HEADER: usize = 4 << 20;
/// The size of the lengths before a block.
const LENGTHS: usize = 8;
/// The size of the checksum at the end.
const SUM: usize = 16;
/// The highest valid revision: a higher one would leave no revisions for writes after a restore.
const LAST_REVISION: u64 = 1 << 59;

/// Reads a backup in pieces, which may be split anywhere.
#[derive(Default)]
pub struct Reader {
    header: Option<BackupHeader>,
    contents: Contents,
    /// Data without a complete part.
    waiting: Vec<u8>,
    /// How much of it was searched for the end of the first line.
    searched: usize,
    /// Its offset in the file.
    at: u64,
    hash: Xxh3,
    /// Whether to check only that the file is complete and unaltered, without unpacking it.
    checksum_only: bool,
    /// Whether the last block was read.
    closed: bool,
    /// Whether the whole file was read.
    ended: bool,
}

impl Reader {
    /// A reader that returns no parts. It only checks, by the checksum, that the file is complete and unaltered, so it
    /// also accepts later editions.
    pub fn checksum_only() -> Reader {
        Reader { checksum_only: true, ..Reader::default() }
    }

    /// Processes the next bytes of the file and returns the parts that are now complete, in order.
    ///
    /// # Errors
    /// What is wrong with the file, and where.
    pub fn take(&mut self, bytes: &[u8]) -> Result<Vec<Held>, BadBackup> {
        let mut held = self.take_some(bytes)?;
        while let parts = self.take_some(&[])?
            && !parts.is_empty()
        {
            held.extend(parts);
        }
        Ok(held)
    }

    /// As `take`, without the parts. A few bytes may unpack to very many rows.
    pub fn check(&mut self, mut bytes: &[u8]) -> Result<(), BadBackup> {
        while !self.take_some(std::mem::take(&mut bytes))?.is_empty() {}
        Ok(())
    }

    /// Adds the next bytes, and returns the first of the complete parts; none if it needs more bytes.
    pub fn take_some(&mut self, bytes: &[u8]) -> Result<Vec<Held>, BadBackup> {
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.extend_from_slice(bytes);
        let (mut used, mut held) = (0, Vec::new());
        while held.is_empty()
            && let Some(length) = self.step(&waiting[used..], &mut held)?
        {
            used += length;
            self.at += length as u64;
        }
        waiting.drain(..used);
        self.waiting = waiting;
        Ok(held)
    }

    /// The first line, once it was read.
    pub fn header(&self) -> Option<&BackupHeader> {
        self.header.as_ref()
    }

    /// Checks that the file is complete and returns its first line.
    ///
    /// # Errors
    /// What is missing.
    pub fn finish(self) -> Result<BackupHeader, BadBackup> {
        let end = self.at + self.waiting.len() as u64;
        match self.header {
            None if end == 0 => Err(BadBackup::Foreign("it is empty".into())),
            None => Err(BadBackup::Foreign("its first line does not end".into())),
            Some(header) if self.ended => Ok(header),
            _ => Err(BadBackup::Short(end)),
        }
    }

    /// Reads the part at the start of `bytes` and returns its length, if it is complete.
    fn step(&mut self, bytes: &[u8], held: &mut Vec<Held>) -> Result<Option<usize>, BadBackup> {
        let length = match (&self.header, self.closed) {
            _ if self.ended && bytes.is_empty() => return Ok(None),
            _ if self.ended => return Err(self.damaged("it has data after its end")),
            (None, _) => self.first_line(bytes)?,
            (Some(_), true) => return self.sum(bytes),
            (Some(_), false) => self.block(bytes, held)?,
        };
        if let Some(length) = length {
            self.hash.update(&bytes[..length]);
        }
        Ok(length)
    }

    fn damaged(&self, what: &str) -> BadBackup {
        BadBackup::Damaged { at: self.at, what: what.into() }
    }

    fn first_line(&mut self, bytes: &[u8]) -> Result<Option<usize>, BadBackup> {
        let foreign = |why: &str| Err(BadBackup::Foreign(why.into()));
        if bytes.first().is_some_and(|first| *first != b'{') {
            return foreign("it does not begin with a line of JSON");
        }
        let Some(end) = bytes[self.searched..].iter().position(|byte| *byte == b'\n') else {
            self.searched = bytes.len();
            return if bytes.len() > LONGEST_HEADER { foreign("its first line does not end") } else { Ok(None) };
        };
        let end = self.searched + end;
        self.header = Some(read_header(&bytes[..end], self.checksum_only)?);
        Ok(Some(end + 1))
    }

    fn block(&mut self, bytes: &[u8], held: &mut Vec<Held>) -> Result<Option<usize>, BadBackup> {
        let Some((lengths, rest)) = bytes.split_first_chunk::<LENGTHS>() else { return Ok(None) };
        let number = |at: usize| lengths[at..at + 4].iter().rev().fold(0, |sum, byte| sum << 8 | usize::from(*byte));
        let (plain, packed) = (number(0), number(4));
        if (plain, packed) == (0, 0) {
            self.close()?;
            return Ok(Some(LENGTHS));
        }
        if plain > LONGEST_FRAME || packed > lz4_flex::block::get_maximum_output_size(LONGEST_FRAME) {
            return Err(self.damaged("a block has an impossible length"));
        }
        let Some(packed) = rest.get(..packed) else { return Ok(None) };
        if self.checksum_only {
            return Ok(Some(LENGTHS + packed.len()));
        }
        let frame = lz4_flex::block::decompress(packed, plain);
        let frame = frame.map_err(|error| self.damaged(&format!("a block cannot be unpacked: {error}")))?;
        held.extend(self.contents.take_some(&frame).map_err(|error| BadBackup::at(self.at, error))?);
        for part in held {
            if let (Held::Table(table), Some(header)) = (part, &self.header) {
                rebuild_doubtful_indexes(table, header);
            }
        }
        Ok((!self.contents.is_within_frame()).then_some(LENGTHS + packed.len()))
    }

    /// Ends the blocks: their contents must agree with the first line.
    fn close(&mut self) -> Result<(), BadBackup> {
        if self.checksum_only {
            self.closed = true;
            return Ok(());
        }
        let (views, tables): (Vec<_>, Vec<_>) =
            self.contents.tables().into_iter().partition(|(table, _)| table.view().is_some());
        let said = self.header.iter().flat_map(|header| &header.tables);
        let same =
            said.map(|said| (said.table.as_str(), said.rows)).eq(tables.iter().map(|(t, n)| (t.name.as_str(), *n)));
        let users = self.header.as_ref().map_or(0, |header| header.users);
        if !self.contents.is_whole()
            || !same
            || self.contents.users() != users
            || self.header.as_ref().is_some_and(|header| header.views != views.len() as u64)
        {
            return Err(self.damaged("it has other tables, rows or users than its first line says"));
        }
        self.closed = true;
        Ok(())
    }

    fn sum(&mut self, bytes: &[u8]) -> Result<Option<usize>, BadBackup> {
        let Some((sum, _)) = bytes.split_first_chunk::<SUM>() else { return Ok(None) };
        if u128::from_le_bytes(*sum) != self.hash.digest128() {
            return Err(self.damaged("its checksum does not match"));
        }
        self.ended = true;
        Ok(Some(SUM))
    }
}

/// Releases before 0.6 saved an index of a hashed table as ready even if its expression had failed in another shard.
/// Such an index is built after the restore, so that it cannot refuse any row.
fn rebuild_doubtful_indexes(table: &mut Arc<Table>, header: &BackupHeader) {
    let is_old = ["0.3.", "0.4.", "0.5."].iter().any(|release| header.release.starts_with(release));
    if !(is_old && header.shards.get(&table.name).is_some_and(|shards| shards.is_hashed())) {
        return;
    }
    let saved = table.clone();
    for index in &mut Arc::make_mut(table).indexes {
        if index.state == IndexState::Ready && saved.index_expression(index).is_some() {
            index.state = IndexState::Building;
        }
    }
}

fn read_header(line: &[u8], accepts_later_edition: bool) -> Result<BackupHeader, BadBackup> {
    let foreign = |why: String| BadBackup::Foreign(why);
    let mut value: serde_json::Value =
        serde_json::from_slice(line).map_err(|_| foreign("its first line is no JSON".into()))?;
    // Other fields of a newer format are not checked.
    let Some(format) = value["format"].as_u64().filter(|_| value["edition"].is_u64()) else {
        return Err(foreign("its first line names no format and edition".into()));
    };
    let release = value["release"].as_str().unwrap_or("?").chars().take(40).collect::<String>();
    if format > u64::from(FORMAT) {
        return Err(BadBackup::Newer(format!(
            "ddb {release} wrote format {format}, and this one reads up to {FORMAT}"
        )));
    }
    let edition = value["edition"].as_u64().unwrap_or_default();
    if edition > u64::from(NEWEST_EDITION) && accepts_later_edition {
        // It may distribute tables in ways that this release cannot parse.
        value["shards"] = serde_json::json!({});
    } else if edition > u64::from(NEWEST_EDITION) {
        let known = format!("this one knows editions up to {NEWEST_EDITION}");
        return Err(BadBackup::Newer(format!("ddb {release} wrote it by edition {edition}, and {known}")));
    }
    let header: BackupHeader =
        serde_json::from_value(value).map_err(|error| foreign(format!("its first line is invalid: {error}")))?;
    if header.revision > LAST_REVISION {
        return Err(foreign(format!("revision {} is invalid", header.revision)));
    }
    Ok(header)
}
