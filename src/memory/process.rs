//! The budget of this process. Only `ddb serve` and the readers of archives set one, so simulations do not depend on the
//! machine.

use std::path::PathBuf;
use std::sync::OnceLock;

use super::budget::{Budget, Priority, Reservation};
use super::usage::Usage;
use ddb_model::Failure;

/// The lowest limit that a node is made for.
pub const MIN_LIMIT: usize = 128 << 20;

/// From this limit on, nothing is `scaled` down.
const AMPLE_LIMIT: usize = 1 << 30;

static BUDGET: OnceLock<Budget> = OnceLock::new();

/// Sets the limit, once. `cgroup` is the directory of the cgroup that has it.
pub fn set_limit(bytes: usize, cgroup: PathBuf) -> &'static Budget {
    BUDGET.get_or_init(|| Budget::new(bytes, move || Usage::read(&cgroup)))
}

/// The budget, if there is a limit.
pub fn budget() -> Option<&'static Budget> {
    BUDGET.get()
}

/// A count or size, reduced in proportion under a limit of less than 1 GiB; at least 1.
pub fn scaled(default: usize) -> usize {
    let limit = budget().map_or(AMPLE_LIMIT, Budget::limit).min(AMPLE_LIMIT);
    ((default as u128 * limit as u128 / AMPLE_LIMIT as u128) as usize).max(1)
}

/// Admits an allocation that is made at once, or was just made.
///
/// # Errors
/// `overloaded`.
pub fn admit(priority: Priority, bytes: usize) -> Result<(), Failure> {
    budget().filter(|budget| !budget.admits(priority, bytes, 0)).map_or(Ok(()), |budget| Err(budget.refusal()))
}

/// Keeps memory free for allocations that come later.
///
/// # Errors
/// `overloaded`.
pub fn reserve(priority: Priority, bytes: usize) -> Result<Reservation<'static>, Failure> {
    let Some(budget) = budget() else { return Ok(Reservation::default()) };
    budget.reserve(priority, bytes).ok_or_else(|| budget.refusal())
}

/// Admits a request of any size.
///
/// # Errors
/// `overloaded`.
pub fn check_exhausted() -> Result<(), Failure> {
    budget().filter(|budget| budget.is_exhausted()).map_or(Ok(()), |budget| Err(budget.refusal()))
}

/// As `check_exhausted`, for a step of running work that allocates at most `bytes`.
///
/// # Errors
/// `overloaded`.
pub fn charge(bytes: usize) -> Result<(), Failure> {
    budget().inspect(|budget| budget.charge(bytes));
    check_exhausted()
}
