//! Turns the condition and the body of a trigger into ordinary statements: `NEW.x` and `OLD.x` become parameters, and
//! `RAISE` a function.

use std::cell::OnceCell;
use std::collections::HashSet;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;

use rusqlite::functions::FunctionFlags;
use sqlite3_parser::dialect::TokenType::*;

use super::row_names::{is_qualifier, table_columns};
use crate::errors::{SqlError, rowid_hint};
use crate::limits::supervise;
use crate::parse::{Statement, cut};
use crate::query::{Environment, SchemaMemo, Session, Shared};
use crate::text::tree::{Arena, Tree};
use crate::text::{Analysis, INPUT, SqlText, Timing, Tokens, TriggerParts, words};
use crate::transaction::Executor;
use crate::values::value::text_of;
use crate::values::{COLLATE, ParameterFlags, RowParameter, value};
use ddb_model::{Code, ColumnType, Failure, Reason, Refusal, Table, Trigger, TriggerEvent, Value, sql_literal};

const RAISE: &str = "_ddb_raise";
/// The most characters of its message, which may be stored as an answer.
const MAX_MESSAGE_CHARS: usize = 2_000;

impl fmt::Display for RowParameter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (row, place) =
            (if self.is_new { "new" } else { "old" }, self.place.map_or("id".into(), |place| place.to_string()));
        let suffix = match self.kind {
            ColumnType::Timestamp => COLLATE,
            _ if self.is_nocase => "_nocase",
            _ => "",
        };
        write!(f, ":{INPUT}{row}_{place}_{}{suffix} ", self.kind)
    }
}

/// A message with `NEW.x` and `OLD.x` in place of the parameters for a row of `table`.
pub(super) fn with_row_names(message: &str, table: &Table) -> String {
    let prefix = format!(":{INPUT}");
    let mut parts = message.split(&prefix);
    let mut text = parts.next().unwrap_or_default().to_string();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(part.len());
        let (name, rest) = part.split_at(end);
        // A long expression is quoted only in part, and may end within a name.
        let Some(RowParameter { is_new, place, .. }) = RowParameter::parse(&format!("{INPUT}{name}")) else {
            text.extend(["…", rest]);
            continue;
        };
        let column = place.and_then(|place| table.columns.get(place)).map_or(table.id_name(), |column| &column.name);
        let rest = rest.strip_prefix(COLLATE).unwrap_or(rest);
        let rest = if rest.starts_with("  ") { &rest[1..] } else { rest };
        text.extend([if is_new { "NEW." } else { "OLD." }, column, rest]);
    }
    text
}

/// A trigger within one request.
pub(super) struct Program {
    pub(super) trigger: Arc<Trigger>,
    pub(super) parsed: Arc<ParsedTrigger>,
    pub(super) env: Arc<Environment>,
    /// For each step, the connection in which it stays prepared.
    pub(super) sessions: Vec<OnceCell<Rc<Session>>>,
}

/// What follows from a trigger's text and the schemas.
pub(super) struct ParsedTrigger {
    table_id: u32,
    pub(super) timing: Timing,
    pub(super) columns: Vec<String>,
    spelled: Arc<HashSet<String>>,
    /// As in SQLite, a mistake only counts for the writes that reach it.
    pub(super) steps: Result<Vec<Step>, Failure>,
}

/// A statement of a trigger.
pub(super) struct Step {
    pub(super) text: String,
    pub(super) statement: Arc<Statement>,
    /// Whether it is the query for `WHEN`, without whose row the others do not run.
    pub(super) is_condition: bool,
}

impl ParsedTrigger {
    /// That of an earlier request, if the schemas are the same.
    fn of(table: &Table, trigger: &Trigger, run: &Executor<'_>) -> Result<Arc<ParsedTrigger>, SqlError> {
        let view = run.draft.view();
        let empty = || Ok::<_, SqlError>(SchemaMemo::<Arc<ParsedTrigger>>::default());
        let memo = Analysis::Trigger.of(SqlText::of(&trigger.sql).as_ref(), empty)?;
        if let Some(parsed) = memo.get(&view).filter(|parsed| parsed.table_id == table.id) {
            return Ok(parsed);
        }
        let parse = || ParsedTrigger::new(table, trigger, run);
        let mut parsed = supervise(trigger.sql.len(), run.cancellation, &run.env.budget, parse)?;
        parsed.steps = run.check_tables(trigger).and(parsed.steps);
        let parsed = Arc::new(parsed);
        // A failure may be due to the request's limits.
        if parsed.steps.is_ok() {
            memo.set(&view, parsed.clone());
        }
        Ok(parsed)
    }

    pub(super) fn new(table: &Table, trigger: &Trigger, run: &Executor<'_>) -> Result<ParsedTrigger, SqlError> {
        let outer = &run.env;
        let tokens = Tokens::new(&trigger.sql, &outer.budget)?;
        let TriggerParts { timing, columns, condition, body, .. } = TriggerParts::parse(&tokens, tokens.indexes())?;
        let step =
            |tokens: &Tokens<'_>, tree: &Tree<'_>, columns: &HashSet<usize>, is_condition| -> Result<Step, Failure> {
                let text = substitute(tokens, tree, table, trigger.event, columns)?;
                let parse = || cut(&Tokens::new(&text, &outer.budget)?, 1);
                let statement = Analysis::TriggerStep.of(SqlText::of(&text).as_ref(), parse)?;
                Ok(Step { text, statement, is_condition })
            };
        let view = run.draft.view();
        let mut steps = Vec::new();
        let condition = condition.into_iter().map(|range| (range, true));
        for (range, is_condition) in condition.chain(body.into_iter().map(|range| (range, false))) {
            let text = match is_condition {
                true => format!("SELECT 1 WHERE ({})", tokens.span(range)),
                false => tokens.span(range).into(),
            };
            let tokens = Tokens::new(&text, &outer.budget)?;
            let arena = Arena::new(&outer.budget);
            let tree = arena.statement(&tokens, tokens.indexes())?;
            let columns = table_columns(&tokens, &tree, table, &view, (run.cancellation, &outer.budget))?;
            steps.push(step(&tokens, &tree, &columns, is_condition));
        }
        let spelled = Arc::new(words::spelled(&trigger.sql, &mut outer.budget.empty())?);
        Ok(ParsedTrigger { table_id: table.id, timing, columns, spelled, steps: steps.into_iter().collect() })
    }
}

impl Program {
    pub(super) fn new(table: &Table, trigger: &Arc<Trigger>, run: &Executor<'_>) -> Result<Program, SqlError> {
        let outer = &run.env;
        let parsed = ParsedTrigger::of(table, trigger, run)?;
        let env = Arc::new(Environment {
            spelled: parsed.spelled.clone(),
            reads: outer.reads.clone(),
            now_ms: outer.now_ms,
            // Any value of a row may be a pattern.
            parameters: ParameterFlags { has_slow_pattern: true, ..ParameterFlags::default() },
            budget: outer.budget.clone(),
            last: outer.last.clone(),
            is_trigger: true,
            has_own_row: !table.is_exact(),
            allows_quoted_text: table.is_exact() || outer.allows_quoted_text,
            ..Environment::default()
        });
        let sessions = parsed.steps.iter().flatten().map(|_| OnceCell::new()).collect();
        Ok(Program { trigger: trigger.clone(), parsed, env, sessions })
    }
}

/// A statement with parameters for the trigger's row. The names at the positions in `columns` belong to its own tables.
fn substitute(
    tokens: &Tokens<'_>,
    tree: &Tree<'_>,
    table: &Table,
    event: TriggerEvent,
    columns: &HashSet<usize>,
) -> Result<String, Failure> {
    let (mut replaced_until, mut unknown) = (0, None);
    let derived = tree.derived_columns();
    let is_raise = |at: usize| tokens.kind(at) == TK_RAISE && tokens.kind(at + 1) == TK_LP;
    let text = tokens.rewrite(tokens.len(), |at| {
        let is_new = tokens.is_any(at, &["new"]);
        let has_row = if is_new { event != TriggerEvent::Delete } else { event != TriggerEvent::Insert };
        if at < replaced_until {
            Some(String::new())
        } else if has_row && is_qualifier(tokens, at) && !columns.contains(&at) {
            replaced_until = at + 3;
            let parameter = RowParameter::of(table, is_new, &tokens.name(at + 2));
            unknown = unknown.or(parameter.is_none().then_some(at));
            let alias = if derived.contains(&at) { format!("AS {} ", tokens.text(at + 2)) } else { String::new() };
            // In SQLite the rowid has an affinity here, and other columns have none.
            parameter.map(|parameter| match parameter.place {
                None if table.has_rowid() => format!(" CAST({parameter}AS INTEGER) {alias}"),
                _ => format!("{parameter}{alias}"),
            })
        } else if is_raise(at) {
            replaced_until = at + 3;
            Some(format!("{RAISE}('{}'", tokens.text(at + 2).to_ascii_lowercase()))
        } else {
            // A message may stand in double quotes.
            let is_message = at >= 4 && is_raise(at - 4) && (tokens.kind(at), tokens.kind(at + 1)) == (TK_ID, TK_RP);
            (is_message && tokens.text(at).starts_with('"')).then(|| sql_literal(&Value::Text(tokens.name(at).into())))
        }
    });
    unknown.map_or(Ok(text), |at| {
        let failure = Failure::new(Code::UnknownColumn, format!("no such column: {}", tokens.span(at..at + 3)));
        Err(Failure { hint: rowid_hint(&tokens.name(at + 2)), ..failure })
    })
}

/// Adds the function that stands for `RAISE`.
pub(crate) fn register_raise(connection: &rusqlite::Connection, shared: &Arc<Shared>) -> rusqlite::Result<()> {
    let shared = shared.clone();
    connection.create_scalar_function(RAISE, -1, FunctionFlags::SQLITE_UTF8, move |call| {
        let text = |at: usize| {
            (at < call.len()).then(|| text_of(&value::answered(call.get_raw(at)))).flatten().unwrap_or_default()
        };
        let message = text(1).chars().take(MAX_MESSAGE_CHARS).collect();
        let reason = match text(0).as_str() {
            "ignore" => Reason::TriggerIgnored {},
            "rollback" => Reason::TriggerRolledBack { message },
            _ => Reason::TriggerAborted { message },
        };
        *shared.request()?.env.report.failure.lock() = Some(Refusal::from(reason).into());
        Err::<i64, _>(rusqlite::Error::UserFunctionError("RAISE".into()))
    })
}
