//! Column types of a newer release. They are decoded as `any`, so their names come from the node's JSON.

use serde_json::Value as Json;

use ddb_model::{ColumnSpec, ColumnType};
use ddb_protocol::TableInfo;

/// The type of a column in the description of a table, if this release does not know it.
pub(super) fn unknown_type(json: &Json, index: usize) -> Option<&str> {
    json["columns"][index]["type"].as_str().filter(|name| ColumnType::parse(name).is_none())
}

pub(super) fn has_unknown_type(table: &TableInfo, json: &Json) -> bool {
    (0..table.columns.len()).any(|index| unknown_type(json, index).is_some())
}

/// The columns as declared on the command line. With `shows_declared`, a `variant` has the type that SQL gave it.
pub(super) fn declarations(table: &TableInfo, json: &Json, shows_declared: bool) -> String {
    let declaration = |(index, column): (usize, &ColumnSpec)| {
        let mut text = column.to_string();
        if let Some(kind) = unknown_type(json, index) {
            text.insert_str(column.name.len(), &format!(":{kind}"));
        } else if let Some(declared) = column.options.declared_type.as_ref().filter(|_| shows_declared)
            && let Some(rest) = text.strip_prefix(&format!("{}:{}", column.name, ColumnType::Variant))
        {
            text = format!("{}:{declared}{rest}", column.name);
        }
        text
    };
    table.columns.iter().enumerate().map(declaration).collect::<Vec<_>>().join(" ")
}
