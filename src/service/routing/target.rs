//! What a request needs in a cluster with shards, as its front end states it.

use std::sync::Arc;

use ddb_model::{Cell, Failure, Filter, ShardId, SqlParams};
use ddb_sql::{IdHint, TableReferences};

/// What a request does with one table.
pub enum TableUse {
    /// It reads the rows that pass these filters.
    Read(Vec<Filter>),
    /// It changes them.
    Change(Vec<Filter>),
    /// It takes the first of them.
    Take(Vec<Filter>),
    /// It adds a row with these cells, whose id is generated unless they have the key of an exact table.
    NewRow(Vec<(String, Cell)>),
    /// It reads the schema, which each of its shards has.
    Describe,
    /// It needs the schema, and sends its writes to the shards that they concern.
    Schema,
    /// It reverts changes: those of the command of this revision, or a range.
    Undo(Option<u64>),
    /// It does what a hashed table cannot.
    Unsupported(&'static str),
}

/// What a request needs.
pub enum Target {
    /// Only the node that gets it.
    Node,
    /// Whatever its statements need, each of which is routed by itself.
    Statements,
    /// Any shards, which this node asks itself.
    Cluster,
    /// Main.
    Main,
    /// Main, even while it waits for other shards after a recovery.
    Removal,
    /// The shard of these nodes.
    Members(Vec<u64>),
    /// The shards of a table.
    Table(String, TableUse),
    /// The shard that has all these rows, by table and id.
    Rows(Vec<(String, String)>),
    /// The shard that has all these tables, whose schemas change.
    Tables(Vec<String>),
    /// The shard of a table that is dropped.
    Drop(String),
    /// The shard for a new table, which is the first of these; the others are its parents.
    Create(Vec<String>, Option<ShardId>),
    /// The shard that has all tables of some SQL; with the filters for its id, if it is a query of one table, or else its
    /// first id.
    Sql(Arc<TableReferences>, Vec<Filter>, Option<IdHint>),
    /// The shard that had these tables at the moment which a request reads, wherever their names are now.
    Past(ShardId, Vec<String>),
    /// The shard that wrote a revision.
    Revision(u64),
    /// All tables, which must be in one shard; with what to do otherwise.
    AllTables(&'static str),
}

impl Target {
    /// That of SQL.
    pub fn sql(text: &str, params: Option<&SqlParams>) -> Result<Target, Failure> {
        let references = TableReferences::of_query(text, params)?;
        let filters = references.key_filters(params);
        let hint = params.filter(|_| !references.is_query()).and_then(|params| references.id_hint(params));
        Ok(Target::Sql(references, filters, hint))
    }
}
