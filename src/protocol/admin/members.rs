//! The JSON of requests that change the members or the leader.

use crate::json::read_object;
use ddb_model::{Failure, LeaderRequest, MembersRequest};

/// Parses a change of the members.
///
/// # Errors
/// `bad_json`.
pub fn parse_members_request(body: &[u8]) -> Result<MembersRequest, Failure> {
    read_object(body)
}

/// Parses a change of the leader or the preferred leader.
///
/// # Errors
/// `bad_json`.
pub fn parse_leader_request(body: &[u8]) -> Result<LeaderRequest, Failure> {
    read_object(body)
}

/// Parses the body of `POST /v1/archive`.
///
/// # Errors
/// `bad_json`.
pub fn parse_archive_confirmation(body: &[u8]) -> Result<ddb_model::ArchiveConfirmation, Failure> {
    read_object(body)
}

/// The answer of `POST /v1/leader`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Led {
    /// The leader.
    pub leader: u64,
    /// Until when leadership is not handed back to the preferred leader: a timestamp in UTC.
    pub until: Option<String>,
}

/// Encodes a body for `parse_members_request` or `parse_leader_request`.
pub fn encode_request(request: &impl serde::Serialize) -> Vec<u8> {
    // Only numbers and texts, which JSON can always represent.
    serde_json::to_vec(request).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{AddedNode, Code, Member};

    #[test]
    fn a_change_names_nodes_and_what_becomes_of_them() {
        let node = |id, address: Option<&str>, member| AddedNode { id, address: address.map(Into::into), member };
        let request = MembersRequest {
            add: vec![node(4, Some("http://d:1"), Member::Replica), node(5, None, Member::Voter)],
            remove: vec![2],
            ..MembersRequest::default()
        };
        assert_eq!(parse_members_request(&encode_request(&request)), Ok(request));
        for wrong in [r#"{"add":[{"address":"http://d:1"}]}"#, r#"{"added":[]}"#, r#"{"remove":["2"]}"#, "[]"] {
            assert_eq!(parse_members_request(wrong.as_bytes()).unwrap_err().code, Code::BadJson, "{wrong}");
        }
        assert_eq!(parse_leader_request(br#"{"id":2,"for":"10m"}"#).map(|lead| lead.time), Ok(Some("10m".into())));
    }
}
