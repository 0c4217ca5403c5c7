//! The tables and table functions of the catalog, and their names.

use std::borrow::Cow;

use sqlite3_parser::dialect::TokenType::{TK_DOT, TK_FROM, TK_ID, TK_JOIN, TK_STRING};

use super::capabilities::Capability;
use super::constants::{CONSTANTS, Constant};
use super::setting::Setting;
use super::usage::Measure;
use crate::text::{lex, unquote};
use ddb_model::HeaderField;

/// No virtual table can hide these tables of SQLite, so they get other names. The same length keeps errors in place.
const RENAMED: [&str; 4] = ["sqlite_master", "sqlite_schema", "sqlite_temp_master", "sqlite_temp_schema"];
const SQLITE_PREFIX: &str = "sqlite_";
const MODULE_PREFIX: &str = "_ddb_c_";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Master,
    TempMaster,
    Sequence,
    TableList,
    /// A PRAGMA about the columns of a table or view.
    Columns,
    /// Another PRAGMA about a table.
    OfTable,
    OfIndex,
    KeyCheck,
    DatabaseList,
    Header(HeaderField),
    Integrity,
    Usage(Measure),
    Constant(Constant),
    Setting(Setting),
    Capability(Capability),
}

impl Kind {
    /// Whether its rows depend on anything that the cluster stores.
    pub(crate) fn reads_store(self) -> bool {
        !matches!(self, Kind::Constant(_) | Kind::Setting(_) | Kind::Capability(_))
    }

    /// Whether its rows describe stored tables, views, indexes or triggers.
    pub(crate) fn shows_schemas(self) -> bool {
        matches!(self, Kind::Master | Kind::TableList | Kind::Columns | Kind::OfTable | Kind::OfIndex)
    }
}

#[derive(Debug)]
pub(crate) struct Relation {
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    /// Their names, each perhaps with `:` and a type. If empty, the only column is named after the PRAGMA.
    pub(super) columns: &'static str,
}

const MASTER: &str = "type:text name:text tbl_name:text rootpage:int sql:text";

pub(super) const fn relation(name: &'static str, kind: Kind, columns: &'static str) -> Relation {
    Relation { name, kind, columns }
}

static RELATIONS: &[Relation] = &[
    relation("sqlite_master", Kind::Master, MASTER),
    relation("sqlite_schema", Kind::Master, MASTER),
    relation("sqlite_temp_master", Kind::TempMaster, MASTER),
    relation("sqlite_temp_schema", Kind::TempMaster, MASTER),
    relation("sqlite_sequence", Kind::Sequence, "name seq"),
    relation("pragma_table_list", Kind::TableList, "schema name type ncol wr strict"),
    relation("pragma_table_info", Kind::Columns, "cid name type notnull dflt_value pk"),
    relation("pragma_table_xinfo", Kind::Columns, "cid name type notnull dflt_value pk hidden"),
    relation("pragma_index_list", Kind::OfTable, "seq name unique origin partial"),
    relation("pragma_foreign_key_list", Kind::OfTable, "id seq table from to on_update on_delete match"),
    relation("pragma_index_info", Kind::OfIndex, "seqno cid name"),
    relation("pragma_index_xinfo", Kind::OfIndex, "seqno cid name desc coll key"),
    relation("pragma_foreign_key_check", Kind::KeyCheck, "table rowid parent fkid"),
    relation("pragma_database_list", Kind::DatabaseList, "seq name file"),
    relation("pragma_user_version", Kind::Header(HeaderField::UserVersion), ""),
    relation("pragma_application_id", Kind::Header(HeaderField::ApplicationId), ""),
    relation("pragma_integrity_check", Kind::Integrity, "integrity_check"),
    relation("pragma_quick_check", Kind::Integrity, "quick_check"),
    relation("pragma_data_version", Kind::Usage(Measure::DataVersion), ""),
    relation("pragma_schema_version", Kind::Usage(Measure::SchemaVersion), ""),
    relation("pragma_page_count", Kind::Usage(Measure::PageCount), ""),
    relation("pragma_busy_timeout", Kind::Setting(Setting::BusyTimeout), "timeout"),
    relation("pragma_defer_foreign_keys", Kind::Setting(Setting::DeferForeignKeys), ""),
    relation("pragma_foreign_keys", Kind::Setting(Setting::ForeignKeys), ""),
    relation("pragma_legacy_alter_table", Kind::Setting(Setting::LegacyAlterTable), ""),
    relation("pragma_read_uncommitted", Kind::Setting(Setting::ReadUncommitted), ""),
    relation("pragma_collation_list", Kind::Capability(Capability::Collations), "seq name"),
    relation("pragma_compile_options", Kind::Capability(Capability::CompileOptions), ""),
    relation("pragma_function_list", Kind::Capability(Capability::Functions), "name builtin type enc narg flags"),
    relation("pragma_module_list", Kind::Capability(Capability::Modules), "name"),
    relation("pragma_pragma_list", Kind::Capability(Capability::Pragmas), "name"),
];

impl Relation {
    pub(crate) fn all() -> impl Iterator<Item = &'static Relation> {
        RELATIONS.iter().chain(CONSTANTS)
    }

    pub(crate) fn named(name: &str) -> Option<&'static Relation> {
        // Each word of a statement is looked up, and both prefixes end at this byte.
        if name.as_bytes().get(SQLITE_PREFIX.len() - 1) != Some(&b'_') {
            return None;
        }
        Relation::all().find(|relation| relation.name.eq_ignore_ascii_case(name))
    }

    /// The name of its PRAGMA.
    pub(super) fn pragma(&self) -> Option<&'static str> {
        self.name.strip_prefix("pragma_")
    }

    /// The name and the type of each column.
    pub(crate) fn columns(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let columns = self.pragma().filter(|_| self.columns.is_empty()).unwrap_or(self.columns);
        columns.split(' ').map(|column| column.split_once(':').unwrap_or((column, "")))
    }

    /// The hidden columns that take the arguments of a table function.
    pub(crate) fn arguments(&self) -> &'static [&'static str] {
        match self.kind {
            Kind::Columns | Kind::OfTable | Kind::OfIndex | Kind::KeyCheck | Kind::Integrity => &["arg", "schema"],
            Kind::TableList => &["arg"],
            Kind::Master
            | Kind::TempMaster
            | Kind::Sequence
            | Kind::DatabaseList
            | Kind::Header(_)
            | Kind::Usage(_)
            | Kind::Constant(_)
            | Kind::Setting(_)
            | Kind::Capability(_) => &[],
        }
    }

    /// The name of its virtual table.
    pub(crate) fn module(&self) -> String {
        if RENAMED.contains(&self.name) { self.name.replace(SQLITE_PREFIX, MODULE_PREFIX) } else { self.name.into() }
    }
}

/// A query with the names of the virtual tables. `temp.sqlite_master` stays SQLite's.
pub(crate) fn with_module_names(text: &str) -> String {
    let (mut rewritten, mut before) = (text.to_string(), [(None, ""); 2]);
    for (range, kind) in lex(text) {
        let (kind, token) = (kind.ok(), &text[range.clone()]);
        let is_name =
            kind == Some(TK_ID) || kind == Some(TK_STRING) && matches!(before[1].0, Some(TK_FROM | TK_JOIN | TK_DOT));
        let is_temporary = before[1].0 == Some(TK_DOT) && unquote(before[0].1).eq_ignore_ascii_case("temp");
        if is_name && !is_temporary && RENAMED.iter().any(|name| name.eq_ignore_ascii_case(&unquote(token))) {
            let start = range.start + usize::from(!token.starts_with(['s', 'S']));
            rewritten.replace_range(start..start + SQLITE_PREFIX.len(), MODULE_PREFIX);
        }
        before = [before[1], (kind, token)];
    }
    rewritten
}

/// The name of a result column, or a message, with SQLite's names again.
pub(crate) fn without_module_names(text: &str) -> Cow<'_, str> {
    if text.contains(MODULE_PREFIX) { text.replace(MODULE_PREFIX, SQLITE_PREFIX).into() } else { text.into() }
}
