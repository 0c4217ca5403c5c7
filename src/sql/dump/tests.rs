//! Tests that dumps keep tables as they are, and that damaged ones are refused.
