//! Writes tables as SQL, piece by piece.

use std::collections::{HashMap, HashSet};
use std::iter::once;
use std::sync::Arc;

use super::references::References;
use super::shell_text::{can_escape, escape};
use super::untyped_json::marked_literal;
use crate::catalog::generate::{Layout, is_integer_key, is_reserved, name_indexes, separate_indexes};
use crate::catalog::{TableSetting, generate};
use crate::dml::ID_SEQUENCE;
use crate::limits::Budget;
use crate::query::create_view;
use crate::text::Tokens;
use crate::text::tree::Arena;
use crate::vector::find_vector_indexes;
use ddb_model::{
    Code, ColumnType, Failure, HeaderField, Ids, Index, KeyRange, Row, Table, Value, excerpt, quote_if_needed,
    sql_literal,
};
use ddb_store::{StoreError, View};

/// The size of a piece.
const PIECE_BYTES: usize = 64 << 10;

const MANGLED_NAME: &str = "has a name with a Windows line end, which sqlite3 cannot read";
const SAME_IN_SQL: &str = "differs from another only in case, which SQL ignores";

/// The text of a dump, in pieces.
pub struct Dump(Box<dyn Iterator<Item = Result<String, StoreError>> + Send>);

impl Dump {
    /// The line before each vector index.
    pub const VECTOR_INDEX_REMARK: &str = "-- sqlite3 refuses the next statement; ddb and libSQL load it\n";

    /// The dump of these tables and views.
    pub fn new(view: View, all: &[Arc<Table>], schema_only: bool) -> Dump {
        let filled = if schema_only { &[] } else { all };
        match Dump::sequences(&view, filled) {
            Ok(sequences) => {
                let (head, tail) = Dump::around_rows((!schema_only).then(|| view.revision()), all, &sequences);
                Dump(Box::new(once(Ok(head)).chain(Dump::rows(view, filled).0).chain([Ok(tail)])))
            }
            Err(error) => Dump(Box::new(once(Err(error)))),
        }
    }

    /// Refuses names that SQLite cannot have, as nothing would load their dump.
    pub fn check_names(all: &[Arc<Table>]) -> Result<(), Failure> {
        let repeated = first_repeated(all.iter().map(|table| table.name.as_str()))
            .map(|name| format!("table \"{name}\" {SAME_IN_SQL}"));
        let triggers = all.iter().flat_map(|table| table.triggers()).map(|trigger| trigger.name.as_str());
        let repeated =
            repeated.or_else(|| first_repeated(triggers).map(|name| format!("two tables have a trigger \"{name}\"")));
        let references = References::new(all);
        let Some(message) = repeated.or_else(|| all.iter().find_map(|table| bad_name(table, &references))) else {
            return Ok(());
        };
        Err(Failure::new(Code::BadRequest, message)
            .hint("rename it, name other tables with --table, or use ddb backup"))
    }

    /// Only the rows of these tables.
    pub fn rows(view: View, all: &[Arc<Table>]) -> Dump {
        let tables: Vec<Arc<Table>> = all.iter().filter(|table| table.view().is_none()).cloned().collect();
        let references = References::new(all);
        Dump(Box::new(tables.into_iter().flat_map(move |table| {
            let (settled, shows_row_id) = (table.without_unchecked(), references.shows_row_id(&table));
            view.scan(&table, None).map(move |row| Ok(insert(&table, &settled, shows_row_id, &row?.1)))
        })))
    }

    /// The statements that keep new rows of these tables from getting the numbers of deleted ones.
    pub fn sequences(view: &View, all: &[Arc<Table>]) -> Result<String, StoreError> {
        let mut rows = String::new();
        let mut add = |name: String, last: i64| {
            rows += &format!("INSERT INTO sqlite_sequence VALUES({},{last});\n", sql_literal(&Value::Text(name)));
        };
        for table in all.iter().filter(|table| table.view().is_none()) {
            let mut name = table.name.clone();
            if table.auto_column().is_some() {
                add(name.clone(), view.last_number(table)?);
                name += ID_SEQUENCE;
            }
            if table.ids() == Ids::Int && table.clustered_key().is_none() {
                let deleted = view.last_deleted_id(table)?;
                match view.range_back(table, &KeyRange::default()).next().transpose()? {
                    Some((_, Row { id: Value::Int(id), .. })) => add(name, deleted.max(id)),
                    // The statement would give it a row that it does not have.
                    _ if deleted == 0
                        && table.is_exact()
                        && generate::has_autoincrement(table)
                        && !table.has_sequence_row() => {}
                    _ => add(name, deleted),
                }
            }
        }
        Ok(rows)
    }

    /// What comes before the rows of these tables and views, and after them. A dump without rows has no `revision`, and
    /// nothing else by which equal schemas could differ.
    pub fn around_rows(revision: Option<u64>, all: &[Arc<Table>], sequences: &str) -> (String, String) {
        let (views, tables): (Vec<&Arc<Table>>, Vec<&Arc<Table>>) =
            all.iter().partition(|table| table.view().is_some());
        // Only the texts of applications are kept. Others may mean something else to SQLite than to ddb.
        let without_source = |table: Table| {
            if table.has_sqlite_types() { table } else { table.clone().with_options(table.rules().cloned().collect()) }
        };
        let settled: Vec<Table> = tables.iter().map(|table| without_source(table.without_unchecked())).collect();
        let of_revision = revision.map(|revision| format!(" of revision {revision}")).unwrap_or_default();
        let mut head = format!(
            "{}{of_revision}\nPRAGMA foreign_keys = OFF;\nBEGIN;\nPRAGMA sqlite_types = OFF;\n",
            crate::DUMP_START
        );
        let references = References::new(all);
        head.extend(settled.iter().map(|table| create_table(table, &references)));
        let names: HashSet<String> = all.iter().map(|table| table.name.to_ascii_lowercase()).collect();
        let mut tail = set_sequences(&tables, &highest_sequences(sequences), &names);
        let mut indexes = create_indexes(&tables, &settled, names);
        if revision.is_none() {
            indexes.sort();
        }
        tail.extend(indexes);
        tail.extend(tables.iter().filter_map(|table| Some(format!("{}\n", TableSetting::expiry(table)?))));
        for table in &views {
            if let Some((field, value)) = HeaderField::stored_in(&table.name).zip(table.header_value()) {
                tail += &format!("PRAGMA {} = {value};\n", field.pragma());
            } else if let Some(view) = table.view().filter(|_| table.stored_setting().is_none()) {
                tail += &(escape(&create_view(&table.name, view, &view.select)) + ";\n");
            }
        }
        tail.extend(settled.iter().filter_map(|table| {
            Some(crate::full_text::rank_statement(&table.name, table.full_text()?.rank.as_ref()?) + ";\n")
        }));
        // Triggers come last, so that no row fires them. Their order decides which fires first.
        tail.extend(settled.iter().flat_map(Table::triggers).map(|trigger| escape(&trigger.sql) + ";\n"));
        if settled.iter().any(has_exact_check) {
            head += "PRAGMA ignore_check_constraints = ON;\n";
            tail += "PRAGMA ignore_check_constraints = OFF;\n";
        }
        (head, tail + "COMMIT;\n")
    }
}

impl Iterator for Dump {
    type Item = Result<Vec<u8>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut piece = Vec::new();
        while piece.len() < PIECE_BYTES {
            match self.0.next() {
                Some(Ok(text)) => piece.extend_from_slice(text.as_bytes()),
                Some(Err(error)) => {
                    self.0 = Box::new(std::iter::empty());
                    return Some(Err(error));
                }
                None => break,
            }
        }
        (!piece.is_empty()).then_some(Ok(piece))
    }
}

/// The first schema other than `main` in which a query names a table.
fn other_schema(select: &str) -> Option<String> {
    let tokens = Tokens::new(select, &Budget::default()).ok()?;
    let arena = Arena::new(&Budget::default());
    let tree = arena.statement(&tokens, tokens.indexes()).ok()?;
    let mut schemas = tree.tables.iter().filter_map(|table| Some(tokens.name(table.schema?)));
    schemas.find(|schema| !schema.eq_ignore_ascii_case("main")).map(String::from)
}

/// Why SQLite cannot have the names of a table or view.
fn bad_name(table: &Table, references: &References) -> Option<String> {
    let name = &table.name;
    if is_reserved(name) {
        return Some(format!("the name \"{name}\" begins with sqlite_, which SQLite reserves"));
    }
    if let Some(view) = table.view() {
        // SQLite refuses to create such a view.
        if let Some(schema) = other_schema(&view.select) {
            return Some(format!(
                "view \"{name}\" reads from schema \"{}\", which does not exist",
                excerpt(&schema, 80)
            ));
        }
        return (!can_escape(&create_view(name, view, &view.select)))
            .then(|| format!("view \"{name}\" {MANGLED_NAME}"));
    }
    if let Some(trigger) = table.triggers().find(|trigger| !can_escape(&trigger.sql)) {
        return Some(format!("trigger \"{}\" of table \"{name}\" {MANGLED_NAME}", trigger.name));
    }
    let columns = table.columns.iter().map(|column| column.name.as_str());
    let column = first_repeated(references.shows_row_id(table).then_some("row_id").into_iter().chain(columns))?;
    Some(format!("column \"{column}\" of table \"{name}\" {SAME_IN_SQL}"))
}

fn first_repeated<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let mut seen = HashSet::new();
    names.find(|name| !seen.insert(name.to_ascii_lowercase()))
}

/// Whether a check has values that SQLite takes for others, so that its shell might leave out valid rows.
fn has_exact_check(table: &Table) -> bool {
    let mut places = table.checks().flat_map(|check| check.expression.columns()).filter_map(|id| table.place_of(id));
    places.any(|place| {
        matches!(table.columns[place].kind, ColumnType::Decimal(_) | ColumnType::Timestamp | ColumnType::Json)
    })
}

fn create_table(table: &Table, references: &References) -> String {
    let shows_row_id = references.shows_row_id(table);
    let unenforced = table.foreign_keys().filter(|key| !references.is_enforceable(table, key));
    let others: String = unenforced.map(|key| format!("{}\n", TableSetting::no_enforce(table, key))).collect();
    let generated = || {
        generate::create_table(
            table,
            Layout { shows_row_id, is_as_declared: table.has_sqlite_types(), keeps_id_order: true },
        )
    };
    if !table.has_sqlite_types() {
        return format!("{};\n{others}", escape(&generated()));
    }
    let source = table.source_sql().filter(|sql| !shows_row_id && can_escape(sql));
    let statement = escape(&source.map_or_else(generated, String::from));
    format!("PRAGMA sqlite_types = {};\n{statement};\nPRAGMA sqlite_types = OFF;\n{others}", table.kind().as_str())
}

fn create_index(table: &Table, index: &Index, name: &str) -> String {
    let source =
        table.has_sqlite_types().then(|| generate::index_sql(table, index, name)).filter(|sql| can_escape(sql));
    let statement = source.map_or_else(|| generate::create_index(table, index, name), |sql| escape(&sql));
    let remark = if table.vector_index(index).is_some() { Dump::VECTOR_INDEX_REMARK } else { "" };
    format!("{remark}{statement};\n")
}

/// The statements for all indexes. `settled` has the `tables` as the dump declares them, and `taken` the names of all
/// tables and views in lower case.
fn create_indexes(tables: &[&Arc<Table>], settled: &[Table], mut taken: HashSet<String>) -> Vec<String> {
    let mut indexes = Vec::new();
    for table in settled {
        let ordinary = separate_indexes(table).filter(|index| table.vector_index(index).is_none());
        indexes.extend(ordinary.map(|index| (table, index)));
    }
    indexes.sort_by_key(|(table, _)| (!table.has_sqlite_types(), generate::is_copy(table)));

    // Searches name vector indexes, so these keep their declared names in any kind of table.
    let searched: Vec<Table> =
        tables.iter().filter(|table| table.has_vector_index()).map(|table| table.without_unchecked()).collect();
    for table in &searched {
        for (index, _) in table.vector_indexes() {
            indexes.push((table, index));
            // A name that no search can use here must not come to mean one of its indexes.
            if let Some(name) = table.declared_index_name(index)
                && find_vector_indexes(tables.iter().copied(), name).len() > 1
            {
                taken.insert(name.to_ascii_lowercase());
            }
        }
    }

    let names = name_indexes(indexes.clone(), taken);
    indexes.into_iter().map(|(table, index)| create_index(table, index, &names[&table.name][&index.id])).collect()
}

/// A name for the rowid of an exact table, if that is no column.
pub(super) fn hidden_rowid(table: &Table) -> Option<&'static str> {
    let is_free = |name: &&str| table.columns.iter().all(|column| !column.name.eq_ignore_ascii_case(name));
    crate::values::ROWID_NAMES.into_iter().filter(|_| table.has_rowid() && table.hides_ids()).find(is_free)
}

/// The statement for a row of `table`, with the columns of `settled`.
fn insert(table: &Table, settled: &Table, shows_row_id: bool, row: &Row) -> String {
    let is_written = |id| settled.place_of(id).is_some_and(|place| settled.generated(place).is_none());
    let cells = table.columns.iter().zip(&row.values).filter(|(column, _)| is_written(column.id));
    let rowid = hidden_rowid(settled);
    let names = rowid.map(|rowid| {
        cells.clone().fold(format!("({rowid}"), |list, (column, _)| list + "," + &quote_if_needed(&column.name)) + ")"
    });
    let values = (shows_row_id || rowid.is_some())
        .then(|| sql_literal(&row.id))
        .into_iter()
        .chain(cells.map(|(column, value)| marked_literal(column.kind, value)));
    format!(
        "INSERT INTO {}{} VALUES({});\n",
        quote_if_needed(&table.name),
        names.unwrap_or_default(),
        values.collect::<Vec<_>>().join(",")
    )
}

/// Keeps the highest of `Dump::sequences` for each table. Each shard of a hashed table sends its own, and SQLite would
/// only read the first. They arrive as SQL, which the released protocols prescribe.
fn highest_sequences(statements: &str) -> String {
    let mut kept: Vec<(Option<i64>, &str)> = Vec::new();
    let mut places: HashMap<&str, usize> = HashMap::new();
    for line in statements.split_inclusive('\n') {
        let (through_name, number) = line.rsplit_once(',').unwrap_or((line, ""));
        let sequence = (number.trim_end_matches(");\n").parse::<i64>().ok(), line);
        let place = *places.entry(through_name).or_insert(kept.len());
        match kept.get_mut(place) {
            Some(highest) => *highest = sequence.max(*highest),
            None => kept.push(sequence),
        }
    }
    kept.into_iter().map(|(_, line)| line).collect()
}

/// The statements that replace the rows of these tables in `sqlite_sequence`; `taken` has the names in use, in lower case.
fn set_sequences(tables: &[&Arc<Table>], rows: &str, taken: &HashSet<String>) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let has_sequence = tables.iter().any(|table| {
        if table.has_sqlite_types() {
            generate::has_autoincrement(table)
        } else {
            (0..table.columns.len()).any(|place| is_integer_key(table, place))
        }
    });
    // SQLite has that table only once there was one with AUTOINCREMENT.
    let create = if has_sequence {
        String::new()
    } else {
        let mut name = "_numbered".to_string();
        while taken.contains(&name) {
            name.push('_');
        }
        format!("CREATE TABLE {name} (id INTEGER PRIMARY KEY AUTOINCREMENT);\nDROP TABLE {name};\n")
    };
    // The database that loads the dump may have other tables, which keep their counters.
    let mut names = Vec::new();
    for table in tables {
        names.push(table.name.clone());
        if table.auto_column().is_some() {
            names.push(table.name.clone() + ID_SEQUENCE);
        }
    }
    let literals: Vec<String> = names.into_iter().map(|name| sql_literal(&Value::Text(name))).collect();
    format!("{create}DELETE FROM sqlite_sequence WHERE name IN ({});\n{rows}", literals.join(","))
}
