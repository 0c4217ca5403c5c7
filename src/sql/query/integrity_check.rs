//! `PRAGMA integrity_check` and `quick_check`. They read every row that the user may, which verifies its page and its
//! encoding, and test its constraints. The first also compares each index with the rows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Environment;
use crate::catalog::Scope;
use crate::errors::ended;
use crate::{QueryCancellation, SqlError};
use ddb_model::{Failure, Index, IndexState, KeyRange, Table, placement_key};
use ddb_store::View;

const DEFAULT_PROBLEMS: usize = 100;
const MAX_PROBLEMS: usize = 10_000;

/// The problems of each table that was checked, by its name.
pub type IntegrityProblems = BTreeMap<String, Vec<String>>;

/// What the integrity checks in some statements cover.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct IntegrityChecks {
    has_all_tables: bool,
    /// By `placement_key`.
    tables: BTreeSet<String>,
    /// Whether indexes are compared with the rows.
    pub has_indexes: bool,
}

impl IntegrityChecks {
    pub(crate) fn add(&mut self, relation: &str, argument: Option<&str>) {
        // A number limits the problems.
        let table = argument.filter(|word| word.parse::<usize>().is_err());
        self.has_all_tables |= table.is_none();
        self.tables.extend(table.map(placement_key));
        self.has_indexes |= relation.eq_ignore_ascii_case("pragma_integrity_check");
    }

    /// Whether a table is checked.
    pub fn covers(&self, table: &str) -> bool {
        self.has_all_tables || self.tables.contains(&placement_key(table))
    }
}

/// The problems, or else `ok`. The argument is the only table to check, or the most problems.
pub(crate) fn check_integrity(
    scope: &Scope,
    env: &Environment,
    argument: Option<&str>,
    has_indexes: bool,
    cancellation: &QueryCancellation,
) -> Result<Vec<String>, SqlError> {
    let (tables, most) = match argument.map(|word| word.parse::<usize>().or(Err(word))) {
        Some(Err(name)) => (vec![scope.find(name).map_or_else(|| scope.view.table(name), Ok)?], DEFAULT_PROBLEMS),
        Some(Ok(most @ 1..)) => (scope.all().to_vec(), most.min(MAX_PROBLEMS)),
        _ => (scope.all().to_vec(), DEFAULT_PROBLEMS),
    };
    let mut checker = Checker { view: &scope.view, cancellation, problems: Vec::new(), most };
    let mut skipped = 0;
    for table in tables.iter().filter(|table| table.view().is_none()) {
        if scope.is_local(table) {
            checker.check_table(table, has_indexes)?;
        } else if let Some(problems) = scope.remote_problems(table) {
            problems.iter().for_each(|problem| checker.report(problem.clone()));
        } else {
            skipped += 1;
        }
    }
    if skipped > 0 {
        env.report
            .warn(format!("tables that are hashed or in other shards were not checked: {skipped} of {}", tables.len()));
    }
    Ok(if checker.problems.is_empty() { vec!["ok".into()] } else { checker.problems })
}

/// Checks the rows that one shard has of these tables.
///
/// # Errors
/// The check was cancelled, or the store cannot be read.
pub fn check_shard_integrity(
    view: &View,
    tables: &BTreeSet<String>,
    has_indexes: bool,
    cancellation: &QueryCancellation,
) -> Result<IntegrityProblems, SqlError> {
    let mut all = IntegrityProblems::new();
    let mut room = MAX_PROBLEMS;
    for table in view.shown().filter(|table| tables.contains(&table.name)) {
        // A damaged table must not look sound because others have used up the room.
        let mut checker = Checker { view, cancellation, problems: Vec::new(), most: room.max(1) };
        checker.check_table(table, has_indexes)?;
        room = room.saturating_sub(checker.problems.len());
        all.insert(table.name.clone(), checker.problems);
    }
    Ok(all)
}

struct Checker<'a> {
    view: &'a View,
    cancellation: &'a QueryCancellation,
    problems: Vec<String>,
    most: usize,
}

impl Checker<'_> {
    fn report(&mut self, problem: String) {
        self.problems.extend((self.problems.len() < self.most).then_some(problem));
    }

    fn check_cancelled(&self) -> Result<(), SqlError> {
        self.cancellation.ended().map_or(Ok(()), |_| Err(ended(self.cancellation).into()))
    }

    fn check_table(&mut self, table: &Arc<Table>, has_indexes: bool) -> Result<(), SqlError> {
        let ready = table.indexes.iter().filter(|index| has_indexes && index.state == IndexState::Ready);
        // Each index counts the entries that it should have.
        let mut indexes: Vec<(&Index, u64)> = ready.map(|index| (index, 0)).collect();
        for row in self.view.scan(table, None) {
            self.check_cancelled()?;
            let (key, row) = row?;
            let name = || format!("row {} of {}", table.row_name(&key, &row.values), table.name);
            if !table.is_checking_rows()
                && let Err(refusal) = table
                    .check_nulls(&row.values)
                    .and_then(|()| table.check_row(&key, &row.values))
                    .and_then(|()| table.check_vectors(&key, &row.values))
            {
                self.report(format!("{}: {}", name(), Failure::from(refusal).cause()));
            }
            for (index, count) in &mut indexes {
                let Ok(Some(entry)) = index.entry(table, &key, &row.values) else { continue };
                let range = KeyRange { to: Some([&entry.key[..], &[0]].concat()), from: entry.key };
                *count += 1;
                if self.view.index_scan(table, index, &[range]).next().transpose()?.as_ref() != Some(&key) {
                    self.report(format!("{} missing from index {}", name(), index.name));
                }
            }
        }
        for (index, expected) in indexes {
            let mut entries = self.view.index_scan(table, index, &[KeyRange::default()]);
            if entries
                .try_fold(0, |count, entry| self.check_cancelled().and(entry.map(|_| count + 1).map_err(Into::into)))?
                != expected
            {
                self.report(format!("wrong # of entries in index {}", index.name));
            }
        }
        Ok(())
    }
}
