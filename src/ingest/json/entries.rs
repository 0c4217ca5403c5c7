//! The entries of JSON objects as positions in their text; the values themselves are not parsed.

/// An entry of an object, as positions.
pub(crate) struct Entry {
    /// The start, including the comma before it.
    pub(crate) begin: usize,
    pub(crate) key: std::ops::Range<usize>,
    pub(crate) value: std::ops::Range<usize>,
}

impl Entry {
    /// Parses the entry at `begin`, if there is one.
    pub(crate) fn read(object: &[u8], begin: usize) -> Option<Entry> {
        let (key, value) = Entry::value(object, begin)?;
        let end = value_end(object, value)?;
        (end > value).then_some(Entry { begin, key, value: value..end })
    }

    /// The name of the entry at `begin`, and the start of its value.
    pub(crate) fn value(object: &[u8], begin: usize) -> Option<(std::ops::Range<usize>, usize)> {
        let past = |at: usize| at + object[at..].iter().take_while(|byte| byte.is_ascii_whitespace()).count();
        let mut at = past(begin);
        if object.get(at) == Some(&b',') {
            at = past(at + 1);
        }
        if object.get(at) != Some(&b'"') {
            return None;
        }
        let key = at + 1..value_end(object, at)? - 1;
        let colon = past(key.end + 1);
        if object.get(colon) != Some(&b':') {
            return None;
        }
        Some((key, past(colon + 1)))
    }
}

/// The names and values of an object, as written.
pub(crate) fn entries(object: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut at = 1;
    std::iter::from_fn(move || {
        let entry = Entry::read(object, at)?;
        at = entry.value.end;
        Some((&object[entry.key], &object[entry.value]))
    })
}

/// The end of the value at `at`, if it is complete.
pub(crate) fn value_end(text: &[u8], at: usize) -> Option<usize> {
    let string = |mut at: usize| loop {
        at += memchr::memchr2(b'"', b'\\', text.get(at..)?)?;
        if text[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    };
    match text.get(at)? {
        b'"' => string(at + 1),
        b'{' | b'[' => {
            let (mut at, mut depth) = (at, 0_usize);
            loop {
                match text.get(at)? {
                    b'"' => at = string(at + 1)?,
                    byte => {
                        match byte {
                            b'{' | b'[' => depth += 1,
                            b'}' | b']' => depth -= 1,
                            _ => {}
                        }
                        at += 1;
                        if depth == 0 {
                            return Some(at);
                        }
                    }
                }
            }
        }
        _ => {
            let ends = |byte: &u8| matches!(byte, b',' | b'}' | b']') || byte.is_ascii_whitespace();
            Some(text[at..].iter().position(ends).map_or(text.len(), |length| at + length))
        }
    }
}
