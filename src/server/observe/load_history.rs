//! Records how busy this node was in the last hour.
//!
//! Each request increments counters. Every five seconds their values are stored as a step of about 50 bytes, and the
//! counters are reset.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::http_metrics::{cpu_time, resident_bytes};
use crate::routing::Route;

/// The length of a step in seconds.
pub(crate) const STEP_S: u64 = 5;
/// The number of steps that are stored: one hour.
const STEPS: u64 = 3_600 / STEP_S;

/// Durations are counted in classes: eight for each power of two of microseconds, up to 19 hours.
const DURATION_CLASSES: usize = 8 * 34;

/// Counts of durations by class.
struct Durations([AtomicU32; DURATION_CLASSES]);

impl Durations {
    fn new() -> Durations {
        Durations([const { AtomicU32::new(0) }; DURATION_CLASSES])
    }

    fn add(&self, took: Duration) {
        self.0[class(took.as_micros() as u64)].fetch_add(1, Ordering::Relaxed);
    }

    /// The counts since the last call.
    fn take(&self) -> Vec<u32> {
        self.0.iter().map(|count| count.swap(0, Ordering::Relaxed)).collect()
    }
}

/// The class of a duration in microseconds.
fn class(us: u64) -> usize {
    if us < 8 {
        return us as usize;
    }
    let power = us.ilog2() as usize;
    let eighth = (us >> (power - 3)) as usize & 7;
    ((power - 2) * 8 + eighth).min(DURATION_CLASSES - 1)
}

/// The exclusive upper bound of a class, in microseconds.
fn bound(class: usize) -> u64 {
    if class < 8 {
        return class as u64 + 1;
    }
    ((class % 8 + 9) as u64) << (class / 8 - 1)
}

/// The duration below which this percentage of the requests stayed; `None` if there were none.
fn percentile(counts: &[u32], percent: u64) -> Option<u64> {
    let all: u64 = counts.iter().copied().map(u64::from).sum();
    let wanted = (all * percent).div_ceil(100).max(1);
    let mut sum = 0;
    let class = counts.iter().position(|count| {
        sum += u64::from(*count);
        sum >= wanted
    })?;
    Some(bound(class))
}

/// The load of a node during one step.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Step {
    /// When it began, in steps since 1970.
    at: u64,
    writes: u32,
    reads: u32,
    errors: u32,
    p50_us: Option<u64>,
    p99_us: Option<u64>,
    cpu: f64,
    memory: Option<u64>,
}

/// The load of one node, with a value per step; null if there is none because the node was down.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeLoad {
    /// The node.
    id: u64,
    /// When each step began, in seconds since 1970, UTC.
    time: Vec<u64>,
    /// Writes a second.
    writes: Vec<Option<f64>>,
    /// Reads of rows and tables a second.
    reads: Vec<Option<f64>>,
    /// Requests a second that the node could not serve.
    errors: Vec<Option<f64>>,
    /// The median duration of requests, in microseconds.
    p50_us: Vec<Option<u64>>,
    /// The 99th percentile of the durations, in microseconds.
    p99_us: Vec<Option<u64>>,
    /// The number of processors in use.
    cpu: Vec<Option<f64>>,
    /// Its memory in bytes.
    memory: Vec<Option<u64>>,
}

/// The load of this node.
pub(crate) struct Load {
    node: u64,
    writes: Durations,
    reads: Durations,
    errors: AtomicU32,
    steps: Mutex<VecDeque<Step>>,
}

impl Load {
    pub(crate) fn new(node: u64) -> Arc<Load> {
        let (writes, reads) = (Durations::new(), Durations::new());
        Arc::new(Load { node, writes, reads, errors: AtomicU32::new(0), steps: Mutex::default() })
    }

    /// Counts an answer.
    pub(crate) fn answered(&self, route: Option<&Route>, status: u16, took: Duration) {
        let Some(route) = route else { return };
        let durations = match () {
            () if route.is_write() => &self.writes,
            () if route.reads_tables() => &self.reads,
            () => return,
        };
        durations.add(took);
        // Mistakes of the client and missing rows do not count.
        if status >= 500 || status == 429 {
            self.errors.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Stores a step whenever one has ended.
    pub(crate) async fn record(&self, now_ms: impl Fn() -> u64) {
        let step_ms = STEP_S * 1_000;
        let mut cpu = cpu_time();
        loop {
            let now = now_ms();
            tokio::time::sleep(Duration::from_millis(step_ms - now % step_ms)).await;
            let used = cpu_time();
            let busy = used.saturating_sub(cpu).as_secs_f64() / STEP_S as f64;
            cpu = used;
            self.step(now / step_ms, busy, resident_bytes());
        }
    }

    fn step(&self, at: u64, cpu: f64, memory: Option<u64>) {
        let (writes, reads) = (self.writes.take(), self.reads.take());
        let all: Vec<u32> = writes.iter().zip(&reads).map(|(a, b)| a + b).collect();
        let (p50_us, p99_us) = (percentile(&all, 50), percentile(&all, 99));
        let errors = self.errors.swap(0, Ordering::Relaxed);
        let (writes, reads) = (writes.iter().sum(), reads.iter().sum());
        let mut steps = self.steps.lock();
        steps.push_back(Step { at, writes, reads, errors, p50_us, p99_us, cpu, memory });
        while steps.len() as u64 > STEPS {
            steps.pop_front();
        }
    }

    /// The steps of the last `minutes`, an hour at most, without the current one.
    pub(crate) fn latest(&self, minutes: u64, now_ms: u64) -> NodeLoad {
        let end = now_ms / 1_000 / STEP_S;
        let begin = end.saturating_sub((minutes * 60 / STEP_S).clamp(1, STEPS));
        let steps = self.steps.lock();
        let mut told = NodeLoad { id: self.node, ..NodeLoad::default() };
        let rate = |count: u32| f64::from(count) / STEP_S as f64;
        let mut known = steps.iter().skip_while(|step| step.at < begin).peekable();
        for at in begin..end {
            while known.next_if(|step| step.at < at).is_some() {}
            let step = known.next_if(|step| step.at == at);
            told.time.push(at * STEP_S);
            told.writes.push(step.map(|step| rate(step.writes)));
            told.reads.push(step.map(|step| rate(step.reads)));
            told.errors.push(step.map(|step| rate(step.errors)));
            told.p50_us.push(step.and_then(|step| step.p50_us));
            told.p99_us.push(step.and_then(|step| step.p99_us));
            told.cpu.push(step.map(|step| (step.cpu * 1_000.0).round() / 1_000.0));
            told.memory.push(step.and_then(|step| step.memory));
        }
        told
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::{Endpoint, ROUTES};

    #[test]
    fn classes_are_narrow_and_follow_each_other() {
        for us in (0..100_000).chain([1 << 30, (1 << 36) - 1]) {
            let bound = bound(class(us));
            assert!(us < bound && bound <= us + us / 8 + 1, "{us} is below {bound}");
        }
        assert_eq!(class(u64::MAX), DURATION_CLASSES - 1);
    }

    #[test]
    fn a_step_tells_what_was_counted_and_gaps_are_null() {
        let load = Load::new(2);
        let route = |endpoint: Endpoint| Some(&ROUTES[endpoint as usize]);
        for _ in 0..99 {
            load.answered(route(Endpoint::GetRow), 200, Duration::from_micros(100));
        }
        load.answered(route(Endpoint::PutRow), 503, Duration::from_millis(50));
        load.answered(route(Endpoint::Status), 200, Duration::from_secs(9));
        load.answered(None, 404, Duration::from_secs(9));
        load.step(10, 0.25, Some(7));
        load.step(12, 0.0, None);
        let told = load.latest(1, 13 * STEP_S * 1_000);
        assert_eq!((told.id, told.time[9..].to_vec()), (2, vec![50, 55, 60]));
        assert_eq!(told.writes[8..], [None, Some(0.2), None, Some(0.0)]);
        assert_eq!(
            (told.reads[9], told.errors[9], told.cpu[9], told.memory[9]),
            (Some(19.8), Some(0.2), Some(0.25), Some(7))
        );
        assert_eq!((told.p50_us[9], told.p99_us[9], told.p50_us[11]), (Some(104), Some(104), None));
    }

    #[test]
    fn an_hour_is_remembered() {
        let load = Load::new(1);
        (0..STEPS + 9).for_each(|at| load.step(at, 0.0, None));
        assert_eq!(load.steps.lock().len() as u64, STEPS);
        let told = load.latest(600, (STEPS + 9) * STEP_S * 1_000);
        assert_eq!((told.time.len() as u64, told.time[0], told.writes[0]), (STEPS, 9 * STEP_S, Some(0.0)));
    }
}
