//! Chooses who has to make room in a full pool, so that one client's forgotten transactions do not keep all others out.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A user's own entries make room only after this long, as they are likely to be in use.
const MIN_OWN_IDLE: Duration = Duration::from_secs(10);
const REPORT_TIME: Duration = Duration::from_secs(60);

/// An entry of a pool.
pub(crate) struct Occupant<'a, K> {
    pub(crate) key: K,
    pub(crate) user: Option<&'a str>,
    pub(crate) share: usize,
    /// `None` while a request uses it.
    pub(crate) idle: Option<Duration>,
}

/// When a pool was last full, and who had the largest share.
#[derive(Default)]
pub(crate) struct Evictions(Mutex<Option<(Instant, Option<String>)>>);

impl Evictions {
    /// The longest idle entry of the user with the largest share, if that has to make room for `newcomer`.
    pub(crate) fn choose<'a, K>(
        &self,
        pool: &'static str,
        newcomer: Option<&str>,
        occupants: impl Iterator<Item = Occupant<'a, K>>,
    ) -> Option<K> {
        let (occupants, mut shares): (Vec<_>, _) =
            (occupants.filter(|entry| entry.share > 0).collect(), BTreeMap::new());
        occupants.iter().for_each(|entry| *shares.entry(entry.user).or_insert(0) += entry.share);
        let (largest, _) = shares.into_iter().max_by_key(|(user, share)| (*share, *user == newcomer))?;
        *self.0.lock() = Some((Instant::now(), largest.map(String::from)));
        let min_idle = Some(if largest == newcomer { MIN_OWN_IDLE } else { Duration::ZERO });
        let victim = occupants
            .into_iter()
            .filter(|entry| entry.user == largest && entry.idle >= min_idle)
            .max_by_key(|entry| entry.idle)?;
        metrics::counter!("ddb_pool_evictions_total", "pool" => pool).increment(1);
        Some(victim.key)
    }

    /// The user with the largest share, if the pool was full lately.
    pub(crate) fn recent(&self) -> Option<Option<String>> {
        self.0.lock().clone().filter(|(time, _)| time.elapsed() < REPORT_TIME).map(|(_, user)| user)
    }
}
