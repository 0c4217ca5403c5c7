//! Updates a row, or inserts it if it is missing.
//!
//! Apply has no such write. But an update takes effect only if the row exists, and an insert only if it does not. They
//! alternate until one succeeds, so concurrent clients lose no change.
//!
//! Each of these steps has its own idempotency key, made of the request's key and its number. Apply stores refusals too.
//! So a retry gets the same answers as the first attempt, step by step, and ends at the one that took effect.

use crate::request::{RequestOptions, check_deadline};
use crate::session::Session;
use crate::transactions::TransactionId;
use ddb_model::{
    Cell, Code, ColumnDefault, Failure, IdempotencyKey, Operation, Precondition, PutMode, Table, Value, Write,
};
use ddb_protocol::Transacted;

/// How often a duplicate may be the key of a row that was inserted meanwhile, before it counts as one in another column.
const DUPLICATE_RETRIES: usize = 5;

/// The results of a step, and its warnings.
type Done = (Transacted, Vec<String>);

/// An upsert, and where its steps run.
struct Upsert<'a> {
    session: &'a Session,
    transaction: Option<TransactionId>,
    options: &'a RequestOptions<'a>,
    table: &'a str,
    /// The row id, or the primary key if it is `by_key`.
    name: &'a str,
    by_key: bool,
    cells: &'a [(String, Cell)],
    /// The read of the row that may follow each step.
    get: &'a [Operation],
    key: Option<IdempotencyKey>,
}

impl Session {
    /// As `transact` or `transact_in`, for the update of one row, which is inserted if it is missing.
    #[crate::boxed]
    pub async fn upsert(
        &self,
        write: Write,
        transaction: Option<TransactionId>,
        options: &RequestOptions<'_>,
    ) -> Result<(Transacted, Vec<String>), Failure> {
        let (Write::Transaction { checks, operations } | Write::KeyedTransaction { checks, operations, .. }) = &write
        else {
            return Err(not_an_upsert());
        };
        let ([], [Operation::Put { table, row_id, cells, mode: PutMode::Update }, get @ ..]) =
            (&checks[..], &operations[..])
        else {
            return Err(not_an_upsert());
        };
        if !get.is_empty() && get != [Operation::Get { table: table.clone(), row_id: row_id.clone() }] {
            return Err(not_an_upsert());
        }
        // The same update without an insert is another request.
        let key = options.key_for(&write)?.map(|key| IdempotencyKey { digest: !key.digest, ..key });
        let by_key = matches!(write, Write::KeyedTransaction { .. });
        Upsert { session: self, transaction, options, table, name: row_id, by_key, cells, get, key }.run().await
    }
}

fn not_an_upsert() -> Failure {
    Failure::new(Code::BadRequest, "an upsert is one update without conditions, and perhaps a get of its row")
        .with_consequence("nothing was written")
}

impl Upsert<'_> {
    async fn run(&self) -> Result<Done, Failure> {
        let mut duplicate_retries = if self.by_key { DUPLICATE_RETRIES } else { 0 };
        let mut step = 0;
        loop {
            let missing = match self.put(PutMode::Update, self.cells.to_vec(), step).await {
                Err(failure) if failure.code == Code::RowNotFound => failure,
                done => return done,
            };
            match self.insert(missing, step + 1).await {
                Err(failure) if failure.code == Code::RowExists => {}
                Err(failure) if failure.code == Code::UniqueViolation && duplicate_retries > 0 => {
                    duplicate_retries -= 1
                }
                done => return done,
            }
            check_deadline(self.options.deadline)?;
            step += 2;
        }
    }

    /// Inserts the row, after an update has failed with `missing`.
    async fn insert(&self, missing: Failure, step: u32) -> Result<Done, Failure> {
        let table = self.session.latest_schema(self.table, self.options.deadline).await?;
        let cells = if self.names_other_row(table.as_deref()).await? {
            // Another attempt may have got further.
            Err(Failure { settled: false, ..missing })
        } else {
            new_cells(self.table, table.as_deref(), self.cells)
        };
        let cells = match cells {
            Ok(cells) => cells,
            Err(refusal) if !self.has_stored_answer(step).await? => return Err(refusal),
            // Apply gives that answer, whatever the write is.
            Err(_) => Vec::new(),
        };
        let warning = self.key_warning(&cells);
        let (done, mut warnings) = self.put(PutMode::Insert, cells, step).await?;
        warnings.extend(warning);
        Ok((done, warnings))
    }

    async fn put(&self, mode: PutMode, cells: Vec<(String, Cell)>, step: u32) -> Result<Done, Failure> {
        let mut operations = vec![Operation::Put { table: self.table.into(), row_id: self.name.into(), cells, mode }];
        operations.extend_from_slice(self.get);
        self.transact(transaction(operations, self.by_key), self.step_key(step), self.options).await
    }

    async fn transact(
        &self,
        write: Write,
        key: Option<IdempotencyKey>,
        options: &RequestOptions<'_>,
    ) -> Result<Done, Failure> {
        if let Some(id) = self.transaction {
            return self.session.transact_in(id, write, options.deadline).await;
        }
        let (done, warning) = self.session.transact_with_key(write, key, options).await?;
        Ok((done, Vec::from_iter(warning)))
    }

    /// The first step has the request's own key, so that apply notices if another request has used that.
    fn step_key(&self, step: u32) -> Option<IdempotencyKey> {
        let IdempotencyKey { key, digest } = self.key.clone()?;
        Some(IdempotencyKey { key: if step == 0 { key } else { format!("{key}#{step}") }, digest })
    }

    async fn has_stored_answer(&self, step: u32) -> Result<bool, Failure> {
        let Some(IdempotencyKey { key, .. }) = self.step_key(step) else { return Ok(false) };
        let view = self.session.read_latest(self.options.deadline).await?;
        RequestOptions { key: Some(&key), ..*self.options }.is_retry(&view)
    }

    /// Whether the row id is the primary key of a row, beside which an insert would put a second one.
    async fn names_other_row(&self, table: Option<&Table>) -> Result<bool, Failure> {
        if self.by_key || !table.is_some_and(|table| !table.is_exact() && table.primary_key().is_some()) {
            return Ok(false);
        }
        let get = |by_key| {
            let operations = vec![Operation::Get { table: self.table.into(), row_id: self.name.into() }];
            self.has_row(transaction(operations, by_key))
        };
        Ok(get(true).await? && !get(false).await?)
    }

    /// Whether a get finds its row. A word that is no valid key finds none.
    async fn has_row(&self, get: Write) -> Result<bool, Failure> {
        match self.transact(get, None, &RequestOptions { dry_run: true, ..*self.options }).await {
            Ok((done, _)) => Ok(done.results.iter().any(|outcome| outcome.row.is_some())),
            Err(failure) if failure.retryable => Err(failure),
            Err(_) => Ok(false),
        }
    }

    /// The warning that a plain insert of these cells would get.
    fn key_warning(&self, cells: &[(String, Cell)]) -> Option<String> {
        if self.by_key || self.transaction.is_some() || !self.get.is_empty() {
            return None;
        }
        self.session.key_warning(&Write::Put {
            table: self.table.into(),
            row_id: self.name.into(),
            cells: cells.to_vec(),
            mode: PutMode::Insert,
            when: Precondition::Always,
        })
    }
}

fn transaction(operations: Vec<Operation>, by_key: bool) -> Write {
    if by_key {
        Write::KeyedTransaction { checks: Vec::new(), operations, text_ids: Vec::new() }
    } else {
        Write::Transaction { checks: Vec::new(), operations }
    }
}

/// The cells of the new row, with each increment added to its column's default.
fn new_cells(name: &str, table: Option<&Table>, cells: &[(String, Cell)]) -> Result<Vec<(String, Cell)>, Failure> {
    let mut cells = cells.to_vec();
    for (column, cell) in &mut cells {
        let Cell::Increment(amount) = cell else { continue };
        let Some(table) = table else {
            let message = format!("cannot increment a default of table \"{name}\", which is not committed yet");
            return Err(Failure::new(Code::TableNotFound, message).hint("insert the row first"));
        };
        *cell = Cell::Exact(add_to_default(table, column, amount.clone())?);
    }
    Ok(cells)
}

fn add_to_default(table: &Table, column: &str, amount: Value) -> Result<Value, Failure> {
    // An open transaction may have added it.
    let Ok(place) = table.column(column) else { return Ok(amount) };
    let default = match table.default_of(place) {
        Some(ColumnDefault::Constant(default)) => default,
        Some(ColumnDefault::Computed(_)) => {
            let message = format!("cannot increment the computed default of column \"{column}\"; nothing was written");
            return Err(Failure::new(Code::BadRequest, message).hint("insert the row first"));
        }
        Some(ColumnDefault::Now(_)) | None => return Ok(amount),
    };
    let mut values = vec![Value::Null; table.columns.len()];
    values[place] = default;
    let mut cells = [(column.to_string(), Cell::Increment(amount))];
    table.add_decimals(&mut cells, &values);
    let [(_, cell)] = cells;
    table.fill_one(&Value::Null, place, cell, &mut values)?;
    Ok(values.swap_remove(place))
}
