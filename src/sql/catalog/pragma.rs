//! Parses a PRAGMA, and turns one that has an answer into a SELECT.

use sqlite3_parser::dialect::TokenType::{TK_DOT, TK_EQ, TK_LP, TK_MINUS, TK_PLUS, TK_PRAGMA, TK_RP, TK_SEMI};

use super::constants::Constant;
use super::relation::{Kind, Relation};
use super::setting::Setting;
use crate::text::{lex, unquote};
use ddb_model::{SqlContext, Value, excerpt, sql_literal};

/// No PRAGMA has more tokens.
const MAX_TOKENS: usize = 8;

/// The PRAGMAs that tidy SQLite's files.
pub(super) const MAINTENANCE: [&str; 4] = ["incremental_vacuum", "optimize", "shrink_memory", "wal_checkpoint"];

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
        MAINTENANCE.contains(&self.name.as_str()) || self.constant().is_some()
    }

    /// The setting that never changes, unless this assigns a value that it does not accept.
    fn constant(&self) -> Option<Constant> {
        match self.relation()?.kind {
            Kind::Constant(constant) if self.value.iter().all(|value| constant.accepts(value)) => Some(constant),
            _ => None,
        }
    }

    /// The message for a PRAGMA that ddb does not run. It omits the value, which may be a key.
    pub(crate) fn refusal(&self) -> String {
        let name = excerpt(&self.name, 80);
        match self.relation().map(|relation| relation.kind) {
            Some(Kind::Constant(constant)) => format!("PRAGMA {name} is always {}", sql_literal(&constant.value())),
            Some(_) if self.is_of_main() => format!("PRAGMA {name} cannot be set"),
            Some(_) => format!("PRAGMA {name} exists only for the schema main"),
            None => format!("ddb has no PRAGMA {name}"),
        }
    }

    pub(crate) fn relation(&self) -> Option<&'static Relation> {
        Relation::named(&format!("pragma_{}", self.name))
    }

    /// Whether it only reads, and `to_select` has its query.
    pub(crate) fn is_query(&self) -> bool {
        self.to_select(&SqlContext::default()).is_some()
    }

    /// If it describes a table or an index: a query whose text is the same for all, and its two arguments.
    pub(crate) fn to_description(&self) -> Option<(String, [Value; 2])> {
        let Relation { name, kind, .. } = self.relation()?;
        let arguments = [&self.value, &self.schema].map(|text| text.clone().map_or(Value::Null, Value::Text));
        matches!(kind, Kind::Columns | Kind::OfTable | Kind::OfIndex)
            .then(|| (format!("SELECT * FROM {name}(?1, ?2)"), arguments))
    }

    /// The query for its answer on a connection with these settings.
    pub(crate) fn to_select(&self, context: &SqlContext) -> Option<String> {
        if let Some(setting) = Setting::named(&self.name) {
            return self.value.is_none().then(|| format!("SELECT {} AS {}", setting.get(context), setting.column()));
        } else if self.name == "wal_checkpoint" {
            return Some("SELECT 0 AS busy, 0 AS log, 0 AS checkpointed".into());
        } else if let Some(constant) = self.constant() {
            let (column, _) = self.relation()?.columns().next()?;
            let select = format!("SELECT {} AS {column}", sql_literal(&constant.value()));
            return constant.has_answer(self.value.is_some()).then_some(select);
        }
        let Relation { name, kind, .. } = self.relation()?;
        let [schema, value] =
            [&self.schema, &self.value].map(|text| sql_literal(&text.clone().map_or(Value::Null, Value::Text)));
        Some(match kind {
            // It is a statement of its own, whose rows are streamed.
            Kind::KeyCheck if self.is_of_main() => return None,
            Kind::Constant(_) => return None,
            Kind::Header(_) | Kind::Usage(_) if self.value.is_some() || !self.is_of_main() => {
                return None;
            }
            Kind::Header(_) | Kind::Usage(_) | Kind::DatabaseList | Kind::Capability(_) => {
                format!("SELECT * FROM {name}")
            }
            Kind::TableList => format!("SELECT * FROM {name}({value}) WHERE schema = coalesce({schema}, schema)"),
            _ => format!("SELECT * FROM {name}({value}, {schema})"),
        })
    }
}

/// The query that answers a text, if that is a PRAGMA.
pub(crate) fn select_for(text: &str, context: &SqlContext) -> Option<String> {
    Pragma::parse(text)?.to_select(context)
}
