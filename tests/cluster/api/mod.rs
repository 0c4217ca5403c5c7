//! The HTTP API, and what the dashboard asks of it.

mod dashboard;
mod http_data;
mod http_rules;
mod slow_readers;
