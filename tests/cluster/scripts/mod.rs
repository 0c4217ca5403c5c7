//! Scripts and CI: locks, queues, migrations and fixtures.

mod ctrl_c;
mod demo_load;
mod fixtures;
mod literal_values;
mod lock;
mod migrate;
mod migrate_applications;
mod migrate_layouts;
mod queues;
mod repeatable_commands;
mod scripts;
mod txn_script;

pub(crate) use scripts::{Script, at_home, lines_of, stderr_of, stdout_of, wait_for_lines};
