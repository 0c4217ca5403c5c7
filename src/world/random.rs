//! Random numbers and names, from the system or, in a simulation, from its seed.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;

use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};

thread_local! {
    /// The random generator of this thread's simulation, if there is one.
    static SEEDED: RefCell<Option<StdRng>> = const { RefCell::new(None) };
}

/// Makes this thread run a simulation: from now on its randomness comes from `seed`. For tests.
pub fn simulate(seed: u64) {
    SEEDED.with_borrow_mut(|seeded| *seeded = Some(StdRng::seed_from_u64(seed)));
}

/// Whether this thread runs a simulation.
pub fn simulated() -> bool {
    SEEDED.with_borrow(Option::is_some)
}

fn fill(bytes: &mut [u8]) {
    SEEDED.with_borrow_mut(|seeded| match seeded {
        Some(seeded) => seeded.fill_bytes(bytes),
        None => rand::rng().fill_bytes(bytes),
    });
}

/// A random number.
pub fn random_u64() -> u64 {
    let mut bytes = [0; 8];
    fill(&mut bytes);
    u64::from_le_bytes(bytes)
}

/// So many random bytes, good enough for a secret.
pub fn random_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    fill(&mut bytes);
    bytes
}

/// A unique random name: a version 4 UUID.
pub fn random_uuid() -> String {
    let mut bytes = [0; 16];
    fill(&mut bytes);
    uuid::Builder::from_random_bytes(bytes).into_uuid().to_string()
}

/// A name that nothing else has, and that sorts by time, which is `now_ms`: a version 7 UUID.
pub fn time_uuid(now_ms: u64) -> String {
    time_uuids(now_ms)()
}

/// As `time_uuid`, for many names, each of which sorts after the one before it.
pub fn time_uuids(now_ms: u64) -> impl Fn() -> String {
    let mut first = [0; 10];
    fill(&mut first);
    let ([_, _, last @ ..], count) = (first, Cell::new(0));
    // The version's and variant's bits are overwritten. The bit after them is free, so that the sum cannot reach them.
    let last = u64::from_be_bytes(last) & (u64::MAX >> 3);
    move || {
        let mut bytes = first;
        bytes[2..].copy_from_slice(&(last + count.replace(count.get() + 1)).to_be_bytes());
        uuid::Builder::from_unix_timestamp_millis(now_ms, &bytes).into_uuid().to_string()
    }
}

/// The random numbers of this thread, as a generator.
#[derive(Clone, Copy, Debug, Default)]
pub struct Chance;

impl rand::TryRng for Chance {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(random_u64() as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(random_u64())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        fill(bytes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chances_repeat_in_a_simulation_only() {
        // Each test has its own thread.
        assert!(!simulated());
        assert_ne!((random_u64(), random_uuid()), (random_u64(), random_uuid()));
        simulate(7);
        let first = (random_u64(), random_uuid());
        simulate(7);
        assert_eq!((random_u64(), random_uuid()), first);
        simulate(8);
        assert_ne!((random_u64(), random_uuid()), first);
    }

    #[test]
    fn names_made_together_sort_in_their_order() {
        let next = time_uuids(1_700_000_000_000);
        let names: Vec<String> = (0..1_000).map(|_| next()).collect();
        assert!(names.is_sorted_by(|one, other| one < other), "{names:?}");
        assert!(names.iter().all(|name| uuid::Uuid::parse_str(name).unwrap().get_version_num() == 7));
    }
}
