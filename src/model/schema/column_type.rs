//! The column types: their names, their descriptions, and what only some of them allow.
//!
//! Messages, help, completion and `/openapi.json` use this list. What a type means for values, comparisons and SQL is
//! defined in those modules, each with a `match` over every type, so a new type does not compile until it is complete.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Precision;

/// Each entry is the type, its name, and a description.
macro_rules! column_types {
    ($($(#[$doc:meta])* $kind:ident $(($size:ty))? $name:literal $about:literal;)*) => {
        /// The type of a column. A new type goes at the end, and is named in `Write::needs`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub enum ColumnType { $($(#[$doc])* $kind $(($size))?,)*
            /// A column of an exact table, which only SQL declares. Since edition 5; later types follow it.
            Exact(crate::ExactType), }

        impl ColumnType {
            /// All types with their names.
            pub const NAMES: [(&'static str, ColumnType); [$($name),*].len()] =
                [$(($name, ColumnType::$kind $((<$size>::None))?)),*];

            /// The type's name; `Display` adds the precision of a decimal.
            pub fn as_str(self) -> &'static str {
                match self { $(ColumnType::$kind { .. } => $name,)* ColumnType::Exact(_) => self.for_commands().as_str() }
            }

            /// A short description.
            pub fn about(self) -> &'static str {
                match self { $(ColumnType::$kind { .. } => $about,)* ColumnType::Exact(_) => self.for_commands().about() }
            }
        }
    };
}

column_types! {
    /// Any JSON value.
    Any "any" "any value; the default type of a column";
    /// Text.
    Text "text" "text";
    /// A 64-bit integer.
    Int "int" "a 64-bit integer";
    /// A finite 64-bit float.
    Float "float" "a number with decimals (64-bit float)";
    /// `true` or `false`.
    Bool "bool" "true or false";
    /// Any JSON value.
    Json "json" "JSON: a number, a string, an array, an object";
    /// An RFC 3339 timestamp, kept as it was written, compared as an instant.
    Timestamp "timestamp" "an instant, as in 2001-02-03T04:05:06Z (RFC 3339)";
    /// A calendar date as text, `2001-02-03`, which sorts chronologically. Since edition 2.
    Date "date" "a date, as in 2001-02-03";
    /// Binary data. Since edition 3.
    Bytes "bytes" "binary data, written as base64";
    /// An exact number of at most 15 digits, perhaps with a fixed number of places. Since edition 3.
    Decimal(Option<Precision>) "decimal" "an exact number of up to 15 digits; decimal(10,2) has two places";
    /// A number, a text or bytes, with SQLite's NUMERIC affinity. Since edition 4.
    Variant "variant" "a number, or else a text or bytes, as in SQLite";
}

impl ColumnType {
    /// The type of that name.
    pub fn parse(name: &str) -> Option<ColumnType> {
        if let Some(size) = name.strip_prefix("decimal(").and_then(|rest| rest.strip_suffix(')')) {
            let (digits, scale) = size.split_once(',').unwrap_or((size, "0"));
            return Precision::new(digits.trim().parse().ok()?, scale.trim().parse().ok()?).map(ColumnType::Decimal);
        }
        Self::NAMES.iter().find(|(known, _)| *known == name).map(|(_, kind)| *kind)
    }

    /// The names of all types in a sentence: `any, text and int`.
    pub fn listed() -> String {
        let names = Self::NAMES.map(|(name, _)| name);
        let [before @ .., last] = &names;
        format!("{} and {last}", before.join(", "))
    }

    /// All types with their descriptions, one per line, for help texts.
    pub fn table() -> String {
        let line = |(name, kind): &(&str, ColumnType)| format!("  {name:<11}{}", kind.about());
        Self::NAMES.iter().map(line).collect::<Vec<_>>().join("\n")
    }

    /// Whether a row id can have this type.
    pub fn may_be_row_id(self) -> bool {
        match self {
            ColumnType::Any | ColumnType::Text | ColumnType::Int => true,
            ColumnType::Float
            | ColumnType::Bool
            | ColumnType::Json
            | ColumnType::Timestamp
            | ColumnType::Date
            | ColumnType::Variant
            | ColumnType::Bytes
            | ColumnType::Exact(_)
            | ColumnType::Decimal(_) => false,
        }
    }

    /// Whether its values have an order and so can be indexed.
    pub fn may_be_indexed(self) -> bool {
        match self {
            ColumnType::Json => false,
            ColumnType::Any
            | ColumnType::Text
            | ColumnType::Int
            | ColumnType::Float
            | ColumnType::Bool
            | ColumnType::Timestamp
            | ColumnType::Date
            | ColumnType::Bytes
            | ColumnType::Variant
            | ColumnType::Exact(_)
            | ColumnType::Decimal(_) => true,
        }
    }

    /// Whether the filters `.prefix` and `.contains` work on it.
    pub(crate) fn is_searched_as_text(self) -> bool {
        match self {
            ColumnType::Any
            | ColumnType::Text
            | ColumnType::Json
            | ColumnType::Timestamp
            | ColumnType::Variant
            | ColumnType::Date => true,
            ColumnType::Exact(_) => self.for_commands().is_searched_as_text(),
            ColumnType::Int | ColumnType::Float | ColumnType::Bool | ColumnType::Bytes | ColumnType::Decimal(_) => {
                false
            }
        }
    }
}

impl fmt::Display for ColumnType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())?;
        if let ColumnType::Decimal(Some(precision)) = self { precision.fmt(f) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_are_listed_by_their_names() {
        assert!(ColumnType::listed().starts_with("any, text, int, "));
        assert_eq!(ColumnType::table().lines().nth(1), Some("  text       text"));
        for (name, kind) in ColumnType::NAMES {
            assert_eq!((ColumnType::parse(name), kind.as_str()), (Some(kind), name));
            assert!(kind.about().len() <= 67, "a line of help has 80 characters");
        }
        assert_eq!(ColumnType::parse("word"), None);
    }
}
