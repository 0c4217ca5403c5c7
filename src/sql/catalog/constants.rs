//! The settings of SQLite that have one value in ddb.

use ddb_model::Value;

use super::relation::{Kind, Relation, relation};

/// The unit of `page_count`.
pub(super) const PAGE_BYTES: u64 = 4096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Constant {
    text: &'static str,
    /// The spellings of its value, if another value would promise something. Otherwise any value is ignored.
    spellings: Option<&'static [&'static str]>,
    answer: Answer,
}

/// When SQLite returns the value of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Always,
    OnRead,
    Never,
}

const OFF: &[&str] = &["off", "0", "no", "false"];
const ON: &[&str] = &["on", "1", "yes", "true"];

const fn ignored(name: &'static str, text: &'static str, answer: Answer) -> Relation {
    relation(name, Kind::Constant(Constant { text, spellings: None, answer }), "")
}

const fn fixed(name: &'static str, text: &'static str, spellings: &'static [&'static str], answer: Answer) -> Relation {
    relation(name, Kind::Constant(Constant { text, spellings: Some(spellings), answer }), "")
}

pub(super) static CONSTANTS: &[Relation] = &[
    ignored("pragma_analysis_limit", "0", Answer::Always),
    ignored("pragma_auto_vacuum", "0", Answer::OnRead),
    ignored("pragma_automatic_index", "1", Answer::OnRead),
    ignored("pragma_cache_size", "-2000", Answer::OnRead),
    ignored("pragma_cache_spill", "0", Answer::OnRead),
    ignored("pragma_cell_size_check", "0", Answer::OnRead),
    ignored("pragma_checkpoint_fullfsync", "0", Answer::OnRead),
    Relation { columns: "cache_size", ..ignored("pragma_default_cache_size", "-2000", Answer::OnRead) },
    // Dumps of releases 0.5 to 0.7 set it.
    ignored("pragma_default_sqlite_types", "2", Answer::OnRead),
    ignored("pragma_empty_result_callbacks", "0", Answer::OnRead),
    ignored("pragma_freelist_count", "0", Answer::Always),
    ignored("pragma_fullfsync", "0", Answer::OnRead),
    ignored("pragma_hard_heap_limit", "0", Answer::Always),
    // Dumps set it for SQLite. Checks hold nevertheless.
    ignored("pragma_ignore_check_constraints", "0", Answer::OnRead),
    ignored("pragma_journal_mode", "wal", Answer::Always),
    ignored("pragma_journal_size_limit", "-1", Answer::Always),
    ignored("pragma_legacy_file_format", "0", Answer::Never),
    ignored("pragma_mmap_size", "0", Answer::Always),
    ignored("pragma_page_size", "4096", Answer::OnRead),
    ignored("pragma_soft_heap_limit", "0", Answer::Always),
    ignored("pragma_synchronous", "2", Answer::OnRead),
    ignored("pragma_temp_store", "2", Answer::OnRead),
    ignored("pragma_temp_store_directory", "", Answer::Never),
    ignored("pragma_threads", "0", Answer::Always),
    ignored("pragma_trusted_schema", "0", Answer::OnRead),
    ignored("pragma_wal_autocheckpoint", "1000", Answer::Always),
    fixed("pragma_case_sensitive_like", "0", OFF, Answer::Never),
    fixed("pragma_count_changes", "0", OFF, Answer::OnRead),
    fixed("pragma_encoding", "UTF-8", &["utf-8", "utf8"], Answer::OnRead),
    fixed("pragma_full_column_names", "0", OFF, Answer::OnRead),
    fixed("pragma_locking_mode", "normal", &["normal"], Answer::Always),
    // Each of these was the highest value in some version of SQLite.
    fixed("pragma_max_page_count", "4294967294", &["1073741823", "2147483646", "4294967294"], Answer::Always),
    fixed("pragma_query_only", "0", OFF, Answer::OnRead),
    fixed("pragma_recursive_triggers", "0", OFF, Answer::OnRead),
    fixed("pragma_reverse_unordered_selects", "0", OFF, Answer::OnRead),
    fixed("pragma_secure_delete", "0", OFF, Answer::Always),
    fixed("pragma_short_column_names", "1", ON, Answer::OnRead),
    fixed("pragma_writable_schema", "0", OFF, Answer::OnRead),
];

impl Constant {
    pub(super) fn value(self) -> Value {
        self.text.parse().map_or_else(|_| Value::Text(self.text.into()), Value::Int)
    }

    /// Whether a PRAGMA may assign this value.
    pub(super) fn accepts(self, value: &str) -> bool {
        self.spellings.is_none_or(|spellings| spellings.iter().any(|known| known.eq_ignore_ascii_case(value)))
    }

    /// Whether a PRAGMA returns a row.
    pub(super) fn has_answer(self, is_assignment: bool) -> bool {
        match self.answer {
            Answer::Always => true,
            Answer::OnRead => !is_assignment,
            Answer::Never => false,
        }
    }
}
