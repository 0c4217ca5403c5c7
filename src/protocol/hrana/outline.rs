//! Reduces a request that a node cannot take to its baton and its shape, in bounded memory.
//!
//! An HTTP error ends a stream, after which drivers silently go on outside their transaction. With the outline, the node
//! can fail the statements instead.

/// A longer text of SQL is left out.
const MAX_SQL_BYTES: usize = 8 << 10;

/// From this size on, batches lose their steps.
const MAX_STEPS_BYTES: usize = 64 << 10;
const MAX_BYTES: usize = 2 * MAX_STEPS_BYTES;

/// A value that is emptied if the outline grows beyond `max_end` within it.
#[derive(Clone, Copy)]
struct Optional {
    /// The position after its opening quote or bracket, and the nesting outside of it.
    start: usize,
    depth: usize,
    max_end: usize,
}

/// The JSON of a request, in which arguments, long SQL and long batches are empty.
#[derive(Default)]
pub struct Outline {
    json: Vec<u8>,
    /// The number of open arrays, objects and strings.
    depth: usize,
    in_string: bool,
    is_escaped: bool,
    /// The open values that may be emptied, outermost first.
    optional: Vec<Optional>,
    /// Whether the last of those is being skipped.
    is_skipping: bool,
}

impl Outline {
    /// Reads the next bytes; false if even the outline is too large.
    pub fn push(&mut self, bytes: &[u8]) -> bool {
        for &byte in bytes {
            match (self.in_string, std::mem::take(&mut self.is_escaped), byte) {
                (true, false, b'"') | (false, _, b']' | b'}') => self.close(byte),
                (false, _, b'"' | b'[' | b'{') => self.open(byte),
                (false, _, b' ' | b'\t' | b'\r' | b'\n') => {}
                (in_string, was_escaped, _) => {
                    self.is_escaped = in_string && !was_escaped && byte == b'\\';
                    self.keep(byte);
                }
            }
        }
        self.json.len() < MAX_BYTES
    }

    /// The outline of all bytes so far.
    pub fn finish(self) -> Vec<u8> {
        self.json
    }

    fn open(&mut self, byte: u8) {
        let (start, depth, follows) =
            (self.json.len() + 1, self.depth, |key: &str| self.json.ends_with(key.as_bytes()));
        let max_end = match byte {
            b'"' if follows(r#""sql":"#) => Some(start + MAX_SQL_BYTES),
            b'[' if follows(r#"args":"#) => Some(start),
            b'[' if follows(r#""steps":"#) && self.optional.is_empty() => Some(MAX_STEPS_BYTES),
            _ => None,
        };
        self.keep(byte);
        self.optional.extend(max_end.filter(|_| self.json.len() == start).map(|max_end| Optional {
            start,
            depth,
            max_end,
        }));
        (self.depth, self.in_string) = (depth + 1, byte == b'"');
    }

    fn close(&mut self, byte: u8) {
        (self.depth, self.in_string) = (self.depth.saturating_sub(1), false);
        self.is_skipping &= self.optional.pop_if(|value| value.depth == self.depth).is_none();
        self.keep(byte);
    }

    fn keep(&mut self, byte: u8) {
        if self.is_skipping || self.json.len() >= MAX_BYTES {
            return;
        }
        self.json.push(byte);
        if let Some(index) = self.optional.iter().position(|value| self.json.len() > value.max_end) {
            self.json.truncate(self.optional[index].start);
            self.optional.truncate(index + 1);
            self.is_skipping = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn outline(request: &Value) -> Option<Value> {
        let (mut outline, text) = (Outline::default(), format!("{request:#}"));
        text.as_bytes()
            .chunks(7)
            .all(|chunk| outline.push(chunk))
            .then(|| serde_json::from_slice(&outline.finish()).unwrap())
    }

    #[test]
    #[ignore = "slow"]
    fn arguments_and_long_parts_are_emptied() {
        let request = |steps: Vec<Value>| json!({"batch": {"steps": steps}, "baton": "a b"});
        let step = |sql: &str, args: Value| json!({"stmt": {"sql": sql, "args": args, "named_args": args}});
        let (tricky, args) = (r#"SELECT '"]}\', "args":[ \"#, json!([{"value": "]\"\\"}, [[]]]));
        let steps = vec![step(tricky, args.clone()), step(&tricky.repeat(9_000), args.clone())];
        assert_eq!(outline(&request(steps)), Some(request(vec![step(tricky, json!([])), step("", json!([]))])));
        for length in 0..70 {
            assert_eq!(outline(&request(vec![step(&"x".repeat(length), json!([1])); 1_500])), Some(request(vec![])));
        }
        assert_eq!(outline(&json!({"requests": vec![step("", args); 9_000]})), None);
    }
}
