//! The rules for the names of tables, columns and indexes, and texts of users and of the system in messages.

use std::borrow::Cow;

use crate::{Reason, Refusal};

/// At most `most` characters of a user's text, escaped for a message.
pub fn excerpt(text: &str, most: usize) -> String {
    text.chars().take(most).flat_map(char::escape_debug).collect()
}

/// An I/O error without the system's error number, such as ` (os error 2)`.
pub fn io_message(message: &str) -> String {
    let mut parts = message.split(" (os error ");
    let mut out = parts.next().unwrap_or_default().to_string();
    out.extend(parts.map(|part| part.split_once(')').map_or(part, |(_, rest)| rest)));
    out
}

/// The rules for the names that a write creates. Replicas apply them, so they never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// `^[A-Za-z][A-Za-z0-9_]{0,62}$`.
    Ascii,
    /// Since edition 3: also `_` in front, inner spaces and `-`, and all characters beyond ASCII. Which of those are
    /// letters depends on the version of Unicode, so `check_name` decides that before a write is proposed.
    Wide,
    /// Since edition 4, within a table with `sqlite_types`: anything but control characters.
    Punctuated,
    /// Since edition 4, for ddb's own view `USER_VERSION`: also reserved names.
    Internal,
    /// Since edition 5, for the names of some tables with `sqlite_types`: as `Wide`, with up to 255 bytes.
    Long,
    /// Since edition 6, for the names of some exact tables: as `Long`, and also a digit in front.
    Sql,
}

impl Naming {
    /// Checks a name; `what` is the noun for the message.
    ///
    /// # Errors
    /// `bad_name`, saying which rule is broken.
    pub fn check(self, what: &str, name: &str) -> Result<(), Refusal> {
        let is_outer = |c: char| c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii();
        let is_wide = || {
            name.len()
                <= if matches!(self, Naming::Long | Naming::Sql) {
                    255
                } else if matches!(what, "index" | "constraint") {
                    128
                } else {
                    63
                }
                && name.starts_with(|first: char| is_outer(first) && (self == Naming::Sql || !first.is_ascii_digit()))
                && name.ends_with(is_outer)
                && name.chars().all(|c| is_outer(c) || matches!(c, ' ' | '-'))
        };
        let is_reserved = || {
            name.eq_ignore_ascii_case("_revision")
                || name.get(..5).is_some_and(|start| start.eq_ignore_ascii_case("_ddb_"))
        };
        match self {
            Naming::Internal => Ok(()),
            Naming::Punctuated
                if (1..=255).contains(&name.len()) && !name.contains(char::is_control) && !is_reserved() =>
            {
                Ok(())
            }
            Naming::Wide | Naming::Long | Naming::Sql if is_wide() && !is_reserved() => Ok(()),
            Naming::Wide if name.len() > 63 && !name.is_ascii() => {
                Err(Reason::NameTooLong { what: what.into(), name: excerpt(name, 80) }.into())
            }
            Naming::Sql if name.len() <= 255 && name.starts_with(|first: char| first.is_ascii_digit()) => {
                Err(Reason::NameCharacter { what: what.into(), name: excerpt(name, 80) }.into())
            }
            _ => check_ascii_name(what, name),
        }
    }
}

/// Checks a name that a table, column, index or constraint may have: letters of any script, digits and `_`, with inner
/// spaces and `-`. `what` is the noun for the message.
///
/// # Errors
/// `bad_name`, saying which rule is broken.
pub fn check_name(what: &str, name: &str) -> Result<(), Refusal> {
    check_letters(Naming::Wide, what, name)
}

/// As `check_name`, for a table that may have been created with `sqlite_types`.
pub fn check_table_name(name: &str) -> Result<(), Refusal> {
    check_letters(Naming::Sql, "table", name)
}

fn check_letters(naming: Naming, what: &str, name: &str) -> Result<(), Refusal> {
    let is_letter = |c: char| c.is_ascii() || unicode_ident::is_xid_continue(c) && c != '\u{200c}' && c != '\u{200d}';
    let has_letters = name.is_ascii()
        || name.chars().all(is_letter) && name.starts_with(|first: char| first.is_ascii() || first.is_alphabetic());
    if has_letters { naming } else { Naming::Ascii }.check(what, name)
}

/// Checks a name that is made outside of SQL, which starts with a letter and has no spaces or `-`. Returns it as NFC.
///
/// # Errors
/// `bad_name`, saying which rule is broken.
pub fn new_name(what: &str, name: &str) -> Result<String, Refusal> {
    let name = normalize_name(name);
    if name.starts_with('_') || name.contains([' ', '-']) {
        check_ascii_name(what, &name)
    } else {
        check_name(what, &name)
    }?;
    Ok(name.into_owned())
}

/// A name as it is stored: NFC.
pub fn normalize_name(name: &str) -> Cow<'_, str> {
    if name.is_ascii() { name.into() } else { icu_normalizer::ComposingNormalizerBorrowed::new_nfc().normalize(name) }
}

fn check_ascii_name(what: &str, name: &str) -> Result<(), Refusal> {
    let bytes = name.as_bytes();
    let reason: fn(String, String) -> Reason = match bytes.first() {
        None => |what, _| Reason::NameEmpty { what },
        Some(b'_') => |what, name| Reason::NameReserved { what, name },
        Some(b) if !b.is_ascii_alphabetic() => |what, name| Reason::NameStart { what, name },
        Some(_) if bytes.len() > 63 => |what, name| Reason::NameTooLong { what, name },
        Some(_) if !bytes.iter().all(|b| b.is_ascii_alphanumeric() || *b == b'_') => {
            |what, name| Reason::NameCharacter { what, name }
        }
        Some(_) => return Ok(()),
    };
    Err(reason(what.into(), excerpt(name, 80)).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Code, Failure};

    #[test]
    fn a_message_of_the_system_loses_its_numbers_only() {
        let message = "a: Not found (os error 2); b: refused (os error 111)";
        assert_eq!(io_message(message), "a: Not found; b: refused");
    }

    #[test]
    fn names_follow_the_rule_and_nothing_else() {
        for good in ["a", "students", "Grade_2", "_x", "a-b", "a b", "é", &"x".repeat(63)] {
            assert!(check_name("table", good).is_ok(), "{good}");
        }
        for bad in ["", "_revision", "_ddb_x", "1a", "a-", " a", "€", "a\0", "../x", &"x".repeat(64)] {
            assert_eq!(
                check_name("table", bad).map_err(|refusal| Failure::from(refusal).code),
                Err(Code::BadName),
                "{bad:?}"
            );
        }
    }
}
