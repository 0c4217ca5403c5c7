//! Requests that change columns and indexes, and the descriptions of indexes.

use serde::{Deserialize, Serialize};

use super::column_json::Declared;
use crate::json::read_object;
use ddb_model::{
    Alteration, Code, ColumnSpec, Constraint, Definition, Edition, Failure, Index, IndexSpec, IndexState, Table, Write,
    check_name, new_name,
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Alter {
    changes: Vec<Told>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Told {
    Add(Declared),
    Rename(Rename),
    Drop(String),
    Type(Retype),
    Ttl(Option<String>),
    Enforce(bool),
    ResetIds(bool),
    RenameTable(String),
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Rename {
    from: String,
    to: String,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Retype {
    column: String,
    to: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CreateIndex {
    name: Option<String>,
    columns: Vec<String>,
    #[serde(default)]
    unique: bool,
}

/// `PATCH /v1/tables/{t}`:
/// `{"changes":[{"add":"email:text"},{"rename":{"from","to"}},{"drop":"notes"},{"type":{"column":"age","to":"int"}}…]}`.
///
/// # Errors
/// `bad_json`, or what is wrong with a declaration.
pub fn parse_alter_table(table: &str, body: &[u8]) -> Result<Write, Failure> {
    let Alter { changes } = read_object(body)?;
    if let [Told::RenameTable(to)] = &changes[..] {
        return Ok(Write::Define(Definition::RenameTable { name: table.into(), to: new_name("table", to)? }));
    }
    let change = |told| {
        Ok(match told {
            Told::Add(declared) => Alteration::Add(declared.spec()?),
            Told::Rename(Rename { from, to }) => Alteration::Rename { from, to: new_name("column", &to)? },
            Told::Enforce(true) => Alteration::Constrain(Constraint::Enforce),
            Told::Enforce(false) => Alteration::Constrain(Constraint::NoEnforce),
            Told::ResetIds(true) => Alteration::Constrain(Constraint::ResetIds),
            Told::ResetIds(false) => return Err(Failure::new(Code::BadRequest, "\"reset_ids\" can only be true")),
            Told::RenameTable(_) => {
                return Err(Failure::new(Code::BadRequest, "\"rename_table\" must be the only change"));
            }
            Told::Drop(column) => Alteration::Drop { column },
            Told::Type(Retype { column, to }) => Alteration::retype(column, &to)?,
            Told::Ttl(column) => Alteration::Ttl { column },
        })
    };
    let changes = changes.into_iter().map(change).collect::<Result<_, Failure>>()?;
    Ok(Write::alter_table(table.into(), changes))
}

/// `POST /v1/tables/{t}/indexes`: `{"name"?,"columns":["a","b"],"unique"?}`.
///
/// # Errors
/// `bad_json`, or `bad_name`.
pub fn parse_create_index(table: &str, body: &[u8]) -> Result<Write, Failure> {
    let CreateIndex { name, columns, unique } = read_object(body)?;
    let name = name.map(|name| new_name("index", &name)).transpose()?;
    Ok(Write::create_index(table.into(), IndexSpec { name, columns, unique }))
}

/// The body for `parse_alter_table`.
pub fn encode_alter_table(changes: &[Alteration]) -> Vec<u8> {
    #[derive(Serialize)]
    struct Body {
        changes: Vec<Change>,
    }
    #[derive(Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Change {
        Add(#[serde(serialize_with = "super::column_json::serialize_one")] ColumnSpec),
        Rename(Rename),
        Drop(String),
        Type(Retype),
        Ttl(Option<String>),
        Enforce(bool),
        ResetIds(bool),
        /// A change that only SQL has, which nodes refuse.
        Sql,
    }
    let change = |change: &Alteration| match change.clone() {
        Alteration::Add(spec) => Change::Add(spec),
        Alteration::Rename { from, to } => Change::Rename(Rename { from, to }),
        Alteration::Drop { column } => Change::Drop(column),
        Alteration::Retype { column, kind } => Change::Type(Retype { column, to: kind.to_string() }),
        Alteration::Ttl { column } => Change::Ttl(column),
        Alteration::Constrain(Constraint::Enforce) => Change::Enforce(true),
        Alteration::Constrain(Constraint::NoEnforce) => Change::Enforce(false),
        Alteration::Constrain(Constraint::ResetIds) => Change::ResetIds(true),
        Alteration::Constrain(_) => Change::Sql,
    };
    // Strings always serialize.
    serde_json::to_vec(&Body { changes: changes.iter().map(change).collect() }).unwrap_or_default()
}

/// The body by which `parse_alter_table` renames a table.
pub fn encode_rename_table(to: &str) -> Vec<u8> {
    serde_json::json!({ "changes": [{ "rename_table": to }] }).to_string().into_bytes()
}

/// The body for `parse_create_index`.
pub fn encode_create_index(index: &IndexSpec) -> Vec<u8> {
    let IndexSpec { name, columns, unique } = index;
    let mut body = serde_json::json!({ "columns": columns, "unique": unique });
    if let Some(name) = name {
        body["name"] = name.as_str().into();
    }
    body.to_string().into_bytes()
}

/// An index in an answer: `{"name","columns","unique","state"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct IndexInfo {
    /// Its name.
    pub name: String,
    /// The names of its columns, in order.
    pub columns: Vec<String>,
    /// Whether its values must be unique.
    pub unique: bool,
    /// The condition of a partial index, as SQL.
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    pub filter: Option<String>,
    /// `ready`, `building` or `failed`.
    pub state: String,
    /// How many rows have been added, if it is being built.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_built: Option<u64>,
    /// The size of its entries in bytes, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Why it could not be built, if it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl IndexInfo {
    /// The indexes of `table`.
    pub(crate) fn all(table: &Table) -> Vec<IndexInfo> {
        table.indexes.iter().map(|index| IndexInfo::new(table, index)).collect()
    }

    /// An index of `table`.
    pub fn new(table: &Table, index: &Index) -> IndexInfo {
        let (state, error) = match &index.state {
            IndexState::Building => ("building", None),
            IndexState::Ready => ("ready", None),
            IndexState::Failed(why) => ("failed", Some(why.clone())),
            IndexState::Refused(refusal) => ("failed", Some(refusal.why(Edition::NEWEST))),
        };
        IndexInfo {
            name: index.name.clone(),
            columns: table.index_terms(index),
            unique: index.unique,
            filter: table
                .index_expression(index)
                .and_then(|own| own.filter.as_ref())
                .map(|filter| filter.to_sql(table)),
            state: state.into(),
            rows_built: None,
            bytes: None,
            error,
        }
    }

    /// The reason if it failed.
    pub fn failure(&self) -> Option<Failure> {
        let why = self.error.as_ref()?;
        let message = format!("index \"{}\" could not be built: {why}", self.name);
        let code = if self.unique { Code::UniqueViolation } else { Code::TooLarge };
        Some(Failure::new(code, message).hint("drop it, change the rows, and add it again"))
    }
}

/// A change of column types or constraints that has to check many rows first: `{"state","rows_checked"?,"code"?,"error"?}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TypeChange {
    /// `checking` or `failed`.
    pub state: String,
    /// How many rows have been checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_checked: Option<u64>,
    /// The error code if it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// Why it failed: the first row that does not fit, and its value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl TypeChange {
    /// A change that is checking rows.
    pub fn checking() -> TypeChange {
        TypeChange { state: "checking".into(), ..TypeChange::default() }
    }

    /// The last one of `table`, unless it has completed.
    pub(crate) fn of(table: &Table) -> Option<TypeChange> {
        if table.is_checking_rows() {
            return Some(TypeChange::checking());
        }
        let Failure { code, message, .. } = table.retype_refusal()?.clone().into();
        let (code, error) = (Some(code.as_str().into()), Some(message));
        Some(TypeChange { state: "failed".into(), rows_checked: None, code, error })
    }

    /// The reason if it failed.
    pub fn failure(&self) -> Option<Failure> {
        let code = self.code.as_deref().and_then(Code::parse).unwrap_or(Code::TypeMismatch);
        Some(Failure::new(code, self.error.clone()?))
    }
}

/// The path of an index: `/v1/tables/{t}/indexes/{name}`.
///
/// # Errors
/// `bad_name`: an invalid name must not become another path.
pub fn index_path(table: &str, index: &str) -> Result<String, Failure> {
    check_name("index", index)?;
    Ok(format!("{}/indexes/{}", crate::table_path(table)?, crate::encode_segment(index)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_client_writes_the_node_reads() {
        let spec = |word: &str| ColumnSpec::parse(word).unwrap();
        let changes = vec![
            Alteration::Add(spec("email:text:not-null:unique:default=a\"b")),
            Alteration::Add(spec("n:int:default=9223372036854775807")),
            Alteration::Rename { from: "grade".into(), to: "mark".into() },
            Alteration::Drop { column: "notes".into() },
            Alteration::retype("age".into(), "int").unwrap(),
            Alteration::Ttl { column: Some("until".into()) },
            Alteration::Ttl { column: None },
        ];
        let wanted = Write::AlterTable { name: "t".into(), changes: changes.clone() };
        assert_eq!(parse_alter_table("t", &encode_alter_table(&changes)), Ok(wanted));
        for name in [None, Some("by_a".to_string())] {
            let index = IndexSpec { name, columns: vec!["a".into(), "b".into()], unique: true };
            let wanted = Write::CreateIndex { table: "t".into(), index: index.clone() };
            assert_eq!(parse_create_index("t", &encode_create_index(&index)), Ok(wanted));
        }
    }

    #[test]
    fn what_is_no_change_is_refused() {
        for (body, code) in [
            (r#"{"changes":[{"add":"a:word"}]}"#, Code::BadRequest),
            (r#"{"changes":[{"add":"a","drop":"b"}]}"#, Code::BadJson),
            (r#"{"changes":[{"remove":"a"}]}"#, Code::BadJson),
            (r#"{"changes":[{"type":{"column":"a","to":"word"}}]}"#, Code::BadRequest),
            (r#"{"changes":[{"type":{"column":"a"}}]}"#, Code::BadJson),
            (r#"{"changes":[{"rename":{"from":"a"}}]}"#, Code::BadJson),
            (r#"{"changes":[{"add":{"name":"a","type":"int","default":1.5}}]}"#, Code::TypeMismatch),
            (r#"{"changes":[{"add":{"name":"a","not_null":1}}]}"#, Code::BadJson),
            ("{}", Code::BadJson),
        ] {
            assert_eq!(parse_alter_table("t", body.as_bytes()).unwrap_err().code, code, "{body}");
        }
        for (body, code) in [
            (r#"{"columns":"a"}"#, Code::BadJson),
            (r#"{"columns":["a"],"name":"_a"}"#, Code::BadName),
            (r#"{"name":"a"}"#, Code::BadJson),
        ] {
            assert_eq!(parse_create_index("t", body.as_bytes()).unwrap_err().code, code, "{body}");
        }
    }
}
