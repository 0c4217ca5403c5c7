//! Decodes JSONB, the blobs that SQLite's `jsonb()` makes. Each element has a header with its type and size, and then a
//! payload: the text of a number or string, or the elements of an array or object.

use super::minify::{MAX_DEPTH, push_escaped};

const NULL: u8 = 0;
const FALSE: u8 = 2;
const INT: u8 = 3;
const FLOAT5: u8 = 6;
const TEXT: u8 = 7;
const TEXT_RAW: u8 = 10;
const ARRAY: u8 = 11;
const OBJECT: u8 = 12;

/// An array or object that is being decoded.
struct Container<'b> {
    is_object: bool,
    unread: &'b [u8],
    /// The number of keys and values that were read.
    count: usize,
}

/// The document as JSON5, which still needs validation; `None` if the blob is not JSONB.
pub(super) fn decode(mut blob: &[u8]) -> Option<String> {
    let (mut out, mut open) = (String::new(), Vec::new());
    let (mut kind, mut payload) = next_element(&mut blob)?;
    loop {
        match kind {
            NULL..=FALSE if payload.is_empty() => out.push_str(["null", "true", "false"][usize::from(kind)]),
            INT..=FLOAT5 if !payload.is_empty() => out.push_str(str::from_utf8(payload).ok()?),
            TEXT..=TEXT_RAW => push_string(&String::from_utf8_lossy(payload), kind != TEXT_RAW, &mut out),
            ARRAY | OBJECT if open.len() < MAX_DEPTH => {
                out.push(if kind == OBJECT { '{' } else { '[' });
                open.push(Container { is_object: kind == OBJECT, unread: payload, count: 0 });
            }
            _ => return None,
        }
        while let Some(closed) = open.pop_if(|container| container.unread.is_empty()) {
            out.push(if closed.is_object { '}' } else { ']' });
        }
        let Some(parent) = open.last_mut() else { return blob.is_empty().then_some(out) };
        if parent.count > 0 {
            out.push(if parent.is_object && parent.count % 2 == 1 { ':' } else { ',' });
        }
        parent.count += 1;
        (kind, payload) = next_element(&mut parent.unread)?;
    }
}

/// Reads the type and the payload of an element.
fn next_element<'b>(bytes: &mut &'b [u8]) -> Option<(u8, &'b [u8])> {
    let header = *bytes.split_off_first()?;
    // Sizes above 11 follow in 1, 2, 4 or 8 bytes, big-endian.
    let size = match header >> 4 {
        size @ 0..=11 => u64::from(size),
        code => bytes.split_off(..1 << (code - 12))?.iter().fold(0, |size, byte| size << 8 | u64::from(*byte)),
    };
    Some((header & 15, bytes.split_off(..usize::try_from(size).ok()?)?))
}

fn push_string(text: &str, has_escapes: bool, out: &mut String) {
    let mut characters = text.chars();
    out.push('"');
    while let Some(character) = characters.next() {
        match character {
            '\\' if has_escapes => out.extend(['\\'].into_iter().chain(characters.next())),
            // A line feed may be the second half of an escaped CRLF, so `minify` decides.
            '\n' => out.push('\n'),
            _ => push_escaped(character, out),
        }
    }
    out.push('"');
}
