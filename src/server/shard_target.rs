//! What each request needs in a cluster with shards.

use super::request::RequestContext;
use super::routes::Endpoint;
use crate::model::{Failure, Need, Write};
use crate::protocol::{
    parse_alter_table, parse_create_table, parse_create_table_v0, parse_delete, parse_insert, parse_leader_request,
    parse_members_request, parse_sql, parse_table_shard, parse_transaction, parse_update,
};
use crate::service::Target;

/// The tables that a write needs, in their order. The new name of a table follows its shard.
fn tables(write: &Write) -> Vec<String> {
    if let Write::Define(crate::model::Definition::RenameTable { name, .. }) = write {
        return vec![name.clone()];
    }
    let mut names: Vec<String> = Vec::new();
    // It refuses nothing.
    let _ = write.each_need(&mut |need| {
        if let Need::Table(_, table) = need
            && !names.iter().any(|name| name == table)
        {
            names.push(table.into());
        }
        Ok(())
    });
    names
}

/// The target of a request, and whether it is SQL that may write.
///
/// # Errors
/// Its body is invalid.
pub(super) fn target(endpoint: Endpoint, request: &RequestContext) -> Result<(Target, bool), Failure> {
    use Endpoint::*;
    let (body, of) = (&request.body, |write: Write| Target::Tables(tables(&write)));
    let target = match endpoint {
        Sql => return parse_sql(body).and_then(|(query, may_write)| Ok((Target::sql(&query.text)?, may_write))),
        QuerySql => Target::sql(request.params.get("query").unwrap_or_default())?,
        GetRow | PutRow | PatchRow | DeleteRow | InsertNew | Rows | UpdateRows | DeleteRows | Import | Export
        | BeginReplacement | EndReplacement | DropReplacement | TableHistory | RowHistory | DescribeTable
        | CreateIndex | DropIndex => Target::Tables(vec![request.table.clone()]),
        #[cfg(feature = "next-edition")]
        Truncate => Target::Tables(vec![request.table.clone()]),
        DropTable => Target::Drop(request.table.clone()),
        AlterTable => of(parse_alter_table(&request.table, body)?),
        InsertV0 => of(parse_insert(body)?),
        UpdateV0 => of(parse_update(body)?),
        DeleteV0 => of(parse_delete(body)?),
        Transaction => of(parse_transaction(body)?),
        SearchV0 => Target::Tables(request.params.get("table").map(String::from).into_iter().collect()),
        CreateTable => Target::Create(tables(&parse_create_table(body)?), parse_table_shard(body)?),
        CreateTableV0 => Target::Create(tables(&parse_create_table_v0(body)?), None),
        Undo => match crate::protocol::Undo::parse(body)? {
            crate::protocol::Undo { table: Some(table), .. } => Target::Tables(vec![table]),
            crate::protocol::Undo { revision: Some(revision), .. } => Target::Revision(revision),
            _ => Target::AllTables("name one with --table"),
        },
        ChangeNodes => {
            let own = parse_members_request(body)?;
            let ids = own.add.iter().map(|node| node.id).chain(own.replace.iter().map(|node| node.id));
            Target::Members(ids.chain(own.set.iter().map(|node| node.id)).chain(own.remove).collect())
        }
        RemoveNode => Target::Members(request.table.parse().into_iter().collect()),
        Lead => {
            parse_leader_request(body).map(|own| Target::Members(own.id.into_iter().chain(own.prefer).collect()))?
        }
        History | LimitHistory | Restore | Login | Logout | ListUsers | GetUser | PutUser | PatchUser | DropUser
        | ListTokens | CreateToken | RevokeToken | GetAuth | SetAuth | AddShard | BeginMove | CancelMove => {
            Target::Main
        }
        RemoveShard => Target::Removal,
        ListTables | TableChanges | Changes | Backup | Dump | ListShards => Target::Cluster,
        Status | Nodes | Verify | Upgrade | FinishUpgrade | Slow | Load | Logs | Reload | Livez | Readyz | Version
        | Metrics | OpenApi | Root | Asset | Peer | Whoami | PreviewImport | ShardCall => Target::Node,
    };
    Ok((target, false))
}
