//! The rows of a view that a search finds, at one revision.

use super::criteria::Criteria;
use super::sql_view::{SqlView, quoted};
use crate::context::warn;
use crate::error::CliError;
use ddb_client::{Search, SqlAnswer};
use ddb_model::{ColumnType, Row, SortPosition, Value};

/// The rows as they arrive; with an order, once all have.
pub(crate) struct ViewRows {
    pub(crate) columns: Vec<(String, ColumnType)>,
    /// Each of its rows has these columns, followed by the operands of the criteria.
    answer: SqlAnswer,
    types: Vec<ColumnType>,
    criteria: Criteria,
    /// How many more rows are wanted.
    limit: usize,
}

impl SqlView {
    /// Starts a search.
    ///
    /// # Errors
    /// The search does not fit the view, or the query fails.
    pub(crate) async fn search(&self, search: &Search) -> Result<ViewRows, CliError> {
        let shown: Vec<usize> = match search.columns.as_slice() {
            [] if !search.count => (0..self.columns.len()).collect(),
            names => names.iter().map(|name| self.position(name)).collect::<Result<_, _>>()?,
        };
        let criteria = Criteria::new(self, search).await?;
        let selected = shown.iter().copied().chain(criteria.positions()).map(|position| &self.columns[position]);
        let (names, types): (Vec<_>, Vec<_>) = selected.map(|(name, kind)| (expression(name, *kind), *kind)).unzip();
        let mut text = format!("SELECT {} FROM {}", names.join(", "), quoted(&self.name));
        if !criteria.clauses.is_empty() {
            text += &format!(" WHERE {}", criteria.clauses.join(" AND "));
        } else if let Some(limit) = search.limit.filter(|_| names.len() == shown.len()) {
            text += &format!(" LIMIT {}", i64::try_from(limit).unwrap_or(i64::MAX));
        }
        Ok(ViewRows {
            columns: shown.into_iter().map(|position| self.columns[position].clone()).collect(),
            answer: self.query(text, criteria.params.clone()).await?,
            types,
            criteria,
            limit: search.limit.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX),
        })
    }

    /// The number of rows that a search finds.
    ///
    /// # Errors
    /// As `search`.
    pub(crate) async fn count(&self, search: &Search) -> Result<u64, CliError> {
        if search.filters.is_empty() {
            return Ok(self.count_from(&quoted(&self.name)).await?.min(search.limit.unwrap_or(u64::MAX)));
        }
        let (mut rows, mut count) = (self.search(search).await?, 0);
        while let Some(batch) = rows.next().await? {
            count += batch.len() as u64;
        }
        Ok(count)
    }
}

impl ViewRows {
    /// The next rows; `None` after the last.
    ///
    /// # Errors
    /// The query has failed.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Vec<Value>>>, CliError> {
        let mut found = Vec::new();
        while self.limit > 0
            && let Some(batch) = self.answer.next().await?
        {
            let (shown, operands): (Vec<_>, Vec<_>) = batch.into_iter().map(|row| self.split(row)).unzip();
            self.criteria.observe(&operands)?;
            let passing = operands.iter().zip(shown).filter(|(operands, _)| self.criteria.passes(operands));
            found.extend(passing.map(|(operands, shown)| (self.criteria.sort_position(operands), shown)));
            self.criteria.report_misfits()?;
            if matches!(found.first(), Some((None, _))) {
                break;
            }
            if found.len() / 2 > self.limit {
                keep_first(&mut found, self.limit);
            }
        }
        keep_first(&mut found, self.limit);
        self.limit -= found.len();
        self.answer.warnings.drain(..).for_each(|warning| warn(&warning));
        Ok((!found.is_empty()).then(|| found.into_iter().map(|(_, row)| row).collect()))
    }

    /// The shown columns of a row, and its operands.
    fn split(&self, mut values: Vec<Value>) -> (Vec<Value>, Row) {
        for (value, kind) in values.iter_mut().zip(&self.types) {
            *value = match (&*value, kind) {
                (Value::Int(bit @ (0 | 1)), ColumnType::Bool) => Value::Bool(*bit == 1),
                (Value::Text(text), ColumnType::Json) if let Ok(json) = Value::parse_json(text) => json,
                (Value::Text(text), ColumnType::Variant) => untagged(text),
                _ => continue,
            };
        }
        let operands = self.criteria.row(values.split_off(self.columns.len().min(values.len())));
        (values, operands)
    }
}

/// The SQL that selects a column. Only in a computed value does a JSON string keep its quotes.
fn expression(name: &str, kind: ColumnType) -> String {
    match (kind, quoted(name)) {
        (ColumnType::Json, name) => format!("coalesce({name}, NULL)"),
        (ColumnType::Variant, name) => {
            format!("CASE typeof({name}) WHEN 'text' THEN 't' || {name} WHEN 'blob' THEN hex({name}) ELSE {name} END")
        }
        (_, name) => name,
    }
}

/// The text or blob of a `variant`, which `expression` has told apart.
fn untagged(text: &str) -> Value {
    let bytes = (0..text.len()).step_by(2).filter_map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok());
    text.strip_prefix('t').map_or_else(|| Value::Bytes(bytes.collect()), |text| Value::Text(text.into()))
}

type FoundRow = (Option<SortPosition>, Vec<Value>);

/// Equal rows stay in the order of the view.
fn keep_first(rows: &mut Vec<FoundRow>, limit: usize) {
    rows.sort_by(|a, b| a.0.cmp(&b.0));
    rows.truncate(limit);
}
