//! A migration whose tables lie in one shard does what it does on a node without shards.
//!
//! `database` sends migrations and reads what they leave, `pair` compares and moves the tables, and `tests` has the
//! cases: those that `ddb-sql` compares with SQLite, those of ORMs in `orms.sql`, and random ones from `generator`.

mod database;
mod generator;
mod pair;
mod tests;
