//! Parses a PRAGMA, and turns one that has an answer into a SELECT.

use ddb_model::{SqlContext, Value, sql_literal};
use sqlite3_parser::dialect::TokenType::{TK_DOT, TK_EQ, TK_LP, TK_MINUS, TK_PLUS, TK_PRAGMA, TK_RP, TK_SEMI};

use super::relation::{Kind, Relation};
use crate::text::{lex, unquote};
use crate::transaction::Setting;

/// No PRAGMA has more tokens.
const MAX_TOKENS: usize = 8;

/// The settings of SQLite's files: the value that describes ddb best, and whether setting one has an answer.
const FILE_SETTINGS: [(&str, &str, bool); 19] = [
    ("journal_mode", "'wal'", true),
    ("journal_size_limit", "-1", true),
    ("synchronous", "2", false),
    ("cache_size", "-2000", false),
    ("temp_store", "2", false),
    ("analysis_limit", "0", true),
    ("auto_vacuum", "0", false),
    ("automatic_index", "1", false),
    ("cache_spill", "0", false),
    ("cell_size_check", "0", false),
    ("checkpoint_fullfsync", "0", false),
    ("freelist_count", "0", true),
    ("fullfsync", "0", false),
    ("mmap_size", "0", true),
    ("page_size", "4096", false),
    ("soft_heap_limit", "0", true),
    ("threads", "0", true),
    ("trusted_schema", "0", false),
    ("wal_autocheckpoint", "1000", true),
];

/// Settings that promise something, and so take no other value: the value, its spellings, and whether setting it has an
/// answer.
const FIXED_SETTINGS: [(&str, &str, &[&str], bool); 5] = [
    ("encoding", "'UTF-8'", &["utf-8", "utf8"], false),
    ("locking_mode", "'normal'", &["normal"], true),
    ("query_only", "0", OFF, false),
    ("recursive_triggers", "0", OFF, false),
    ("secure_delete", "0", OFF, true),
];
const OFF: &[&str] = &["off", "0", "no", "false"];

#[derive(Debug)]
pub(crate) struct Pragma {
    /// In lower case, as is the name.
    pub(crate) schema: Option<String>,
    pub(crate) name: String,
    pub(crate) value: Option<String>,
}

impl Pragma {
    /// `None` unless the text is a single PRAGMA.
    pub(crate) fn parse(text: &str) -> Option<Pragma> {
        let mut rest =
            lex(text).map(|(range, kind)| (kind.ok(), &text[range])).skip_while(|(kind, _)| *kind == Some(TK_SEMI));
        rest.next().filter(|(kind, _)| *kind == Some(TK_PRAGMA))?;
        let tokens = rest.by_ref().take_while(|(kind, _)| *kind != Some(TK_SEMI)).take(MAX_TOKENS);
        let tokens: Vec<_> = tokens.map(|(kind, text)| Some((kind?, unquote(text)))).collect::<Option<_>>()?;
        let (schema, tokens) = match &tokens[..] {
            [(_, schema), (TK_DOT, _), tokens @ ..] => (Some(schema.to_ascii_lowercase()), tokens),
            tokens => (None, tokens),
        };
        let value = match tokens.get(1..)? {
            [] => None,
            [(TK_EQ, _), value @ ..] | [(TK_LP, _), value @ .., (TK_RP, _)]
                if matches!(value, [_] | [(TK_MINUS | TK_PLUS, _), _]) =>
            {
                Some(value.iter().map(|(_, text)| &**text).collect())
            }
            _ => return None,
        };
        rest.all(|(kind, _)| kind == Some(TK_SEMI)).then(|| Pragma {
            schema,
            name: tokens[0].1.to_ascii_lowercase(),
            value,
        })
    }

    pub(crate) fn is_of_main(&self) -> bool {
        self.schema.as_ref().is_none_or(|schema| schema == "main")
    }

    pub(crate) fn has_no_effect(&self) -> bool {
        ["incremental_vacuum", "optimize", "shrink_memory", "wal_checkpoint"].contains(&self.name.as_str())
            || self.constant().is_some()
    }

    /// The value of a setting that never changes, and whether setting it has an answer.
    fn constant(&self) -> Option<(&'static str, bool)> {
        let is_kept =
            |spellings: &[&str]| self.value.iter().all(|word| spellings.contains(&word.to_ascii_lowercase().as_str()));
        let fixed = FIXED_SETTINGS
            .into_iter()
            .filter_map(|(name, value, spellings, answers)| is_kept(spellings).then_some((name, value, answers)));
        FILE_SETTINGS
            .into_iter()
            .chain(fixed)
            .find_map(|(name, value, answers)| (name == self.name).then_some((value, answers)))
    }
    pub(crate) fn relation(&self) -> Option<&'static Relation> {
        Relation::named(&format!("pragma_{}", self.name))
    }

    /// Whether it only reads, and `to_select` has its query.
    pub(crate) fn is_query(&self) -> bool {
        self.to_select(&SqlContext::default()).is_some()
    }

    /// The query for its answer on a connection with these settings.
    pub(crate) fn to_select(&self, context: &SqlContext) -> Option<String> {
        if let Some(setting) = Setting::named(&self.name) {
            return self.value.is_none().then(|| format!("SELECT {} AS {}", setting.get(context), setting.column()));
        } else if self.name == "wal_checkpoint" {
            return Some("SELECT 0 AS busy, 0 AS log, 0 AS checkpointed".into());
        } else if let Some((value, answers)) = self.constant() {
            return (self.value.is_none() || answers).then(|| format!("SELECT {value} AS {}", self.name));
        }
        let Relation { name, kind, .. } = self.relation()?;
        let [schema, value] =
            [&self.schema, &self.value].map(|text| sql_literal(&text.clone().map_or(Value::Null, Value::Text)));
        Some(match kind {
            // It is a statement of its own, whose rows are streamed.
            Kind::KeyCheck if self.is_of_main() => return None,
            Kind::UserVersion | Kind::DefaultTypes if self.value.is_some() || !self.is_of_main() => return None,
            Kind::UserVersion | Kind::DefaultTypes | Kind::DatabaseList => format!("SELECT * FROM {name}"),
            Kind::TableList => format!("SELECT * FROM {name}({value}) WHERE schema = coalesce({schema}, schema)"),
            _ => format!("SELECT * FROM {name}({value}, {schema})"),
        })
    }
}

/// The query that answers a text, if that is a PRAGMA.
pub(crate) fn select_for(text: &str, context: &SqlContext) -> Option<String> {
    Pragma::parse(text)?.to_select(context)
}
