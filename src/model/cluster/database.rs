//! The names of databases, and their place in a node's address.

use crate::{Code, Failure, excerpt};

/// The database of a request that names none. It always exists.
pub const DEFAULT_DATABASE: &str = "default";

/// What precedes the name of a database in an address.
pub const DATABASE_PREFIX: &str = "/db/";

pub(super) const MAX_NAME_BYTES: usize = 63;

/// Checks the name of a database.
///
/// # Errors
/// `bad_name`.
pub fn check_database_name(name: &str) -> Result<(), Failure> {
    let is_letter_or_digit = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    if name.len() <= MAX_NAME_BYTES
        && name.starts_with(is_letter_or_digit)
        && name.chars().all(|c| is_letter_or_digit(c) || matches!(c, '_' | '-'))
    {
        return Ok(());
    }
    let hint = format!(
        "use 1 to {MAX_NAME_BYTES} lower-case letters, digits, \"_\" and \"-\", and begin with a letter or digit"
    );
    Err(Failure::new(Code::BadName, format!("\"{}\" is not a valid name for a database", excerpt(name, 80))).hint(hint))
}

/// Checks a pattern of named databases: a name, or its beginning followed by `%`.
///
/// # Errors
/// `bad_name`.
pub fn check_database_pattern(pattern: &str) -> Result<(), Failure> {
    if pattern == "%" {
        return Ok(());
    }
    check_database_name(pattern.strip_suffix('%').unwrap_or(pattern)).map_err(|failure| {
        let message = format!("\"{}\" is not a valid name or pattern for a database", excerpt(pattern, 80));
        let hint = format!("{}; a pattern ends with %", failure.hint.unwrap_or_default());
        Failure::new(Code::BadName, message).hint(hint)
    })
}

/// Whether a pattern matches a name, or every name that another pattern does. None matches `default`.
pub fn matches_database(pattern: &str, name: &str) -> bool {
    name != DEFAULT_DATABASE && pattern.strip_suffix('%').map_or(pattern == name, |head| name.starts_with(head))
}

/// Splits a path into the database that it names, unchecked, and the path of a route. The name may be followed by no slash, or
/// by two: some drivers add one of their own.
pub fn split_database_path(path: &str) -> Option<(&str, &str)> {
    let rest = path.strip_prefix(DATABASE_PREFIX)?;
    let Some(slash) = rest.find('/') else { return Some((rest, "/")) };
    let (name, route) = rest.split_at(slash);
    Some((name, if route.starts_with("//") { &route[1..] } else { route }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_safe_in_a_path_and_a_file_name() {
        for name in ["a", "7", "my-shop_2", &"x".repeat(63)] {
            assert_eq!(check_database_name(name), Ok(()), "{name}");
        }
        for name in ["", "Shop", "-a", "_a", "a.b", "a/b", "a b", "..", "é", "a%2f", &"x".repeat(64)] {
            assert_eq!(check_database_name(name).map_err(|failure| failure.code), Err(Code::BadName), "{name}");
        }
    }

    #[test]
    fn a_pattern_matches_by_its_beginning_and_never_default() {
        let matched = |pattern| ["c-1", "c-%", "c", "default", "%"].map(|name| matches_database(pattern, name));
        assert_eq!(matched("c-%"), [true, true, false, false, false]);
        assert_eq!(matched("c-1"), [true, false, false, false, false]);
        assert_eq!(matched("%"), [true, true, true, false, true]);
        assert_eq!([matched("d%"), matched("default")], [[false; 5]; 2]);
        assert!(["%", "c-%", "c"].iter().all(|pattern| check_database_pattern(pattern).is_ok()));
        assert!(["", "%c", "c%%", "a%b", "C%"].iter().all(|pattern| check_database_pattern(pattern).is_err()));
    }

    #[test]
    fn a_name_takes_no_slash_or_one_or_two() {
        for path in ["/db/shop", "/db/shop/", "/db/shop//"] {
            assert_eq!(split_database_path(path), Some(("shop", "/")), "{path}");
        }
        for path in ["/db/shop/v2/pipeline", "/db/shop//v2/pipeline"] {
            assert_eq!(split_database_path(path), Some(("shop", "/v2/pipeline")), "{path}");
        }
        assert_eq!(["/", "/db", "/dbs/shop/"].map(split_database_path), [None; 3]);
    }
}
