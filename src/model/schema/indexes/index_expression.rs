//! Indexes with expressions, `COLLATE` or `WHERE`. Such an `Index` has no columns, so searches do not use it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::index::{BLOB, encode_value, indexed_value};
use crate::{ColumnType, Expression, Index, IndexSpec, Naming, Reason, Refusal, RowKey, Table, TableOption, Value};

/// What an index has in place of columns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexExpression {
    /// Its terms, in order.
    pub terms: Vec<IndexTerm>,
    /// It has only the rows for which this is true.
    pub filter: Option<Expression>,
}

/// A term of an index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexTerm {
    /// Its value.
    pub expression: Expression,
    /// Whether it ignores the case of ASCII letters.
    pub nocase: bool,
}

impl IndexTerm {
    /// Its value in a row. Only a row that a partial index leaves out can fail to have one.
    pub fn value(&self, table: &Table, key: &RowKey, values: &[Value]) -> Option<Value> {
        match self.expression.as_column().and_then(|id| table.place_of(id)) {
            Some(place) => Some(indexed_value(table, place, key, values).1.into_owned()),
            None => self.expression.value(table, key, values).ok(),
        }
    }
}

impl IndexExpression {
    pub(crate) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.terms.iter().map(|term| &term.expression).chain(&self.filter)
    }

    /// Whether it has a `COLLATE` within an expression, or one column with two collations.
    pub(crate) fn needs_eighth_edition(&self) -> bool {
        let mut columns = BTreeSet::new();
        self.expressions().any(Expression::has_collate)
            || self.terms.iter().filter_map(|term| term.expression.as_column()).any(|id| !columns.insert(id))
    }

    /// Appends the terms of a row, and returns whether one is null; `None` for a row that is not in the index.
    pub(super) fn encode(
        &self,
        table: &Table,
        index: &str,
        key: &RowKey,
        values: &[Value],
        out: &mut Vec<u8>,
    ) -> Result<Option<bool>, Refusal> {
        let too_large = |error| table.expression_failed(index, error);
        if let Some(filter) = &self.filter
            && filter.truth(table, key, values).map_err(too_large)? != Some(true)
        {
            return Ok(None);
        }
        let mut has_null = false;
        for IndexTerm { expression, nocase } in &self.terms {
            let (kind, value) = match expression.as_column().and_then(|id| table.place_of(id)) {
                Some(place) => indexed_value(table, place, key, values),
                None => {
                    let value = expression.value(table, key, values).map_err(too_large)?;
                    out.extend(matches!(value, Value::Bytes(_)).then_some(BLOB));
                    (
                        if matches!(value, Value::Text(_)) { ColumnType::Text } else { ColumnType::Any },
                        std::borrow::Cow::Owned(value),
                    )
                }
            };
            has_null |= *value == Value::Null;
            encode_value(kind, *nocase, &value, out);
        }
        Ok(Some(has_null))
    }
}

impl Table {
    /// What an index has in place of columns, if anything.
    pub fn index_expression(&self, index: &Index) -> Option<&IndexExpression> {
        self.options.iter().filter(|_| index.columns.is_empty()).find_map(|option| match option {
            TableOption::IndexExpression(id, definition) if *id == index.id => Some(definition),
            _ => None,
        })
    }

    /// The names of an index's columns, or its expressions as SQL.
    pub fn index_terms(&self, index: &Index) -> Vec<String> {
        if let Some(definition) = self.vector_index(index) {
            return vec![definition.to_sql(self)];
        }
        let Some(definition) = self.index_expression(index) else {
            return self.index_columns(index).into_iter().map(String::from).collect();
        };
        definition.terms.iter().map(|term| self.term_text(term)).collect()
    }

    /// The name of a term's column, or else its SQL.
    pub fn term_text(&self, term: &IndexTerm) -> String {
        match term.expression.as_column() {
            Some(id) if self.is_plain_term(term) => self.column_name(id).into(),
            _ => self.term_sql(term),
        }
    }

    /// A term of an index as SQL.
    pub fn term_sql(&self, term: &IndexTerm) -> String {
        let sql = term.expression.to_sql(self);
        match term.expression.as_column() {
            Some(_) if self.is_plain_term(term) => sql,
            Some(_) => format!("{sql} COLLATE {}", if term.nocase { "NOCASE" } else { "BINARY" }),
            None if term.nocase => format!("({sql}) COLLATE NOCASE"),
            None => sql,
        }
    }

    /// Whether a term is a column with its own collation.
    fn is_plain_term(&self, term: &IndexTerm) -> bool {
        term.expression
            .as_column()
            .and_then(|id| self.place_of(id))
            .is_some_and(|place| self.is_nocase(place) == term.nocase)
    }

    /// Adds an index, which is an ordinary one if it has nothing but columns.
    pub(crate) fn add_expression_index(
        &mut self,
        name: &str,
        unique: bool,
        definition: &IndexExpression,
        empty: bool,
    ) -> Result<(), Refusal> {
        let mut spec = IndexSpec { name: Some(name.into()), columns: Vec::new(), unique };
        for id in definition.terms.iter().filter_map(|term| term.expression.as_column()) {
            spec.columns.push(self.column_name(id).into());
        }
        if definition.filter.is_none() && definition.terms.iter().all(|term| self.is_plain_term(term)) {
            return self.add_named_index(&spec, empty, Naming::Wide).map(drop);
        }
        self.check_index_room(Some(name), definition.terms.len())?;
        // A column may repeat with another collation. Older editions refused that in the draft, so no log has it.
        let mut seen = BTreeSet::new();
        spec.columns.retain(|name| seen.insert(name.clone()));
        self.indexed_columns(&spec, Naming::Wide)?;
        let id = self.push_index(name.into(), Vec::new(), unique, empty, Naming::Wide)?.id;
        self.options.push(TableOption::IndexExpression(id, definition.clone()));
        if self.options_are_sound() { Ok(()) } else { Err(Reason::BadExpression { table: self.name.clone() }.into()) }
    }

    /// Removes the index at `place`, and what the options say of it.
    pub fn remove_index(&mut self, place: usize) {
        let Index { id, name, .. } = self.indexes.remove(place);
        self.edit_source(|source| {
            source.indexes.remove(&name);
            if source.constraints.extract_if(.., |constraint| *constraint == name).count() > 0 {
                source.sql = None;
            }
        });
        self.options.retain(|option| match option {
            TableOption::IndexExpression(own, _) | TableOption::VectorIndex(own, _) => *own != id,
            TableOption::PrimaryKey(own) | TableOption::OnConflict(Some(own), _) => *own != name,
            _ => true,
        });
    }
}
