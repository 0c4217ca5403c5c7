//! Lists of names in the facts of a refusal.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Names, formatted as a list in messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Names(Box<[String]>);

impl<'a> FromIterator<&'a str> for Names {
    fn from_iter<T: IntoIterator<Item = &'a str>>(names: T) -> Names {
        Names(names.into_iter().map(String::from).collect())
    }
}

impl fmt::Display for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(", "))
    }
}

/// A row in the facts of a refusal; its id is left out if the sender may not read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowName(Option<Box<str>>);

impl From<Option<String>> for RowName {
    fn from(row_id: Option<String>) -> RowName {
        RowName(row_id.map(Into::into))
    }
}

impl fmt::Display for RowName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(row_id) => write!(f, "row \"{row_id}\""),
            None => f.write_str("a row"),
        }
    }
}
