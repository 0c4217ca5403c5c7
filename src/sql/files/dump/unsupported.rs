//! Finds the statements that need what ddb lacks: virtual tables, `INSTEAD OF` and temporary triggers, and all that uses
//! those. It follows a series of scripts by their tokens alone, so every run over the same scripts gives the same result.

use std::collections::{BTreeSet, HashMap, HashSet};

use sqlite3_parser::dialect::TokenType::*;

use crate::full_text::{SHADOW_SUFFIXES, declared_content, is_fts5};
use crate::limits::Budget;
use crate::text::{Tokens, lex};
use crate::{Dump, TableReferences, each_statement};
use ddb_model::{excerpt, normalize_name, placement_key};

/// The modules that keep their data in shadow tables, with the suffixes of those.
const MODULES: [(&[&str], &[&str]); 3] = [
    (&["fts5"], &SHADOW_SUFFIXES),
    (&["fts3", "fts4"], &["content", "docsize", "segments", "segdir", "stat"]),
    (&["rtree", "rtree_i32", "geopoly"], &["node", "parent", "rowid"]),
];

/// The virtual table to which a shadow table would belong, whose name is in lower case.
fn shadowed_table(name: &str) -> Option<&str> {
    let (table, suffix) = name.rsplit_once('_')?;
    MODULES.iter().any(|(_, suffixes)| suffixes.contains(&suffix)).then_some(table)
}

/// Whether a `CREATE VIRTUAL TABLE` makes a shadow table with this suffix.
pub(super) fn has_shadow(sql: &str, suffix: &str) -> bool {
    let suffix = suffix.to_ascii_lowercase();
    Tokens::new(sql, &Budget::default()).is_ok_and(|tokens| {
        let module = name_position(&tokens, 3) + 2;
        // External content often has the name that the shadow table would have.
        let is_external = suffix == "content" && declared_content(&tokens, tokens.indexes()).is_some();
        !is_external
            && MODULES.iter().any(|(names, suffixes)| {
                suffixes.contains(&suffix.as_str())
                    && names.contains(&tokens.name(module).to_ascii_lowercase().as_str())
            })
    })
}

/// The position of the name at `at`, after any `IF [NOT] EXISTS` and schema.
fn name_position(tokens: &Tokens<'_>, at: usize) -> usize {
    tokens.qualified_end(at + (at..).take_while(|at| matches!(tokens.kind(*at), TK_IF | TK_NOT | TK_EXISTS)).count())
}

/// The name at `at`, in the form in which names are compared.
fn key_at(tokens: &Tokens<'_>, at: usize) -> String {
    placement_key(&normalize_name(&tokens.name(name_position(tokens, at))))
}

/// The kind of a `CREATE TRIGGER`, if ddb has no such triggers.
pub(super) fn unsupported_trigger(tokens: &Tokens<'_>) -> Option<&'static str> {
    let name = name_position(tokens, 2);
    if tokens.kind(1) == TK_TEMP || tokens.previous(name) == TK_DOT && tokens.is_any(name - 2, &["temp"]) {
        return Some("temporary");
    }
    (tokens.kind(name + 1) == TK_INSTEAD).then_some("INSTEAD OF")
}

/// The first `selected` table or view that a statement names.
pub(super) fn find_used(text: &str, selected: impl Fn(&str) -> bool) -> Option<String> {
    // `TableReferences` does not look into the query of a view.
    let is_view = matches!(lex(text).nth(1), Some((_, Ok(TK_VIEW))));
    let keyword = lex(text).take_while(|_| is_view).find(|(_, kind)| matches!(kind, Ok(TK_AS)));
    let references = TableReferences::of(&text[keyword.map_or(0, |(range, _)| range.end)..]).ok()?;
    references.tables.iter().find(|name| selected(name)).cloned()
}

/// The tables whose rows a statement, or the body of a trigger, changes.
fn written_tables(tokens: &Tokens<'_>) -> BTreeSet<String> {
    let target = |at: usize| match (tokens.previous(at), tokens.kind(at), tokens.kind(at + 1)) {
        (TK_DO | TK_ON, TK_UPDATE, _) | (_, TK_UPDATE, TK_ON | TK_OF) => None,
        (_, TK_UPDATE, TK_OR) => Some(at + 3),
        (_, TK_INTO | TK_UPDATE, _) | (TK_DELETE, TK_FROM, _) => Some(at + 1),
        _ => None,
    };
    tokens.indexes().filter_map(target).map(|at| tokens.name(tokens.qualified_end(at)).into_owned()).collect()
}

/// The end of the warning about a skipped statement or trigger, if it writes tables that are kept.
pub(super) fn lost_writes(tokens: &Tokens<'_>, is_skipped: impl Fn(&str) -> bool) -> String {
    let kept: Vec<_> = written_tables(tokens).iter().filter(|name| !is_skipped(name)).map(|name| shown(name)).collect();
    if kept.is_empty() { String::new() } else { format!("; its writes to {} will not happen", kept.join(", ")) }
}

fn shown(name: &str) -> String {
    format!("\"{}\"", excerpt(name, 80))
}

/// What has become of a table or view.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TableState {
    Kept,
    KeptView,
    Temporary,
    Skipped,
}

struct TriggerState {
    table: String,
    is_skipped: bool,
}

/// The objects that SQLite would have after the statements so far, by `placement_key`.
#[derive(Default)]
struct Schema {
    tables: HashMap<String, TableState>,
    triggers: HashMap<String, TriggerState>,
    /// The virtual tables that the rest of the script creates. Triggers and views may name them already.
    upcoming: HashSet<String>,
    keeps_fts5: bool,
}

impl Dump {
    /// Replaces the unsupported statements of consecutive scripts by spaces. Returns for each script the lines and
    /// descriptions of those statements. Each script comes with whether its FTS5 tables are kept.
    pub fn skip_unsupported<'s>(scripts: impl Iterator<Item = (&'s mut String, bool)>) -> Vec<Vec<(usize, String)>> {
        let mut schema = Schema::default();
        scripts
            .map(|(script, keeps_fts5)| {
                schema.keeps_fts5 = keeps_fts5;
                schema.filter(script)
            })
            .collect()
    }
}

impl Schema {
    fn filter(&mut self, script: &mut String) -> Vec<(usize, String)> {
        let is_virtual =
            |text: &&str| matches!(lex(text).nth(1), Some((_, Ok(TK_VIRTUAL)))) && !(self.keeps_fts5 && is_fts5(text));
        let created = |text: &str| Some(key_at(&Tokens::new(text, &Budget::default()).ok()?, 3));
        self.upcoming = each_statement(script).filter(is_virtual).filter_map(created).collect();
        let (mut kept, mut skipped, mut line) = (String::with_capacity(script.len()), Vec::new(), 1);
        for text in each_statement(script) {
            if let Ok(tokens) = Tokens::new(text, &Budget::default())
                && is_complete(&tokens)
                && let Some(description) = self.apply(&tokens)
            {
                let lost = lost_writes(&tokens, |name| self.is_missing(name));
                skipped.push((line + text[..tokens.bytes(0).start].matches('\n').count(), description + &lost));
                kept.extend(text.chars().map(|c| if c == '\n' { c } else { ' ' }));
            } else {
                kept += text;
            }
            line += text.matches('\n').count();
        }
        *script = kept;
        skipped
    }

    fn is_skipped(&self, name: &str) -> bool {
        let key = placement_key(name);
        self.tables.get(&key).or_else(|| self.tables.get(shadowed_table(&key)?)) == Some(&TableState::Skipped)
    }

    /// Whether a table is skipped now, or later in the script.
    fn is_missing(&self, name: &str) -> bool {
        self.is_skipped(name) || self.upcoming.contains(&placement_key(name))
    }

    /// Whether a name is that of a view which only a skipped trigger makes writable.
    fn needs_trigger(&self, name: &str) -> bool {
        let key = placement_key(name);
        self.tables.get(&key) == Some(&TableState::KeptView)
            && self.triggers.values().any(|trigger| trigger.table == key)
    }

    /// Follows a statement, and describes it if it has to be skipped.
    fn apply(&mut self, tokens: &Tokens<'_>) -> Option<String> {
        let noun = 1 + usize::from(matches!(tokens.kind(1), TK_TEMP | TK_VIRTUAL));
        let (key, name) = (key_at(tokens, noun + 1), shown(&tokens.name(name_position(tokens, noun + 1))));
        match (tokens.kind(0), tokens.kind(noun)) {
            (TK_CREATE, TK_TRIGGER) => {
                self.create_trigger(tokens, noun).map(|why| format!("trigger {name}, which {why}"))
            }
            (TK_CREATE, TK_TABLE | TK_VIEW) => self.create_table(tokens, noun, &name),
            (TK_DROP, TK_TRIGGER) => self.triggers.remove(&key)?.is_skipped.then(|| format!("DROP TRIGGER {name}")),
            (TK_DROP, TK_TABLE | TK_VIEW) => {
                let is_skipped = self.is_skipped(&key);
                self.tables.remove(&key);
                self.triggers.retain(|_, trigger| trigger.table != key);
                is_skipped.then(|| format!("DROP {} {name}", tokens.text(noun).to_ascii_uppercase()))
            }
            (TK_ALTER, TK_TABLE) => {
                let (is_skipped, verb) = (self.is_skipped(&key), name_position(tokens, 2) + 1);
                if (tokens.kind(verb), tokens.kind(verb + 1)) == (TK_RENAME, TK_TO) {
                    self.rename(&key, &key_at(tokens, verb + 2));
                }
                is_skipped.then(|| format!("ALTER TABLE {name}"))
            }
            _ => find_used(tokens.source, |name| self.is_skipped(name))
                .or_else(|| written_tables(tokens).into_iter().find(|name| self.needs_trigger(name)))
                .map(|used| format!("a statement that uses {}", shown(&used))),
        }
    }

    /// Follows the creation of a table or view; `noun` is the position of that word.
    fn create_table(&mut self, tokens: &Tokens<'_>, noun: usize, name: &str) -> Option<String> {
        let (key, is_view) = (key_at(tokens, noun + 1), tokens.kind(noun) == TK_VIEW);
        let description = if tokens.kind(1) == TK_VIRTUAL {
            self.upcoming.remove(&key);
            (!(self.keeps_fts5 && is_fts5(tokens.source))).then(|| format!("virtual table {name}"))
        } else {
            let query = tokens.top_level(tokens.indexes()).find(|at| tokens.kind(*at) == TK_AS);
            let is_missing = |name: &str| if is_view { self.is_missing(name) } else { self.is_skipped(name) };
            query
                .and_then(|at| find_used(tokens.span(at + 1..tokens.len()), is_missing))
                .map(|used| format!("{} {name}, which uses {}", tokens.text(noun).to_ascii_lowercase(), shown(&used)))
        };
        let state = match description {
            Some(_) => TableState::Skipped,
            None if is_view => TableState::KeptView,
            None if tokens.kind(1) == TK_TEMP => TableState::Temporary,
            None => TableState::Kept,
        };
        // A skipped statement never hides a table that the cluster has.
        if state != TableState::Skipped || self.tables.get(&key).is_none_or(|old| *old == TableState::Temporary) {
            self.tables.insert(key, state);
        }
        description
    }

    /// Follows a `CREATE TRIGGER`, and returns why it is skipped.
    fn create_trigger(&mut self, tokens: &Tokens<'_>, noun: usize) -> Option<String> {
        let table = key_at(tokens, tokens.indexes().find(|at| tokens.kind(*at) == TK_ON)? + 1);
        let is_temporary = self.tables.get(&table) == Some(&TableState::Temporary);
        let reason = match unsupported_trigger(tokens).or(is_temporary.then_some("temporary")) {
            Some(kind) => Some(format!("is {kind}")),
            None => find_used(tokens.source, |name| self.is_missing(name))
                .or_else(|| written_tables(tokens).into_iter().find(|name| self.needs_trigger(name)))
                .map(|used| format!("uses {}", shown(&used))),
        };
        let key = key_at(tokens, noun + 1);
        if self.triggers.get(&key).is_none_or(|old| old.is_skipped) {
            self.triggers.insert(key, TriggerState { table, is_skipped: reason.is_some() });
        }
        reason
    }

    fn rename(&mut self, from: &str, to: &str) {
        let state = self.tables.remove(from).unwrap_or(TableState::Kept);
        self.tables.insert(to.into(), state);
        self.triggers
            .values_mut()
            .filter(|trigger| trigger.table == from)
            .for_each(|trigger| trigger.table = to.into());
    }
}

/// False if an open quote or a missing `END;` may have joined other statements to this one. They must not be skipped
/// with it.
fn is_complete(tokens: &Tokens<'_>) -> bool {
    let end = tokens.len() - usize::from(tokens.previous(tokens.len()) == TK_SEMI);
    let has_body = (0..end).any(|at| tokens.kind(at) == TK_SEMI);
    tokens.is_reliable
        && (!has_body || tokens.previous(end) == TK_END)
        && (1..end).all(|at| tokens.kind(at) != TK_CREATE)
}
