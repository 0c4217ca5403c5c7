//! The protocol of libSQL's drivers.

mod defaults;
mod hrana;
mod hrana_catalog;
mod hrana_oracle;
mod production;

pub(crate) use hrana::Stream;
