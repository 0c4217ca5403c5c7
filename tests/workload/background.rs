//! The workload on real nodes, on a thread of its own while a test causes faults.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use super::transport::RETRY_PAUSE;
use super::{Checked, Options, Release, Request, Response, Transport, Workload};

pub(crate) struct Http<F> {
    pub(crate) client: reqwest::Client,
    /// The current addresses of the nodes.
    pub(crate) urls: F,
}

impl<F: Fn() -> Vec<String>> Transport for Http<F> {
    fn nodes(&self) -> u64 {
        (self.urls)().len() as u64
    }

    async fn send(&self, node: u64, request: &Request) -> Result<Response, bool> {
        let url = format!("{}{}", (self.urls)()[node as usize - 1], request.path);
        let mut builder = self.client.request(request.method.parse().unwrap(), url).timeout(Duration::from_secs(6));
        for (name, value) in &request.headers {
            builder = builder.header(*name, value);
        }
        if let Some((content_type, body)) = &request.body {
            builder = builder.header("content-type", *content_type).body(body.clone());
        }
        let response = builder.send().await.map_err(|error| !error.is_connect())?;
        Ok(Response::new(response.status().as_u16(), response.bytes().await.map_err(|_| true)?))
    }
}

pub(crate) struct Background {
    stop: Arc<AtomicBool>,
    steps: Arc<AtomicU64>,
    thread: JoinHandle<Checked<u64>>,
}

impl Background {
    pub(crate) fn start(seed: u64, release: Release, urls: impl Fn() -> Vec<String> + Send + 'static) -> Background {
        Background::start_with(Options::shared(seed, "mixed", release), urls, true)
    }

    /// The same in a named database. Unless it `must_complete`, it ends without waiting for every kind of operation.
    pub(crate) fn start_in(
        database: &'static str,
        seed: u64,
        urls: impl Fn() -> Vec<String> + Send + 'static,
        must_complete: bool,
    ) -> Background {
        let urls = move || urls().iter().map(|url| format!("{url}/db/{database}")).collect();
        let options = Options { is_named: true, ..Options::shared(seed, "mixed", Release::Current) };
        Background::start_with(options, urls, must_complete)
    }

    fn start_with(
        options: Options,
        urls: impl Fn() -> Vec<String> + Send + 'static,
        must_complete: bool,
    ) -> Background {
        let (stop, steps) = (Arc::<AtomicBool>::default(), Arc::<AtomicU64>::default());
        let (stopped, progress) = (stop.clone(), steps.clone());
        let run = async move || {
            let client = reqwest::Client::builder().tls_backend_preconfigured(ddb_tls::client_config(None).unwrap());
            let client = client.connect_timeout(Duration::from_millis(500)).build().unwrap();
            let mut workload = Workload::new(Http { client, urls }, options);
            while !stopped.load(Ordering::Relaxed) {
                workload.step().await?;
                progress.store(workload.steps, Ordering::Relaxed);
            }
            workload.check_nodes().await?;
            while must_complete && !workload.is_complete()? {
                workload.step().await?;
            }
            Ok(workload.steps)
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        Background { stop, steps, thread: std::thread::spawn(move || runtime.block_on(run())) }
    }

    /// Waits for this many more steps, or a failure.
    pub(crate) async fn await_steps(&self, more: u64) {
        let (goal, mut ticks) = (self.steps.load(Ordering::Relaxed) + more, tokio::time::interval(RETRY_PAUSE));
        while self.steps.load(Ordering::Relaxed) < goal && !self.has_failed() {
            ticks.tick().await;
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.thread.is_finished()
    }

    /// After the faults: checks every node, and goes on until each kind of operation has taken effect. Returns the
    /// number of steps.
    pub(crate) fn finish(self) -> Checked<u64> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap()
    }
}
