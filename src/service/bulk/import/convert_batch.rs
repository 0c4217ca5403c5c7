//! Converts the batches of an import into an application's table by the profiles of its columns, and finds the stored
//! rows that their lines mean. All this depends on the table's rows, so it follows the digest of a batch.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::import_request::Import;
use super::row_positions::{RowPositions, is_stored};
use crate::bulk::batch_writer::BatchWriter;
use crate::request::{blocking, store_failure};
use ddb_ingest::with_misfit_hint;
use ddb_model::{
    Cell, Code, ColumnProfile, Failure, Ids, InputNotice, InputSource, Meaning, OnConflict, PutRow, Row, StoredFormat,
    Table, Value, Write,
};
use ddb_protocol::LineFormat;
use ddb_store::{KeyKind, SampleDepth, StoreError, View};

/// The conversion of one import.
#[derive(Clone)]
pub(super) struct BatchConverter {
    table: Arc<Table>,
    profiles: Vec<ColumnProfile>,
    /// Whether the format of each column is settled. It is sampled before its first value is written, and then stays.
    is_sampled: Vec<bool>,
    /// The positions of the columns by which a line names its row.
    key: Vec<usize>,
    /// The position of a column of UUIDs that is the row id.
    uuid_id: Option<usize>,
    on_conflict: OnConflict,
    positions: Option<RowPositions>,
    now_ms: u64,
    format: LineFormat,
    /// The first warning about each column, by its position.
    warnings: BTreeMap<usize, String>,
    /// The hints for the lines of the current batch that apply refuses only as misfits: those with a list that is no
    /// vector, or with a time for an `INTEGER`.
    hints: BTreeMap<u64, String>,
}

/// Whether a table has the columns of an earlier schema at the same positions.
fn keeps_columns(table: &Table, earlier: &Table) -> bool {
    table.columns.len() >= earlier.columns.len()
        && table.columns.iter().zip(&earlier.columns).all(|(own, old)| own.name == old.name && own.kind == old.kind)
}

/// The warning for a text with the apostrophe by which `-o excel` keeps it from being a formula.
fn formula_guard_warning(column: &str, cell: &Cell) -> Option<String> {
    matches!(cell.as_text()?.as_bytes(), [b'\'', b'=' | b'+' | b'-' | b'@', ..]).then(|| {
        let advice = "to edit and import rows, export them with -o csv";
        format!("texts of column \"{column}\" begin with the ' that -o excel adds, and keep it; {advice}")
    })
}

impl BatchConverter {
    /// A converter for `table`, of whose columns these formats are known.
    pub(super) fn new(
        import: &Import<'_>,
        table: &Arc<Table>,
        view: &View,
        formats: &[(String, StoredFormat)],
    ) -> BatchConverter {
        let mut profiles: Vec<ColumnProfile> = (0..table.columns.len()).map(|place| table.profile(place)).collect();
        for (place, profile) in profiles.iter_mut().enumerate() {
            if table.generated(place).is_some() {
                profile.meaning = Meaning::Plain;
            }
            profile.format = formats.iter().find(|(name, _)| *name == profile.name).map(|(_, format)| *format);
        }
        let is_sampled = |profile: &ColumnProfile| {
            import.formats.is_some() || profile.format.is_some() || !profile.meaning.has_formats()
        };
        // In a hashed table, the id as written has chosen the shard.
        let may_respell = table.ids() == Ids::Text && !view.distribution(import.table).is_hashed();
        let uuid_id = table.id_column().filter(|place| may_respell && table.meaning(*place) == Meaning::Uuid);
        BatchConverter {
            table: table.clone(),
            is_sampled: profiles.iter().map(is_sampled).collect(),
            profiles,
            key: uuid_id.map_or_else(|| table.name_columns().chain(table.key_columns()).collect(), |id| vec![id]),
            uuid_id,
            on_conflict: import.on_conflict,
            positions: RowPositions::new(import, table),
            now_ms: 0,
            format: LineFormat::Csv,
            warnings: BTreeMap::new(),
            hints: BTreeMap::new(),
        }
    }

    pub(super) fn into_warnings(self) -> impl Iterator<Item = String> {
        self.warnings.into_values().chain(self.positions.and_then(|positions| positions.warning))
    }

    /// The part of the conversion that the digest of a batch covers.
    pub(super) fn convert_by_declaration(&mut self, write: &mut Write, format: LineFormat) {
        let Write::PutRows { rows, .. } = write else { return };
        let has_sqlite_types = self.table.has_sqlite_types();
        self.format = format;
        self.convert_vector_lists(rows);
        for (place, cell) in rows.iter_mut().flat_map(|row| &mut row.cells) {
            let place = *place as usize;
            if has_sqlite_types {
                if self.table.generated(place).is_some() {
                    continue;
                }
                self.profiles[place].convert_by_declaration(cell);
            }
            if format == LineFormat::Csv
                && let Some(warning) = formula_guard_warning(&self.profiles[place].name, cell)
            {
                self.warnings.entry(place).or_insert(warning);
            }
        }
    }

    fn convert_vector_lists(&mut self, rows: &mut [PutRow]) {
        self.hints.clear();
        for row in rows {
            for (place, cell) in &mut row.cells {
                match self.table.convert_vector_list(*place as usize, cell) {
                    Ok(None) => {}
                    Ok(Some(misfit)) => {
                        self.warnings.entry(*place as usize).or_insert(misfit);
                    }
                    Err(error) => {
                        self.hints.entry(row.line).or_insert_with(|| error.to_string());
                    }
                }
            }
        }
    }

    /// Adds to the refusal of a line what is wrong with its value.
    pub(super) fn explain(&self, failure: Failure) -> Failure {
        match failure.line().and_then(|(line, _)| self.hints.get(&line)) {
            Some(hint) if failure.code == Code::TypeMismatch => failure.hint(hint),
            _ => failure,
        }
    }

    /// The rest of the conversion. It refuses no row that the table has, so a retry reaches its stored answer.
    pub(super) async fn convert(&mut self, writer: &BatchWriter, write: &mut Write) -> Result<(), Failure> {
        let Write::PutRows { rows, .. } = write else { return Ok(()) };
        if !self.table.has_sqlite_types() {
            return Ok(());
        }
        self.now_ms = writer.session.group().leaders_time_ms();
        if !rows.iter().any(|row| self.needs_view(row)) {
            return self.convert_rows(None, rows).map_err(store_failure);
        }
        let view = writer.session.read_latest(writer.deadline()).await?;
        let command = writer.command;
        let mut converter = self.clone();
        let mut batch = std::mem::take(rows);
        (*self, *rows) = blocking(move || {
            // For a replacement, this is the table that it replaces.
            let table = view.schema_for_write(&converter.table.name);
            let table = table.filter(|table| keeps_columns(table, &converter.table));
            converter.convert_rows(table.map(|table| (&view, table)), &mut batch).map_err(store_failure)?;
            if let (Some(positions), Some(table)) = (&mut converter.positions, table) {
                positions.check(&view, table, command, &mut batch).map_err(store_failure)?;
            }
            Ok((converter, batch))
        })
        .await?;
        Ok(())
    }

    fn needs_view(&self, row: &PutRow) -> bool {
        let needs_rows = |(place, cell): &(u32, Cell)| {
            self.needs_sample(*place as usize, cell) || self.needs_stored_row(*place as usize, cell)
        };
        (self.uuid_id.is_some() || self.positions.is_some()) && !row.row_id.is_empty()
            || row.cells.iter().any(needs_rows)
    }

    fn needs_sample(&self, place: usize, cell: &Cell) -> bool {
        !self.is_sampled[place] && self.profiles[place].applies_to(cell)
    }

    /// Whether an existing row may spell a cell differently from a new one.
    fn needs_stored_row(&self, place: usize, cell: &Cell) -> bool {
        let profile = &self.profiles[place];
        let is_matched = || self.on_conflict != OnConflict::Error && self.key.contains(&place);
        match profile.meaning {
            Meaning::Uuid => {
                let has_dashes = profile.format == Some(StoredFormat::Uuid { has_dashes: true });
                cell.as_text().is_some_and(|text| text.contains('-') != has_dashes || is_matched())
            }
            Meaning::Boolean => self.respells_boolean(place, cell),
            Meaning::Timestamp | Meaning::Date | Meaning::TimeOfDay => is_matched(),
            _ => false,
        }
    }

    /// Whether a cell of a `BOOLEAN` needs more than the conversion by apply.
    fn respells_boolean(&self, place: usize, cell: &Cell) -> bool {
        match self.profiles[place].format {
            Some(StoredFormat::Boolean { as_letters }) => as_letters || self.table.is_boolean_letter(place, cell),
            _ => false,
        }
    }

    fn convert_rows(&mut self, source: Option<(&View, &Arc<Table>)>, rows: &mut [PutRow]) -> Result<(), StoreError> {
        for row in rows {
            // The row id is converted as a cell.
            let id = self.uuid_id.filter(|_| !row.row_id.is_empty());
            row.cells.extend(id.map(|place| (place as u32, Cell::Text(row.row_id.clone()))));
            let mut stored = None;
            if let Some((view, table)) = source {
                self.sample(view, table, row)?;
                if row.cells.iter().any(|(place, cell)| self.needs_stored_row(*place as usize, cell)) {
                    stored = self.find_row(view, table, row)?;
                }
            }
            for (place, cell) in &mut row.cells {
                self.convert_cell(row.line, *place as usize, cell, stored.as_ref());
            }
            if id.is_some()
                && let Some((_, Cell::Text(id) | Cell::Exact(Value::Text(id)))) = row.cells.pop()
            {
                row.row_id = id;
            }
        }
        Ok(())
    }

    fn sample(&mut self, view: &View, table: &Arc<Table>, row: &PutRow) -> Result<(), StoreError> {
        for (place, cell) in &row.cells {
            let place = *place as usize;
            if self.needs_sample(place, cell) {
                self.profiles[place].format = view.stored_format(table, place, SampleDepth::Ends)?;
                self.is_sampled[place] = true;
            }
        }
        Ok(())
    }

    /// The stored row that a line means. The line's key takes the spelling of that row.
    fn find_row(&self, view: &View, table: &Arc<Table>, row: &mut PutRow) -> Result<Option<Row>, StoreError> {
        let word = |place: &usize| match &row.cells.iter().find(|(own, _)| *own as usize == *place)?.1 {
            Cell::Exact(Value::Int(number)) => Some(number.to_string()),
            cell => {
                cell.as_text().filter(|text| !text.contains(',') || self.key.last() == Some(place)).map(String::from)
            }
        };
        let words: Option<Vec<String>> = self.key.iter().map(word).collect();
        let Some(words) = words.filter(|words| !words.is_empty()) else {
            return Ok(view.named_row(table, &row.row_id)?.ok().flatten());
        };
        let is_row_id = table.is_exact() || self.uuid_id.is_some();
        let kind = if is_row_id { KeyKind::RowId } else { KeyKind::PrimaryKey };
        let profiles: Vec<ColumnProfile> = self.key.iter().map(|place| self.profiles[*place].clone()).collect();
        let Some(key) = view.existing_key(table, &words.join(","), kind, &profiles)? else { return Ok(None) };
        for ((place, written), found) in self.key.iter().zip(&words).zip(key.splitn(words.len(), ',')) {
            for (_, cell) in row.cells.iter_mut().filter(|(own, _)| *own as usize == *place && written != found) {
                *cell = Cell::Text(found.into());
            }
        }
        let row_id = if is_row_id { Some(key) } else { view.resolve_key(table, &key)?.ok().flatten() };
        let Some(row_id) = row_id else { return Ok(None) };
        Ok(view.named_row(table, &row_id)?.ok().flatten())
    }

    /// Converts a cell, unless its `stored` row has it as it is written.
    fn convert_cell(&mut self, line: u64, place: usize, cell: &mut Cell, stored: Option<&Row>) {
        let profile = &self.profiles[place];
        let is_settled = match profile.meaning {
            _ if stored.is_some() && self.key.contains(&place) => true,
            Meaning::Boolean => !self.respells_boolean(place, cell),
            Meaning::Uuid => !self.needs_stored_row(place, cell),
            _ => false,
        };
        if is_settled || !profile.applies_to(cell) {
            return;
        }
        let written = stored.filter(|row| is_stored(&self.table, place, cell, row)).map(|_| cell.clone());
        // The warning must not tell what a row has: the user may lack the right to read it.
        match profile.convert(cell, InputSource::File, self.now_ms) {
            Some(InputNotice::Misfit(warning)) => {
                self.warnings.entry(place).or_insert_with(|| with_misfit_hint(warning, profile, cell, self.format));
            }
            Some(InputNotice::Refused(refusal)) => self.hints.extend(refusal.hint.map(|hint| (line, hint))),
            Some(InputNotice::Converted(_)) | None => {}
        }
        if let Some(written) = written {
            *cell = written;
        }
    }
}
