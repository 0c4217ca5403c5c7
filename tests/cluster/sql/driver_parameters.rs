//! A driver's query that reads no table converts its parameters only if the driver would not create exact tables.

use serde_json::json;

use crate::drivers::Stream;
use crate::harness::Cluster;

#[tokio::test]
async fn query_without_tables_follows_the_kind_of_its_connection() {
    let cluster = Cluster::start(1).await;
    let mut stream = Stream::default();
    let query = json!({"type": "execute", "stmt": {"sql": "SELECT ? = 0", "args": [{"type": "text", "value": "0"}]}});
    for (setting, expected) in [
        ("PRAGMA sqlite_types = ON", "0"),
        ("PRAGMA sqlite_types = EXACT", "0"),
        ("BEGIN", "0"),
        ("ROLLBACK", "0"),
        ("PRAGMA sqlite_types = OFF", "1"),
    ] {
        stream.expect(&cluster, &[(setting, "ok")]).await;
        let result = stream.request(&cluster, query.clone()).await;
        assert_eq!(result["response"]["result"]["rows"][0][0]["value"], expected, "after {setting}");
    }
}
