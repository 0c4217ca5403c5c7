//! Writes the declarations of tables and indexes, for dumps and where the catalog has no text of the user.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::iter::once;

use super::literals::{is_mangled, without_affinity};
use crate::query::create_view;
use crate::values::{declared, strict_name};
use ddb_model::{
    Action, ColumnDefault, ColumnType, ExactType, ForeignKey, Ids, Index, IndexState, Resolution, Table, Value,
    quote_if_needed, sql_literal,
};

/// How a table is written.
#[derive(Clone, Copy)]
pub(crate) struct Layout {
    pub(crate) shows_row_id: bool,
    /// Whether its types and `AUTOINCREMENT` are those of its declaration.
    pub(crate) is_as_declared: bool,
    /// Whether numeric ids have no type, which a table that is created from the text needs for their order.
    pub(crate) keeps_id_order: bool,
}

impl Layout {
    /// The type of row ids that are texts, with a space after it.
    fn id_type(self, table: &Table) -> &'static str {
        if self.keeps_id_order && table.has_numeric_ids() { "" } else { "TEXT " }
    }
}

/// The text of a table or view in the catalog.
pub(crate) fn table_sql(table: &Table) -> String {
    declaration(table, false)
}

/// The same text, to create the table again.
pub(crate) fn recreating_sql(table: &Table) -> String {
    declaration(table, true)
}

fn declaration(table: &Table, keeps_id_order: bool) -> String {
    let shows_row_id = table.id_column().is_none() && !table.hides_ids();
    let layout = Layout { shows_row_id, is_as_declared: true, keeps_id_order };
    match (table.source_sql(), table.view()) {
        (Some(sql), _) => sql.into(),
        (None, Some(view)) => create_view(&table.name, view, &view.select),
        (None, None) => create_table(table, layout),
    }
}

/// The text of an index in the catalog, where it has this name.
pub(crate) fn index_sql(table: &Table, index: &Index, name: &str) -> String {
    let source = table.index_source_sql(index).filter(|_| table.declared_index_name(index) == Some(name));
    source.map_or_else(|| create_index(table, index, name), String::from)
}

/// Whether the catalog shows a table with `AUTOINCREMENT`. ddb never uses a key twice, whatever it shows.
pub(crate) fn has_autoincrement(table: &Table) -> bool {
    table.source().is_none_or(|source| source.has_autoincrement) && integer_key(table).is_some()
}

/// The position of the column that SQLite's `rowid` stands for.
pub(crate) fn integer_key(table: &Table) -> Option<usize> {
    [table.id_column(), table.auto_column()].into_iter().flatten().find(|place| is_integer_key(table, *place))
}

pub(crate) fn is_reserved(name: &str) -> bool {
    name.to_ascii_lowercase().starts_with("sqlite_")
}

fn list<'n>(names: impl IntoIterator<Item = &'n str>) -> String {
    names.into_iter().map(quote_if_needed).collect::<Vec<_>>().join(", ")
}

/// Whether the column at `place` is the primary key, and SQLite numbers it.
pub(crate) fn is_integer_key(table: &Table, place: usize) -> bool {
    match table.primary_key() {
        Some(index) => index.columns == [table.columns[place].id] && table.auto_column() == Some(place),
        None => table.id_column() == Some(place) && table.ids() == Ids::Int,
    }
}

/// Whether an index is written as a `UNIQUE` of its table, which gives it the same name again.
fn is_inline(table: &Table, index: &Index) -> bool {
    // A `UNIQUE` of the row id makes no index.
    !table.is_id_column(&index.name)
        && index.unique
        && index.state == IndexState::Ready
        && table.index_columns(index).join("_") == index.name
}

/// Whether an index is a part of its table's text.
pub(crate) fn is_constraint(table: &Table, index: &Index) -> bool {
    Some(index) == table.primary_key()
        || table.source().is_some_and(|source| source.constraints.contains(&index.name))
        || table.source_sql().is_none() && table.declared_index_name(index).is_none() && is_inline(table, index)
}

pub(crate) fn create_table(table: &Table, layout: Layout) -> String {
    if let Some(declaration) = table.full_text() {
        return crate::full_text::create_statement(&table.name, declaration);
    }
    let row_id = if table.primary_key().is_some() { "NOT NULL UNIQUE" } else { "PRIMARY KEY" };
    let row_id = format!("row_id {}{row_id}{}", layout.id_type(table), on_conflict(table, None));
    let mut parts: Vec<String> = layout.shows_row_id.then_some(row_id).into_iter().collect();
    parts.extend((0..table.columns.len()).map(|place| column(table, place, layout)));
    let key = table.primary_key();
    let constraint = |kind: &str, index: &Index| match is_inline(table, index) {
        true => format!("{kind} ({})", terms(table, index)),
        false => format!("CONSTRAINT {} {kind} ({})", quote_if_needed(&index.name), terms(table, index)),
    } + on_conflict(table, Some(index));
    parts.extend(key.filter(|_| integer_key(table).is_none()).map(|index| constraint("PRIMARY KEY", index)));
    let unique =
        table.indexes.iter().filter(|index| Some(*index) != key && !index.is_failed() && is_constraint(table, index));
    parts.extend(unique.map(|index| constraint("UNIQUE", index)));
    parts.extend(table.checks().map(|check| {
        format!(
            "CONSTRAINT {} CHECK ({})",
            quote_if_needed(&check.name),
            without_affinity(&check.expression.to_sql(table))
        )
    }));
    parts.extend(table.foreign_keys().map(|key| foreign_key(table, key)));
    let options = match table.exact().map(|exact| (exact.is_strict, exact.is_without_rowid)) {
        Some((true, true)) => " STRICT, WITHOUT ROWID",
        Some((true, false)) => " STRICT",
        Some((false, true)) => " WITHOUT ROWID",
        Some((false, false)) | None => "",
    };
    format!("CREATE TABLE {} (\n  {}\n){options}", quote_if_needed(&table.name), parts.join(",\n  "))
}

fn on_conflict(table: &Table, index: Option<&Index>) -> &'static str {
    match table.resolution(index) {
        None => "",
        Some(Resolution::Ignore) => " ON CONFLICT IGNORE",
        Some(Resolution::Replace) => " ON CONFLICT REPLACE",
        Some(Resolution::Rollback) => " ON CONFLICT ROLLBACK",
    }
}

/// The type of a column, and the key that it is by itself.
fn column_type(table: &Table, place: usize, layout: Layout) -> String {
    let (column, is_id) = (&table.columns[place], table.id_column() == Some(place));
    let source = table.declared_type(place).filter(|_| layout.is_as_declared);
    let clause = on_conflict(table, table.primary_key().filter(|_| !is_id));
    match column.kind {
        _ if is_integer_key(table, place) && (!layout.is_as_declared || has_autoincrement(table)) => {
            format!("INTEGER PRIMARY KEY{clause} AUTOINCREMENT")
        }
        _ if is_integer_key(table, place) => {
            format!("{} PRIMARY KEY{clause}", source.filter(|_| is_id).unwrap_or("INTEGER"))
        }
        ColumnType::Int if is_id => format!("INTEGER UNIQUE{clause}"),
        _ if is_id => format!(
            "{}{}{clause}",
            source.map_or_else(|| layout.id_type(table).into(), |source| format!("{source} ")),
            if table.primary_key().is_some() { "UNIQUE" } else { "PRIMARY KEY" }
        ),
        _ if table.auto_column() == Some(place) => "SERIAL".into(),
        // As a primary key, INTEGER would be numbered.
        ColumnType::Int if table.primary_key().is_some_and(|index| index.columns == [column.id]) => {
            source.filter(|name| *name != "INTEGER").unwrap_or("BIGINT").into()
        }
        ColumnType::Exact(ExactType::Integer) if table.has_rowid() && table.name_columns().eq([place]) => {
            source.filter(|name| *name != "INTEGER").unwrap_or("INT").into()
        }
        ColumnType::Exact(ExactType::Untyped) if table.exact().is_some_and(|exact| exact.is_strict) => "ANY".into(),
        _ if let Some(source) = source => source.into(),
        _ if let Some((_, index)) = table.vector_index_on(place) => format!("F32_BLOB({})", index.dimensions),
        kind if table.has_sqlite_types() => strict_name(kind),
        kind => declared(kind).into(),
    }
}

fn column(table: &Table, place: usize, layout: Layout) -> String {
    let (column, kind) = (&table.columns[place], column_type(table, place, layout));
    let default = match table.default_of(place) {
        Some(ColumnDefault::Now(form)) => format!("DEFAULT {}", form.sql()),
        Some(ColumnDefault::Computed(sql)) => format!("DEFAULT ({sql})"),
        // Older releases take nothing but a literal here.
        Some(ColumnDefault::Constant(Value::Text(text))) if column.kind != ColumnType::Json && !is_mangled(&text) => {
            format!("DEFAULT '{}'", text.replace('\'', "''"))
        }
        Some(ColumnDefault::Constant(value)) => match literal(column.kind, &value) {
            cast if cast.starts_with("CAST") => format!("DEFAULT ({cast})"),
            plain => format!("DEFAULT {plain}"),
        },
        None => table.generated(place).map_or_else(String::new, |generated| {
            let kind = if generated.is_stored { "STORED" } else { "VIRTUAL" };
            format!("GENERATED ALWAYS AS ({}) {kind}", without_affinity(&generated.expression.to_sql(table)))
        }),
    };
    let (not_null, nocase) =
        (if column.not_null { "NOT NULL" } else { "" }, if table.is_nocase(place) { "COLLATE NOCASE" } else { "" });
    let rolls_back = column.not_null && table.exact().is_some_and(|exact| exact.rollback_on_null.contains(&column.id));
    let not_null = if rolls_back { "NOT NULL ON CONFLICT ROLLBACK" } else { not_null };
    // Without a column `row_id` before it, a column `ID` would become the row id.
    let resembles_id = !table.is_id_column(&column.name)
        && column.name.eq_ignore_ascii_case("id")
        && (table.hides_ids() || column.name == "id")
        && !table.has_sqlite_types();
    let marker = if resembles_id { format!("CONSTRAINT \"{NOT_ROW_ID}\" NULL") } else { String::new() };
    let words = [&*quote_if_needed(&column.name), &kind, &marker, not_null, nocase, &default].map(String::from);
    words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

pub(crate) fn foreign_key(table: &Table, key: &ForeignKey) -> String {
    let columns = list(key.columns.iter().map(|id| table.column_name(*id)));
    let mut sql = format!(
        "CONSTRAINT {} FOREIGN KEY ({columns}) REFERENCES {}",
        quote_if_needed(&key.name),
        quote_if_needed(&key.table)
    );
    if !key.references.is_empty() {
        sql += &format!(" ({})", list(key.references.iter().map(String::as_str)));
    }
    for (event, action) in [("DELETE", key.on_delete), ("UPDATE", key.on_update)]
        .into_iter()
        .filter(|(_, action)| *action != Action::NoAction)
    {
        sql += &format!(" ON {event} {}", action.as_str().replace('-', " ").to_ascii_uppercase());
    }
    sql + if key.is_deferred { " DEFERRABLE INITIALLY DEFERRED" } else { "" }
}

/// The indexes that need a `CREATE INDEX`.
pub(crate) fn separate_indexes(table: &Table) -> impl Iterator<Item = &Index> {
    table.indexes.iter().filter(|index| {
        !index.is_failed()
            && !is_constraint(table, index)
            && (table.declared_index_name(index).is_some() || !table.is_key_index(index))
    })
}

/// Whether a table was declared under another name, as after `restore --as`. The names of its indexes are the original's.
pub(crate) fn is_copy(table: &Table) -> bool {
    table.source().is_some_and(|source| source.name != table.name)
}

/// The names that the catalog and dumps show for indexes, by the name of the table and the id of the index.
pub(crate) type ShownNames = HashMap<String, BTreeMap<u32, String>>;

/// Gives each index a name that no other has, and that is not `taken`, which is in lower case.
///
/// In SQLite all indexes and tables have different names. In ddb only the indexes of one table do, so some are shown with
/// their table's name in front.
pub(crate) fn name_indexes(mut indexes: Vec<(&Table, &Index)>, mut taken: HashSet<String>) -> ShownNames {
    // Those that a search names keep their names, and then those of applications.
    indexes.sort_by_key(|&(table, index)| {
        (
            table.vector_index(index).is_none(),
            table.declared_index_name(index).is_none(),
            !table.has_sqlite_types(),
            is_copy(table),
            &table.name,
        )
    });
    let mut names = ShownNames::new();
    for (table, index) in indexes {
        let name = free_index_name(table, index, &mut taken);
        names.entry(table.name.clone()).or_default().insert(index.id, name);
    }
    names
}

/// Takes a name for an index; `taken` has those so far, in lower case.
pub(crate) fn free_index_name(table: &Table, index: &Index, taken: &mut HashSet<String>) -> String {
    let name = table.declared_index_name(index).unwrap_or(&index.name);
    let qualified = (1..).map(|number| {
        format!("{}_{name}{}", table.name, if number == 1 { String::new() } else { format!("_{number}") })
    });
    once(name.to_string())
        .chain(qualified)
        .map(|name| if is_reserved(&name) { format!("_{name}") } else { name })
        .find(|name| taken.insert(name.to_ascii_lowercase()))
        .unwrap_or_default()
}

fn terms(table: &Table, index: &Index) -> String {
    match table.index_expression(index) {
        Some(definition) => {
            without_affinity(&definition.terms.iter().map(|term| table.term_sql(term)).collect::<Vec<_>>().join(", "))
        }
        None if let Some(definition) = table.vector_index(index) => definition.to_sql(table),
        None if table.clustered_key() == Some(index) => {
            let term = |place: usize| {
                list([&*table.columns[place].name]) + if table.is_descending(place) { " DESC" } else { "" }
            };
            table.name_columns().map(term).collect::<Vec<_>>().join(", ")
        }
        None => list(table.index_columns(index)),
    }
}

pub(crate) fn create_index(table: &Table, index: &Index, name: &str) -> String {
    let filter = table.index_expression(index).and_then(|definition| definition.filter.as_ref());
    let filter = filter.map(|filter| format!(" WHERE {}", without_affinity(&filter.to_sql(table)))).unwrap_or_default();
    let (unique, terms) = (if index.unique { "UNIQUE " } else { "" }, terms(table, index));
    format!("CREATE {unique}INDEX {} ON {} ({terms}){filter}", quote_if_needed(name), quote_if_needed(&table.name))
}

pub(crate) fn literal(kind: ColumnType, value: &Value) -> String {
    match value {
        Value::Null => sql_literal(value),
        _ if kind == ColumnType::Json => {
            let mut json = String::new();
            value.write_json(&mut json);
            sql_literal(&Value::Text(json))
        }
        Value::Bool(truth) => u8::from(*truth).to_string(),
        value => sql_literal(value),
    }
}

/// The name of the constraint by which a dump says that a column such as `ID` is an ordinary one.
pub(crate) const NOT_ROW_ID: &str = "not the row id";
