//! What a node tells its operators: metrics, load, log lines and alarms.

pub(crate) mod connection_alarm;
pub(crate) mod http_metrics;
mod load_history;
pub(crate) mod recent_log;

pub(crate) use load_history::{Load, NodeLoad, STEP_S};
