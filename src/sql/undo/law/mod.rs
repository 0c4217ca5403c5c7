//! The law of an undo, on random migrations: it succeeds exactly when a `model` does, with the same rows and the old catalog,
//! and undoing it gives back the state before. SEEDS=10000 runs more, and SEED=7 begins elsewhere.

mod generator;
mod model;
mod state;
mod tests;
