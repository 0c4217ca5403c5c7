//! Maps the names in JSON objects to columns. Unlike those of a header, they become known one by one.

use std::collections::HashMap;

use super::entries::entries;
use crate::columns::{Found, Names, folded, free_name};
use crate::options::{Options, Target};
use ddb_model::{Code, Failure, MAX_COLUMNS};

/// The most names that are remembered, and the most bytes of one.
const MAX_NAMES: usize = 10 * MAX_COLUMNS;
const MAX_NAME_BYTES: usize = 4 << 10;

/// The treatment of an entry of an object.
#[derive(Clone)]
pub(super) enum Meaning {
    /// Its name is that of its column.
    Same,
    /// The name of its column, escaped for JSON.
    Column(String),
    Left,
    Unknown(String),
}

/// The names of a file so far.
pub(crate) struct ObjectNames {
    pub(crate) names: Names,
    target: Target,
    ignore_extra: bool,
    /// By the name as it is written.
    meanings: HashMap<Vec<u8>, Meaning>,
    /// The columns that a new table would get, each with the names that lead to it.
    new_columns: HashMap<String, Vec<String>>,
    /// Whether any name means a column, and whether one means the row id.
    pub(super) has_columns: bool,
    pub(crate) has_ids: bool,
    /// Mapped and ignored names, to be reported.
    pub(crate) renamed: Vec<(String, String)>,
    pub(crate) left: Vec<String>,
    /// Names that only their position maps to a column.
    pub(crate) positional: Vec<(String, String)>,
}

impl ObjectNames {
    pub(crate) fn new(names: Names, target: &Target, options: &Options) -> ObjectNames {
        let (meanings, new_columns, has_columns, has_ids, renamed, left, positional) = Default::default();
        let (target, ignore_extra) = (target.clone(), options.ignore_extra);
        ObjectNames {
            names,
            target,
            ignore_extra,
            meanings,
            new_columns,
            has_columns,
            has_ids,
            renamed,
            left,
            positional,
        }
    }

    /// The meaning of `key`, a name in `object`.
    ///
    /// # Errors
    /// The name is too long for any column.
    pub(super) fn meaning(&mut self, key: &[u8], object: &[u8]) -> Result<Meaning, Failure> {
        if let Some(meaning) = self.meanings.get(key) {
            return Ok(meaning.clone());
        }
        if key.len() > MAX_NAME_BYTES {
            let too_long = || Failure::new(Code::BadLine, format!("a name is longer than {MAX_NAME_BYTES} bytes"));
            return self.ignore_extra.then_some(Meaning::Left).ok_or_else(too_long);
        }
        let raw = String::from_utf8_lossy(key);
        let name = if raw.contains('\\') {
            serde_json::from_str(&format!("\"{raw}\"")).unwrap_or_default()
        } else {
            raw.into_owned()
        };
        let meaning = match self.find(&name, object) {
            Found::Column(at) => self.keep(name, self.target.columns[at].0.clone(), key),
            Found::Made(column) => self.keep(name, column, key),
            Found::Nothing if !self.ignore_extra => Meaning::Unknown(name),
            Found::Left | Found::Nothing => {
                self.left.extend((self.meanings.len() < MAX_NAMES).then_some(name));
                Meaning::Left
            }
        };
        if self.meanings.len() < MAX_NAMES {
            self.meanings.insert(key.into(), meaning.clone());
        }
        Ok(meaning)
    }

    /// The target of a new name. A file fits the table that was created from it, whatever else its names resemble.
    fn find(&mut self, name: &str, object: &[u8]) -> Found {
        if let Some(found) = self.names.mapped(name) {
            if let Found::Made(column) = &found {
                self.new_columns.entry(column.clone()).or_default().push(name.into());
            }
            return found;
        }
        if self.new_columns.len() > MAX_COLUMNS || self.meanings.len() >= MAX_NAMES {
            return self.names.find(name);
        }
        // Objects may differ in the spelling of a name, unless one has both.
        let own = folded(name);
        let differs = |other: &String| folded(other) != own || entries(object).any(|(key, _)| key == other.as_bytes());
        let takers = |column: &str| self.new_columns.get(column).into_iter().flatten();
        let new = free_name(&(self.names.made)(name), |column| takers(column).any(differs));
        let has_taken = |other: &String| self.renamed.iter().any(|(from, column)| from == other && column == name);
        let is_displaced = takers(name).any(|other| self.names.column(other) == Found::Nothing || has_taken(other));
        self.new_columns.entry(new.clone()).or_default().push(name.into());
        match (self.names.column(name), self.names.column(&new)) {
            _ if self.target.open => Found::Made(new),
            (exact @ Found::Column(_), _) if !is_displaced => exact,
            (_, own @ Found::Column(_)) => own,
            _ => match self.names.find(name) {
                Found::Nothing => self.names.added(&new),
                found => found,
            },
        }
    }

    fn keep(&mut self, name: String, column: String, key: &[u8]) -> Meaning {
        self.has_columns = true;
        self.has_ids |= column == self.target.id;
        if column != name && self.meanings.len() < MAX_NAMES {
            self.positional.extend(self.names.is_positional(&name, &column).then(|| (name.clone(), column.clone())));
            self.renamed.push((name, column.clone()));
        }
        // A column has no control characters in its name.
        let column = column.replace('\\', r"\\").replace('"', "\\\"");
        if column.as_bytes() == key { Meaning::Same } else { Meaning::Column(column) }
    }
}
