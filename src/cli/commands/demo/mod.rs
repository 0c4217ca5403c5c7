//! `ddb demo`: a temporary cluster on this machine, to try ddb or to run a command.
//!
//! `cluster` has the nodes and their directory, which is removed with the demo; `tour` shows the main features with
//! real commands; `fixtures` finds the files with which `load` fills the cluster; `detach` leaves it running in the
//! background; `run` controls the demo and its end.

mod cluster;
mod detach;
mod fixtures;
mod load;
mod run;
mod tour;

pub(crate) use detach::{asks_to_detach, env_names, print_failed_variables};
pub(crate) use run::{Args, run};
