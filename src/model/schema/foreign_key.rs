//! Foreign keys as they are stored and declared, and the indexes that find their children.

use serde::{Deserialize, Serialize};

use super::constraint_names::ConstraintNames;
use crate::{Expression, Index, IndexExpression, IndexState, IndexTerm, Node, Refusal, Table, TableOption};

/// What release 0.7 added to the name of a key that it suspended, which tells it from one that a user has turned off.
const SUSPENDED_SUFFIX: &str = "_awaits_parent";

/// What happens to the children of a row that is deleted, or whose key changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// The write is refused if they have no parent at its end.
    #[default]
    NoAction,
    /// The write is refused at once.
    Restrict,
    /// They are deleted, or get the new key.
    Cascade,
    /// Their key becomes null.
    SetNull,
    /// Their key gets its default.
    SetDefault,
}

impl Action {
    /// All of them with their names.
    pub const NAMES: [(&'static str, Action); 5] = [
        ("no-action", Action::NoAction),
        ("restrict", Action::Restrict),
        ("cascade", Action::Cascade),
        ("set-null", Action::SetNull),
        ("set-default", Action::SetDefault),
    ];

    /// The action of that name.
    pub fn parse(name: &str) -> Option<Action> {
        Action::NAMES.iter().find(|(known, _)| *known == name).map(|(_, action)| *action)
    }

    /// Its name.
    pub fn as_str(self) -> &'static str {
        Action::NAMES.iter().find(|(_, action)| *action == self).map_or("", |(name, _)| name)
    }
}

/// A foreign key. A table has its columns by id; a write has them by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForeignKey<Column = u32> {
    /// Its name; empty in a write for the default one.
    pub name: String,
    /// The columns of the child.
    pub columns: Vec<Column>,
    /// The parent's name. That table may be missing, or be replaced by another one.
    pub table: String,
    /// The names of the parent's columns; none for its primary key.
    pub references: Vec<String>,
    /// What the deletion of a parent does.
    pub on_delete: Action,
    /// What a change of its key does.
    pub on_update: Action,
    /// Whether SQL checks it at the end of the transaction, instead of each statement.
    pub is_deferred: bool,
    /// Whether it restricts anything.
    pub is_enforced: bool,
    /// Whether its index ignores case, as a column of the parent did when it was enforced.
    pub ignores_case: bool,
}

impl<Column: Clone> ForeignKey<Column> {
    /// The same key with its columns in another form.
    pub fn with_columns<Other>(&self, columns: Vec<Other>) -> ForeignKey<Other> {
        let ForeignKey {
            name, table, references, on_delete, on_update, is_deferred, is_enforced, ignores_case, ..
        } = self.clone();
        ForeignKey { name, columns, table, references, on_delete, on_update, is_deferred, is_enforced, ignores_case }
    }
}

impl ForeignKey {
    /// Whether release 0.7 has turned it off because of orphans. Edition 8 enforces it again.
    pub fn is_suspended(&self) -> bool {
        !self.is_enforced && self.name.ends_with(SUSPENDED_SUFFIX)
    }

    /// The name of the index that ddb adds if no other one serves the key.
    pub fn index_name(&self) -> String {
        format!("{}_auto", &self.name[..self.name.floor_char_boundary(120)])
    }
}

impl Table {
    /// The same schema, in which suspended keys have their names back, and are enforced or else turned off for good.
    /// Replicas apply this rule, so it never changes.
    #[must_use]
    pub fn without_suspended_keys(&self, is_enforced: bool) -> Table {
        let mut names = ConstraintNames::of(self);
        self.with_keys(|key| {
            if let Some(declared) = key.name.strip_suffix(SUSPENDED_SUFFIX).filter(|_| !key.is_enforced) {
                // Another constraint may have taken the name meanwhile.
                key.name = names.claim_numbered(declared);
                key.is_enforced = is_enforced;
            }
        })
    }

    /// The first columns of an index, each with whether it ignores case, if they are those of a key in any order.
    pub(super) fn key_prefix(&self, index: &Index, key: &ForeignKey) -> Option<Vec<(u32, bool)>> {
        if index.columns.first().is_some_and(|first| key.columns.len() == 1 && key.columns[0] != *first) {
            return None;
        }
        let nocase = |id: u32| self.place_of(id).is_some_and(|place| self.is_nocase(place));
        let prefix: Vec<(u32, bool)> = match self.index_expression(index) {
            Some(IndexExpression { filter: Some(_), .. }) => return None,
            Some(IndexExpression { terms, .. }) => terms
                .iter()
                .take(key.columns.len())
                .map_while(|term| Some((term.expression.as_column()?, term.nocase)))
                .collect(),
            None => index.columns.iter().take(key.columns.len()).map(|id| (*id, nocase(*id))).collect(),
        };
        key.columns.iter().all(|id| prefix.iter().any(|(own, _)| own == id)).then_some(prefix)
    }

    /// Whether ddb has added this index for a foreign key.
    pub fn is_key_index(&self, index: &Index) -> bool {
        let Some(stem) = index.name.strip_suffix("_auto").filter(|_| !index.unique) else { return false };
        self.foreign_keys()
            .any(|key| key.name[..key.name.floor_char_boundary(120)] == *stem && self.key_prefix(index, key).is_some())
    }

    /// Adds an index for each enforced key that has none, and drops those that are no longer needed.
    ///
    /// # Errors
    /// `bad_request` if the table has too many indexes, or a column cannot be indexed.
    pub fn update_key_indexes(&mut self, empty: bool) -> Result<(), Refusal> {
        for key in self.foreign_keys().cloned().collect::<Vec<_>>() {
            let index_name = key.index_name();
            let is_own = |index: &Index| index.name == index_name && self.is_key_index(index);
            let serves = |index: &Index| {
                self.key_prefix(index, &key)
                    .is_some_and(|prefix| !key.ignores_case || prefix.iter().all(|(_, nocase)| *nocase))
            };
            let is_row_id =
                matches!(key.columns[..], [id] if self.is_id_column(self.column_name(id))) && !key.ignores_case;
            let is_served =
                self.indexes.iter().any(|index| !is_own(index) && index.state == IndexState::Ready && serves(index));
            match (self.indexes.iter().position(is_own), key.is_enforced && !is_row_id && !is_served) {
                (Some(place), false) => self.remove_index(place),
                (None, true) if self.index(&key.index_name()).is_err() => {
                    let term = |id: &u32| IndexTerm {
                        expression: Expression(vec![Node::Column(*id)]),
                        nocase: key.ignores_case || self.place_of(*id).is_some_and(|place| self.is_nocase(place)),
                    };
                    let definition = IndexExpression { terms: key.columns.iter().map(term).collect(), filter: None };
                    self.add_expression_index(&key.index_name(), false, &definition, empty)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Removes the foreign key with this name, and its index.
    pub(super) fn remove_foreign_key(&mut self, name: &str) {
        let key = self.foreign_keys().find(|key| key.name == name).map(ForeignKey::index_name);
        if let Some(place) =
            self.indexes.iter().position(|index| Some(&index.name) == key.as_ref() && self.is_key_index(index))
        {
            self.remove_index(place);
        }
        self.options.retain(|option| !matches!(option, TableOption::ForeignKey(key) if key.name == name));
    }
}
