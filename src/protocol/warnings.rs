//! The fields `remarks` and `warnings`, which come last in an answer, and only if there are any.

use serde::Deserialize;

/// What an answer tells besides its result.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Notices {
    /// What a write has converted.
    pub remarks: Vec<String>,
    /// What may not be as it was meant.
    pub warnings: Vec<String>,
}

fn append(out: &mut Vec<u8>, field: &str, texts: &[String]) {
    if !texts.is_empty() && out.pop() == Some(b'}') {
        out.extend_from_slice(format!(",\"{field}\":{}}}", serde_json::Value::from(texts)).as_bytes());
    }
}

/// Adds the field `warnings` to the JSON object with which `out` ends.
pub fn append_warnings(out: &mut Vec<u8>, warnings: &[String]) {
    append(out, "warnings", warnings);
}

/// The warnings of an answer.
pub fn decode_warnings(body: &[u8]) -> Vec<String> {
    Notices::decode(body).warnings
}

impl Notices {
    /// Those of an answer.
    pub fn decode(body: &[u8]) -> Notices {
        serde_json::from_slice(body).unwrap_or_default()
    }

    /// Adds them to the JSON object with which `out` ends.
    pub fn append_to(&self, out: &mut Vec<u8>) {
        append(out, "remarks", &self.remarks);
        append_warnings(out, &self.warnings);
    }
}
