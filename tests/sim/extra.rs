//! Additional clients: each seed has two that transfer money, run open transactions, or run the mixed workload.

use std::cell::RefCell;
use std::rc::Rc;

use futures::future::try_join_all;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use turmoil::Sim;

use crate::asker::Asker;
use crate::client::Record;
use crate::mixed::Network;
use crate::money::{self, Bank};
use crate::releases::are_mixed;
use crate::workload::serializability::History;
use crate::workload::{Checked, Options, Release, Workload};

/// The kind of additional clients, with their state.
#[derive(Clone)]
pub(crate) enum Extra {
    Money(Rc<Bank>),
    Transactions(Rc<History>),
    /// The workloads that have stopped.
    Mixed(Rc<RefCell<Vec<Workload<Network>>>>),
}

/// Their names on the network.
pub(crate) const NAMES: [&str; 2] = ["e1", "e2"];

impl Extra {
    /// The kind for this seed.
    pub(crate) fn of(seed: u64) -> Extra {
        match seed % 3 {
            0 => Extra::Money(Rc::default()),
            2 if matches!(seed % 5, 2 | 3) => Extra::Transactions(Rc::default()),
            _ => Extra::Mixed(Rc::default()),
        }
    }

    /// Starts the clients.
    pub(crate) fn start(&self, sim: &mut Sim<'_>, seed: u64, record: &Rc<Record>) {
        for name in NAMES {
            let (extra, asker) = (self.clone(), Asker::new(name, seed, record.shared.clone()));
            let record = record.clone();
            record.at_work.set(record.at_work.get() + 1);
            sim.client(name, async move {
                match extra {
                    Extra::Money(bank) => money::work(asker, &record, &bank).await,
                    Extra::Transactions(history) => run_transactions(&history, asker.dice, &record)
                        .await
                        .unwrap_or_else(|error| record.shared.problem(error)),
                    Extra::Mixed(stopped) => {
                        let workload = run_workload(name, seed, &record).await;
                        stopped.borrow_mut().extend(workload);
                    }
                }
                record.at_work.set(record.at_work.get() - 1);
                Ok(())
            });
        }
    }

    /// Checks their guarantees after recovery.
    pub(crate) async fn judge(self, seed: u64, record: &Rc<Record>) {
        let asker = Asker::new("judge", seed, record.shared.clone());
        match self {
            Extra::Money(bank) => money::judge(asker, bank).await,
            Extra::Transactions(history) => {
                record.extra.borrow_mut().insert("open transactions", history.commits() as u64);
                history
                    .check(&Network(*record.shared.ids().end()))
                    .await
                    .unwrap_or_else(|error| record.shared.problem(error));
            }
            Extra::Mixed(stopped) => {
                for mut workload in stopped.take() {
                    workload.check_nodes().await.unwrap_or_else(|error| record.shared.problem(error));
                }
            }
        }
    }
}

/// Runs two clients of law L9 until they are told to stop.
async fn run_transactions(history: &History, mut rng: StdRng, record: &Record) -> Checked {
    let network = Network(*record.shared.ids().end());
    History::create_tables(&network).await?;
    let clients = (0..2).map(|_| history.run_client(&network, StdRng::from_rng(&mut rng), || record.stop.get()));
    try_join_all(clients).await.map(drop)
}

/// Runs the mixed workload until it is told to stop; `None` if a law was broken.
async fn run_workload(name: &'static str, seed: u64, record: &Record) -> Option<Workload<Network>> {
    let release = if are_mixed(seed) { Release::V0_7 } else { Release::Current };
    let mut workload = Workload::new(Network(*record.shared.ids().end()), Options::shared(seed, name, release));
    while !record.stop.get() {
        workload.step().await.map_err(|error| record.shared.problem(error)).ok()?;
        record.note("steps of the mixed workload");
    }
    workload.counts.iter().for_each(|(kind, times)| *record.extra.borrow_mut().entry(kind).or_default() += times);
    Some(workload)
}
