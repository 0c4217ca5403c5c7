//! What a query reads, for the log of slow requests: tables, compared columns and access paths, but no values.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use ddb_model::Table;

/// How a query reads a table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scan {
    /// The columns that are compared with values.
    pub columns: BTreeSet<String>,
    /// The access paths: `point`, `range`, `scan`, `index NAME`.
    pub access: BTreeSet<String>,
    /// The number of rows read.
    pub rows: u64,
}

/// The scans of a query, by table.
#[derive(Debug, Default)]
pub(crate) struct Scans {
    scans: Mutex<BTreeMap<String, Scan>>,
    /// The columns in conditions, after their tables.
    filtered: Mutex<BTreeSet<(String, String)>>,
}

impl Scans {
    /// Records that the query compares a column with values, whoever tests that.
    pub(crate) fn filter(&self, table: &Table, column: &str) {
        let mut filtered = self.filtered.lock();
        filtered.insert((table.name.clone(), column.into()));
    }

    /// Records that `rows` rows were read by an access path that compares these columns.
    pub(crate) fn note(&self, table: &Table, access: String, columns: impl Iterator<Item = String>, rows: u64) {
        let mut scans = self.scans.lock();
        let scan = scans.entry(table.name.clone()).or_default();
        scan.rows += rows;
        scan.access.insert(access);
        scan.columns.extend(columns);
    }

    /// A column that the largest full scan compared, for a message.
    pub(crate) fn missing_index(&self) -> Option<String> {
        let scans = self.all().into_iter().filter(|(_, scan)| scan.access.contains("scan"));
        let candidates = scans.filter_map(|(table, scan)| Some((scan.rows, table, scan.columns.into_iter().next()?)));
        let (_, table, column) = candidates.max()?;
        Some(format!("column \"{column}\" of table \"{table}\""))
    }

    /// The number of rows read so far.
    pub(crate) fn rows(&self) -> u64 {
        self.scans.lock().values().map(|scan| scan.rows).sum()
    }

    /// All scans so far.
    pub(crate) fn all(&self) -> BTreeMap<String, Scan> {
        let mut scans = self.scans.lock().clone();
        for (table, column) in &*self.filtered.lock() {
            if let Some(scan) = scans.get_mut(table) {
                scan.columns.insert(column.clone());
            }
        }
        scans
    }
}
