//! Rows that are named by their primary key: `7`, or `3,7` for a key of several columns.

use super::indexes::{Entry, IndexState};
use super::table::Table;
use crate::{Cell, ColumnType, Reason, Refusal, RowKey, Value, excerpt};
use crate::{Code, Failure};

/// The values in a key, one for each of these columns. The last one may contain commas.
pub fn split_key<'k>(
    table: &str,
    columns: &[impl std::borrow::Borrow<str>],
    key: &'k str,
) -> Result<Vec<&'k str>, Refusal> {
    let values: Vec<&str> = key.splitn(columns.len(), ',').collect();
    if values.len() < columns.len() {
        return Err(Reason::KeyIncomplete {
            table: table.into(),
            count: columns.len() as u64,
            columns: columns.join(","),
        }
        .into());
    }
    Ok(values)
}

impl Table {
    /// The positions of the columns of the primary key; none if rows are named by it anyway, or it is missing.
    pub fn key_columns(&self) -> Vec<usize> {
        match self.primary_key().filter(|index| index.state == IndexState::Ready && !self.is_exact()) {
            Some(index) if index.columns.is_empty() => self
                .index_terms(index)
                .iter()
                .map(|term| self.column(term).ok())
                .collect::<Option<_>>()
                .unwrap_or_default(),
            index => index.iter().flat_map(|index| &index.columns).filter_map(|id| self.place_of(*id)).collect(),
        }
    }

    fn key_names(&self) -> Vec<&str> {
        self.key_columns().into_iter().map(|place| self.columns[place].name.as_str()).collect()
    }

    /// A key for messages: `user_id=7`.
    pub fn describe_key(&self, key: &str) -> String {
        format!("{}={}", self.key_names().join(","), excerpt(key, 80))
    }

    /// The values in a key, each after the position of its column.
    pub fn key_values<'k>(&self, key: &'k str) -> Result<Vec<(usize, &'k str)>, Refusal> {
        Ok(self.key_columns().into_iter().zip(split_key(&self.name, &self.key_names(), key)?).collect())
    }

    /// A key with its values in the spelling that `key_entries` requires.
    pub fn normalize_key(&self, key: &str) -> String {
        let normalize = |(place, word): (usize, &str)| {
            let is_normal = Cell::Text(word.into()).fit(self.columns[place].kind).is_ok();
            self.normal_word(place, word).filter(|_| !is_normal).unwrap_or_else(|| word.into())
        };
        let values = self.key_values(key).ok().filter(|values| !values.is_empty());
        values.map_or(key.into(), |values| values.into_iter().map(normalize).collect::<Vec<_>>().join(","))
    }

    /// Checks the key of a row that is inserted: it has to fit its declared types, and agree with the row's cells.
    pub fn check_new_key(&self, key: &str, cells: &[(String, Cell)]) -> Result<(), Failure> {
        for (place, word) in self.key_values(key).unwrap_or_default() {
            let column = &self.columns[place];
            let own = Cell::Text(word.into());
            let stored =
                |cell: &Cell| cell.clone().fit(column.kind).ok().map(|value| crate::value::shown(&value).into_owned());
            let profile = self.profile(place);
            let is_unreadable = matches!(profile.stored(&own), Some(Value::Text(text)) if !profile.is_readable(crate::ValueRef::Text(&text)));
            let name = &column.name;
            let word = excerpt(word, 80);
            let (message, hint) = if is_unreadable {
                (
                    format!("the key \"{word}\" does not fit the declared type of column \"{name}\""),
                    "write it as the column stores it",
                )
            } else if cells
                .iter()
                .any(|(other, cell)| other == name && stored(cell).is_some_and(|value| Some(value) != stored(&own)))
            {
                (
                    format!("column \"{name}\" has the value \"{word}\" in the key, and another in the row"),
                    "leave it out of the row",
                )
            } else {
                continue;
            };
            return Err(Failure::new(Code::TypeMismatch, message).hint(hint));
        }
        Ok(())
    }

    /// The entry of a row in the index of the primary key, unless its key has a null.
    pub fn key_entry(&self, id: &RowKey, values: &[Value]) -> Option<Entry> {
        self.primary_key()?.entry(self, id, values).ok()?.filter(|entry| entry.is_unique)
    }

    /// The index entries that a key may stand for: without a type, `7` is a text or a number. Replicas apply this rule.
    pub fn key_entries(&self, key: &str) -> Result<Vec<Entry>, Refusal> {
        let (mut id, mut values) = (RowKey::int(0), vec![Value::Null; self.columns.len()]);
        let mut numbers = Vec::new();
        for (place, word) in self.key_values(key)? {
            let (column, kind) = (self.columns[place].name.clone(), self.columns[place].kind);
            if self.is_id_column(&column) {
                id = RowKey::new(self, word)?;
            } else if kind == ColumnType::Any
                && let Ok(number @ (Value::Int(_) | Value::Float(_))) = Value::parse_json(word)
            {
                numbers.push((place, number));
            }
            let misfit = |value| Reason::ValueMisfit { table: self.name.clone(), column, kind, value };
            values[place] = Cell::Text(word.into()).fit(kind).map_err(misfit)?;
        }
        let mut entries = Vec::from_iter(self.key_entry(&id, &values));
        numbers.into_iter().for_each(|(place, number)| values[place] = number);
        entries.extend(self.key_entry(&id, &values));
        entries.dedup_by(|a, b| a.key == b.key);
        Ok(entries)
    }
}
