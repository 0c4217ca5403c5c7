//! The first start, the demo, and the examples of the manual.

mod airports;
mod demo;
mod doc_examples;
mod first_request;
mod formation;
mod mistakes;
mod recipes;
mod start;
mod transcript;

pub(crate) use demo::ddb;
pub(crate) use start::said;
pub(crate) use transcript::check;
