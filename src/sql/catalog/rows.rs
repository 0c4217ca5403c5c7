//! The rows of the catalog's relations.

use std::sync::Arc;

use super::capabilities::Capability;
use super::generate::{has_autoincrement, index_sql, table_sql};
use super::relation::{Kind, Relation};
use super::scope::Scope;
use super::scratch::Scratch;
use crate::errors::{SqlError, bad, ended};
use crate::limits::{QueryCancellation, Reservation};
use crate::query::{Environment, KeyCheck, Request, Session};
use crate::text::{lex, quoted};
use crate::values::declared;
use ddb_model::{Code, Failure, Table, Value};

const AUTOMATIC_INDEX: &str = "sqlite_autoindex_";
const SEQUENCE: &str = "sqlite_sequence";

/// The arguments of a table function. For `sqlite_master`: the type, the name and the table that rows must have.
pub(super) type Arguments = [Option<String>; 3];

pub(super) struct Reader {
    pub(super) request: Request,
    scope: Scope,
}

pub(super) struct Rows {
    pub(super) all: Vec<Vec<Value>>,
    memory: Reservation,
}

impl Rows {
    fn push(&mut self, row: Vec<Value>) -> Result<(), SqlError> {
        self.memory.grow(size_of_val(&row[..]) + row.iter().map(Value::size).sum::<usize>())?;
        self.all.push(row);
        Ok(())
    }
}

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

fn cross_shard() -> Failure {
    Failure::new(Code::CrossShard, "a view or trigger cannot read the catalog of several shards")
        .hint("read it in the statement itself, as in: ddb sql 'SELECT * FROM sqlite_master'")
}

fn type_of(table: &Table) -> &'static str {
    if table.view().is_some() { "view" } else { "table" }
}

impl Reader {
    pub(super) fn new(request: Request) -> Reader {
        Reader { scope: Scope::new(request.view.clone(), &request.env), request }
    }

    pub(super) fn read(&self, relation: &Relation, arguments: &Arguments) -> Result<Rows, SqlError> {
        let (mut rows, name) =
            (Rows { all: Vec::new(), memory: self.request.env.budget.empty() }, arguments[0].as_deref());
        let (view, is_local) = (&self.scope.view, self.request.env.cluster_catalog.is_none());
        if is_local
            && relation.kind.reads_store()
            && !matches!(relation.kind, Kind::Header(_))
            && view.shard().is_some_and(|local| local.map.active().count() > 1)
        {
            return Err(cross_shard().into());
        }
        if let Some(reads) = self.request.env.reads.as_ref().filter(|_| relation.kind.reads_store()) {
            reads.note_catalog(relation.kind);
        }
        match arguments[1].as_ref().filter(|_| !matches!(relation.kind, Kind::Master | Kind::TempMaster)) {
            Some(schema) if !["main", "temp"].iter().any(|known| schema.eq_ignore_ascii_case(known)) => {
                return Err(bad(&format!("unknown database {schema}")).into());
            }
            Some(schema) if schema.eq_ignore_ascii_case("temp") != name.is_some_and(|name| self.is_temporary(name)) => {
                return Ok(rows);
            }
            _ => {}
        }
        match relation.kind {
            Kind::Master => self.master(arguments, false, &mut rows)?,
            Kind::TempMaster => self.master(&Arguments::default(), true, &mut rows)?,
            Kind::Sequence => {
                for table in self.scope.all() {
                    let last = self.scope.sequence(table)?;
                    if last > 0 || table.has_sequence_row() {
                        rows.push(vec![text(&table.name), Value::Int(last.max(0))])?;
                    }
                }
            }
            Kind::TableList => self.table_list(name, &mut rows)?,
            Kind::Columns | Kind::OfTable | Kind::OfIndex => {
                self.describe(relation, name.unwrap_or_default())?.into_iter().try_for_each(|row| rows.push(row))?
            }
            Kind::KeyCheck => {
                let check = KeyCheck { table: name.map(String::from) };
                check.run(&self.scope, &self.request.env, &self.request.gate, |row| rows.push(row))?;
            }
            Kind::Integrity => {
                let lines = crate::query::check_integrity(
                    &self.scope,
                    &self.request.env,
                    name,
                    relation.name == "pragma_integrity_check",
                    &self.request.gate,
                )?;
                lines.into_iter().try_for_each(|line| rows.push(vec![Value::Text(line)]))?
            }
            Kind::DatabaseList => rows.push(vec![Value::Int(0), text("main"), text("")])?,
            Kind::Header(field) => rows.push(vec![Value::Int(self.scope.view.header_value(field).into())])?,
            Kind::Usage(measure) => {
                rows.push(vec![Value::Int(self.scope.measure(measure)?.ok_or_else(cross_shard)? as i64)])?
            }
            Kind::Constant(constant) => rows.push(vec![constant.value()])?,
            Kind::Setting(setting) => rows.push(vec![Value::Int(setting.get(&self.request.env.settings()).into())])?,
            Kind::Capability(capability) => self.list(capability)?.into_iter().try_for_each(|row| rows.push(row))?,
        }
        Ok(rows)
    }

    /// SQLite's answer about a table. There is none if it cannot have the table's names.
    fn ask(&self, statements: &[String], query: &str, name: &str) -> Result<Vec<Vec<Value>>, SqlError> {
        let limits = (&self.request.gate, &self.request.env.budget);
        Ok(Scratch::ask(statements, limits, (query, name))?.unwrap_or_default())
    }

    fn list(&self, capability: Capability) -> Result<Vec<Vec<Value>>, SqlError> {
        let Request { gate, env, .. } = &self.request;
        let rows = Scratch::with(&[] as &[&str], (gate, &env.budget), |scratch| capability.rows(scratch, gate))?;
        rows.map_err(|error| bad(&error.to_string()).into())
    }

    fn index_owner(&self, name: &str) -> Option<Arc<Table>> {
        match name
            .split_at_checked(AUTOMATIC_INDEX.len())
            .filter(|(start, _)| start.eq_ignore_ascii_case(AUTOMATIC_INDEX))
        {
            Some((_, rest)) => self.scope.find(rest.rsplit_once('_')?.0),
            None => self.scope.find_index(name).map(|(table, _)| table.clone()),
        }
    }

    fn is_temporary(&self, name: &str) -> bool {
        self.scope.view.is_speculative()
            && self.scope.find(name).or_else(|| self.index_owner(name)).is_some_and(|table| table.is_temporary())
    }

    fn has_sequence(&self) -> bool {
        self.scope.all().iter().any(|table| has_autoincrement(table))
    }

    /// For a driver, without the table of `ddb lock`: a migration tool would drop it, and the lock that it runs under.
    fn listed(&self, mut tables: Vec<Arc<Table>>) -> Vec<Arc<Table>> {
        tables.retain(|table| !self.request.env.is_strict || table.name != "ddb_locks");
        tables
    }

    fn master(&self, [kind, name, owner]: &Arguments, is_temporary: bool, rows: &mut Rows) -> Result<(), SqlError> {
        let is = |wanted: &Option<String>, value: &str| wanted.as_ref().is_none_or(|wanted| wanted == value);
        let is_trigger = |name: &str| {
            let remote = self.scope.remote().flat_map(|table| table.triggers());
            self.scope.view.triggers().map(|(_, trigger)| trigger).chain(remote).any(|trigger| trigger.name == name)
        };
        let tables: Vec<Arc<Table>> =
            match owner.as_ref().or(name.as_ref().filter(|name| !(is(kind, "trigger") && is_trigger(name)))) {
                Some(name) => self.scope.find(name).or_else(|| self.index_owner(name)).into_iter().collect(),
                None => self.scope.all().into(),
            };
        let tables = self.listed(tables);
        // Each row ends with its rowid. Programs take a root page of 0 for a view or a virtual table.
        let mut add = |kind: &str, name: Value, table: &str, sql: Value, rowid: i64| {
            let is_virtual = matches!(&sql, Value::Text(sql) if sql.starts_with("CREATE VIRTUAL"));
            rows.push(vec![
                text(kind),
                name,
                text(table),
                Value::Int(if is_virtual || matches!(kind, "view" | "trigger") { 0 } else { 2 }),
                sql,
                Value::Int(rowid),
            ])
        };
        for table in tables.iter().filter(|table| table.is_temporary() == is_temporary) {
            if self.request.gate.ended().is_some() {
                return Err(ended(&self.request.gate).into());
            }
            let shard = if table.view().is_some() {
                1 << 10
            } else {
                i64::from(self.scope.view.distribution(&table.name).first())
            };
            let sql = table_sql(table);
            let first = (shard << 32 | i64::from(self.scope.position(table))) << 10;
            add(type_of(table), text(&table.name), &table.name, text(&sql), first)?;
            if is(kind, "index") && table.view().is_none() && name.as_ref() != Some(&table.name) {
                let automatic = self.ask(&[sql], "SELECT name FROM sqlite_master WHERE type = ?1", "index")?;
                let declared = self
                    .scope
                    .indexes(table)
                    .map(|(index, name)| (text(name), Value::Text(index_sql(table, index, name))));
                let all = automatic.into_iter().flatten().map(|name| (name, Value::Null)).chain(declared);
                (first + 1..)
                    .zip(all)
                    .try_for_each(|(rowid, (name, sql))| add("index", name, &table.name, sql, rowid))?;
            }
            for (rowid, trigger) in (first + 600..).zip(table.triggers()) {
                add("trigger", text(&trigger.name), &table.name, text(&trigger.sql), rowid)?;
            }
        }
        if !is_temporary && is(name, SEQUENCE) && is(owner, SEQUENCE) && self.has_sequence() {
            add("table", text(SEQUENCE), SEQUENCE, text("CREATE TABLE sqlite_sequence(name,seq)"), (1 << 53) - 1)?;
        }
        Ok(())
    }

    fn table_list(&self, wanted: Option<&str>, rows: &mut Rows) -> Result<(), SqlError> {
        let mut add = |names: [&str; 3], numbers: [usize; 3]| {
            rows.push([names.map(text), numbers.map(|number| Value::Int(number as i64))].concat())
        };
        for table in self.listed(
            wanted.map_or_else(|| self.scope.all().to_vec(), |name| self.scope.find(name).into_iter().collect()),
        ) {
            let sql = &if table.view().is_none() { table_sql(&table) } else { String::new() };
            let tokens: Vec<&str> = lex(sql).map(|(range, _)| &sql[range]).collect();
            let has = |option: &str| {
                tokens.iter().rev().take_while(|token| **token != ")").any(|token| token.eq_ignore_ascii_case(option))
            };
            let width = match table.view() {
                Some(_) => match self.view_columns(&table, 0) {
                    Ok(columns) => columns.len(),
                    // As in SQLite, a view that cannot be read has no columns.
                    Err(SqlError::Refused(failure)) if failure.code != Code::Timeout => 0,
                    Err(error) => return Err(error),
                },
                None if table.full_text().is_some() => table.columns.len() + 2,
                None => table.columns.len() + usize::from(table.id_column().is_none() && !table.hides_ids()),
            };
            add(
                [
                    if table.is_temporary() { "temp" } else { "main" },
                    &table.name,
                    table.full_text().map_or(type_of(&table), |_| "virtual"),
                ],
                [width, has("rowid").into(), has("strict").into()],
            )?;
        }
        for (schema, name, width) in
            [("main", SEQUENCE, 2), ("main", "sqlite_schema", 5), ("temp", "sqlite_temp_schema", 5)]
        {
            if wanted.is_none_or(|wanted| wanted.eq_ignore_ascii_case(name))
                && (name != SEQUENCE || self.has_sequence())
            {
                add([schema, name, "table"], [width, 0, 0])?;
            }
        }
        Ok(())
    }

    /// The answer to a PRAGMA about one table, view or index.
    fn describe(&self, relation: &Relation, name: &str) -> Result<Vec<Vec<Value>>, SqlError> {
        let query = format!("SELECT * FROM {}(?1)", relation.name);
        let owner = (relation.kind == Kind::OfIndex).then(|| self.index_owner(name)).flatten();
        let Some(table) = owner.or_else(|| self.scope.find(name)) else {
            return match Relation::named(name).map(|relation| relation.kind) {
                Some(Kind::Master | Kind::TempMaster) => self.ask(&[], &query, name),
                Some(Kind::Sequence) if self.has_sequence() => {
                    self.ask(&["CREATE TABLE t(name,seq)".into()], &query, "t")
                }
                _ => Ok(Vec::new()),
            };
        };
        if table.view().is_some() {
            return if relation.kind == Kind::Columns {
                self.view_columns(&table, relation.columns().count())
            } else {
                Ok(Vec::new())
            };
        }
        let mut statements = vec![table_sql(&table)];
        if relation.kind != Kind::Columns {
            let indexes = self.scope.indexes(&table);
            statements.extend(indexes.map(|(index, name)| index_sql(&table, index, name)));
        }
        self.ask(&statements, &query, name)
    }

    /// The first `width` values of `table_xinfo` for each column of a view; none if the reader may not read its tables.
    fn view_columns(&self, view: &Table, width: usize) -> Result<Vec<Vec<Value>>, SqlError> {
        // The request does not read the view's tables, and must not be told that it does.
        let cancellation = Arc::new(QueryCancellation::new(self.request.gate.time()));
        let env = Arc::new(Environment { budget: self.request.env.budget.clone(), ..Environment::default() });
        let session = Session::open(self.scope.schemas()?, &cancellation, &env, None)?;
        let columns = match session.prepare(&format!("SELECT * FROM {}", quoted(&view.name))) {
            Err(SqlError::Refused(failure)) if failure.code == Code::Forbidden => Vec::new(),
            query => query?.columns.to_vec(),
        };
        let rows = (0..).zip(columns).map(|(position, column)| {
            let kind = column.declared_type.unwrap_or_else(|| declared(column.kind).into());
            [
                Value::Int(position),
                Value::Text(column.name),
                Value::Text(kind),
                Value::Int(0),
                Value::Null,
                Value::Int(0),
                Value::Int(0),
            ][..width]
                .to_vec()
        });
        Ok(rows.collect())
    }
}
