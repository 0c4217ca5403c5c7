//! A foreign key bound to its two tables: the key under which the parent of a row is found, and those of its children.
//! Replicas apply these rules, so they never change.

use std::sync::Arc;

use super::indexes::encode_value;
use crate::{
    Action, ColumnType, ExactType, ForeignKey, Ids, Index, IndexState, Names, Reason, Refusal, RowKey, Table,
    Unchecked, Value,
};

/// A column of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct KeyColumn {
    /// Its position; `None` for the row id.
    place: Option<usize>,
    /// Its id; `None` for a row id that is no column.
    id: Option<u32>,
    kind: ColumnType,
    nocase: bool,
}

/// How rows are found by the values of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// The value is the row id.
    RowId,
    /// By the index with this id. For each of its first columns: the position in the key, and whether it ignores case.
    Index(u32, Vec<(usize, bool)>),
}

/// A foreign key with its tables.
#[derive(Debug)]
pub struct Link {
    /// The table that has the key.
    pub child: Arc<Table>,
    /// The key.
    pub key: ForeignKey,
    /// The table that it refers to, if that exists.
    pub parent: Option<Arc<Table>>,
    /// How parents are found; `None` if their columns are missing or not unique.
    pub parents: Option<Lookup>,
    /// How children are found; `None` if all rows have to be read.
    pub children: Option<Lookup>,
    child_columns: Vec<KeyColumn>,
    /// Empty if some are missing.
    parent_columns: Vec<KeyColumn>,
}

impl KeyColumn {
    fn row_id(table: &Table) -> KeyColumn {
        let kind = if table.ids() == Ids::Int { ColumnType::Int } else { ColumnType::Text };
        KeyColumn { place: None, id: table.id_column().map(|place| table.columns[place].id), kind, nocase: false }
    }

    fn at(table: &Table, place: usize) -> KeyColumn {
        let column = &table.columns[place];
        if table.is_id_column(&column.name) {
            return KeyColumn::row_id(table);
        }
        KeyColumn { place: Some(place), id: Some(column.id), kind: column.kind, nocase: table.is_nocase(place) }
    }

    fn value(self, table: &Table, key: &RowKey, values: &[Value]) -> Value {
        self.place.map_or_else(|| key.id(table), |place| values[place].clone())
    }

    /// Converts one of its values to the type of another column.
    fn convert(self, value: &Value, to: KeyColumn) -> Option<Value> {
        match (self.kind, to.kind) {
            (from, to) if from == to => Some(value.clone()),
            // As for a rowid, so that a blob is no number.
            (ColumnType::Exact(_), ColumnType::Int) => ExactType::Integer
                .store(value.clone())
                .ok()
                .filter(|value| matches!(value, Value::Int(_) | Value::Null)),
            (ColumnType::Exact(_), ColumnType::Text) if matches!(value, Value::Bytes(_)) => None,
            (from, to) => value.clone().converted(from, to).ok(),
        }
    }

    fn encoded(self, value: &Value) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode_value(self.kind, self.nocase, value, &mut bytes);
        bytes
    }
}

impl Table {
    /// The indexes that may be its primary key, if that is not known: release 0.2 did not record it.
    pub fn candidate_keys(&self) -> impl Iterator<Item = &Index> {
        let is_required = |id: &u32| self.place_of(*id).is_some_and(|place| self.columns[place].not_null);
        let is_unknown = !self.is_exact() && self.hides_ids() && self.primary_key().is_none();
        self.indexes.iter().filter(move |index| is_unknown && index.unique && index.columns.iter().all(is_required))
    }
}

/// The columns that a key refers to.
fn referenced(parent: &Table, key: &ForeignKey) -> Option<Vec<KeyColumn>> {
    let of = |index: &Index| {
        index.columns.iter().map(|id| Some(KeyColumn::at(parent, parent.place_of(*id)?))).collect::<Option<_>>()
    };
    let named = |name: &String| {
        let alike = || parent.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
        let place = parent.columns.iter().position(|column| column.name == *name).or_else(alike);
        place
            .map(|place| KeyColumn::at(parent, place))
            .or_else(|| name.eq_ignore_ascii_case("row_id").then(|| KeyColumn::row_id(parent)))
    };
    let columns: Vec<KeyColumn> = match parent.primary_key() {
        _ if !key.references.is_empty() => key.references.iter().map(named).collect::<Option<_>>()?,
        Some(index) => of(index)?,
        None if parent.hides_ids() => of(parent.candidate_keys().next()?)?,
        None => vec![KeyColumn::row_id(parent)],
    };
    Some(columns).filter(|columns| columns.len() == key.columns.len())
}

impl Link {
    /// Binds a key of `child`.
    pub fn new(child: Arc<Table>, key: &ForeignKey, parent: Option<Arc<Table>>) -> Link {
        let child_columns =
            key.columns.iter().filter_map(|id| Some(KeyColumn::at(&child, child.place_of(*id)?))).collect();
        let parent_columns = parent.as_ref().and_then(|parent| referenced(parent, key)).unwrap_or_default();
        let mut link =
            Link { child, key: key.clone(), parent, parents: None, children: None, child_columns, parent_columns };
        (link.parents, link.children) = (link.parent_lookup(), link.child_lookup());
        link
    }

    fn parent_lookup(&self) -> Option<Lookup> {
        let (parent, columns) = (self.parent.as_ref()?, &self.parent_columns);
        if let [KeyColumn { place: None, .. }] = columns[..] {
            return Some(Lookup::RowId);
        }
        let fits = |index: &&Index| {
            index.unique
                && index.state == IndexState::Ready
                && index.columns.len() == columns.len()
                && !columns.is_empty()
        };
        parent.indexes.iter().filter(fits).find_map(|index| {
            let position =
                |id: &u32| columns.iter().position(|column| column.id == Some(*id)).map(|at| (at, columns[at].nocase));
            Some(Lookup::Index(index.id, index.columns.iter().map(position).collect::<Option<_>>()?))
        })
    }

    fn child_lookup(&self) -> Option<Lookup> {
        let is_number = |kind| matches!(kind, ColumnType::Int | ColumnType::Float | ColumnType::Decimal(_));
        // Whether a parent's value has only one equivalent in the child's type.
        let is_invertible = |(child, parent): (&KeyColumn, &KeyColumn)| {
            if let ColumnType::Exact(_) = parent.kind {
                return is_found_by_affinity(child.kind, parent.kind);
            } else if let ColumnType::Exact(exact) = child.kind {
                return if exact.is_numeric() {
                    parent.kind == ColumnType::Int
                } else {
                    exact == ExactType::Text && parent.kind == ColumnType::Text
                };
            }
            child.kind == parent.kind
                || matches!(parent.kind, ColumnType::Text | ColumnType::Int)
                || is_number(child.kind) && is_number(parent.kind)
        };
        if !self.child_columns.iter().zip(&self.parent_columns).all(is_invertible) {
            return None;
        }
        let ignores_case = |at: usize| self.parent_columns.get(at).is_some_and(|column| column.nocase);
        if matches!(self.child_columns[..], [KeyColumn { place: None, .. }]) && !ignores_case(0) {
            return Some(Lookup::RowId);
        }
        self.child.indexes.iter().filter(|index| index.state == IndexState::Ready).find_map(|index| {
            let position = |(id, nocase): (u32, bool)| {
                self.key
                    .columns
                    .iter()
                    .position(|own| *own == id)
                    .filter(|at| nocase || !ignores_case(*at))
                    .map(|at| (at, nocase))
            };
            Some(Lookup::Index(
                index.id,
                self.child.key_prefix(index, &self.key)?.into_iter().map(position).collect::<Option<_>>()?,
            ))
        })
    }

    /// Whether it names no columns, and several may be the parent's primary key.
    pub fn is_ambiguous(&self) -> bool {
        self.key.references.is_empty() && self.parent.as_ref().is_some_and(|parent| parent.candidate_keys().count() > 1)
    }

    /// The ids of the parent's columns; none if some are missing.
    pub fn referenced_ids(&self) -> Vec<Option<u32>> {
        self.parent_columns.iter().map(|column| column.id).collect()
    }

    /// The names of the parent's columns, as far as they are known.
    pub fn referenced_names(&self) -> Vec<String> {
        let Some(parent) = self.parent.as_ref().filter(|_| !self.parent_columns.is_empty()) else {
            return self.key.references.clone();
        };
        self.parent_columns
            .iter()
            .map(|column| column.id.map_or("row_id", |id| parent.column_name(id)).into())
            .collect()
    }

    /// Whether a column of the parent ignores case, and that of the child does not.
    pub fn needs_folded_index(&self) -> bool {
        self.child_columns.iter().zip(&self.parent_columns).any(|(child, parent)| parent.nocase && !child.nocase)
    }

    /// Whether all children with the same values in the index have the same parent.
    pub fn index_tells_parent(&self) -> bool {
        let Some(Lookup::Index(_, columns)) = &self.children else { return false };
        let is_exact = |&(at, nocase): &(usize, bool)| {
            self.parent_columns
                .get(at)
                .is_none_or(|parent| (parent.kind, parent.nocase) == (self.child_columns[at].kind, nocase))
        };
        columns.iter().all(is_exact)
    }

    /// The action for a parent that is deleted or updated. None runs while the key can still be removed.
    pub fn action(&self, is_deletion: bool) -> Action {
        let is_own = |part: &Unchecked| matches!(part, Unchecked::Constraint(name) | Unchecked::Enforcement(name) if *name == self.key.name);
        match is_deletion {
            _ if self.child.unchecked().any(is_own) => Action::NoAction,
            true => self.key.on_delete,
            false => self.key.on_update,
        }
    }

    /// The positions of the parent's columns; `None` for its row id.
    pub fn parent_places(&self) -> impl Iterator<Item = Option<usize>> {
        self.parent_columns.iter().map(|column| column.place)
    }

    /// The values of the key in a child.
    pub fn child_values(&self, key: &RowKey, values: &[Value]) -> Vec<Value> {
        self.child_columns.iter().map(|column| column.value(&self.child, key, values)).collect()
    }

    /// The values that children refer to in a parent.
    pub fn parent_values(&self, key: &RowKey, values: &[Value]) -> Vec<Value> {
        let parent = self.parent.iter();
        parent.flat_map(|parent| self.parent_columns.iter().map(|column| column.value(parent, key, values))).collect()
    }

    /// The row key or index entry of the parent with these values; `None` if one is null.
    pub fn parent_key(&self, values: &[Value]) -> Option<Vec<u8>> {
        lookup_key(self.parent.as_ref()?, self.parents.as_ref()?, &self.parent_columns, values)
            .filter(|_| !values.contains(&Value::Null))
    }

    /// The same for the parent of a child with these values; `None` if it cannot have one.
    pub fn key_of_parent(&self, values: &[Value]) -> Option<Vec<u8>> {
        let convert = |((child, parent), value): ((&KeyColumn, &KeyColumn), &Value)| {
            let converted = child.convert(value, *parent)?;
            // Children are found by the plain spelling of an integer, so '01' refers to nothing.
            let is_plain =
                || parent.convert(&converted, *child).is_some_and(|back| child.encoded(&back) == child.encoded(value));
            (parent.kind != ColumnType::Int
                || matches!(child.kind, ColumnType::Int | ColumnType::Exact(_))
                || is_plain())
            .then_some(converted)
        };
        let pairs = self.child_columns.iter().zip(&self.parent_columns).zip(values);
        self.parent_key(&pairs.map(convert).collect::<Option<Vec<_>>>()?)
    }

    /// The integer id of the parent of a row with these values, if its key is one that needs no conversion.
    pub fn parent_rowid(&self, row: &[Value]) -> Option<i64> {
        let (Some(Lookup::RowId), [child], [parent]) =
            (&self.parents, &self.child_columns[..], &self.parent_columns[..])
        else {
            return None;
        };
        match (child.kind, parent.kind, &row[child.place?]) {
            (ColumnType::Int | ColumnType::Exact(_), ColumnType::Int, Value::Int(id)) => Some(*id),
            _ => None,
        }
    }

    /// The values that a child of the parent with these values has; `None` if they do not fit its columns.
    pub fn in_child(&self, values: &[Value]) -> Option<Vec<Value>> {
        let pairs = self.parent_columns.iter().zip(&self.child_columns).zip(values);
        pairs.map(|((parent, child), value)| parent.convert(value, *child)).collect()
    }

    /// The row key, or the beginning of the index entries, of the children with these values.
    pub fn child_key(&self, values: &[Value]) -> Option<Vec<u8>> {
        lookup_key(&self.child, self.children.as_ref()?, &self.child_columns, values)
    }

    /// The positions of the child's columns; `None` for its row id.
    pub fn child_places(&self) -> impl Iterator<Item = Option<usize>> {
        self.child_columns.iter().map(|column| column.place)
    }

    fn child_names(&self) -> Names {
        self.key.columns.iter().map(|id| self.child.column_name(*id)).collect()
    }

    /// The refusal for a child that has no parent, or whose parent cannot go. `row` is left out if it must not be shown.
    pub fn violation(&self, row: Option<&RowKey>, is_parent_removed: bool) -> Refusal {
        self.violation_by(
            row.filter(|_| !self.child.has_named_rows()).map(|key| key.text(&self.child)),
            is_parent_removed,
        )
    }

    /// As `violation`, with the name of the child.
    pub fn violation_by(&self, row: Option<String>, is_parent_removed: bool) -> Refusal {
        let (table, columns, parent) = (self.child.name.clone(), self.child_names(), self.key.table.as_str().into());
        let names = self.referenced_names();
        let references = names.iter().map(String::as_str).chain(names.is_empty().then_some("primary key")).collect();
        let (constraint, row) = (self.key.name.as_str().into(), row.into());
        match is_parent_removed {
            true => Reason::StillReferenced { table, columns, parent, references, constraint, row },
            false => Reason::NoParent { table, columns, parent, references, constraint, row },
        }
        .into()
    }

    /// The refusal for a parent whose columns are missing or not unique.
    pub fn mismatch(&self) -> Refusal {
        Reason::NoParentKey {
            table: self.child.name.clone(),
            columns: self.child_names(),
            parent: self.key.table.clone(),
        }
        .into()
    }
}

/// Whether all children of a value in an exact column have that value, after their own conversion.
fn is_found_by_affinity(child: ColumnType, parent: ColumnType) -> bool {
    match ExactType::like(parent) {
        _ if child == parent => true,
        _ if !(child.is_dynamic() || matches!(child, ColumnType::Int | ColumnType::Text)) => false,
        ExactType::Blob | ExactType::Untyped => true,
        ExactType::Text => child == ColumnType::Text || child.has_numeric_affinity(),
        ExactType::Real => false,
        ExactType::Integer | ExactType::Numeric | ExactType::Boolean => child.has_numeric_affinity(),
    }
}

fn lookup_key(table: &Table, lookup: &Lookup, columns: &[KeyColumn], values: &[Value]) -> Option<Vec<u8>> {
    match (lookup, values) {
        (Lookup::RowId, [Value::Int(id)]) => Some(RowKey::int(*id).0),
        (Lookup::RowId, [Value::Text(id)]) => Some(RowKey::of_text(table, id).0),
        (Lookup::RowId, _) => None,
        (Lookup::Index(_, order), _) => {
            let mut bytes = Vec::with_capacity(32);
            for &(at, nocase) in order {
                encode_value(columns.get(at)?.kind, nocase, values.get(at)?, &mut bytes);
            }
            Some(bytes)
        }
    }
}
