//! Nodes under too much load, and clients that misuse HTTP.
//!
//! The slow tests here saturate the machine and measure memory, so `make test-slow` runs them apart from all others.

mod http2;
mod http_hostile;
mod overload;
