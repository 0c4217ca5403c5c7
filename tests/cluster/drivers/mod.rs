//! The protocol of libSQL's drivers.

mod hrana;
mod hrana_catalog;
mod hrana_oracle;
mod production;

pub(crate) use hrana::Stream;
