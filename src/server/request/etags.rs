//! The entity tags of conditional requests: `If-Match` and `If-None-Match` (RFC 9110, 13.1).
//!
//! A row's tag is its revision in quotes. Other well-formed tags match no row. A weak tag (`W/"42"`, as a compressing
//! proxy makes them) is accepted for reads but never for writes.

use hyper::HeaderMap;
use hyper::header::HeaderName;

use super::request::bad;
use ddb_model::Failure;

/// The tags of a header.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum EntityTags {
    /// `*`: any existing row.
    Any,
    /// The revisions in strong tags, and those in weak ones.
    These { strong: Vec<u64>, weak: Vec<u64> },
}

impl EntityTags {
    /// The tags of a header, which may occur several times; `None` if it does not occur.
    ///
    /// # Errors
    /// `bad_request` for an invalid tag.
    pub(crate) fn read(headers: &HeaderMap, name: &HeaderName) -> Result<Option<EntityTags>, Failure> {
        let mut values = headers.get_all(name).iter().peekable();
        if values.peek().is_none() {
            return Ok(None);
        }
        let (mut strong, mut weak) = (Vec::new(), Vec::new());
        let wrong = || bad(format!("{name} takes revisions in quotes: {name}: \"42\""));
        for value in values {
            let mut rest = value.as_bytes().trim_ascii();
            if rest == b"*" {
                return Ok(Some(EntityTags::Any));
            }
            if rest.is_empty() {
                return Err(wrong());
            }
            while !rest.is_empty() {
                let tag = rest.strip_prefix(b"W/");
                let opaque = tag.unwrap_or(rest).strip_prefix(b"\"").ok_or_else(wrong)?;
                let end = opaque.iter().position(|byte| *byte == b'"').ok_or_else(wrong)?;
                if let Some(revision) = revision(&opaque[..end]) {
                    if tag.is_some() { weak.push(revision) } else { strong.push(revision) }
                }
                rest = opaque[end + 1..].trim_ascii_start();
                if !rest.is_empty() {
                    rest = rest.strip_prefix(b",").ok_or_else(wrong)?.trim_ascii_start();
                }
            }
        }
        Ok(Some(EntityTags::These { strong, weak }))
    }

    /// Whether any of them matches a row at this revision; weak tags only match for a `reader`.
    pub(crate) fn name(&self, revision: u64, reader: bool) -> bool {
        match self {
            EntityTags::Any => true,
            EntityTags::These { strong, weak } => strong.contains(&revision) || (reader && weak.contains(&revision)),
        }
    }
}

fn revision(opaque: &[u8]) -> Option<u64> {
    if !opaque.iter().all(u8::is_ascii_digit) {
        return None;
    }
    std::str::from_utf8(opaque).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use hyper::header::{HeaderValue, IF_MATCH};

    use super::*;

    fn read(values: &[&'static str]) -> Result<Option<EntityTags>, Failure> {
        let mut headers = HeaderMap::new();
        for value in values {
            headers.append(IF_MATCH, HeaderValue::from_static(value));
        }
        EntityTags::read(&headers, &IF_MATCH)
    }

    #[test]
    fn tags_are_read_or_refused_never_ignored() {
        let these = |strong: &[u64], weak: &[u64]| Some(EntityTags::These { strong: strong.into(), weak: weak.into() });
        for (values, tags) in [
            (&[][..], None),
            (&["*"], Some(EntityTags::Any)),
            (&["\"42\""], these(&[42], &[])),
            (&["\"1\", W/\"2\" ,\"x,y\",\"3\""], these(&[1, 3], &[2])),
            (&["\"1\"", "\"2\""], these(&[1, 2], &[])),
            (&["\"\", \"+1\", \"99999999999999999999\""], these(&[], &[])),
        ] {
            assert_eq!(read(values).unwrap(), tags, "{values:?}");
        }
        for bad in ["", "42", "\"1", "\"1\" \"2\"", "w/\"1\"", "*, \"1\"", "\"1\",, \"2\""] {
            assert!(read(&[bad]).is_err(), "{bad}");
        }
    }
}
