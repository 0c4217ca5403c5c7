//! The steps of a large script: encoded into pieces, stored as the rows of a hidden table, and applied from there.

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::keys;
use crate::tables::records::{decode, encode};
use ddb_model::{
    ColumnSpec, ColumnType, Effect, Reason, RightSet, RowKey, ScriptStep, StagedSteps, Table, TableRight, Thresholds,
    Value, Write,
};

/// With its key, a piece fits into a page of 256 KiB.
const PIECE_BYTES: usize = 255 << 10;

/// Makes the pieces of one transaction.
#[derive(Debug, Default)]
pub struct PieceWriter {
    transaction: u64,
    pieces: Vec<Bytes>,
    /// What is left for the next piece.
    buffer: Vec<u8>,
    /// The first piece, and the tables, of the steps since the last `seal`.
    first: usize,
    tables: RightSet,
}

impl PieceWriter {
    /// `transaction` must be random.
    pub fn new(transaction: u64) -> PieceWriter {
        PieceWriter { transaction, ..PieceWriter::default() }
    }

    /// The id of its transaction.
    pub fn transaction(&self) -> u64 {
        self.transaction
    }

    /// Appends a step.
    pub fn push(&mut self, step: &Write) -> Result<(), StoreError> {
        self.tables.add_write(step);
        self.append(&encode("a transaction", step)?);
        Ok(())
    }

    /// Appends a step that is encoded already, and needs only this right.
    pub fn push_encoded(&mut self, right: TableRight, table: &str, encoded: &[u8]) {
        self.tables.insert(right, table);
        self.append(encoded);
    }

    fn append(&mut self, encoded: &[u8]) {
        let piece_bytes = PIECE_BYTES.min(Thresholds::current().script_rows.saturating_mul(64));
        self.buffer.extend_from_slice(&(encoded.len() as u32).to_le_bytes());
        self.buffer.extend_from_slice(encoded);
        self.pieces.extend(self.buffer.chunks_exact(piece_bytes).map(Bytes::copy_from_slice));
        self.buffer.drain(..self.buffer.len() / piece_bytes * piece_bytes);
    }

    /// The step that stands for those since the last call, if there are any.
    pub fn seal(&mut self) -> Option<Write> {
        self.pieces.extend((!self.buffer.is_empty()).then(|| Bytes::copy_from_slice(&self.buffer)));
        self.buffer.clear();
        let first = std::mem::replace(&mut self.first, self.pieces.len());
        let checksum = self.pieces[first..].iter().fold(0, |seed, piece| xxh3_64_with_seed(piece, seed));
        let (pieces, tables) = (first as u32..self.first as u32, std::mem::take(&mut self.tables));
        (first < self.first).then_some(Write::Step(ScriptStep::Staged(StagedSteps {
            transaction: self.transaction,
            pieces,
            checksum,
            tables,
        })))
    }

    /// The writes that store the pieces, in any order.
    pub fn into_writes(self) -> impl Iterator<Item = Write> + Send {
        let transaction = self.transaction;
        (0..).zip(self.pieces).map(move |(number, bytes)| Write::StagePiece { transaction, number, bytes })
    }
}

impl WriteExecutor<'_, '_> {
    /// Stores a piece, unless it is there already.
    pub(crate) fn stage_piece(&mut self, transaction: u64, number: u32, bytes: &[u8]) -> Result<Effect, ApplyError> {
        let name = StagedSteps::table(transaction);
        if self.load(&name)?.is_none() {
            let columns = [ColumnSpec::plain("id", ColumnType::Int), ColumnSpec::plain("bytes", ColumnType::Bytes)];
            let mut table = Table::declare(0, "pieces", &columns, self.revision)?;
            table.name.clone_from(&name);
            self.add_hidden(&table)?;
        }
        let (table, key) = (self.hidden_table(&name)?, RowKey::int(number.into()));
        if !self.batch.has(&keys::row(table.id, &key))? {
            self.write_row(&table, &key, None, Some(&[Value::Null, Value::Bytes(bytes.into())]))?;
        }
        Ok(Effect::Built)
    }

    /// Applies staged steps. A refusal has to be rolled back.
    pub(super) fn run_staged(&mut self, staged: &StagedSteps) -> Result<Effect, ApplyError> {
        let table = self.load(&StagedSteps::table(staged.transaction))?.ok_or(Reason::RestoreEnded {})?;
        let (mut buffer, mut checksum) = (Vec::new(), 0);
        for number in staged.pieces.clone() {
            let values = self.batch.row_values(&table, &RowKey::int(number.into()))?;
            let Some([_, Value::Bytes(piece)]) = values.as_deref() else { return Err(Reason::RestoreEnded {}.into()) };
            checksum = xxh3_64_with_seed(piece, checksum);
            buffer.extend_from_slice(piece);
            let mut rest = buffer.as_slice();
            while let Some((length, after)) = rest.split_first_chunk()
                && let Some((encoded, after)) = after.split_at_checked(u32::from_le_bytes(*length) as usize)
            {
                let is_flat =
                    |step: &Write| step.script().is_none() && !matches!(step, Write::Step(ScriptStep::Staged(_)));
                self.execute(&decode("a transaction", encoded).ok().filter(is_flat).ok_or(Reason::ReadChanged {})?)?;
                rest = after;
            }
            buffer.drain(..buffer.len() - rest.len());
        }
        if checksum == staged.checksum && buffer.is_empty() {
            Ok(Effect::Built)
        } else {
            Err(Reason::ReadChanged {}.into())
        }
    }
}
