//! Column declarations in JSON: `"name"`, `"name:type…"` or `{"name","type","not_null","unique","default"}`.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde::ser::Serializer;
use serde_json::value::RawValue;

use crate::rows::{Answered, Exact};
use ddb_model::{
    Action, Cell, Code, ColumnOptions, ColumnSpec, ColumnType, Failure, NowForm, Table, Value, check_name, excerpt,
    new_name,
};

/// A declared column, in either form.
pub(crate) enum Declared {
    Word(String),
    Object(Fields),
}

/// The fields of a column in a request.
#[derive(Default)]
pub(crate) struct Fields {
    name: Option<String>,
    kind: Option<String>,
    not_null: Option<bool>,
    unique: Option<bool>,
    default: Option<Value>,
    auto: Option<bool>,
    nocase: Option<bool>,
    default_sql: Option<String>,
    references: Option<String>,
    on_delete: Option<String>,
}

const FIELDS: &[&str] =
    &["name", "type", "not_null", "unique", "default", "auto", "nocase", "default_sql", "references", "on_delete"];

impl Declared {
    /// The declared column.
    pub(crate) fn spec(self) -> Result<ColumnSpec, Failure> {
        let fields = match self {
            Declared::Word(word) => return ColumnSpec::parse(&word),
            Declared::Object(fields) => fields,
        };
        // A checked name has no colon, so splitting the joined text gives the same parts.
        let name = new_name("column", &fields.name.unwrap_or_default())?;
        let kind = fields.kind.as_deref().unwrap_or("any");
        if kind.contains(':') {
            check_name("type", kind)?;
        }
        let unknown = |field: &str, value: &str| {
            Failure::new(
                Code::BadRequest,
                format!("column \"{name}\" cannot have the {field} \"{}\"", excerpt(value, 80)),
            )
        };
        let action = |word: &str| {
            Action::parse(word).filter(|_| fields.references.is_some()).ok_or_else(|| unknown("on_delete", word))
        };
        let options = ColumnOptions {
            auto: fields.auto.unwrap_or(false),
            nocase: fields.nocase.unwrap_or(false),
            default_now: fields
                .default_sql
                .as_deref()
                .map(|sql| now_form(sql).ok_or_else(|| unknown("default_sql", sql)))
                .transpose()?,
            on_delete: fields.on_delete.as_deref().map(action).transpose()?.unwrap_or_default(),
            references: fields.references,
            default_sql: None,
            declared_type: None,
        };
        let (not_null, unique) = (fields.not_null.unwrap_or(false), fields.unique.unwrap_or(false));
        let spec = ColumnSpec { not_null, unique, options, ..ColumnSpec::parse(&format!("{name}:{kind}"))? };
        spec.with_default(fields.default.map(Cell::Exact))
    }
}

fn now_form(sql: &str) -> Option<NowForm> {
    NowForm::NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(sql)).map(|(_, form)| *form)
}

impl<'de> Deserialize<'de> for Declared {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        reader.deserialize_any(DeclaredVisitor)
    }
}

struct DeclaredVisitor;

impl<'de> Visitor<'de> for DeclaredVisitor {
    type Value = Declared;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a column: \"name\", \"name:type\" or {\"name\", \"type\"}")
    }

    fn visit_str<E>(self, word: &str) -> Result<Declared, E> {
        Ok(Declared::Word(word.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Declared, A::Error> {
        let mut fields = Fields::default();
        while let Some(key) = map.next_key::<String>()? {
            let twice = match key.as_str() {
                "name" => fields.name.replace(map.next_value()?).is_some(),
                "type" => fields.kind.replace(map.next_value()?).is_some(),
                "not_null" => fields.not_null.replace(map.next_value()?).is_some(),
                "unique" => fields.unique.replace(map.next_value()?).is_some(),
                "default" => fields.default.replace(map.next_value::<Exact>()?.0).is_some(),
                "auto" => fields.auto.replace(map.next_value()?).is_some(),
                "nocase" => fields.nocase.replace(map.next_value()?).is_some(),
                "default_sql" => fields.default_sql.replace(map.next_value()?).is_some(),
                "references" => fields.references.replace(map.next_value()?).is_some(),
                "on_delete" => fields.on_delete.replace(map.next_value()?).is_some(),
                // The description of a table can be sent back.
                "declared_type" => map.next_value::<String>().map(|_| false)?,
                _ => return Err(A::Error::unknown_field(&key, FIELDS)),
            };
            if twice {
                return Err(A::Error::custom(format_args!("duplicate field `{key}`")));
            }
        }
        if fields.name.is_none() { Err(A::Error::missing_field("name")) } else { Ok(Declared::Object(fields)) }
    }
}

/// The declarations of the columns of `table`.
pub(crate) fn specs(table: &Table) -> Vec<ColumnSpec> {
    (0..table.columns.len())
        .map(|place| ColumnSpec { kind: table.columns[place].kind.for_commands(), ..table.spec(place) })
        .collect()
}

/// A column as written; default settings are omitted.
#[derive(serde::Serialize)]
struct Written<'a> {
    name: &'a str,
    r#type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    declared_type: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    not_null: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unique: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    default: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    auto: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    nocase: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    default_sql: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    references: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_delete: Option<&'static str>,
}

impl<'a> Written<'a> {
    fn new(column: &'a ColumnSpec) -> Written<'a> {
        let ColumnSpec { name, kind, not_null, unique, default, options } = column;
        let raw = |value: &Value| {
            let mut text = String::new();
            value.write_json(&mut text);
            RawValue::from_string(text).ok()
        };
        let default = default.as_ref().and_then(raw);
        Written {
            name,
            r#type: kind.to_string(),
            declared_type: options.declared_type.as_deref(),
            not_null: *not_null,
            unique: *unique,
            default,
            auto: options.auto,
            nocase: options.nocase,
            default_sql: options
                .default_now
                .map(|form| form.sql().into())
                .or(options.default_sql.as_ref().map(|sql| format!("({sql})"))),
            references: options.references.as_deref(),
            on_delete: (options.on_delete != Action::NoAction).then(|| options.on_delete.as_str()),
        }
    }
}

/// For `#[serde(serialize_with)]`: writes one column.
pub(super) fn serialize_one<S: Serializer>(column: &ColumnSpec, writer: S) -> Result<S::Ok, S::Error> {
    serde::Serialize::serialize(&Written::new(column), writer)
}

/// For `#[serde(with)]`: writes `[{"name","type",…}…]`.
pub(crate) fn serialize<S: Serializer>(columns: &[ColumnSpec], writer: S) -> Result<S::Ok, S::Error> {
    writer.collect_seq(columns.iter().map(Written::new))
}

/// For `#[serde(with)]`: reads what `serialize` wrote, and ignores fields that newer nodes add. A type
/// of a newer release is read as `any`, which leaves its values to the node.
pub(crate) fn deserialize<'de, D: Deserializer<'de>>(reader: D) -> Result<Vec<ColumnSpec>, D::Error> {
    struct List;
    impl<'de> Visitor<'de> for List {
        type Value = Vec<ColumnSpec>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a list of columns")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
            let mut columns = Vec::new();
            while let Some(Told { name, kind, declared_type, not_null, unique, default, auto, nocase, default_sql }) =
                items.next_element()?
            {
                let kind = ColumnType::parse(&kind).unwrap_or(ColumnType::Any);
                let default = default.map(|exact| exact.0);
                let options = ColumnOptions {
                    auto,
                    nocase,
                    default_now: default_sql.as_deref().and_then(now_form),
                    default_sql: default_sql
                        .filter(|sql| now_form(sql).is_none())
                        .and_then(|sql| Some(sql.strip_prefix('(')?.strip_suffix(')')?.into())),
                    declared_type,
                    ..ColumnOptions::default()
                };
                columns.push(ColumnSpec { name, kind, not_null, unique, default, options });
            }
            Ok(columns)
        }
    }
    reader.deserialize_seq(List)
}

/// A column in an answer.
#[derive(serde::Deserialize)]
struct Told {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    declared_type: Option<String>,
    #[serde(default)]
    not_null: bool,
    #[serde(default)]
    unique: bool,
    #[serde(default)]
    default: Option<Answered>,
    #[serde(default)]
    auto: bool,
    #[serde(default)]
    nocase: bool,
    #[serde(default)]
    default_sql: Option<String>,
}
