//! The field `profiles` in the description of a table: how commands read its columns.

use serde::{Deserialize, Serialize};

use ddb_model::ColumnProfile;

/// How commands read a column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProfileInfo {
    /// The column's name.
    pub column: String,
    /// For people: "date, as YYYY-MM-DD".
    pub description: String,
    /// The text of its `StoredFormat`, if the sample has found one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<String>,
}

impl ProfileInfo {
    /// `None` if the column's type says it all.
    pub fn new(profile: &ColumnProfile) -> Option<ProfileInfo> {
        Some(ProfileInfo {
            column: profile.name.clone(),
            description: profile.description()?,
            format: profile.format.map(|format| format.to_string()),
        })
    }
}
