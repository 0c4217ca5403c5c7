//! The archive and the backups of release 0.7. The archive's full copy has the databases `shop` and `gone`. Its log drops
//! `gone`, creates `late` and a user, and in `shop` drops a column, inserts a row and undoes that drop.

use std::path::Path;

use super::formats::copy;
use crate::harness::Cluster;
use crate::start::check;

const RESTORED: &str = r#"ddb database list -o csv | cut -d, -f1 => name default late shop
    rows 'SELECT * FROM own' => 1,Ahmed
    rows --database late 'SELECT v FROM t' => 7
    rows --database shop "SELECT id, note FROM vector_top_k('near', '[0,0]', 9) JOIN docs USING (id)" => 2,b 3, 1,a
    ddb user list -o csv --no-header => app,shop/write:docs,false"#;

/// An empty node, with a copy of this directory of the fixture in its home.
async fn start_beside(directory: &str) -> Cluster {
    let cluster = Cluster::start(1).await;
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats/0.7");
    copy(&fixture.join(directory), &cluster.path().join(directory));
    cluster
}

#[tokio::test]
#[ignore = "slow"]
async fn backups_of_edition_7_restore() {
    let cluster = start_beside("backups").await;
    check(&cluster, "", &format!("ddb restore --all-databases backups\n{RESTORED}"));
}

#[tokio::test]
#[ignore = "slow"]
async fn archive_of_edition_7_restores_all_databases_and_earlier_moments() {
    let cluster = start_beside("archive").await;
    check(&cluster, "", &format!("ddb restore --all-databases --archive archive\n{RESTORED}"));
    let earlier = "ddb --database gone archive extract archive gone.ddb --at 1
        rows --backup gone.ddb 'SELECT v FROM t' => gone
        ddb --database shop archive extract archive shop.ddb --at 3
        rows --backup shop.ddb 'SELECT * FROM docs WHERE id = 3' => 3,AAAAQAAAAEA=";
    check(&cluster, "", earlier);
}
