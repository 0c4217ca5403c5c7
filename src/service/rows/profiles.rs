//! Samples how the columns of a table spell their values, for a hashed table also in its other shards.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use tokio::time::Instant;

use crate::request::{Slots, blocking, blocking_in, read_error};
use crate::session::Session;
use ddb_model::{Actor, ColumnProfile, Failure, Level, StoredFormat, WriteOutcome};
use ddb_protocol::ProfileInfo;
use ddb_shards::calls;
use ddb_store::{SampleDepth, View};

calls! {
    /// Asks for the name and the displayed format of each column that has a format in a shard.
    pub(crate) SampleFormats = "sample-formats" { table: String, whole: bool } -> Vec<(String, String)>;
}

impl Session {
    /// How commands read the columns of a table in this shard. With `whole`, all rows are searched for times.
    #[crate::boxed]
    pub async fn column_profiles(
        &self,
        name: &str,
        whole: bool,
        deadline: Instant,
    ) -> Result<Vec<ProfileInfo>, Failure> {
        let view = self.read(self.consistency, deadline).await?;
        let table = view.table(name)?;
        let mut profiles = self.local_profiles(view.clone(), name, whole, deadline).await?;
        if view.shares_formats(&table) && self.consistency.level != Level::Stale {
            let remote = self.remote_formats(&view, name, whole, deadline).await?;
            for profile in &mut profiles {
                profile.format = profile.format.or(remote.get(&profile.name).copied());
            }
        }
        let describe = |profile: &ColumnProfile| {
            // Only an import of dates asks for the whole table.
            let portable = profile.format.filter(|_| whole).map(StoredFormat::to_portable_text);
            let mut info = ProfileInfo::new(profile)?;
            info.format = portable.or(info.format);
            Some(info)
        };
        Ok(profiles.iter().filter_map(describe).collect())
    }

    async fn local_profiles(
        &self,
        view: View,
        name: &str,
        whole: bool,
        deadline: Instant,
    ) -> Result<Vec<ColumnProfile>, Failure> {
        // Scans must not take all threads from short reads.
        static SCANS: Slots = Slots::one_per(128 << 20);
        let table = view.table(name)?;
        let group = self.group().clone();
        let depth = if whole { SampleDepth::Whole } else { SampleDepth::Ends };
        let sample = move || view.profiles(&table, depth).map_err(read_error(&group));
        if whole { blocking_in(&SCANS, 0, deadline, sample).await } else { blocking(sample).await }
    }

    pub(crate) async fn sample_formats(
        &self,
        call: SampleFormats,
        deadline: Instant,
    ) -> Result<Vec<(String, String)>, Failure> {
        // A writer needs no right to read the table.
        let view = self.on_behalf_of(Actor::Trusted).read_latest(deadline).await?;
        let profiles = self.local_profiles(view, &call.table, call.whole, deadline).await?;
        Ok(profiles
            .into_iter()
            .filter_map(|profile| Some((profile.name, profile.format?.to_portable_text())))
            .collect())
    }

    /// The formats in the other shards of a table, by column. Of several, that of the highest shard wins.
    #[crate::boxed]
    pub(crate) async fn remote_formats(
        &self,
        view: &View,
        table: &str,
        whole: bool,
        deadline: Instant,
    ) -> Result<BTreeMap<String, StoredFormat>, Failure> {
        let shards = &self.service.shards;
        let call = SampleFormats { table: table.into(), whole };
        let others = view.distribution(table).shards().filter(|shard| *shard != shards.id());
        let calls: Vec<_> = others.map(|shard| shards.call(shard, &call, deadline)).collect();
        let replies =
            try_join_all(calls).await.map_err(|failure| Failure { fate: WriteOutcome::NotApplied, ..failure })?;
        let formats = replies.into_iter().flatten();
        Ok(formats.filter_map(|(column, text)| Some((column, StoredFormat::parse(&text)?))).collect())
    }
}
