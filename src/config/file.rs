//! The text of a configuration file: its objects as written, and the position of each part.

use std::fmt;
use std::path::{Path, PathBuf};

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::ConfigError;
use ddb_model::{file_text, with_line_ends};

/// A configuration file with its text.
pub(super) struct File {
    pub(super) path: PathBuf,
    pub(super) text: String,
}

/// An entry of an object: key and value as written.
pub(super) struct Entry<'a> {
    pub(super) key: String,
    pub(super) key_text: &'a str,
    pub(super) value: &'a RawValue,
}

impl File {
    pub(super) fn read(path: &Path) -> Result<File, ConfigError> {
        let unreadable = |source| ConfigError::Unreadable { path: path.into(), source };
        let bytes = std::fs::read(path).map_err(unreadable)?;
        match file_text(&bytes) {
            Ok(text) => Ok(File { path: path.into(), text: with_line_ends(text) }),
            Err(why) => Err(ConfigError::Malformed {
                path: path.into(),
                line: why.line,
                column: why.column,
                reason: why.reason(),
            }),
        }
    }

    /// The file's outermost object.
    pub(super) fn entries(&self) -> Result<Vec<Entry<'_>>, ConfigError> {
        self.object(&self.text)
    }

    /// The entries of the object `part`, which belongs to this file; no key is given twice.
    pub(super) fn object<'a>(&'a self, part: &'a str) -> Result<Vec<Entry<'a>>, ConfigError> {
        let Object(pairs) = self.parse(part)?;
        let mut entries: Vec<Entry<'a>> = Vec::with_capacity(pairs.len());
        for (key_text, value) in pairs {
            let key: String = self.parse(key_text.get())?;
            if entries.iter().any(|other| other.key == key) {
                return Err(self.malformed(key_text.get(), format!("the key \"{key}\" is given twice")));
            }
            entries.push(Entry { key, key_text: key_text.get(), value });
        }
        Ok(entries)
    }

    /// Parses `part`, which belongs to this file, as a `T`.
    pub(super) fn parse<'a, T: Deserialize<'a>>(&'a self, part: &'a str) -> Result<T, ConfigError> {
        serde_json::from_str(part).map_err(|error| {
            let said = error.to_string();
            let reason = said.split(" at line ").next().unwrap_or(&said);
            let line_start = match error.line().checked_sub(2) {
                Some(breaks) => part.match_indices('\n').nth(breaks).map_or(0, |(at, _)| at + 1),
                None => 0,
            };
            let at = self.offset(part) + line_start + error.column().saturating_sub(1);
            match slip(&self.text, at) {
                Some((at, reason)) => self.at(at, reason),
                None => self.at(at, reason),
            }
        })
    }

    /// An error with this `reason` at the position of `part`, which belongs to this file.
    pub(super) fn malformed(&self, part: &str, reason: impl Into<String>) -> ConfigError {
        self.at(self.offset(part), reason)
    }

    /// The line number of `part`, which belongs to this file.
    pub(super) fn line(&self, part: &str) -> usize {
        self.text[..self.offset(part)].matches('\n').count() + 1
    }

    /// The text with `part`, which borrows from it, replaced by `new`.
    pub(super) fn with(&self, part: &str, new: &str) -> String {
        let at = self.offset(part);
        format!("{}{new}{}", &self.text[..at], &self.text[at + part.len()..])
    }

    /// The offset of `part`, which borrows from the text.
    fn offset(&self, part: &str) -> usize {
        (part.as_ptr() as usize).saturating_sub(self.text.as_ptr() as usize).min(self.text.len())
    }

    fn at(&self, offset: usize, reason: impl Into<String>) -> ConfigError {
        let before = &self.text.as_bytes()[..offset.min(self.text.len())];
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        let column = before.iter().rev().take_while(|byte| **byte != b'\n').count() + 1;
        ConfigError::Malformed { path: self.path.clone(), line, column, reason: reason.into() }
    }
}

/// Recognizes common mistakes that JSON does not allow; returns the position and the message.
fn slip(text: &str, at: usize) -> Option<(usize, &'static str)> {
    // The parser may have passed the first character of it.
    let before = text.get(..at)?.trim_end();
    let comment = ["//", "/*", "#"];
    let next = |from: usize| from + text[from..].len() - text[from..].trim_start().len();
    let places = [next(at), before.len().saturating_sub(1)];
    let begins =
        |place: &&usize| text.get(**place..).is_some_and(|rest| comment.iter().any(|mark| rest.starts_with(mark)));
    if let Some(place) = places.iter().find(begins) {
        return Some((*place, "JSON has no comments: remove this one"));
    }
    let comma = before.trim_end_matches(['}', ']']).trim_end();
    let closes = text[comma.len()..].trim_start().starts_with(['}', ']', ',']);
    (comma.ends_with(',') && closes).then(|| (comma.len() - 1, "JSON allows no trailing comma: remove this one"))
}

/// The entries of a JSON object, not parsed.
struct Object<'a>(Vec<(&'a RawValue, &'a RawValue)>);

impl<'de> Deserialize<'de> for Object<'de> {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        struct Entries;
        impl<'de> Visitor<'de> for Entries {
            type Value = Object<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object<'de>, A::Error> {
                let mut pairs = Vec::new();
                while let Some(pair) = map.next_entry()? {
                    pairs.push(pair);
                }
                Ok(Object(pairs))
            }
        }
        reader.deserialize_map(Entries)
    }
}
