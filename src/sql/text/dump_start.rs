//! Tells ddb's dumps from other scripts.

/// How every dump begins. `Overrides` has the rule for the kinds of its tables.
pub const DUMP_START: &str = "-- ddb dump";

/// Whether a script is a dump. Commands of release 0.7 put their PRAGMAs in front of its first line.
pub fn is_dump(mut script: &str) -> bool {
    while let Some((_, rest)) = script.strip_prefix("PRAGMA ").and_then(|pragma| pragma.split_once(';')) {
        script = rest.trim_start_matches(' ');
    }
    let rest = script.trim_start_matches('\u{feff}').strip_prefix(DUMP_START);
    rest.is_some_and(|rest| rest.starts_with([' ', '\r', '\n']))
}
