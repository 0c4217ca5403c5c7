//! Tells whether `'rebuild'` would give an FTS5 table the documents that its triggers give it.
//!
//! Triggers can keep rows out, or change their text. So only the usual statements that copy a row or remove its document are
//! recognized, and any other may differ.

use sqlite3_parser::ast::{
    Expr, FromClause, Name, OneSelect, Operator, QualifiedName, ResultColumn, Select, SelectTable, Stmt, TriggerCmd,
};
use sqlite3_parser::dialect::TokenType::{TK_IGNORE, TK_RAISE};

use crate::limits::Budget;
use crate::text::{Tokens, alike, plain, single_word, with_tree};
use ddb_model::{Failure, Table, Trigger, TriggerEvent};

/// What a statement does to the document of the trigger's row.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Copy,
    Remove,
    Unknown,
}

/// Whether a trigger may leave rows of the external content out of an FTS5 table, or index another text for them.
pub fn indexes_selectively(trigger: &Trigger, documents: &Table) -> bool {
    trigger.event != TriggerEvent::Delete
        && trigger.uses(&documents.name)
        && is_selective(trigger, documents).unwrap_or(true)
}

fn is_selective(trigger: &Trigger, documents: &Table) -> Result<bool, Failure> {
    let tokens = Tokens::new(&trigger.sql, &Budget::default())?;
    let skips_rows = tokens.indexes().any(|at| tokens.kind(at) == TK_RAISE && tokens.kind(at + 2) == TK_IGNORE);
    with_tree(&trigger.sql, 1, |statement| {
        let Some(Stmt::CreateTrigger { tbl_name, when_clause, commands, .. }) = statement else { return Ok(true) };
        let content = documents.external_content().unwrap_or_default();
        let tables = Tables { documents: &documents.name, content, subject: &plain(&tbl_name.name) };
        let has = |effect| commands.iter().any(|command| tables.effect(command) == Some(effect));
        // The condition of an update that indexes its row again only skips unchanged texts.
        let decides = match trigger.event {
            TriggerEvent::Insert => has(Effect::Copy),
            _ => has(Effect::Remove) && !has(Effect::Copy),
        };
        Ok(has(Effect::Unknown) || decides && (when_clause.is_some() || skips_rows))
    })
}

/// The names of an FTS5 table, of its content, and of the table that a trigger is on.
struct Tables<'a> {
    documents: &'a str,
    content: &'a str,
    subject: &'a str,
}

impl Tables<'_> {
    /// `None` if the statement does not write the documents.
    fn effect(&self, command: &TriggerCmd<'_>) -> Option<Effect> {
        let is_target = |table: &QualifiedName<'_>| alike(&plain(&table.name), self.documents);
        let recognized = match command {
            TriggerCmd::Insert { tbl_name, col_names, select, .. } if is_target(tbl_name) => {
                col_names.as_ref().and_then(|columns| self.insert(columns, select))
            }
            TriggerCmd::Update { tbl_name, sets, .. } if is_target(tbl_name) => {
                sets.iter().all(|set| self.is_copy(&set.col_names[0], &set.expr)).then_some(Effect::Copy)
            }
            TriggerCmd::Delete { tbl_name, where_clause } if is_target(tbl_name) => {
                where_clause.as_ref().is_some_and(is_lookup).then_some(Effect::Remove)
            }
            _ => return None,
        };
        Some(recognized.unwrap_or(Effect::Unknown))
    }

    fn insert(&self, columns: &[Name<'_>], select: &Select<'_>) -> Option<Effect> {
        let values = self.single_row(select)?;
        // The column with the table's name takes commands, such as `'delete'`.
        if columns.iter().any(|column| alike(&plain(column), self.documents)) {
            return Some(Effect::Remove);
        }
        columns.iter().zip(values).all(|(column, value)| self.is_copy(column, value)).then_some(Effect::Copy)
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
                if self.has_row(from) && is_lookup(condition) =>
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
        // A view has expressions of its own, which the trigger has to repeat.
        !alike(self.subject, self.content)
            || column_of(without_conversion(value))
                .is_some_and(|source| alike(&column, "rowid") || alike(&column, &source))
    }
}

/// Whether a condition only compares two columns, as in `id = new.id`.
fn is_lookup(condition: &Expr<'_>) -> bool {
    matches!(condition, Expr::Binary(left, Operator::Equals, right) if column_of(left).and(column_of(right)).is_some())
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
