//! ddb: one binary, the node and its client.

use std::process::ExitCode;

/// Rows and messages of many sizes are allocated and freed on all threads. This allocator needs less CPU for that than
/// the system's, and returns more of the memory.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    ddb_cli::run()
}
