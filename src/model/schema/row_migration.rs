//! Brings a row of an earlier schema into a later schema of the same table.
//!
//! Columns are followed by identity, through renames and changes of type; a name alone may have gone to another column.

use std::collections::BTreeSet;

use crate::{Column, ColumnType, Table, Unfit, Value};

/// Where the values of a column come from.
#[derive(Clone, Debug, PartialEq)]
enum Origin {
    /// The column at this position of the earlier schema.
    Column(usize),
    /// The column was added, and earlier rows have this value.
    Added(Value),
    /// It is one of several columns that were dropped or retyped at once while the table was empty.
    Ambiguous,
}

/// The origin of a column, and the changes of type since then, oldest first.
#[derive(Clone, Debug, PartialEq)]
struct Lineage {
    origin: Origin,
    conversions: Vec<(ColumnType, ColumnType)>,
}

/// The lineage of each column of the later schema.
#[derive(Clone, Debug, PartialEq)]
pub struct RowMigration(Vec<Lineage>);

/// Why an earlier row has no value in a column of the later schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MigrationError {
    /// Its value does not fit a later type.
    Unfit(Unfit),
    /// It is not known which earlier column became the one with this name.
    Ambiguous(String),
}

impl RowMigration {
    /// The migration through these versions of a schema, oldest first.
    pub fn through<'t>(first: &'t Table, later: impl IntoIterator<Item = &'t Table>) -> RowMigration {
        let same = |place| Lineage { origin: Origin::Column(place), conversions: Vec::new() };
        let (mut all, mut previous): (Vec<Lineage>, _) = ((0..first.columns.len()).map(same).collect(), first);
        for next in later {
            (all, previous) = (RowMigration(all).then(RowMigration(step(previous, next))).0, next);
        }
        RowMigration(all)
    }

    /// The migration into a table that has taken the place of another, by the names of their columns. `added` gives the
    /// value of a new column by its position.
    pub fn by_name(old: &Table, new: &Table, added: impl Fn(usize) -> Value) -> RowMigration {
        let lineage = |(place, column): (usize, &Column)| {
            let alike = || old.columns.iter().position(|own| own.name.eq_ignore_ascii_case(&column.name));
            let source = old.column(&column.name).ok().or_else(alike);
            let conversion =
                source.map(|source| (old.columns[source].kind, column.kind)).filter(|(from, to)| from != to);
            Lineage {
                origin: source.map_or_else(|| Origin::Added(added(place)), Origin::Column),
                conversions: Vec::from_iter(conversion),
            }
        };
        RowMigration(new.columns.iter().enumerate().map(lineage).collect())
    }

    /// This migration, followed by another.
    #[must_use]
    pub fn then(&self, next: RowMigration) -> RowMigration {
        let chain = |step: Lineage| match step.origin {
            Origin::Column(place) => {
                let Lineage { origin, conversions } = self.0[place].clone();
                Lineage { origin, conversions: [conversions, step.conversions].concat() }
            }
            Origin::Added(_) | Origin::Ambiguous => step,
        };
        RowMigration(next.0.into_iter().map(chain).collect())
    }

    /// The earlier position of the column at `place`; `None` if it is new.
    pub fn source(&self, place: usize) -> Option<usize> {
        match self.0[place].origin {
            Origin::Column(source) => Some(source),
            Origin::Added(_) | Origin::Ambiguous => None,
        }
    }

    /// Whether the column at `place` has changed its type.
    pub fn converts(&self, place: usize) -> bool {
        !self.0[place].conversions.is_empty()
    }

    /// The value that a row with these earlier values has in the column at `place` of `table`, the later schema. It is
    /// converted as a read converts it.
    ///
    /// # Errors
    /// Why there is none.
    pub fn value(&self, table: &Table, place: usize, values: &[Value]) -> Result<Value, MigrationError> {
        let (Lineage { origin, conversions }, column) = (&self.0[place], || table.columns[place].name.clone());
        let value = match origin {
            Origin::Column(source) => values[*source].clone(),
            Origin::Added(value) => value.clone(),
            Origin::Ambiguous => return Err(MigrationError::Ambiguous(column())),
        };
        conversions.iter().try_fold(value, |value, &(from, kind)| {
            value.converted(from, kind).map_err(|value| MigrationError::Unfit(Unfit { column: column(), kind, value }))
        })
    }

    /// As `value`, for all columns.
    ///
    /// # Errors
    /// That of the first column without a value.
    pub fn values(&self, table: &Table, values: &[Value]) -> Result<Vec<Value>, MigrationError> {
        (0..self.0.len()).map(|place| self.value(table, place, values)).collect()
    }
}

/// The lineages from one version of a schema to the next.
fn step(before: &Table, after: &Table) -> Vec<Lineage> {
    let lineage = |column: &Column| {
        let (mut id, mut conversions) = (column.id, Vec::new());
        loop {
            if let Some(place) = before.place_of(id) {
                conversions.reverse();
                return Lineage { origin: Origin::Column(place), conversions };
            }
            let Some((earlier, types)) = after.converted_from(id) else { break };
            id = earlier;
            conversions.push(types);
        }
        // Within one transaction columns are added, but never retyped.
        let is_added = column.since > before.revision || before.revision == after.revision;
        let origin =
            if is_added { Origin::Added(column.default.clone().unwrap_or(Value::Null)) } else { Origin::Ambiguous };
        Lineage { origin, conversions: Vec::new() }
    };
    let mut lineages: Vec<Lineage> = after.columns.iter().map(lineage).collect();
    match_retyped(before, after, &mut lineages);
    lineages
}

/// Finds the origins of columns that were retyped while the table was empty, of which the schema keeps no record.
fn match_retyped(before: &Table, after: &Table, lineages: &mut [Lineage]) {
    let retyped: Vec<usize> =
        (0..lineages.len()).filter(|place| lineages[*place].origin == Origin::Ambiguous).collect();
    if retyped.is_empty() {
        return;
    }
    let source = |lineage: &Lineage| if let Origin::Column(place) = lineage.origin { Some(place) } else { None };
    let kept: BTreeSet<usize> = lineages.iter().filter_map(source).collect();
    let gone: Vec<usize> = (0..before.columns.len()).filter(|place| !kept.contains(place)).collect();
    for (nth, &place) in retyped.iter().enumerate() {
        let column = &after.columns[place];
        // Columns keep their order, so without a drop the two lists correspond.
        let same_name = || gone.iter().find(|old| before.columns[**old].name == column.name);
        if let Some(&old) = if gone.len() == retyped.len() { gone.get(nth) } else { same_name() } {
            let conversions = vec![(before.columns[old].kind, column.kind)];
            lineages[place] = Lineage { origin: Origin::Column(old), conversions };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Alteration, ColumnSpec};

    fn migrate(rows: u64, commands: &[&[Alteration]], values: [Value; 2]) -> Result<Vec<Value>, MigrationError> {
        let specs = ["a:text", "b:int"].map(|spec| ColumnSpec::parse(spec).unwrap());
        let mut versions = vec![Table::declare(1, "t", &specs, 1).unwrap()];
        for (revision, changes) in (2..).zip(commands) {
            versions.push(versions.last().unwrap().alter(changes, rows, revision).unwrap());
        }
        RowMigration::through(&versions[0], &versions[1..]).values(versions.last().unwrap(), &values)
    }

    #[test]
    fn columns_are_followed_through_every_change_with_and_without_rows() {
        let retype = |column: &str, kind| Alteration::Retype { column: column.into(), kind };
        let rename = |from: &str, to: &str| Alteration::Rename { from: from.into(), to: to.into() };
        let add = |spec| Alteration::Add(ColumnSpec::parse(spec).unwrap());
        let (drop_a, text) = (Alteration::Drop { column: "a".into() }, |text: &str| Value::Text(text.into()));
        let row = || [text("007"), Value::Int(70)];
        for rows in [0, 1] {
            let twice: [&[_]; 2] = [&[retype("a", ColumnType::Int)], &[retype("a", ColumnType::Text)]];
            assert_eq!(migrate(rows, &twice, row()), Ok(vec![text("7"), Value::Int(70)]));
            let swapped = [rename("a", "c"), rename("b", "a"), retype("a", ColumnType::Float)];
            assert_eq!(migrate(rows, &[&swapped], row()), Ok(vec![text("007"), Value::Float(70.0)]));
            let again: [&[_]; 2] = [&[drop_a.clone(), add("a:int:default=5")], &[retype("a", ColumnType::Text)]];
            assert_eq!(migrate(rows, &again, row()), Ok(vec![Value::Int(70), text("5")]));
            let unfit = migrate(rows, &twice, [text("x"), Value::Null]);
            assert!(matches!(unfit, Err(MigrationError::Unfit(Unfit { kind: ColumnType::Int, .. }))), "{unfit:?}");
        }
        let at_once = [drop_a, rename("b", "c"), retype("c", ColumnType::Text)];
        assert_eq!(migrate(1, &[&at_once], row()), Ok(vec![text("70")]));
        assert_eq!(migrate(0, &[&at_once], row()), Err(MigrationError::Ambiguous("c".into())));
    }
}
