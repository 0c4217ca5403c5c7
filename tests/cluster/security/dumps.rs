//! A dump that rights have limited does not pass for a complete one.

use super::{closed, saved_token, token};
use crate::start::check;

#[tokio::test]
async fn a_dump_with_limited_rights_is_refused() {
    let cluster = closed(1).await;
    for (name, rights) in [("nightly", "backup"), ("shop", "read:orders"), ("analyst", "read")] {
        std::fs::write(cluster.path().join(name), token(&cluster, name, rights)).unwrap();
    }
    let transcript = "ddb table create orders id; ddb table create pay id
        DDB_TOKEN=$(cat nightly) ddb dump ~> 9 lacks read
        DDB_TOKEN=$(cat shop) ddb dump ~> 9 --table
        DDB_TOKEN=$(cat shop) ddb dump --table orders 2>&1 > /dev/null =>
        DDB_TOKEN=$(cat analyst) ddb dump 2>&1 > /dev/null =>";
    check(&cluster, &format!("export DDB_TOKEN={}", saved_token(&cluster)), transcript);
}
