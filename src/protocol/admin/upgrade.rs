//! The body of the request that finishes an upgrade: `{"without":[3]}`.

use serde::Deserialize;

use crate::json::read_object;
use ddb_model::Failure;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FinishUpgrade {
    #[serde(default)]
    without: Vec<u64>,
}

/// The nodes that the upgrade may leave behind.
///
/// # Errors
/// `bad_json`.
pub fn parse_finish_upgrade(body: &[u8]) -> Result<Vec<u64>, Failure> {
    read_object(body).map(|FinishUpgrade { without }| without)
}

/// The body for `parse_finish_upgrade`.
pub fn encode_finish_upgrade(without: &[u64]) -> Vec<u8> {
    serde_json::json!({ "without": without }).to_string().into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::Code;

    #[test]
    fn nodes_are_named_or_none() {
        assert_eq!(parse_finish_upgrade(&encode_finish_upgrade(&[3, 4])), Ok(vec![3, 4]));
        assert_eq!(parse_finish_upgrade(b"{}"), Ok(vec![]));
        for wrong in ["", "[3]", r#"{"without":3}"#, r#"{"with":[3]}"#] {
            assert_eq!(parse_finish_upgrade(wrong.as_bytes()).unwrap_err().code, Code::BadJson, "{wrong}");
        }
    }
}
