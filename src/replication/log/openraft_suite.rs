//! openraft's test suite for the log and the applier, on the real disk.

use openraft::testing::log::{StoreBuilder, Suite};

use super::store::LogStore;
use crate::consistency::ReplicaHashes;
use crate::raft::TypeConfig;
use crate::write::Applier;
use ddb_disk::{Disk as _, RealDisk};
use ddb_store::Store;

struct Builder;

impl StoreBuilder<TypeConfig, LogStore, Applier, tempfile::TempDir> for Builder {
    async fn build(&self) -> Result<(tempfile::TempDir, LogStore, Applier), openraft::StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let log = LogStore::open(RealDisk::new(dir.path()).directory("log").unwrap(), 0).unwrap();
        let store = Store::open(&dir.path().join("store.redb")).unwrap();
        let applied = tokio::sync::watch::Sender::new(0);
        Ok((dir, log, Applier::new(1, ddb_store::Stores::new(store), applied, ReplicaHashes::default())))
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn the_log_and_the_applier_pass_openrafts_own_suite() {
    Suite::test_all(Builder).await.unwrap();
}
