//! The repository itself: rules for the code, links in the manual, man pages and the installation.

mod doc_links;
mod man;
mod tidy;
