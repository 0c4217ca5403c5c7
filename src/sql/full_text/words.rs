//! `ddb search --match`: finds the rows of any table that have some words.

use std::sync::Arc;

use super::attachment::schema_of;
use super::declaration::Arguments;
use super::layout::Layout;
use crate::limits::supervise;
use crate::query::{Environment, PoolKey, Purpose, Session};
use crate::{QueryCancellation, SqlError};
use ddb_model::{Code, Failure, RowKey, Table};
use ddb_store::View;

/// Each word costs memory, and time in each row that is ranked.
const MAX_BYTES: usize = 4 << 10;

/// The phrases of a user's text, and whether each ends in a prefix. Only pairs of double quotes and a final `*` are syntax.
fn phrases(text: &str, arguments: &Arguments) -> Vec<(String, bool)> {
    let has_phrases = arguments.has_phrases() || arguments.tokenizes_by("trigram");
    let keeps_punctuation = ["trigram", "tokenchars", "categories"].iter().any(|name| arguments.tokenizes_by(name));
    let is_separator = |c: char| {
        c.is_whitespace()
            || !has_phrases
                && !c.is_alphanumeric()
                && c != '*'
                && !arguments
                    .get("tokenize")
                    .is_some_and(|settings| keeps_punctuation && c != '\'' && settings.contains(c))
            || !keeps_punctuation && (c.is_ascii_punctuation() && c != '*' || ('\u{2010}'..='\u{2027}').contains(&c))
    };
    let phrase = |words: &str, is_prefix: bool| (words.replace('\0', " "), is_prefix);
    let (parts, mut query) = (text.split('"').collect::<Vec<_>>(), Vec::new());
    for (number, part) in parts.iter().enumerate() {
        match parts.get(number + 1).filter(|_| number % 2 == 1 && has_phrases) {
            Some(rest) => query.push(phrase(part.trim_end_matches('*'), rest.starts_with('*') || part.ends_with('*'))),
            None => {
                let words =
                    part.split(is_separator).flat_map(|word| word.split_inclusive('*')).filter(|word| *word != "*");
                query.extend(words.map(|word| phrase(word.trim_end_matches('*'), word.ends_with('*'))));
            }
        }
    }
    query
}

fn trigrams(text: &str) -> Vec<(String, bool)> {
    text.chars().collect::<Vec<_>>().windows(3).map(|window| (window.iter().collect(), false)).collect()
}

/// The keys of the rows that have all words of a text, up to `limit`: the best first if `is_ranked`, else in their order. It blocks.
pub fn find_words(
    (view, table): (&View, &Arc<Table>),
    text: &str,
    is_ranked: bool,
    limit: Option<u64>,
    gate: &Arc<QueryCancellation>,
) -> Result<Vec<RowKey>, SqlError> {
    if text.len() > MAX_BYTES {
        return Err(Failure::new(
            Code::BadFilter,
            format!("the text to match has {} bytes; at most {MAX_BYTES} are allowed", text.len()),
        )
        .into());
    }
    let arguments = table.full_text().map(Arguments::of).transpose()?.unwrap_or_default();
    // Without positions, an index of trigrams only finds candidates.
    let (mut terms, mut substrings) = (phrases(text, &arguments), Vec::new());
    if !arguments.has_phrases() && arguments.tokenizes_by("trigram") {
        substrings = terms.iter().map(|(phrase, _)| phrase.to_lowercase()).collect();
        terms = terms.iter().flat_map(|(phrase, _)| trigrams(phrase)).collect();
    }
    let limit = limit.filter(|_| substrings.is_empty());
    let words: String =
        terms.iter().map(|(phrase, is_prefix)| format!("\"{phrase}\"{} ", if *is_prefix { "*" } else { "" })).collect();
    let (Layout { name, positions, has_text_ids, .. }, schema) = (Layout::of(table)?, schema_of(table));
    if words.is_empty() || positions.is_empty() {
        return Ok(Vec::new());
    }
    let key = if has_text_ids {
        format!("(SELECT key FROM {schema}._ddb_keys WHERE number = {name}.rowid)")
    } else {
        "rowid".into()
    };
    let rank = if is_ranked { format!("bm25({name}),") } else { String::new() };
    let query = format!("SELECT {key} FROM {schema}.{name}(?1) ORDER BY {rank} 1 LIMIT ?2 -- {}", table.revision);
    let env = Arc::new(Environment::default());
    supervise(query.len(), gate, &env.budget, || {
        let session =
            Session::open(view.clone(), gate, &env, PoolKey::new(&query, Purpose::Content, Default::default()))?;
        session.attach(table)?;
        let (mut keys, mut memory) = (Vec::new(), env.budget.empty());
        if let Some(search) = session.begin_search(&[table.id])? {
            let failed = |error| search.map_error(error);
            let mut statement = session.connection.sqlite.prepare_cached(&query).map_err(failed)?;
            let read = |row: &rusqlite::Row<'_>| {
                if has_text_ids { row.get(0).map(RowKey) } else { row.get(0).map(RowKey::int) }
            };
            for key in statement.query_map((&words, limit.map_or(-1, u64::cast_signed)), read).map_err(failed)? {
                let key = key.map_err(failed)?;
                if !substrings.is_empty()
                    && let Some(row) = view.row(table, &key)?
                {
                    let texts: Vec<String> = positions
                        .iter()
                        .filter_map(|at| crate::values::text_of(&row.values[*at]))
                        .map(|text| text.to_lowercase())
                        .collect();
                    if !substrings.iter().all(|sought| texts.iter().any(|text| text.contains(sought))) {
                        continue;
                    }
                }
                memory.grow(2 * size_of::<RowKey>() + key.0.len())?;
                keys.push(key);
            }
        }
        session.finish();
        Ok(keys)
    })
}
