//! The options of a run.

use std::time::Duration;

use ddb_model::Level;

/// The kind of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Inserts, one row per request.
    Insert,
    /// Reads by row id.
    Get,
    /// Searches for the ten rows of a group.
    Search,
    /// Alternating reads and inserts.
    Mixed,
    /// Imports of new rows, a thousand per request.
    Import,
    /// One column of a row is changed.
    Update,
    /// The same by SQL.
    Sql,
}

impl Workload {
    /// All workloads with their names.
    pub const NAMES: [(&'static str, Workload); 7] = [
        ("insert", Workload::Insert),
        ("get", Workload::Get),
        ("search", Workload::Search),
        ("mixed", Workload::Mixed),
        ("import", Workload::Import),
        ("update", Workload::Update),
        ("sql", Workload::Sql),
    ];

    /// The workload's name.
    pub fn as_str(self) -> &'static str {
        Self::NAMES.iter().find(|(_, own)| *own == self).map_or("insert", |(name, _)| name)
    }

    /// Whether it reads rows, which have to exist before the run.
    pub fn reads(self) -> bool {
        !matches!(self, Workload::Insert | Workload::Import)
    }
}

/// The distribution of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spread {
    /// All keys equally often.
    Uniform,
    /// A few keys most of the time (Zipf's law with exponent 1).
    Zipf,
    /// One key after the other.
    Sequential,
}

impl Spread {
    /// All distributions with their names.
    pub const NAMES: [(&'static str, Spread); 3] =
        [("uniform", Spread::Uniform), ("zipf", Spread::Zipf), ("sequential", Spread::Sequential)];

    /// The distribution's name.
    pub fn as_str(self) -> &'static str {
        Self::NAMES.iter().find(|(_, own)| *own == self).map_or("uniform", |(name, _)| name)
    }
}

/// The nodes that receive requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Via {
    /// The leader at the beginning of the run.
    Leader,
    /// The followers.
    Followers,
    /// All nodes.
    All,
}

impl Via {
    /// All choices with their names.
    pub const NAMES: [(&'static str, Via); 3] =
        [("leader", Via::Leader), ("followers", Via::Followers), ("all", Via::All)];

    /// The choice's name.
    pub fn as_str(self) -> &'static str {
        Self::NAMES.iter().find(|(_, own)| *own == self).map_or("all", |(name, _)| name)
    }
}

/// When a run ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// After this time.
    After(Duration),
    /// After this number of requests.
    Count(u64),
}

/// What a run is to do.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The kind of requests.
    pub workload: Workload,
    /// The number of concurrent requests, each on its own connection.
    pub connections: usize,
    /// When it is over.
    pub stop: Stop,
    /// Requests per second, started at fixed times whatever the store does (an open loop: the latency of a delayed
    /// request counts from when it should have started). `None` starts the next request as soon as a connection has its
    /// answer (a closed loop).
    pub rate: Option<f64>,
    /// The number of different rows.
    pub keys: u64,
    /// The distribution of keys.
    pub spread: Spread,
    /// The size of the text in a row, in bytes.
    pub value_bytes: usize,
    /// How fresh reads are.
    pub level: Level,
    /// The seed for the choice of rows: the same seed gives the same rows.
    pub seed: u64,
}
