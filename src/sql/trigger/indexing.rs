//! Tells whether `'rebuild'` would give an FTS5 table the documents that its triggers give it.
//!
//! Triggers can keep rows out, or change their text. So only the usual statements that copy a row or remove its document are
//! recognized, and any other may differ.

use std::sync::Arc;

use sqlite3_parser::ast::{
    self, Expr, FromClause, Name, OneSelect, Operator, QualifiedName, ResultColumn, Select, SelectTable, Stmt,
    TriggerCmd,
};
use sqlite3_parser::dialect::TokenType::{TK_IGNORE, TK_RAISE};

use crate::full_text::{Arguments, content_tables};
use crate::limits::Budget;
use crate::text::{Tokens, alike, plain, single_word, with_tree};
use ddb_model::{Failure, Table, Trigger, TriggerEvent, normalize_name};
use ddb_store::View;

/// What a statement does to the document of the trigger's row.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Copy,
    Remove,
    Unknown,
}

/// What a trigger does to the documents, and when.
struct Indexer {
    effects: Vec<Effect>,
    /// Whether it skips rows for another reason than that their text is unchanged.
    is_filtered: bool,
    /// The columns after `UPDATE OF` and the condition after `WHEN`; `None` if any write fires it.
    condition: Option<String>,
    event: TriggerEvent,
    /// The table that it is on.
    subject: String,
}

/// Whether these triggers may leave rows of the external content out of an FTS5 table, or index another text for them.
pub fn index_selectively<'t>(
    view: &View,
    triggers: impl IntoIterator<Item = &'t Arc<Trigger>>,
    documents: &Table,
) -> bool {
    let (Some(declaration), Some(content)) = (documents.full_text(), documents.external_content()) else {
        return false;
    };
    let concerned = triggers.into_iter().filter(|own| own.event != TriggerEvent::Delete && own.uses(&documents.name));
    let indexers = Arguments::of(declaration).and_then(|arguments| {
        let key = arguments.get("content_rowid").map(normalize_name);
        concerned.map(|own| Indexer::new(own, documents, content, key.as_deref())).collect::<Result<Vec<_>, _>>()
    });
    let Ok(indexers) = indexers else { return true };
    let sources = content_tables(&view.privileged(), documents).unwrap_or_default();
    let is_source = |name: &str| alike(name, content) || sources.iter().any(|source| alike(source, name));
    indexers.iter().filter(|own| !own.effects.is_empty()).any(|own| {
        own.is_filtered
            || !is_source(&own.subject)
            || own.effects.contains(&Effect::Unknown)
            || !indexers.iter().any(|other| other.copies_with(own))
    })
}

impl Indexer {
    fn new(trigger: &Trigger, documents: &Table, content: &str, key: Option<&str>) -> Result<Indexer, Failure> {
        let tokens = Tokens::new(&trigger.sql, &Budget::default())?;
        let skips_rows = tokens.indexes().any(|at| tokens.kind(at) == TK_RAISE && tokens.kind(at + 2) == TK_IGNORE);
        with_tree(&trigger.sql, 1, |statement| {
            let Some(Stmt::CreateTrigger { tbl_name, event, when_clause, commands, .. }) = statement else {
                return Err(Failure::internal(format!("trigger \"{}\" has no CREATE TRIGGER", trigger.name)));
            };
            let subject = plain(&tbl_name.name);
            let tables = Tables { documents, content, key, subject: &subject };
            let has_condition = when_clause.is_some() || matches!(event, ast::TriggerEvent::UpdateOf(_));
            Ok(Indexer {
                effects: commands.iter().filter_map(|command| tables.effect(command)).collect(),
                is_filtered: skips_rows || when_clause.as_ref().is_some_and(|condition| !is_change_test(condition)),
                condition: has_condition.then(|| format!("{event:?} {when_clause:?}").to_lowercase()),
                event: trigger.event,
                subject,
            })
        })
    }

    /// Whether it copies the row whenever `other` runs, which may remove the document.
    fn copies_with(&self, other: &Indexer) -> bool {
        self.effects.contains(&Effect::Copy)
            && self.event == other.event
            && alike(&self.subject, &other.subject)
            && (self.condition.is_none() || self.condition == other.condition)
    }
}

/// An FTS5 table, and the names of its content and of the table that a trigger is on.
struct Tables<'a> {
    documents: &'a Table,
    content: &'a str,
    /// The option `content_rowid`.
    key: Option<&'a str>,
    subject: &'a str,
}

impl Tables<'_> {
    /// `None` if the statement does not write the documents.
    fn effect(&self, command: &TriggerCmd<'_>) -> Option<Effect> {
        let is_target = |table: &QualifiedName<'_>| alike(&plain(&table.name), &self.documents.name);
        let has_lookup = |condition: &Option<Expr<'_>>| condition.as_ref().is_some_and(|own| self.is_lookup(own));
        let recognized = match command {
            TriggerCmd::Insert { tbl_name, col_names, select, .. } if is_target(tbl_name) => {
                col_names.as_ref().and_then(|columns| self.insert(columns, select))
            }
            TriggerCmd::Update { tbl_name, sets, from, where_clause, .. } if is_target(tbl_name) => {
                let copies = sets.iter().all(|set| self.is_copy(&set.col_names[0], &set.expr));
                (copies && from.is_none() && has_lookup(where_clause)).then_some(Effect::Copy)
            }
            TriggerCmd::Delete { tbl_name, where_clause } if is_target(tbl_name) => {
                has_lookup(where_clause).then_some(Effect::Remove)
            }
            _ => return None,
        };
        Some(recognized.unwrap_or(Effect::Unknown))
    }

    fn insert(&self, columns: &[Name<'_>], select: &Select<'_>) -> Option<Effect> {
        let values = self.single_row(select)?;
        // The column with the table's name takes commands, such as `'delete'`.
        if columns.iter().any(|column| alike(&plain(column), &self.documents.name)) {
            return Some(Effect::Remove);
        }
        let is_named = |name: &str| columns.iter().any(|column| alike(&plain(column), name));
        let is_whole = self.documents.columns.iter().all(|column| is_named(&column.name));
        let copies = columns.iter().zip(values).all(|(column, value)| self.is_copy(column, value));
        (is_whole && copies).then_some(Effect::Copy)
    }

    /// The values of a query that gives one row for each row of the content.
    fn single_row<'a>(&self, select: &'a Select<'a>) -> Option<Vec<&'a Expr<'a>>> {
        if select.with.is_some() || select.limit.is_some() || select.body.compounds.is_some() {
            return None;
        }
        let value = |column: &'a ResultColumn<'a>| match column {
            ResultColumn::Expr(value, _) => Some(value),
            _ => None,
        };
        match &select.body.select {
            OneSelect::Values(rows) if let [row] = &rows[..] => Some(row.iter().collect()),
            OneSelect::Select { columns, from: None, where_clause: None, .. } => columns.iter().map(value).collect(),
            OneSelect::Select { columns, from: Some(from), where_clause: Some(condition), .. }
                if self.has_row(from) && self.is_lookup(condition) =>
            {
                columns.iter().map(value).collect()
            }
            _ => None,
        }
    }

    fn has_row(&self, from: &FromClause<'_>) -> bool {
        let (Some(SelectTable::Table(table, ..)), None) = (from.select, &from.joins) else { return false };
        [self.subject, self.content].iter().any(|name| alike(&plain(&table.name), name))
    }

    /// Whether a column of the documents gets its value in the content.
    fn is_copy(&self, column: &Name<'_>, value: &Expr<'_>) -> bool {
        let column = plain(column);
        column_of(without_conversion(value))
            .is_some_and(|source| if is_rowid(&column) { self.is_key(&source) } else { alike(&column, &source) })
    }

    /// Whether a column has the rowids of the documents. Without `content_rowid`, any may be the content's integer key.
    fn is_key(&self, column: &str) -> bool {
        is_rowid(column) || self.key.map_or_else(|| alike(self.subject, self.content), |key| alike(key, column))
    }

    /// Whether a condition finds the trigger's own row or its document, as `id = new.id` and `rowid = old.id` do.
    fn is_lookup(&self, condition: &Expr<'_>) -> bool {
        let Expr::Binary(left, Operator::Equals, right) = condition else { return false };
        column_of(left).zip(column_of(right)).is_some_and(|(left, right)| {
            alike(&left, &right) || is_rowid(&left) && self.is_key(&right) || is_rowid(&right) && self.is_key(&left)
        })
    }
}

fn is_rowid(column: &str) -> bool {
    ["rowid", "_rowid_", "oid"].iter().any(|name| alike(name, column))
}

/// Whether a condition only skips the updates that leave some columns as they are, as `new.body <> old.body` does.
fn is_change_test(condition: &Expr<'_>) -> bool {
    match condition {
        Expr::Parenthesized(inner) => inner.iter().all(is_change_test),
        Expr::Binary(left, Operator::Or, right) => is_change_test(left) && is_change_test(right),
        Expr::Binary(left, Operator::NotEquals | Operator::IsNot, right) => {
            let [left, right] = [left, right].map(|side| column_of(without_conversion(side)));
            left.zip(right).is_some_and(|(left, right)| alike(&left, &right))
        }
        _ => false,
    }
}

fn column_of(value: &Expr<'_>) -> Option<String> {
    match value {
        Expr::Qualified(_, name) => Some(plain(name)),
        Expr::Id(_) | Expr::Name(_) => single_word(value),
        _ => None,
    }
}

/// The `x` of `coalesce(x, '')` or `CAST(x AS TEXT)`, which has the same words.
fn without_conversion<'a>(value: &'a Expr<'a>) -> &'a Expr<'a> {
    match value {
        Expr::FunctionCall { name, args: Some([first, default]), .. }
            if (alike(name.0, "coalesce") || alike(name.0, "ifnull"))
                && single_word(default).as_deref() == Some("") =>
        {
            first
        }
        Expr::Cast { expr, type_name: Some(kind) } if alike(kind.name, "text") => expr,
        _ => value,
    }
}
