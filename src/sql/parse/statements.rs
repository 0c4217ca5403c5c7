//! The statements of a request, all parsed and checked before the first one runs.

use std::collections::{BTreeSet, HashSet};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use super::arguments::Arguments;
use super::clauses::Statement;
use super::parse_statement::cut;
use super::split_statements::{Names, Piece, Split, split};
use crate::catalog::{Pragma, Setting};
use crate::ddl::translate_ddl::Declared;
use crate::errors::{at_statement, ended, refused_as};
use crate::limits::{Budget, QueryCancellation, Reservation, supervise};
use crate::query::{PoolKey, Purpose, SchemaMemo};
use crate::text::{Analysis, SqlText, Tokens, with_normalized_names, words};
use crate::transaction::Overrides;
use crate::values::ParameterFlags;
use ddb_model::{Alteration, Failure, Part, SqlAction, SqlContext, SqlErrorKind, SqlQuery};

/// How long parsing may take outside of a request.
const PARSE_TIME: Duration = Duration::from_secs(60);

/// Statements that run as one transaction.
pub struct Statements {
    syntax: Arc<Syntax>,
    /// The settings of the connection that sent these statements.
    pub context: SqlContext,
    /// With shards, if they read the catalog.
    pub cluster_catalog: Option<Arc<crate::ClusterCatalog>>,
    /// With shards, if they `need_remote_schemas`.
    pub remote_schemas: Option<Arc<crate::RemoteSchemas>>,
    /// Whether an unknown name in double quotes is a text.
    pub quoted_text: bool,
    /// Whether a client has inserted the first of them into its user's text.
    pub first_is_inserted: bool,
    pub(crate) given: Arguments,
    pub(crate) flags: ParameterFlags,
    /// Under which their connection is kept, if it is.
    pub(crate) pool_key: Option<PoolKey>,
    /// The request's budget, and the part of it that these statements take.
    pub(crate) budget: Budget,
    _memory: Reservation,
}

impl Deref for Statements {
    type Target = Syntax;

    fn deref(&self) -> &Syntax {
        &self.syntax
    }
}

/// All of the statements that follows from their text.
#[derive(Default)]
pub struct Syntax {
    pub(crate) all: Vec<Statement>,
    /// For each statement, what the PRAGMAs before it have set.
    overrides: Vec<Overrides>,
    parameters: Names,
    /// The words of the text as written.
    pub(crate) words: Arc<HashSet<String>>,
    /// The line and column at which each statement begins.
    pub(crate) places: Vec<(usize, usize)>,
    /// Whether the text is a single query, without BEGIN or PRAGMA around it.
    is_query: bool,
    /// Whether the request ends with COMMIT or ROLLBACK.
    pub(super) ends_transaction: bool,
    /// Whether it ends with ROLLBACK.
    pub(crate) rolls_back: bool,
    /// Whether it has `PRAGMA migration`: an unknown name in double quotes is a text.
    pub(crate) is_migration: bool,
    /// Whether it has `PRAGMA undo_migration`: it has the functions of `undo`, and can read the tables of its snapshot.
    pub(crate) is_undo: bool,
    /// The length of the longest statement.
    pub(crate) longest: usize,
    pub(crate) text: Box<str>,
    /// The tables that they have to lock in an open transaction.
    pub(crate) locked_tables: SchemaMemo<Arc<BTreeSet<String>>>,
}

impl Statements {
    /// Parses the statements of a request.
    ///
    /// # Errors
    /// `bad_sql`: a statement is invalid, or ddb does not support it.
    pub fn parse(query: &SqlQuery) -> Result<Statements, Failure> {
        Statements::parse_until(query, &Arc::new(QueryCancellation::new(PARSE_TIME)))
    }

    /// As `parse`, until the request is cancelled.
    ///
    /// # Errors
    /// As `parse`; or there is no time or memory left.
    pub fn parse_until(query: &SqlQuery, cancellation: &Arc<QueryCancellation>) -> Result<Statements, Failure> {
        // A blank text tells a script that its generator has failed; an empty migration has at least a comment.
        if query.text.chars().all(|c| c.is_ascii_whitespace() || matches!(c, ';' | '\u{feff}')) {
            let hint = "write, for example: UPDATE students SET grade = 'A' WHERE id = 7";
            return Err(refused_as(SqlErrorKind::Syntax, "there is no statement in it", hint));
        }
        let budget = Budget::default();
        let mut memory = budget.empty();
        let text = with_normalized_names(&query.text);
        let kept = SqlText::of(&text);
        let syntax =
            Analysis::Script.of(kept.as_ref(), || Syntax::parse(&text, (&budget, &mut memory), cancellation))?;
        let given = Arguments::bind(&query.params, &syntax.parameters, &mut memory)?;
        let flags = ParameterFlags::of(&query.params);
        let pool_key = kept.filter(|_| !syntax.declare()).map(|text| PoolKey::of(text, Purpose::Script, flags));
        Ok(Statements {
            syntax,
            context: SqlContext::default(),
            cluster_catalog: None,
            remote_schemas: None,
            quoted_text: false,
            first_is_inserted: false,
            given,
            flags,
            pool_key,
            budget,
            _memory: memory,
        })
    }

    /// No statements, for the executor of a command, which needs SQLite only for triggers.
    pub(crate) fn empty(context: SqlContext) -> Statements {
        let budget = Budget::default();
        let flags = ParameterFlags::default();
        Statements {
            syntax: Arc::default(),
            context,
            cluster_catalog: None,
            remote_schemas: None,
            quoted_text: false,
            first_is_inserted: false,
            given: Arguments::Listed(Vec::new()),
            flags,
            pool_key: PoolKey::new("", Purpose::Script, flags),
            _memory: budget.empty(),
            budget,
        }
    }

    /// The settings under which a statement runs.
    pub(crate) fn settings(&self, index: usize) -> SqlContext {
        self.overrides[index].apply(self.context)
    }
}

impl Syntax {
    fn parse(
        text: &str,
        (budget, memory): (&Budget, &mut Reservation),
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<Syntax, Failure> {
        let Split { pieces, parameters, words } = split(text, memory)?;
        let mut syntax = Syntax {
            parameters,
            words: Arc::new(words),
            is_query: pieces.len() == 1,
            longest: pieces.iter().map(|piece| piece.text.len()).max().unwrap_or(0),
            text: text.into(),
            ..Syntax::default()
        };
        supervise(syntax.longest, cancellation, budget, || syntax.add_all(pieces, budget, cancellation))?;
        Ok(syntax)
    }

    fn add_all(
        &mut self,
        pieces: Vec<Piece>,
        budget: &Budget,
        cancellation: &QueryCancellation,
    ) -> Result<(), Failure> {
        let (mut overrides, mut has_begun, mut has_ended) = (Overrides::at_start_of(&self.text), false, false);
        let mut was_off_at_begin = false;
        let several = pieces.iter().filter(|piece| !piece.is_frame).count() > 1;
        for piece in pieces {
            if cancellation.ended().is_some() {
                return Err(ended(cancellation));
            }
            let (place, tokens) = (Part::Statement(self.all.len()), Tokens::new(&piece.text, budget)?);
            // Clients of release 0.7 send `enforce_keys` and `migration`. Here all new keys are enforced.
            if tokens.len() == 2
                && tokens.is_any(0, &["pragma"])
                && tokens.is_any(1, &["enforce_keys", "migration", "undo_migration"])
            {
                self.is_undo |= tokens.is_any(1, &["undo_migration"]);
                self.is_migration |= tokens.is_any(1, &["migration"]);
                self.is_query = false;
                continue;
            }
            let statement = cut(&tokens, piece.place.0)
                .map_err(|failure| if several { at_statement(failure, piece.place) } else { failure })
                .map_err(|failure| if several && !piece.is_frame { place.says(failure) } else { failure })?;
            self.is_query &= matches!(statement, Statement::Read(_)) && !words::ask_for_last_write(&tokens);
            match statement {
                // SQLite ignores it after BEGIN, so it must not turn on actions that delete rows.
                Statement::Set(Setting::ForeignKeys, _) if was_off_at_begin => {}
                Statement::Set(setting, value) => overrides.set(setting, value),
                Statement::Begin if !has_begun && self.all.iter().all(has_no_effect) => {
                    (self.all, self.places, self.overrides) = Default::default();
                    (has_begun, was_off_at_begin) = (true, overrides.apply(SqlContext::default()).key_mode.is_off)
                }
                Statement::Commit | Statement::Rollback if !has_ended => {
                    has_ended = true;
                    self.rolls_back = matches!(statement, Statement::Rollback);
                }
                Statement::Begin | Statement::Commit | Statement::Rollback => return Err(one_transaction()),
                Statement::CheckKeys(_) if has_ended => {
                    return Err(one_transaction().hint("write PRAGMA foreign_key_check before COMMIT"));
                }
                Statement::Statistics => {}
                _ if has_ended => return Err(one_transaction()),
                statement => {
                    self.all.push(statement);
                    self.places.push(piece.place);
                    self.overrides.push(overrides);
                }
            }
        }
        self.ends_transaction = has_ended;
        if has_begun && !has_ended {
            // As in SQLite, where the end of the text is the end of the transaction.
            return Err(refused_as(
                SqlErrorKind::TransactionState,
                "the transaction has a BEGIN and no COMMIT",
                "write COMMIT at the end, if this is all",
            ));
        }
        Ok(())
    }

    /// Whether there is a single statement, without BEGIN or PRAGMA, which only reads the tables.
    pub fn is_query(&self) -> bool {
        self.is_query
    }

    /// Whether there is a single statement, which is an `INSERT`.
    pub fn is_insert(&self) -> bool {
        matches!(self.all[..], [Statement::Insert(_)])
    }

    pub(crate) fn check_stays_open(&self) -> Result<(), Failure> {
        let message = "COMMIT and ROLLBACK cannot be among the statements of an open transaction";
        if self.ends_transaction {
            Err(refused_as(
                SqlErrorKind::TransactionState,
                message,
                "leave them out, and end the transaction where it began",
            ))
        } else {
            Ok(())
        }
    }

    /// The tables whose rows or schemas they change, also by the names that they give them.
    pub fn written_tables(&self) -> impl Iterator<Item = String> {
        let new_names = self.all.iter().filter_map(|statement| match statement.declared()? {
            Declared::Rename { to, .. } => Some(to.clone()),
            _ => None,
        });
        self.actions()
            .into_iter()
            .filter(|action| !matches!(action.action, "drop_index" | "drop_trigger"))
            .filter_map(|action| action.name)
            .chain(new_names)
    }

    /// Whether a statement may return rows.
    pub fn returns_rows(&self) -> bool {
        self.all.iter().any(|own| own.dml().map_or(own.declared().is_none(), |dml| dml.returning.is_some()))
    }

    /// The length of the whole text.
    pub fn text_bytes(&self) -> usize {
        self.text.len()
    }

    /// The number of statements.
    pub fn count(&self) -> usize {
        self.all.iter().filter(|statement| statement.has_result()).count()
    }

    /// Whether no statement writes, or everything is rolled back at the end.
    pub fn writes_nothing(&self) -> bool {
        self.rolls_back
            || self.all.iter().all(|statement| matches!(statement, Statement::Read(_) | Statement::CheckKeys(_)))
    }

    /// Whether everything is rolled back at the end.
    pub fn roll_back(&self) -> bool {
        self.rolls_back
    }

    /// The index, if there is a single statement that creates one with entries: its table and its name.
    pub fn created_index(&self) -> Option<(&str, &str)> {
        let [only] = self.all.as_slice() else { return None };
        match only.declared()? {
            Declared::Index { table, name, vector: None, .. } => Some((table, name)),
            _ => None,
        }
    }

    /// The table, if there is a single statement that may leave its rows to be checked.
    pub fn checked_table(&self) -> Option<&str> {
        match self.all.as_slice().first().filter(|_| self.all.len() == 1)?.declared()? {
            _ if self.rolls_back => None,
            Declared::Redefine { table, .. } | Declared::Index { table, vector: Some(_), .. } => Some(table),
            Declared::Index { table, index, unique: true, .. } if index.as_columns().is_none() => Some(table),
            Declared::Alter { table, change, constraints }
                if !constraints.is_empty() || matches!(change, Some(Alteration::Constrain(_))) =>
            {
                Some(table)
            }
            _ => None,
        }
    }

    /// Whether one of them renames a table.
    pub(crate) fn rename_a_table(&self) -> bool {
        self.all.iter().any(|statement| matches!(statement.declared(), Some(Declared::Rename { .. })))
    }

    /// Whether they create an index or a trigger, whose name may be taken in another shard, or change a name that a view may use.
    pub fn need_remote_schemas(&self) -> bool {
        self.all.iter().filter_map(Statement::declared).any(|declared| match declared {
            Declared::Alter { change, .. } => {
                matches!(change, Some(Alteration::Rename { .. } | Alteration::Drop { .. }))
            }
            Declared::Trigger { if_not_exists, .. } => *if_not_exists,
            other => matches!(other, Declared::Index { .. } | Declared::Rename { .. }),
        })
    }

    /// Whether there is a single statement, which takes the next row of a queue.
    pub fn takes_next(&self) -> bool {
        match self.all.as_slice() {
            [Statement::Update(own)] => own.selection.next.is_some(),
            [Statement::Delete(own)] => own.selection.next.is_some(),
            _ => false,
        }
    }

    /// The tables whose rows they change, sorted, each once.
    pub fn changed_tables(&self) -> Vec<String> {
        let name = |statement: &Statement| Some(statement.dml()?.table.to_lowercase());
        let mut names: Vec<String> = self.all.iter().filter_map(name).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Whether they change a schema.
    pub fn declare(&self) -> bool {
        self.all.iter().any(|statement| matches!(statement, Statement::Declare(..)))
    }

    /// The actions of the statements, for a dry run; empty if everything is rolled back at the end.
    pub fn actions(&self) -> Vec<SqlAction> {
        let action = |statement: &Statement| {
            let schema_change = statement.declared().map(Declared::describe);
            let dropped_column = statement.declared().and_then(Declared::dropped_column).map(String::from);
            let (action, name, all_rows) = match statement {
                Statement::Insert(own) => ("insert", &own.dml.table, false),
                Statement::Update(own) => ("update", &own.dml.table, own.selection.is_whole),
                Statement::Delete(own) => ("delete", &own.dml.table, own.selection.is_whole),
                Statement::Declare(own, _) => match &**own {
                    Declared::Table(table) => ("create_table", &table.name, false),
                    Declared::View { name, .. } => ("create_view", name, false),
                    Declared::DropView { name, .. } => ("drop_view", name, false),
                    Declared::Header(ddb_model::HeaderField::UserVersion, _) => {
                        return SqlAction { action: "set_user_version", schema_change, ..SqlAction::default() };
                    }
                    Declared::Header(ddb_model::HeaderField::ApplicationId, _) => {
                        return SqlAction { action: "set_application_id", schema_change, ..SqlAction::default() };
                    }
                    Declared::TableSetting(setting) => ("alter_table", setting.table(), false),
                    Declared::Redefine { table, .. }
                    | Declared::Alter { table, .. }
                    | Declared::Rename { table, .. } => ("alter_table", table, false),
                    Declared::DropTable { name, .. } => ("drop_table", name, true),
                    Declared::Index { table, .. } => ("create_index", table, false),
                    Declared::Trigger { table, .. } => ("create_trigger", table, false),
                    Declared::DropTrigger { name, .. } => ("drop_trigger", name, false),
                    Declared::DropIndex { name, .. } => ("drop_index", name, false),
                },
                _ => return SqlAction { action: "select", ..SqlAction::default() },
            };
            SqlAction { action, name: Some(name.clone()), all_rows, schema_change, dropped_column }
        };
        if self.rolls_back {
            Vec::new()
        } else {
            self.all.iter().filter(|statement| statement.has_result()).map(action).collect()
        }
    }

    /// The tables that they replace by a copy, whose kind no PRAGMA of theirs chooses.
    pub fn rebuilt_tables(&self) -> Vec<&str> {
        let (mut created, mut removed, mut has_copy) = (Vec::new(), Vec::new(), false);
        let is_among = |names: &[&str], name: &str| names.iter().any(|other| other.eq_ignore_ascii_case(name));
        for (statement, overrides) in self.all.iter().zip(&self.overrides) {
            has_copy |= matches!(statement, Statement::Insert(_));
            match statement.declared() {
                Some(Declared::Table(table)) if !overrides.has_table_kind() => {
                    has_copy |= table.query.is_some();
                    created.push(&*table.name);
                }
                Some(Declared::Rename { table, to }) if is_among(&created, table) => created.push(to),
                Some(Declared::Rename { table: name, .. } | Declared::DropTable { name, .. }) => removed.push(&**name),
                _ => {}
            }
        }
        removed.retain(|name| has_copy && is_among(&created, name));
        removed
    }

    /// The first column that they drop: its table and its name.
    pub fn dropped_column(&self) -> Option<(&str, &str)> {
        self.all.iter().find_map(|statement| match statement.declared()? {
            Declared::Alter { table, change: Some(Alteration::Drop { column }), .. } => {
                Some((table.as_str(), column.as_str()))
            }
            _ => None,
        })
    }

    /// The line and column, from 1, at which the statement with this index begins. BEGIN and PRAGMA do not count.
    pub fn start_of(&self, index: usize) -> Option<(usize, usize)> {
        self.all
            .iter()
            .zip(&self.places)
            .filter(|(statement, _)| statement.has_result())
            .nth(index)
            .map(|(_, place)| *place)
    }

    /// An operation that is often a mistake: dropping a table, or changing all of its rows.
    pub fn careless(&self) -> Option<String> {
        self.all.iter().find_map(|statement| match statement {
            Statement::Update(own) if own.selection.is_whole => Some(format!("update all rows of {}", own.dml.table)),
            Statement::Delete(own) if own.selection.is_whole && statement.has_result() => {
                Some(format!("delete all rows of {}", own.dml.table))
            }
            other => match other.declared()? {
                Declared::DropTable { name, .. } => Some(format!("drop table {name} with all its rows")),
                _ => None,
            },
        })
    }
}

fn one_transaction() -> Failure {
    refused_as(
        SqlErrorKind::TransactionState,
        "all statements of a request are one transaction, and another one begins or ends in it",
        "write BEGIN at the beginning and COMMIT at the end, or neither; send other transactions apart",
    )
}

/// Whether it is a PRAGMA such as `journal_mode`, which many scripts have before their `BEGIN`.
fn has_no_effect(statement: &Statement) -> bool {
    matches!(statement, Statement::Read(text) if Pragma::parse(text).is_some_and(|pragma| pragma.has_no_effect()))
}
