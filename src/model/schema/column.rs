//! Columns and their declaration: `name[:type][:not-null][:unique][:default=VALUE]`.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::value::{Misfit, shown};
use crate::{Action, Cell, Code, ColumnType, Failure, NowForm, Value, excerpt, new_name, normalize_name};

/// A column as declared in a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColumnSpec {
    /// Its name.
    pub name: String,
    /// Its type.
    pub kind: ColumnType,
    /// Whether null is refused.
    pub not_null: bool,
    /// Whether its values must be unique.
    pub unique: bool,
    /// The value in new rows that leave the column out.
    pub default: Option<Value>,
    /// What edition 3 adds. A write has these as alterations (`Write::create_table`).
    #[serde(skip)]
    pub options: ColumnOptions,
}

/// The parts of a column's declaration that edition 3 adds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnOptions {
    /// Whether it is numbered.
    pub auto: bool,
    /// Whether it ignores the case of ASCII letters.
    pub nocase: bool,
    /// How the time of the write is its default, if it is.
    pub default_now: Option<NowForm>,
    /// What it refers to: `TABLE` or `TABLE.COLUMN`.
    pub references: Option<String>,
    /// What the deletion of that row does.
    pub on_delete: Action,
    /// The SQL expression that computes its default. Since edition 4.
    pub default_sql: Option<String>,
    /// Its type as SQL has declared it, in the description of a table with `sqlite_types`.
    pub declared_type: Option<String>,
}

/// The syntax of a declaration, as a hint.
const GRAMMAR: &str = "declare a column as name[:type][:not-null][:unique][:auto][:nocase]\
                       [:references=TABLE[.COLUMN][:on-delete=ACTION]][:default=VALUE]";

impl ColumnSpec {
    /// A column without constraints.
    pub fn plain(name: &str, kind: ColumnType) -> ColumnSpec {
        ColumnSpec {
            name: name.into(),
            kind,
            not_null: false,
            unique: false,
            default: None,
            options: ColumnOptions::default(),
        }
    }

    /// Parses `name[:type][:not-null][:unique][:default=VALUE]`; the default is the rest of the text.
    ///
    /// # Errors
    /// `bad_name` for the name, `bad_request` for an unknown type or constraint, `type_mismatch` for a default that
    /// does not fit the type.
    pub fn parse(text: &str) -> Result<ColumnSpec, Failure> {
        let (name, mut rest) = parted(text);
        let mut spec = ColumnSpec::plain(&new_name("column", name)?, ColumnType::Any);
        let mut default = None;
        let mut first = true;
        while let Some(words) = rest {
            if let Some(value) = words.strip_prefix("default=") {
                default = Some(Cell::Text(value.into()));
                break;
            }
            let (word, more) = parted(words);
            match (word, ColumnType::parse(word)) {
                ("not-null", _) => spec.not_null = true,
                ("unique", _) => spec.unique = true,
                ("auto", _) => spec.options.auto = true,
                ("nocase", _) => spec.options.nocase = true,
                _ if let Some(parent) = word.strip_prefix("references=") => {
                    spec.options.references = Some(normalize_name(parent).into())
                }
                _ if let Some(action) = word.strip_prefix("on-delete=").and_then(Action::parse)
                    && spec.options.references.is_some() =>
                {
                    spec.options.on_delete = action
                }
                (_, Some(kind)) if first => spec.kind = kind,
                _ => return Err(unknown(name, word, first)),
            }
            (rest, first) = (more, false);
        }
        spec.with_default(default)
    }

    /// Sets the default, which must fit the column's type.
    ///
    /// # Errors
    /// `type_mismatch`.
    pub fn with_default(mut self, default: Option<Cell>) -> Result<ColumnSpec, Failure> {
        if matches!(&default, Some(Cell::Text(word) | Cell::Exact(Value::Text(word))) if word == "now")
            && let Some(form) = NowForm::of(self.kind)
        {
            self.options.default_now = Some(form);
            return Ok(self);
        }
        let misfit = |what: Misfit| {
            let message = format!("{what} is not a valid default for column \"{}\", which is {}", self.name, self.kind);
            Failure::new(Code::TypeMismatch, message)
        };
        let value = default.map(|cell| cell.fit(self.kind)).transpose().map_err(misfit)?;
        self.default = value.filter(|value| *value != Value::Null);
        Ok(self)
    }
}

/// Splits at the first colon.
fn parted(text: &str) -> (&str, Option<&str>) {
    text.split_once(':').map_or((text, None), |(word, rest)| (word, Some(rest)))
}

fn unknown(name: &str, word: &str, first: bool) -> Failure {
    let shown = excerpt(word, 80);
    if first {
        let message = format!("column \"{name}\" has the unknown type \"{shown}\"");
        let hint = format!("types are {}; {GRAMMAR}", ColumnType::listed());
        return Failure::new(Code::BadRequest, message).hint(hint);
    }
    Failure::new(Code::BadRequest, format!("column \"{name}\" has the unknown constraint \"{shown}\"")).hint(GRAMMAR)
}

impl fmt::Display for ColumnSpec {
    /// The syntax that `parse` reads.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)?;
        if self.kind != ColumnType::Any {
            write!(f, ":{}", self.kind)?;
        }
        if self.not_null {
            f.write_str(":not-null")?;
        }
        if self.unique {
            f.write_str(":unique")?;
        }
        let ColumnOptions { auto, nocase, default_now, references, on_delete, default_sql, .. } = &self.options;
        for (word, _) in [(":auto", auto), (":nocase", nocase)].into_iter().filter(|(_, is_set)| **is_set) {
            f.write_str(word)?;
        }
        references.iter().try_for_each(|parent| write!(f, ":references={parent}"))?;
        if *on_delete != Action::NoAction {
            write!(f, ":on-delete={}", on_delete.as_str())?;
        }
        match &self.default {
            _ if let Some(sql) = default_sql => write!(f, ":default=({sql})"),
            _ if default_now.is_some() && *default_now == NowForm::of(self.kind) => f.write_str(":default=now"),
            _ if let Some(form) = default_now => write!(f, ":default={}", form.sql()),
            Some(value) => write!(f, ":default={}", shown(value)),
            None => Ok(()),
        }
    }
}

/// A column of a table. Rows store its `id`, so renaming it does not change them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Unique in the table and never reused.
    pub id: u32,
    /// Its name.
    pub name: String,
    /// Its type.
    pub kind: ColumnType,
    /// Whether null is refused.
    pub not_null: bool,
    /// The value in new rows that leave the column out, and in rows older than the column.
    pub default: Option<Value>,
    /// The revision that added it: older rows have no value for it.
    pub since: u64,
}

impl Column {
    /// A column added at revision `since`.
    pub(crate) fn new(id: u32, spec: &ColumnSpec, since: u64) -> Column {
        let ColumnSpec { name, kind, not_null, default, .. } = spec.clone();
        Column { id, name, kind, not_null, default, since }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_declaration_is_read_and_written_alike() {
        for (text, kind, not_null, unique, default) in [
            ("a", ColumnType::Any, false, false, None),
            ("a:int", ColumnType::Int, false, false, None),
            ("a:text:not-null", ColumnType::Text, true, false, None),
            ("a:unique", ColumnType::Any, false, true, None),
            ("a:int:not-null:unique:default=7", ColumnType::Int, true, true, Some(Value::Int(7))),
            ("a:text:default=", ColumnType::Text, false, false, Some(Value::Text(String::new()))),
            ("a:text:default=x:unique", ColumnType::Text, false, false, Some(Value::Text("x:unique".into()))),
            (
                "a:timestamp:default=2024-01-01T00:00:00Z",
                ColumnType::Timestamp,
                false,
                false,
                Some(Value::Text("2024-01-01T00:00:00Z".into())),
            ),
        ] {
            let spec = ColumnSpec::parse(text).unwrap();
            assert_eq!(spec, ColumnSpec { not_null, unique, default, ..ColumnSpec::plain("a", kind) }, "{text}");
            assert_eq!(spec.to_string(), text);
        }
        assert_eq!(ColumnSpec::parse("a:any:unique:not-null").unwrap().to_string(), "a:not-null:unique");
        assert_eq!(ColumnSpec::parse("a:json:default=null").unwrap().default, None);
    }

    #[test]
    fn what_is_no_declaration_is_refused() {
        for (text, code, said) in [
            ("a:word", Code::BadRequest, "unknown type \"word\""),
            ("a:", Code::BadRequest, "unknown type \"\""),
            ("a:int:text", Code::BadRequest, "unknown constraint \"text\""),
            ("a:int:notnull", Code::BadRequest, "unknown constraint \"notnull\""),
            ("a:int:default=x", Code::TypeMismatch, "text \"x\" is not a valid default for column \"a\", which is int"),
            ("a-b:int", Code::BadName, "only letters"),
        ] {
            let failure = ColumnSpec::parse(text).unwrap_err();
            assert_eq!(failure.code, code, "{text}");
            assert!(failure.message.contains(said), "{text}: {}", failure.message);
        }
    }
}
