//! Vector indexes. Such an `Index` has no columns and no entries, because every search reads the rows.
//!
//! It gives a search its column and its metric, and holds like a check: each value of the column is null or a vector of
//! its length. So it is ready at once, and existing rows are validated as they are for other constraints. Since edition 7.

use serde::{Deserialize, Serialize};

use crate::{
    ColumnType, DIMENSION_BYTES, Index, IndexSource, MAX_DIMENSIONS, Naming, Reason, Refusal, RowKey, Table,
    TableOption, Unchecked, Value, quote_if_needed, vector_blob,
};

/// The function that marks a vector index in `CREATE INDEX`.
pub const VECTOR_INDEX_MARKER: &str = "libsql_vector_idx";

/// How the distance of two vectors is measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Metric {
    /// One minus the cosine of their angle.
    #[default]
    Cosine,
    /// The Euclidean distance.
    L2,
}

/// What a vector index has in place of columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VectorIndex {
    /// The id of its column.
    pub column: u32,
    /// How many numbers each vector has.
    pub dimensions: u32,
    /// By which `vector_top_k` finds the nearest rows.
    pub metric: Metric,
}

impl VectorIndex {
    /// Refuses a row whose value is neither null nor a vector of the right length.
    pub(super) fn check(&self, table: &Table, key: &RowKey, values: &[Value]) -> Result<(), Refusal> {
        let value = table.place_of(self.column).map(|place| &values[place]);
        let Some(value) = value.filter(|value| **value != Value::Null) else { return Ok(()) };
        let expected = u64::from(self.dimensions);
        let found = vector_blob(value.into()).map(|blob| (blob.len() / DIMENSION_BYTES) as u64);
        if found == Ok(expected) {
            return Ok(());
        }
        let column = table.column_name(self.column).into();
        let row_id = table.row_name(key, values);
        let table = table.name.clone();
        Err(match found {
            Ok(found) => Reason::WrongDimensions { table, column, row_id, found, expected },
            Err(error) => Reason::NotAVector { table, column, row_id, cause: error.to_string() },
        }
        .into())
    }

    pub(crate) fn is_sound(&self, table: &Table) -> bool {
        let holds_blobs = |place: usize| matches!(table.columns[place].kind, ColumnType::Bytes | ColumnType::Exact(_));
        table.place_of(self.column).is_some_and(holds_blobs)
            && (1..=MAX_DIMENSIONS).contains(&(self.dimensions as usize))
    }

    /// Its term in `CREATE INDEX`.
    pub fn to_sql(&self, table: &Table) -> String {
        let option = match self.metric {
            Metric::Cosine => "",
            Metric::L2 => ", 'metric=l2'",
        };
        format!("{VECTOR_INDEX_MARKER}({}{option})", quote_if_needed(table.column_name(self.column)))
    }
}

impl Table {
    /// The definition of an index, if it is a vector index.
    pub fn vector_index(&self, index: &Index) -> Option<&VectorIndex> {
        if !index.columns.is_empty() {
            return None;
        }
        self.options.iter().find_map(|option| match option {
            TableOption::VectorIndex(id, definition) if *id == index.id => Some(definition),
            _ => None,
        })
    }

    /// Its vector indexes, the oldest first.
    pub fn vector_indexes(&self) -> impl Iterator<Item = (&Index, &VectorIndex)> {
        self.indexes.iter().filter_map(|index| Some((index, self.vector_index(index)?)))
    }

    /// Whether it has a vector index.
    pub fn has_vector_index(&self) -> bool {
        self.vector_indexes().next().is_some()
    }

    /// The oldest vector index of the column at `place`.
    pub fn vector_index_on(&self, place: usize) -> Option<(&Index, &VectorIndex)> {
        self.vector_indexes().find(|(_, definition)| definition.column == self.columns[place].id)
    }

    /// The schema for a copy with this name. A search names no table, so the copy's vector indexes get names of their own.
    #[must_use]
    pub fn with_vector_indexes_for(mut self, copy: &str) -> Table {
        let names: Vec<String> = self.vector_indexes().map(|(index, _)| index.name.clone()).collect();
        for name in names {
            let prefixed = format!("{copy}_{name}");
            // SQL goes by the declared name, which has no such limits.
            let is_valid =
                self.naming(Naming::Wide).check("index", &prefixed).is_ok() && self.index(&prefixed).is_err();
            let stored = if is_valid { prefixed } else { name.clone() };
            self.indexes.iter_mut().filter(|index| index.name == name).for_each(|index| index.name.clone_from(&stored));
            self.edit_source(|source| {
                if let Some(index) = source.indexes.remove(&name) {
                    source.indexes.insert(stored, IndexSource { name: format!("{copy}_{}", index.name), sql: None });
                }
            });
        }
        self
    }

    /// Refuses a row that does not fit a vector index; `values` are in column order.
    ///
    /// # Errors
    /// `check_violation`.
    pub fn check_vectors(&self, key: &RowKey, values: &[Value]) -> Result<(), Refusal> {
        self.vector_indexes().try_for_each(|(_, definition)| definition.check(self, key, values))
    }

    /// Adds a vector index, and returns what existing rows have to be checked for.
    pub(crate) fn add_vector_index(&mut self, name: &str, definition: VectorIndex) -> Result<Unchecked, Refusal> {
        self.check_index_room(Some(name), 1)?;
        if !definition.is_sound(self) {
            return Err(self.unfit_for(self.column_name(definition.column), "have this vector index"));
        }
        let id = self.push_index(name.into(), Vec::new(), false, true, Naming::Wide)?.id;
        self.options.push(TableOption::VectorIndex(id, definition));
        Ok(Unchecked::VectorIndex(id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Alteration, ColumnSpec, Constraint, Write};

    fn add(column: u32, dimensions: u32) -> Vec<Alteration> {
        let definition = VectorIndex { column, dimensions, metric: Metric::L2 };
        vec![Alteration::Constrain(Constraint::AddVectorIndex { name: "near".into(), definition })]
    }

    fn docs() -> Table {
        let columns = ["id:int", "v:bytes", "s:text"].map(|word| ColumnSpec::parse(word).unwrap());
        Table::declare(1, "docs", &columns, 1).unwrap()
    }

    #[test]
    fn it_checks_a_row_and_gives_it_no_entry() {
        let table = docs().alter(&add(docs().columns[1].id, 2), 0, 2).unwrap();
        let entry = |value| table.indexes[0].entry(&table, &RowKey::int(1), &[Value::Null, value, Value::Null]);
        assert_eq!(entry(Value::Null), Ok(None));
        assert_eq!(entry(Value::Bytes(vec![0; 8])), Ok(None));
        assert!(entry(Value::Bytes(vec![0; 12])).unwrap_err().to_string().contains("dimensions are different: 3 != 2"));
        assert!(matches!(entry(Value::Bytes(vec![0; 9])).unwrap_err().reason(), Reason::NotAVector { .. }));
        assert_eq!(table.index_terms(&table.indexes[0]), ["libsql_vector_idx(v, 'metric=l2')"]);
    }

    #[test]
    fn it_allows_no_hashing_until_it_is_gone() {
        let changes = add(docs().columns[1].id, 2);
        let write = Write::alter_table("docs".into(), changes.clone());
        assert!(write.check_for_hashed("docs").is_err());
        let table = docs().alter(&changes, 5, 2).unwrap();
        assert!(table.is_sound() && table.is_checking_rows() && table.check_hashable().is_err());
        let retype = Alteration::Retype { column: "v".into(), kind: ColumnType::Text };
        assert!(matches!(table.checked().alter(&[retype], 5, 3).unwrap_err().reason(), Reason::ColumnInUse { .. }));
        let dropped = table.checked().alter(&[Alteration::Drop { column: "v".into() }], 5, 3).unwrap();
        for table in [dropped, table.without_unchecked()] {
            assert!(table.indexes.is_empty() && table.options().is_empty());
        }
    }

    #[test]
    fn an_unsound_definition_is_refused() {
        let bytes = docs().columns[1].id;
        let text = docs().columns[2].id;
        for changes in [add(bytes, 0), add(bytes, 65_537), add(text, 2), add(99, 2)] {
            assert!(docs().alter(&changes, 0, 2).is_err(), "{changes:?}");
        }
    }
}
