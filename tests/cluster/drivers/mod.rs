//! The protocol of libSQL's drivers.

mod hrana;
mod hrana_catalog;
mod hrana_oracle;

pub(crate) use hrana::Stream;
