//! Running a query: its parameters, and its rows one by one.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::environment::Environment;
use super::foreign_key_check::KeyCheck;
use super::past_tables::PastTables;
use super::pool::{PoolKey, Purpose};
use super::session::Session;
use super::statement::Query;
use crate::catalog::{Scope, select_for};
use crate::errors::{SqlError, ended, invalid};
use crate::limits::{Budget, QueryCancellation, Reservation, supervise};
use crate::remote::{Remote, RemoteTables};
use crate::text::{Analysis, SqlText, Tokens, check_dollar_order, with_normalized_names, words};
use crate::values::{ParameterFlags, value};
use ddb_model::{Failure, SqlColumn, SqlContext, SqlErrorKind, SqlParams, SqlQuery, Value, suggestion};
use ddb_store::View;

/// Receives an answer. Each method returns whether to continue.
pub trait Sink {
    /// The columns, which precede all rows.
    fn columns(&mut self, columns: &[SqlColumn]) -> bool;
    /// The next row, with a value per column.
    fn row(&mut self, row: &[Value]) -> bool;
    /// Whether it takes values as SQLite has them, and not as clients get them.
    fn is_verbatim(&self) -> bool {
        false
    }
    /// Whether its client never sees the warnings of the answer.
    fn drops_warnings(&self) -> bool {
        false
    }
    /// The settings of its client's connection, if that is a driver.
    fn driver_context(&self) -> Option<SqlContext> {
        None
    }
    /// In a cluster with shards: the tables of all of them, if the query reads the catalog.
    fn cluster_catalog(&self) -> Option<Arc<crate::ClusterCatalog>> {
        None
    }
}

/// The end of an answer.
#[derive(Debug, PartialEq, Eq)]
pub struct Answered {
    /// The number of rows.
    pub rows: u64,
    /// Warnings about the result.
    pub warnings: Vec<String>,
}

/// What the tokens of a query tell.
struct QueryFacts {
    spelled: Arc<HashSet<String>>,
    key_check: Option<KeyCheck>,
    asks_for_last_write: bool,
}

impl QueryFacts {
    fn new(text: &str, budget: &Budget, memory: &mut Reservation) -> Result<QueryFacts, Failure> {
        let (spelled, tokens) = (words::spelled(text, memory)?.into(), Tokens::new(text, budget)?);
        Ok(QueryFacts {
            spelled,
            key_check: KeyCheck::parse(&tokens),
            asks_for_last_write: words::ask_for_last_write(&tokens),
        })
    }
}

/// Runs a query on `view` until `gate` ends it; blocks. `now_ms` is the current time since 1970.
///
/// # Errors
/// An error in the query, an exceeded limit, or an unreadable store. Some rows may already have been passed to the
/// sink.
pub fn run(
    view: &View,
    query: &SqlQuery,
    gate: &Arc<QueryCancellation>,
    now_ms: u64,
    sink: &mut dyn Sink,
) -> Result<Answered, SqlError> {
    run_with((view, None), query, gate, now_ms, sink)
}

/// As `run`. With remote tables, the view only has their schemas and numbers of rows.
///
/// # Errors
/// As `run`; a shard does not answer.
pub(crate) fn run_with(
    (view, remote): (&View, Option<&Arc<dyn RemoteTables>>),
    query: &SqlQuery,
    gate: &Arc<QueryCancellation>,
    now_ms: u64,
    sink: &mut dyn Sink,
) -> Result<Answered, SqlError> {
    let budget = Budget::default();
    let normalized = match with_normalized_names(&query.text) {
        text if let Some(text) = select_for(&text, &Default::default()) => {
            Some(SqlQuery { text, params: query.params.clone() })
        }
        Cow::Owned(text) => Some(SqlQuery { text, params: query.params.clone() }),
        Cow::Borrowed(_) => None,
    };
    let query = normalized.as_ref().unwrap_or(query);
    let mut memory = budget.reserve(query.text.len())?;
    let text = SqlText::of(&query.text);
    let analysis = Analysis::Query.of(text.as_ref(), || QueryFacts::new(&query.text, &budget, &mut memory))?;
    let flags = ParameterFlags::of(&query.params);
    if let Some(check) = &analysis.key_check {
        let env = Environment {
            cluster_catalog: sink.cluster_catalog(),
            remote: remote.cloned().map(Remote::new),
            ..Environment::default()
        };
        return list_orphans(view, &env, check, gate, sink);
    }
    let is_driver = sink.drops_warnings() || sink.driver_context().is_some();
    let env = Arc::new(Environment {
        spelled: analysis.spelled.clone(),
        cluster_catalog: sink.cluster_catalog(),
        is_strict: sink.drops_warnings(),
        is_driver,
        is_exact: sink.driver_context().is_some_and(|context| context.is_exact_driver()).into(),
        past: PastTables::of(&query.text, view, false).filter(|_| !is_driver),
        now_ms,
        parameters: flags,
        budget: budget.clone(),
        remote: remote.cloned().map(Remote::new),
        ..Environment::default()
    });
    check_dollar_order(query)?;
    warn_about_text(&analysis, &env);
    supervise(query.text.len(), gate, &env.budget, || {
        let key = text.filter(|_| remote.is_none()).map(|text| PoolKey::of(text, Purpose::Query, flags));
        let session = Session::open(view.clone(), gate, &env, key)?;
        answer(&session, query, gate, sink).inspect(|_| session.finish())
    })
}

/// Answers `PRAGMA foreign_key_check`.
fn list_orphans(
    view: &View,
    env: &Environment,
    check: &KeyCheck,
    gate: &QueryCancellation,
    sink: &mut dyn Sink,
) -> Result<Answered, SqlError> {
    let (mut rows, is_wanted) = (0, sink.columns(&KeyCheck::columns()));
    check.run(&Scope::new(view.clone(), env), env, gate, |row| {
        rows += 1;
        if is_wanted && sink.row(&row) { Ok(()) } else { Err(ended(gate).into()) }
    })?;
    Ok(Answered { rows, warnings: env.report.take_warnings() })
}

fn answer(
    session: &Session,
    query: &SqlQuery,
    gate: &QueryCancellation,
    sink: &mut dyn Sink,
) -> Result<Answered, SqlError> {
    let env = &session.env;
    let mut statement = session.prepare_as(&query.text, true)?;
    bind(&mut statement, &query.params)?;
    if !sink.columns(&statement.columns) {
        return Err(ended(gate).into());
    }
    let attachments = &session.connection.attachments;
    if let Some(row) = session.shortcut(&statement.prepared)? {
        return if sink.row(&row) { Ok(Answered { rows: 1, warnings: Vec::new() }) } else { Err(ended(gate).into()) };
    }
    let (mut values, mut number, mut widest_row) = (Vec::new(), 0, env.budget.empty());
    let is_verbatim = sink.is_verbatim();
    // The rows that wait until the lock of an index is released.
    let (mut held, mut held_memory) = (Vec::new(), env.budget.empty());
    statement.for_each(|row, columns| {
        values.clear();
        // The previous rows may still wait for the client.
        widest_row.require_readmission();
        let mut bytes = 0;
        for (at, column) in columns.iter().enumerate() {
            let own = row.get_ref(at).map_err(|error| session.map_error(&error))?;
            bytes += value::answer_bytes(own);
            widest_row.grow_to(bytes)?;
            values.push(if is_verbatim {
                value::verbatim(own)
            } else {
                env.report.warn_of_text_as_bytes(column, own);
                value::told(column.kind, own)
            });
        }
        number += 1;
        if attachments.is_locked.get() {
            held.push(std::mem::take(&mut values));
            return Ok(held_memory.grow(bytes + size_of_val(&values))?);
        }

        if sink.row(&values) { Ok(()) } else { Err(ended(gate).into()) }
    })?;
    if !held.into_iter().all(|row| sink.row(&row)) {
        return Err(ended(gate).into());
    }
    Ok(Answered { rows: number, warnings: env.report.take_warnings() })
}

/// Warns about functions that do not do what they seem to.
fn warn_about_text(analysis: &QueryFacts, env: &Environment) {
    if analysis.asks_for_last_write {
        let alone = "a query knows of no INSERT before it, so last_insert_rowid() and changes() are 0; \
                     write INSERT … RETURNING id";
        env.report.warn(alone.into());
    }
}

/// Binds the parameters of the query.
fn bind(statement: &mut Query<'_>, params: &SqlParams) -> Result<(), SqlError> {
    let prepared = statement.prepared.clone();
    let names = &prepared.parameters.names;
    let wanted = names.len();
    match params {
        SqlParams::Listed(values) => {
            if values.len() != wanted {
                let given = values.len();
                let failure = invalid(
                    SqlErrorKind::ParameterMismatch,
                    &format!("it has {wanted} parameters, and {given} values were given"),
                );
                return Err(failure
                    .hint("over HTTP they stand in \"params\"; for ddb sql write :name, and --param name=VALUE")
                    .into());
            }
            statement.bind(|index, _| Some(value::given(&values[index])))
        }
        SqlParams::Named(values) => {
            let known: HashSet<&String> = names.iter().collect();
            if let Some((name, _)) = values.iter().find(|(name, _)| !known.contains(name)) {
                return Err(no_such_parameter(name, names).into());
            }
            let values: HashMap<&str, &Value> = values.iter().map(|(name, value)| (name.as_str(), value)).collect();
            if let Some((at, name)) = (1..).zip(names).find(|(_, name)| !values.contains_key(name.as_str())) {
                let shown = if name.is_empty() { format!("number {at}") } else { format!("\"{name}\"") };
                let failure =
                    invalid(SqlErrorKind::ParameterMismatch, &format!("no value was given for its parameter {shown}"));
                let name = if name.is_empty() { "name" } else { name };
                return Err(failure
                    .hint(format!("write :{name} in the query, and --param {}=VALUE", ddb_model::shell_word(name)))
                    .into());
            }
            statement.bind(|_, name| values.get(name).copied().map(value::given))
        }
    }
}

fn no_such_parameter(name: &str, known: &[String]) -> Failure {
    let failure = invalid(SqlErrorKind::ParameterMismatch, &format!("it has no parameter \":{name}\""));
    match suggestion(name, known.iter().map(String::as_str)) {
        Some(hint) => failure.hint(hint),
        None => failure,
    }
}
