//! Adds and removes constraints, and the other parts of a schema that edition 3 has.

use serde::{Deserialize, Serialize};

use super::constraint_names::ConstraintNames;
use crate::{
    AlterContext, Cell, CheckConstraint, ColumnDefault, ColumnSpec, ColumnType, ForeignKey, IndexExpression, IndexSpec,
    Naming, NowForm, Reason, Refusal, Table, TableOption, Unchecked, Value,
};

/// The most options of a table: several for each column.
const MAX_OPTIONS: usize = 4_000;

/// A change of a table's constraints. Columns are named, except in expressions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Constraint {
    /// Makes the unique index with this name the primary key.
    PrimaryKey(String),
    /// Numbers a column, in a table without rows.
    Auto(String),
    /// Makes a new column ignore case.
    NoCase(String),
    /// Adds a column whose default is the time of the write. Existing rows get the default in the declaration, or else the
    /// time of this write.
    AddStamped(ColumnSpec, NowForm),
    /// Sets what new rows get in a column.
    SetDefault(String, ColumnDefault),
    /// Sets whether a column refuses null.
    SetNotNull(String, bool),
    /// Adds a check.
    AddCheck(CheckConstraint),
    /// Adds a foreign key.
    AddForeignKey(ForeignKey<String>),
    /// Adds an index, which is built afterwards and can fail.
    AddIndex(IndexSpec),
    /// Adds an index that is a constraint: if existing rows do not fit, nothing is left of it.
    FillIndex {
        /// Its name.
        name: String,
        /// Whether its values must be unique.
        unique: bool,
        /// Its terms.
        definition: IndexExpression,
    },
    /// Removes the check, foreign key or unique index with this name.
    Drop(String),
    /// Enforces all foreign keys.
    Enforce,
    /// Gives a new table its flags; an existing one ignores it. Since edition 4.
    SetFlags(super::flags::TableFlags),
    /// Makes a new column generated. Since edition 4, as are the following.
    Generate(super::generated::GeneratedColumn),
    /// Lets a table without a column `id` get an ordinary one.
    AllowOrdinaryId,
    /// Makes a new table temporary. Only drafts get it.
    Temporary,
    /// Sets the `ON CONFLICT` of the unique index with this name, or else of the row id.
    OnConflict(Option<String>, super::options::Resolution),
    /// Makes generated ids follow the highest that exists. Since edition 5.
    ResetIds,
    /// Makes a new table exact. Since edition 5, as are the following.
    SetExact(Box<super::ExactOptions>),
    /// Allows a table the long names and wide indexes that exact ones may have.
    RaiseLimits,
    /// Makes a new exact table an FTS5 table, or replaces the declaration of one.
    SetFullText(std::sync::Arc<super::FullText>),
    /// Stops enforcing all foreign keys. Since edition 6.
    NoEnforce,
    /// Gives an exact table the option `SqlNames`. Since edition 6.
    AllowSqlNames,
    /// Adds a vector index. If existing rows do not fit, nothing is left of it. Since edition 7.
    AddVectorIndex {
        /// Its name.
        name: String,
        /// Its column, length and metric.
        definition: super::VectorIndex,
    },
    /// Gives a new table numeric ids; an existing one ignores it. Since edition 8.
    NumericIds,
}

impl Constraint {
    /// Whether only edition 8 and later ones know it.
    pub(crate) fn needs_eighth_edition(&self) -> bool {
        match self {
            Constraint::AddCheck(check) => check.expression.has_collate(),
            Constraint::Generate(generated) => generated.expression.has_collate(),
            Constraint::FillIndex { definition, .. } => definition.needs_eighth_edition(),
            _ => false,
        }
    }
}

impl Table {
    /// Makes one of the changes that began with the schema `before`.
    pub(super) fn constrain(
        &mut self,
        constraint: &Constraint,
        before: &Table,
        context: AlterContext,
        names: &mut Option<ConstraintNames>,
    ) -> Result<(), Refusal> {
        let empty = context.rows == 0;
        let mut unchecked = Vec::new();
        match constraint {
            Constraint::PrimaryKey(index) => self.set_primary_key(index, empty)?,
            Constraint::SetExact(exact) if empty && self.options.len() == 1 => {
                self.options.push(TableOption::Exact(exact.clone()))
            }
            Constraint::SetFullText(declaration) => self.set_full_text(declaration),
            Constraint::RaiseLimits => self.options.push(TableOption::RaisedLimits),
            Constraint::AllowSqlNames => self.options.push(TableOption::SqlNames),
            Constraint::Auto(column) => self.set_auto(column, empty)?,
            Constraint::NoCase(column) => self.set_nocase(column, context)?,
            Constraint::AddStamped(spec, form) => {
                let default = spec.default.clone().or_else(|| form.value(spec.kind, context.now_ms));
                self.add_column(&ColumnSpec { default, ..spec.clone() }, context)?;
                self.set_default(&spec.name, &ColumnDefault::Now(*form))?;
            }
            Constraint::SetDefault(column, default) => self.set_default(column, default)?,
            Constraint::SetNotNull(column, not_null) => {
                let (place, is_id) = (self.column(column)?, self.is_id_column(column));
                let column = &mut self.columns[place];
                if !is_id && !std::mem::replace(&mut column.not_null, *not_null) && *not_null {
                    unchecked.push(Unchecked::NotNull(column.id));
                }
            }
            Constraint::AddCheck(check) => unchecked.push(Unchecked::Constraint(self.add_check(check, names)?)),
            Constraint::AddForeignKey(key) => {
                let name = self.add_foreign_key(key, names)?;
                let is_new_and_null = |name: &String| {
                    self.columns.iter().any(|own| {
                        own.name == *name
                            && own.id >= before.next_column
                            && own.since == context.revision
                            && own.default.is_none()
                    })
                };
                let is_trivial = key.columns.iter().any(is_new_and_null);
                unchecked.extend((key.is_enforced && !is_trivial).then_some(Unchecked::Constraint(name)));
            }
            Constraint::AddIndex(spec) => _ = self.add_named_index(spec, empty, Naming::Wide)?,
            Constraint::FillIndex { name, unique, definition } => {
                self.add_expression_index(name, *unique, definition, empty)?;
                unchecked.extend(unique.then(|| Unchecked::Constraint(name.clone())));
            }
            Constraint::AddVectorIndex { name, definition } => {
                unchecked.push(self.add_vector_index(name, *definition)?)
            }
            Constraint::SetFlags(_) | Constraint::SetExact(_) | Constraint::NumericIds => {}
            Constraint::Generate(generated) => self.set_generated(generated)?,
            Constraint::AllowOrdinaryId => self.allow_ordinary_id(),
            Constraint::OnConflict(index, resolution) => {
                self.options.push(TableOption::OnConflict(index.clone(), *resolution))
            }
            Constraint::Temporary => self.options.push(TableOption::Temporary),
            // The store has the counters.
            Constraint::ResetIds => {}
            Constraint::Drop(name) => self.drop_constraint(name)?,
            Constraint::NoEnforce => *self = self.with_keys(|key| key.is_enforced = false),
            Constraint::Enforce => {
                let unenforced = self.foreign_keys().filter(|key| !key.is_enforced);
                unchecked.extend(unenforced.map(|key| Unchecked::Enforcement(key.name.clone())));
                *self = self.with_keys(|key| key.is_enforced = true);
            }
        }
        self.options.extend(unchecked.into_iter().filter(|_| !empty).map(TableOption::Unchecked));
        if self.options.len() > MAX_OPTIONS {
            return Err(Reason::TooManyConstraints { table: self.name.clone(), most: MAX_OPTIONS as u64 }.into());
        }
        Ok(())
    }

    pub(super) fn unfit_for(&self, column: &str, what: &str) -> Refusal {
        Reason::ColumnUnfit { table: self.name.clone(), column: column.into(), what: what.into() }.into()
    }

    fn set_primary_key(&mut self, name: &str, empty: bool) -> Result<(), Refusal> {
        let index = &self.indexes[self.index(name)?];
        let terms = self.index_expression(index).into_iter().flat_map(|definition| &definition.terms);
        let key = terms.filter_map(|term| term.expression.as_column()).chain(index.columns.iter().copied()).collect();
        if !empty || !self.prints_row_id() {
            self.refuse_if_exact("get another primary key")?;
        }
        if let Some(exact) = self.exact_mut() {
            exact.key = key;
        }
        self.options.retain(|option| !matches!(option, TableOption::PrimaryKey(_)));
        self.options.push(TableOption::PrimaryKey(name.into()));
        Ok(())
    }

    fn set_auto(&mut self, name: &str, empty: bool) -> Result<(), Refusal> {
        let place = self.column(name)?;
        match self.columns[place].kind {
            // It is numbered anyway.
            ColumnType::Int if self.is_id_column(name) => return Ok(()),
            ColumnType::Int if empty && self.auto_column().is_none() && self.default_of(place).is_none() => {}
            _ => {
                return Err(self.unfit_for(
                    name,
                    "be numbered: only one int column without a default can, in a table without rows",
                ));
            }
        }
        self.columns[place].not_null = true;
        self.options.push(TableOption::Auto(self.columns[place].id));
        Ok(())
    }

    fn set_nocase(&mut self, name: &str, context: AlterContext) -> Result<(), Refusal> {
        let column = &self.columns[self.column(name)?];
        if self.is_id_column(name)
            || column.since != context.revision
            || !matches!(column.kind, ColumnType::Text | ColumnType::Any | ColumnType::Variant | ColumnType::Exact(_))
        {
            return Err(self.unfit_for(name, "ignore case: only a new text column can, and not the row id"));
        }
        self.options.push(TableOption::NoCase(column.id));
        Ok(())
    }

    fn set_default(&mut self, name: &str, default: &ColumnDefault) -> Result<(), Refusal> {
        let place = self.column(name)?;
        let (id, kind) = (self.columns[place].id, self.columns[place].kind);
        let default = match default {
            ColumnDefault::Constant(Value::Null) => default.clone(),
            _ if self.is_id_column(name) && !matches!(default, ColumnDefault::Computed(_)) => {
                return Err(Reason::IdDefault {}.into());
            }
            _ if self.generated(place).is_some() => {
                return Err(self.unfit_for(name, "have a default, as it is generated"));
            }
            _ if self.auto_column() == Some(place) => {
                return Err(self.unfit_for(name, "have a default, as it is numbered"));
            }
            ColumnDefault::Constant(value) => {
                let fitted = Cell::Exact(value.clone()).fit(kind);
                ColumnDefault::Constant(fitted.map_err(|value| Reason::DefaultUnfit {
                    column: name.into(),
                    kind,
                    value,
                })?)
            }
            ColumnDefault::Computed(_) => default.clone(),
            // The last second of the year 9999.
            ColumnDefault::Now(form) if form.value(kind, 253_402_300_799_000).is_some() => default.clone(),
            ColumnDefault::Now(_) => return Err(self.unfit_for(name, "hold the time of a write in this form")),
        };
        self.options.retain(|option| !matches!(option, TableOption::Default(own, _) if *own == id));
        if default != ColumnDefault::Constant(self.columns[place].default.clone().unwrap_or(Value::Null)) {
            self.options.push(TableOption::Default(id, default));
        }
        Ok(())
    }

    /// The name of a new constraint: the given one, or one like PostgreSQL's.
    fn constraint_name(
        &self,
        given: &str,
        columns: &[u32],
        suffix: &str,
        names: &mut Option<ConstraintNames>,
    ) -> Result<String, Refusal> {
        let names = names.get_or_insert_with(|| ConstraintNames::of(self));
        if !given.is_empty() {
            self.naming(Naming::Wide).check("constraint", given)?;
            let exists = || Reason::ConstraintExists { table: self.name.clone(), constraint: given.into() }.into();
            return if names.claim(given) { Ok(given.into()) } else { Err(exists()) };
        }
        let stem = columns.iter().fold(self.name.clone(), |stem, id| format!("{stem}_{}", self.column_name(*id)));
        let stem = format!("{}_{suffix}", &stem[..stem.floor_char_boundary(100)]);
        Ok(names.claim_numbered(&stem))
    }

    fn add_check(&mut self, check: &CheckConstraint, names: &mut Option<ConstraintNames>) -> Result<String, Refusal> {
        let mut columns: Vec<u32> = check.expression.columns().collect();
        if !check.expression.is_sound() || columns.iter().any(|id| self.place_of(*id).is_none()) {
            return Err(Reason::BadExpression { table: self.name.clone() }.into());
        }
        columns.dedup();
        let name =
            self.constraint_name(&check.name, if columns.len() == 1 { &columns } else { &[] }, "check", names)?;
        self.options
            .push(TableOption::Check(CheckConstraint { name: name.clone(), expression: check.expression.clone() }));
        Ok(name)
    }

    fn add_foreign_key(
        &mut self,
        key: &ForeignKey<String>,
        names: &mut Option<ConstraintNames>,
    ) -> Result<String, Refusal> {
        self.table_naming().check("table", &key.table)?;
        key.references.iter().try_for_each(|column| self.naming(Naming::Wide).check("column", column))?;
        let columns: Vec<u32> =
            key.columns.iter().map(|name| Ok(self.columns[self.column(name)?].id)).collect::<Result<_, Refusal>>()?;
        if !(1..=self.max_index_columns()).contains(&columns.len())
            || ![0, columns.len()].contains(&key.references.len())
        {
            let columns = key.columns.iter().map(String::as_str).collect();
            return Err(Reason::NoParentKey { table: self.name.clone(), columns, parent: key.table.clone() }.into());
        }
        let name = self.constraint_name(&key.name, &columns, "fkey", names)?;
        self.options.push(TableOption::ForeignKey(ForeignKey { name: name.clone(), ..key.with_columns(columns) }));
        Ok(name)
    }

    fn drop_constraint(&mut self, name: &str) -> Result<(), Refusal> {
        let is_named = |own: &String| own.eq_ignore_ascii_case(name);
        let key = self.foreign_keys().map(|key| key.name.clone()).find(is_named);
        if let Some(key) = key {
            self.remove_foreign_key(&key);
        } else if self.checks().any(|check| is_named(&check.name)) {
            self.options.retain(|option| !matches!(option, TableOption::Check(check) if is_named(&check.name)));
        } else if let Some(place) = self.indexes.iter().position(|index| index.unique && is_named(&index.name)) {
            self.check_droppable(place)?;
            self.remove_index(place);
        } else {
            return Err(
                Reason::ConstraintNotFound { table: self.name.clone(), constraint: crate::excerpt(name, 128) }.into()
            );
        }
        Ok(())
    }

    /// The constraints and indexes whose keys or expressions have a column: their names, and whether they have no other.
    fn users_of(&self, id: u32) -> Vec<(&str, &TableOption, bool)> {
        let columns = |option: &TableOption| -> Vec<u32> {
            match option {
                TableOption::Check(check) => check.expression.columns().collect(),
                TableOption::ForeignKey(key) => key.columns.clone(),
                TableOption::Generated(generated) => generated.expression.columns().chain([generated.column]).collect(),
                TableOption::IndexExpression(_, definition) => {
                    definition.expressions().flat_map(|own| own.columns()).collect()
                }
                TableOption::VectorIndex(_, definition) => vec![definition.column],
                _ => Vec::new(),
            }
        };
        let users = self.options.iter().filter(|option| columns(option).contains(&id));
        users
            .map(|option| {
                let name = match option {
                    TableOption::Check(CheckConstraint { name, .. })
                    | TableOption::ForeignKey(ForeignKey { name, .. }) => Some(name),
                    TableOption::Generated(generated) => {
                        self.place_of(generated.column).map(|place| &self.columns[place].name)
                    }
                    TableOption::IndexExpression(id, _) | TableOption::VectorIndex(id, _) => {
                        self.indexes.iter().find(|index| index.id == *id).map(|index| &index.name)
                    }
                    _ => None,
                };
                (name.map_or("", String::as_str), option, columns(option).iter().all(|own| *own == id))
            })
            .collect()
    }

    fn in_use(&self, id: u32, constraint: &str) -> Refusal {
        Reason::ColumnInUse {
            table: self.name.clone(),
            column: self.column_name(id).into(),
            constraint: constraint.into(),
        }
        .into()
    }

    /// Refuses a change of the type of a column on which an option depends.
    pub(super) fn check_retypable(&self, id: u32) -> Result<(), Refusal> {
        let restricts = |option: &TableOption| !matches!(option, TableOption::ForeignKey(key) if !key.is_enforced);
        if let Some((name, ..)) = self.users_of(id).into_iter().find(|(_, option, _)| restricts(option)) {
            return Err(self.in_use(id, name));
        }
        let is_own = |option: &TableOption| matches!(option, TableOption::Auto(own) | TableOption::NoCase(own) | TableOption::Default(own, _) if *own == id);
        match self.options.iter().any(is_own) {
            true => Err(self.unfit_for(
                self.column_name(id),
                "change its type: it is numbered, ignores case, or has a default that was set later or is the time",
            )),
            false => Ok(()),
        }
    }

    /// Removes what only concerns a column that is being dropped.
    pub(super) fn drop_constraints_of(&mut self, id: u32) -> Result<(), Refusal> {
        self.options.retain(|option| !matches!(option, TableOption::Generated(generated) if generated.column == id));
        let users: Vec<_> = self
            .users_of(id)
            .into_iter()
            .map(|(name, option, is_alone)| (name.to_string(), option.clone(), is_alone))
            .collect();
        for (name, option, is_alone) in users {
            match option {
                TableOption::ForeignKey(key) if is_alone || !key.is_enforced => self.remove_foreign_key(&name),
                _ if !is_alone => return Err(self.in_use(id, &name)),
                TableOption::IndexExpression(..) | TableOption::VectorIndex(..) => {
                    self.index(&name).into_iter().for_each(|place| self.remove_index(place))
                }
                option => self.options.retain(|own| *own != option),
            }
        }
        self.options.retain(|option| !matches!(option, TableOption::Auto(own) | TableOption::NoCase(own) | TableOption::Default(own, _) if *own == id));
        Ok(())
    }

    /// This schema once its rows are checked.
    #[must_use]
    pub fn checked(&self) -> Table {
        let mut table = self.clone();
        table.options.retain(|option| !matches!(option, TableOption::Unchecked(_)));
        table
    }

    /// This schema without the parts for which its rows are not checked.
    #[must_use]
    pub fn without_unchecked(&self) -> Table {
        let mut table = self.checked();
        for part in self.unchecked() {
            let is_index = matches!(part, Unchecked::VectorIndex(_))
                || matches!(part, Unchecked::Constraint(name) if self.index(name).is_ok());
            if !is_index {
                table.edit_source(|source| source.sql = None);
            }

            // These only fail for a part that is gone already.
            let _ = match part {
                Unchecked::Constraint(name) => table.drop_constraint(name),
                Unchecked::Column(id) => table.drop_column(self.column_name(*id)),
                Unchecked::Enforcement(name) => {
                    table = table.with_keys(|key| key.is_enforced &= key.name != *name);
                    table.update_key_indexes(false)
                }
                Unchecked::VectorIndex(id) => {
                    if let Some(place) = table.indexes.iter().position(|index| index.id == *id) {
                        table.remove_index(place);
                    }
                    Ok(())
                }
                Unchecked::NotNull(id) => {
                    table
                        .columns
                        .iter_mut()
                        .filter(|column| column.id == *id)
                        .for_each(|column| column.not_null = false);
                    Ok(())
                }
            };
        }
        table
    }
}
