//! Loads a staged dump into an empty store, which checks each row and key as the cluster would.

use std::sync::Arc;
use std::time::Duration;

use sqlite3_parser::dialect::TokenType::TK_ON;

use super::column_types::NO_AFFINITY;
use super::documents::Origin;
use super::stage::{Skip, StagedDump, TRIGGER, VIEW, VIRTUAL_TABLE, bad};
use super::untyped_json::unmarked;
use crate::catalog::{TableSetting, column_of};
use crate::dml::ID_SEQUENCE;
use crate::files::read_sqlite_file::prisma_warning;
use crate::files::vector_shadows::vector_shadows;
use crate::text::{lex, quoted};
use crate::values::convert_value;
use crate::{ExecutionContext, NewIds, QueryCancellation, SqlError, Statements, Transaction};
use ddb_model::{
    Alteration, Code, ColumnType, Constraint, Definition, Failure, ForeignKey, HeaderField, HistoryLimits, OnConflict,
    Proposal, PutRow, Script, SqlParams, SqlQuery, Table, Value, Write, excerpt, normalize_name, sql_literal,
};
use ddb_store::{Build, RaftMetadata, Store};

/// The most rows and bytes of one write.
const BATCH_ROWS: usize = 1_000;
const BATCH_BYTES: usize = 1 << 20;
/// The most bytes in memory that are not written yet.
const MAX_PENDING_BYTES: usize = 16 << 20;

/// A table, index, view or trigger of the dump.
struct Object {
    kind: &'static str,
    name: String,
    /// The table of an index or trigger; else its own name.
    table: String,
    sql: String,
}

/// The store, and who is told what is going on.
struct Loader<'a> {
    store: &'a Store,
    now_ms: u64,
    progress: &'a mut dyn FnMut(String),
    warnings: Vec<String>,
}

impl StagedDump {
    /// The names of its tables and views.
    ///
    /// # Errors
    /// `bad_line`: it cannot be read, or has something that ddb does not support.
    pub fn names(&mut self) -> Result<Vec<String>, Failure> {
        Ok(self
            .objects()?
            .into_iter()
            .filter(|object| matches!(object.kind, "table" | VIEW))
            .map(|object| object.name)
            .collect())
    }

    /// What is to be loaded, in the order of its creation.
    fn objects(&mut self) -> Result<Vec<Object>, Failure> {
        let query = "SELECT type, name, sql, tbl_name FROM sqlite_schema WHERE sql NOT NULL AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY rowid";
        let read = |row: &rusqlite::Row<'_>| {
            let (kind, sql): (String, String) = (row.get(0)?, row.get(2)?);
            let table = if sql.starts_with("CREATE VIRTUAL") { VIRTUAL_TABLE } else { "table" };
            let kind = ["index", VIEW, TRIGGER].into_iter().find(|known| *known == kind).unwrap_or(table);
            Ok(Object { kind, name: row.get(1)?, table: row.get(3)?, sql })
        };
        let all = self.connection.prepare(query).and_then(|mut query| query.query_map([], read)?.collect());
        let mut all: Vec<Object> = all.map_err(|error| bad(&error))?;
        for Object { kind, name, sql, .. } in &mut all {
            if *kind == VIRTUAL_TABLE && self.skip_if_unsupported(VIRTUAL_TABLE, name, sql)? {
                continue;
            }
            match self.full_text.get(&name.to_ascii_lowercase()) {
                Some((declared, Origin::Shadows | Origin::Documents)) if *kind == "table" => sql.clone_from(declared),
                _ if crate::full_text::is_fts5(sql) => {
                    *kind = "table";
                    self.full_text.entry(name.to_ascii_lowercase()).or_insert((sql.clone(), Origin::Shadows));
                }
                _ => {}
            }
        }
        let graphs = vector_shadows(&self.connection).map_err(|error| bad(&error))?;
        let is_on_shadow = |object: &mut Object| object.kind == TRIGGER && self.is_shadow(&object.table);
        for Object { name, sql, .. } in all.extract_if(.., is_on_shadow).collect::<Vec<_>>() {
            self.skip(TRIGGER, &name, &sql);
        }
        all.retain(|object| !self.is_shadow(&object.table) && !graphs.contains(&object.table.to_ascii_lowercase()));
        // An object may use a later one, so each omission needs another pass.
        loop {
            let count = all.len();
            for object in std::mem::take(&mut all) {
                if !self.skip_if_unsupported(object.kind, &object.name, &object.sql)?
                    && !self.is_skipped_table(&object.table)
                {
                    all.push(object);
                }
            }
            if all.len() == count {
                return Ok(all);
            }
        }
    }

    /// Fills an empty store. `progress` is told what is being done. Returns warnings.
    ///
    /// # Errors
    /// `foreign_key_violation` for a key that does not hold; `bad_line` for anything else that ddb refuses.
    pub fn load(
        &mut self,
        store: &Store,
        now_ms: u64,
        progress: &mut dyn FnMut(String),
    ) -> Result<Vec<String>, SqlError> {
        let (mut objects, mut loader) = (self.objects()?, Loader { store, now_ms, progress, warnings: Vec::new() });
        for table in objects.iter_mut().filter(|object| object.kind == "table") {
            if crate::full_text::is_fts5(&table.sql) {
                let rank = self.rank_of(&table.name);
                table
                    .sql
                    .extend(rank.map(|rank| format!("; {}", crate::full_text::rank_statement(&table.name, &rank))));
            } else {
                let kind = self.kind_of(&table.name).as_str();
                // Only a dump can name every kind.
                let sql = table.sql.replace(NO_AFFINITY, "");
                table.sql = format!("{}\nPRAGMA sqlite_types = {kind}; {sql}", crate::DUMP_START);
            }
        }
        loader.apply(Write::RaiseEdition { to: self.edition })?;
        loader.apply(Write::LimitHistory(HistoryLimits { max_bytes: 0, ..HistoryLimits::default() }))?;
        for object in objects.iter().filter(|object| object.kind != TRIGGER) {
            loader.create(object).map_err(|error| refused(error, object.kind, &object.name))?;
        }
        self.copy_tables(&objects, &mut loader)?;
        let view = store.view();
        view.shown()
            .filter(|table| self.enforces_keys && table.foreign_keys().next().is_some())
            .try_for_each(|table| loader.enforce(table, self.skip != Skip::Nothing, &self.table_settings))?;
        let mut warnings = std::mem::take(&mut loader.warnings);
        warnings.extend(prisma_warning(&self.connection));
        warnings.extend(self.create_triggers(&objects, &loader)?);
        warnings.extend(self.written_without_triggers.iter().map(|table| {
            let table = excerpt(table, 80);
            format!("the file's writes to table \"{table}\" fire no triggers; ddb sql --write -f fires them")
        }));
        self.copy_settings(&loader)?;
        Ok(warnings)
    }

    /// Copies the settings of the whole database, and the expiry of its tables.
    fn copy_settings(&self, loader: &Loader<'_>) -> Result<(), SqlError> {
        for pragma in HeaderField::ALL.map(HeaderField::pragma) {
            match self.connection.pragma_query_value(None, pragma, |row| row.get::<_, i32>(0)) {
                Ok(0) => {}
                Ok(value) => loader.execute(&format!("PRAGMA {pragma} = {value}"))?,
                Err(error) => return Err(bad(&error).into()),
            }
        }
        for expiry in self.table_settings.iter().filter(|setting| matches!(setting, TableSetting::Expiry { .. })) {
            loader.execute(&expiry.to_string()).map_err(|error| refused(error, "table", expiry.table()))?;
        }
        Ok(())
    }

    /// Copies the rows and the last ids. A refusal names every table with a row that does not fit.
    fn copy_tables(&self, objects: &[Object], loader: &mut Loader<'_>) -> Result<(), SqlError> {
        let (mut rows, mut refusals) = (0, Vec::new());
        for Object { name, .. } in objects.iter().filter(|object| object.kind == "table") {
            let table = loader.store.view().table(&normalize_name(name))?;
            match self.copy_rows(name, &table, loader, &mut rows).map_err(|error| refused(error, "table", name)) {
                Err(SqlError::Refused(failure)) => refusals.push((name, failure)),
                other => other?,
            }
            for suffix in ["", ID_SEQUENCE] {
                let last = self.connection.query_row(
                    "SELECT max(seq) FROM sqlite_sequence WHERE name = ?",
                    [name.clone() + suffix],
                    |row| row.get::<_, i64>(0),
                );
                // There is no such table, or no row for this one.
                if let Ok(last) = last {
                    loader.execute(&format!(
                        "INSERT INTO sqlite_sequence VALUES ({}, {last})",
                        sql_literal(&Value::Text(table.name.clone() + suffix))
                    ))?;
                }
            }
        }

        let others: Vec<String> =
            refusals.iter().skip(1).map(|(name, _)| format!("\"{}\"", excerpt(name, 80))).collect();
        let Some((_, mut failure)) = refusals.into_iter().next() else { return Ok(()) };
        if !others.is_empty() {
            failure.message += &format!(" (rows of these tables do not fit either: {})", others.join(", "));
        }
        Err(failure.into())
    }

    /// Creates the triggers, once all rows are there. Returns warnings about those that cannot run.
    fn create_triggers(&mut self, objects: &[Object], loader: &Loader<'_>) -> Result<Vec<String>, SqlError> {
        let mut warnings = Vec::new();
        for Object { name, sql, .. } in objects.iter().filter(|object| object.kind == TRIGGER) {
            match loader.prepare(sql) {
                Ok((write, problems)) if problems.is_empty() || self.skip == Skip::Nothing => {
                    loader.apply(write)?;
                    warnings.extend(problems);
                }
                Ok(_) | Err(SqlError::Refused(_)) if self.skip != Skip::Nothing => self.skip(TRIGGER, name, sql),
                other => other.map(drop).map_err(|error| refused(error, TRIGGER, name))?,
            }
        }
        let view = loader.store.view();
        for (_, trigger) in view.triggers() {
            let missing = trigger.tables.iter().filter(|name| view.named_ignoring_case(name).is_empty());
            warnings.extend(missing.map(|table| {
                format!("trigger \"{}\" uses table \"{}\", which is not in the file", trigger.name, excerpt(table, 80))
            }));
        }
        Ok(warnings)
    }

    fn copy_rows(
        &self,
        name: &str,
        table: &Arc<Table>,
        loader: &mut Loader<'_>,
        total: &mut u64,
    ) -> Result<(), SqlError> {
        let rowid = super::write::hidden_rowid(table).map_or(String::new(), |name| format!(", {name} AS _ddb_rowid"));
        let documents =
            table.full_text().map(|declaration| self.documents(name, declaration, &mut loader.warnings)).transpose()?;
        let mut query = self
            .connection
            .prepare(&documents.unwrap_or_else(|| format!("SELECT *{rowid} FROM main.{}", quoted(name))))
            .map_err(|error| bad(&error))?;
        let place =
            |name: &str| column_of(table, &normalize_name(name)).ok().filter(|place| Some(*place) != table.id_column());
        let mut places: Vec<(usize, Option<usize>)> = query.column_names().map(place).enumerate().collect();
        places.retain(|(_, place)| place.is_none_or(|place| table.generated(place).is_none()));
        let columns: Vec<String> = table.columns.iter().map(|column| column.name.clone()).collect();
        let (mut source, mut rows, mut bytes) = (query.raw_query(), Vec::new(), 0);
        for line in 1.. {
            let row = source.next().map_err(|error| bad(&error))?;
            if let Some(row) = row {
                // The ids of a table that declares none keep the order of its rows.
                let row_id = if table.is_exact() { line.to_string() } else { format!("{line:010}") };
                let mut put = PutRow { line, row_id, cells: Vec::with_capacity(places.len()) };
                for (at, place) in &places {
                    let (name, kind) =
                        place.map_or(("id", ColumnType::Text), |place| (&columns[place], table.columns[place].kind));
                    let value = convert_value::own(row.get_ref(*at).map_err(|error| bad(&error))?)
                        .map_err(|failure| failure.at_line(line))?;
                    let value = unmarked(kind, value);
                    convert_value::check_blob(name, kind, &value).map_err(|failure| failure.at_line(line))?;
                    bytes += value.size();
                    match place {
                        Some(place) => put.cells.push((*place as u32, convert_value::constant(kind, value))),
                        None => put.row_id = crate::dml::row_id(table, value).unwrap_or_default(),
                    }
                }
                rows.push(put);
            }
            if !rows.is_empty() && (row.is_none() || rows.len() >= BATCH_ROWS || bytes >= BATCH_BYTES) {
                (*total, bytes) = (*total + rows.len() as u64, 0);
                let rows = std::mem::take(&mut rows);
                loader.put_rows(
                    table,
                    Write::PutRows {
                        table: table.name.clone(),
                        columns: columns.clone(),
                        rows,
                        on_conflict: OnConflict::Error,
                    },
                )?;
                (loader.progress)(format!("checking table {}, {total} rows so far", table.name));
            }
            if row.is_none() {
                break;
            }
        }
        Ok(())
    }
}

impl Loader<'_> {
    fn apply(&self, write: Write) -> Result<(), SqlError> {
        let mut answers =
            self.store.apply(&[Proposal { write, key: None, at_ms: self.now_ms }], RaftMetadata::default())?;
        if self.store.pending_bytes() > MAX_PENDING_BYTES {
            self.store.checkpoint()?;
        }
        Ok(answers.pop().transpose().map(drop)?)
    }

    /// Applies a batch of rows. Those of an exact table keep their rowids and values, as the step of a script.
    fn put_rows(&self, table: &Table, batch: Write) -> Result<(), SqlError> {
        if !table.is_exact() {
            return self.apply(batch);
        }
        let steps = vec![batch];
        match self.apply(Script::of_steps(self.store.view().revision(), steps.clone()).into_write(Vec::new())) {
            // A script does not tell why a step has failed.
            Err(SqlError::Refused(failure)) => {
                let mut answers = ddb_store::Draft::new(&self.store.view())?.apply_to(&table.name, &steps)?;
                Err(answers.pop().and_then(Result::err).map_or(failure, Failure::from).into())
            }
            other => other,
        }
    }

    fn execute(&self, text: &str) -> Result<(), SqlError> {
        self.apply(self.prepare(text)?.0)
    }

    /// The write that statements make, and their warnings.
    fn prepare(&self, text: &str) -> Result<(Write, Vec<String>), SqlError> {
        let statements = Statements::parse(&SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) })?;
        let cancellation = Arc::new(QueryCancellation::new(Duration::from_secs(600)));
        let transaction = Transaction::begin(self.store.view(), NewIds::new(String::new), self.now_ms)?;
        let (mut output, _) = transaction
            .execute_all(&statements.into(), ExecutionContext { cancellation: &cancellation, choices: 1 })?;
        output.script.steps.iter_mut().for_each(postpone_keys);
        Ok((output.script.into_write(Vec::new()), output.warnings))
    }

    /// Creates an object, whose keys are enforced once all rows are there.
    fn create(&self, Object { kind, name, sql, .. }: &Object) -> Result<(), SqlError> {
        match self.execute(&format!("PRAGMA foreign_keys = OFF; {sql}")) {
            // The index of a UNIQUE has the name of its column, which SQLite does not know.
            Err(SqlError::Refused(failure)) if *kind == "index" && failure.code == Code::IndexExists => {
                let on = lex(sql).find(|(_, kind)| matches!(kind, Ok(TK_ON))).ok_or(failure)?.0.start;
                let unique = if sql.starts_with("CREATE UNIQUE") { "UNIQUE" } else { "" };
                self.execute(&format!("CREATE {unique} INDEX {} {}", quoted(&format!("{name}_index")), &sql[on..]))
            }
            other => other,
        }
    }

    /// Enforces the keys of a table that no setting exempts; with `allows_orphans`, only those that hold.
    fn enforce(&mut self, table: &Table, allows_orphans: bool, settings: &[TableSetting]) -> Result<(), SqlError> {
        let is_exempt = |key: &ForeignKey| settings.iter().any(|setting| setting.exempts(table, key));
        if allows_orphans || table.foreign_keys().any(is_exempt) {
            let mut keys = table.foreign_keys().filter(|key| !is_exempt(key));
            keys.try_for_each(|key| self.enforce_key(table, key, allows_orphans))?;
        } else {
            self.constrain(&table.name, Constraint::Enforce)?;
        }
        // A change of the schema discards the texts, which are still right.
        table.source().cloned().map_or(Ok(()), |source| {
            self.apply(Write::Define(Definition::SetSource { name: table.name.clone(), source: Arc::new(source) }))
        })
    }

    /// Declares a key again, enforced unless it has an orphan that is allowed.
    fn enforce_key(&mut self, child: &Table, key: &ForeignKey, allows_orphans: bool) -> Result<(), SqlError> {
        let key = key.with_columns(key.columns.iter().map(|id| child.column_name(*id).to_string()).collect());
        let add = |is_enforced| Constraint::AddForeignKey(ForeignKey { is_enforced, ..key.clone() });
        self.constrain(&child.name, Constraint::Drop(key.name.clone()))?;
        match self.constrain(&child.name, add(true)) {
            Err(SqlError::Refused(failure)) if allows_orphans => {
                self.warnings.push(format!(
                    "foreign key \"{}\" of table \"{}\" is not enforced: {}",
                    key.name,
                    child.name,
                    failure.cause()
                ));
                self.constrain(&child.name, add(false))
            }
            other => other,
        }
    }

    /// Changes the keys of a table, and does what a leader would do afterwards.
    fn constrain(&mut self, name: &str, change: Constraint) -> Result<(), SqlError> {
        let broken = |failure: Failure| {
            Failure { code: Code::ForeignKeyViolation, ..failure }
                .with_consequence("nothing was imported")
                .hint("--skip-unsupported leaves such a key unenforced, and --no-enforce-keys all keys")
        };
        match self.apply(Write::alter_table(name.into(), vec![Alteration::Constrain(change)])) {
            Err(SqlError::Refused(failure)) => return Err(broken(failure).into()),
            other => other?,
        }
        while let Some(Build { table, index, rows }) = self.store.view().builds()?.pop() {
            (self.progress)(format!("checking the keys of table {table}, {rows} rows so far"));
            let rows = 10 * BATCH_ROWS as u32;
            self.apply(match index {
                Some(index) => Write::BuildIndex { table, index, rows },
                None => Write::FitRows { table, rows },
            })?;
        }
        if let Some(refusal) = self.store.view().table(name)?.retype_refusal() {
            return Err(broken(refusal.clone().into()).into());
        }
        Ok(())
    }
}

/// Leaves new keys unenforced.
fn postpone_keys(step: &mut Write) {
    let Write::Define(Definition::AlterTable { changes, .. }) = step else { return };
    for change in changes {
        if let Alteration::Constrain(Constraint::AddForeignKey(key)) = change {
            key.is_enforced = false;
        }
    }
}

/// The error for a part of the dump that ddb refuses.
fn refused(error: SqlError, kind: &str, name: &str) -> SqlError {
    let SqlError::Refused(failure) = error else { return error };
    let place = failure.line().map(|(row, _)| format!(", row {row}")).unwrap_or_default();
    let cause = failure.line().map_or(failure.cause(), |(_, cause)| cause);
    let message = format!("{kind} \"{}\"{place}: {cause}; nothing was imported", excerpt(name, 80));
    Failure { hint: failure.hint.clone(), ..Failure::new(Code::BadLine, message) }.into()
}
