//! Searches of views.
//!
//! Only SQL can read a view, but it compares and sorts differently from a search. So `sql_view` asks SQL what the columns
//! are, `search_view` runs a query that finds at least the wanted rows, and `view_rows` passes those through the
//! `criteria`, which are the filters and the order of a table with such columns.

mod criteria;
mod search_view;
mod sql_view;
mod view_rows;

pub use search_view::ViewAnswer;
