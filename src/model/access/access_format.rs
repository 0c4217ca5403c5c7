//! The serialized forms of rights, of tokens and of the whole access control, which are those of release 0.2.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{AccessControl, AuthSwitch, Right, Token, TokenDigest, User};

/// Begins the name that stands for a token's parent. No user can have such a name.
const PARENT: &str = "#";

/// The name that stands for the right `archive`.
const ARCHIVE: &str = "#archive";

/// Precedes a right in a named database.
const IN_DATABASE: &str = "#db:";

/// A right in the store, in the log and in backups. `archive` is written as `as:#archive`, and `shop/read` as
/// `as:#db:shop/read`, so that clients of earlier releases can read a backup that has them.
#[derive(Serialize, Deserialize)]
pub(super) enum StoredRight {
    Table(crate::TableRight, String),
    Monitor,
    Backup,
    Admin,
    As(String),
}

impl From<Right> for StoredRight {
    fn from(right: Right) -> StoredRight {
        match right {
            Right::Table(right, tables) => StoredRight::Table(right, tables),
            Right::Monitor => StoredRight::Monitor,
            Right::Backup => StoredRight::Backup,
            Right::Admin => StoredRight::Admin,
            Right::As(user) => StoredRight::As(user),
            Right::Archive => StoredRight::As(ARCHIVE.into()),
            right @ Right::InDatabase(..) => StoredRight::As(format!("{IN_DATABASE}{right}")),
        }
    }
}

impl From<StoredRight> for Right {
    fn from(stored: StoredRight) -> Right {
        match stored {
            StoredRight::Table(right, tables) => Right::Table(right, tables),
            StoredRight::Monitor => Right::Monitor,
            StoredRight::Backup => Right::Backup,
            StoredRight::Admin => Right::Admin,
            StoredRight::As(user) if user == ARCHIVE => Right::Archive,
            StoredRight::As(user) => right_in_database(&user).unwrap_or(Right::As(user)),
        }
    }
}

fn right_in_database(name: &str) -> Option<Right> {
    Right::parse(name.strip_prefix(IN_DATABASE)?).ok()?.pop().filter(|right| matches!(right, Right::InDatabase(..)))
}

/// A token in the store, in the log and in backups.
///
/// Its parent is written as one more right, `as:#DIGEST`, which allows nothing. A new kind of record would make clients
/// of release 0.2 refuse every backup that has one, and would not pass through `RestoreStep::ShowAll`.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredToken {
    user: String,
    name: String,
    rights: BTreeSet<Right>,
    expires_ms: u64,
    login: bool,
}

fn parent_right(parent: TokenDigest) -> Right {
    Right::As(parent.iter().fold(PARENT.into(), |name, byte| format!("{name}{byte:02x}")))
}

fn parent_in(right: &Right) -> Option<TokenDigest> {
    let Right::As(name) = right else { return None };
    let digits = name.strip_prefix(PARENT)?;
    let mut parent = TokenDigest::default();
    for (at, byte) in parent.iter_mut().enumerate() {
        *byte = u8::from_str_radix(digits.get(2 * at..2 * at + 2)?, 16).ok()?;
    }
    Some(parent)
}

impl From<Token> for StoredToken {
    fn from(Token { user, name, mut rights, expires_ms, login, parent }: Token) -> StoredToken {
        rights.extend(parent.map(parent_right));
        StoredToken { user, name, rights, expires_ms, login }
    }
}

impl From<StoredToken> for Token {
    fn from(StoredToken { user, name, mut rights, expires_ms, login }: StoredToken) -> Token {
        let parent = rights.iter().find_map(parent_in).filter(|parent| rights.remove(&parent_right(*parent)));
        Token { user, name, rights, expires_ms, login, parent }
    }
}

/// The access control in the log, without its indexes.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredAccessControl {
    switch: AuthSwitch,
    users: BTreeMap<String, Arc<User>>,
    tokens: BTreeMap<TokenDigest, Arc<Token>>,
}

impl From<AccessControl> for StoredAccessControl {
    fn from(access: AccessControl) -> StoredAccessControl {
        StoredAccessControl {
            switch: access.switch,
            users: access.users.iter().map(|(name, user)| (name.clone(), user.clone())).collect(),
            tokens: access.tokens.iter().map(|(digest, token)| (*digest, token.clone())).collect(),
        }
    }
}

impl From<StoredAccessControl> for AccessControl {
    fn from(stored: StoredAccessControl) -> AccessControl {
        let mut access = AccessControl::default();
        access.switch = stored.switch;
        stored.users.into_iter().for_each(|(name, user)| access.set_user(&name, Some(user)));
        stored.tokens.into_iter().for_each(|(digest, token)| access.set_token(digest, Some(token)));
        access
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_right_in_a_database_is_stored_as_a_role_that_nobody_has() {
        let right = Right::parse("shop/write:log_%").unwrap().remove(0);
        let bytes = postcard::to_vec(&right).unwrap();
        assert_eq!(bytes, b"\x04\x14#db:shop/write:log_%");
        assert_eq!(postcard::from_bytes::<Right>(&bytes).unwrap(), right);
    }

    #[test]
    fn a_token_has_the_bytes_of_release_0_2_and_keeps_its_parent() {
        let rights = BTreeSet::from([Right::Backup]);
        let token = Token { user: "u".into(), name: "n".into(), rights, expires_ms: 9, login: false, parent: None };
        assert_eq!(postcard::to_vec(&token).unwrap(), [1, b'u', 1, b'n', 1, 2, 9, 0]);
        let mut access = AccessControl::default();
        access.set_user("u", Some(Arc::default()));
        access.set_token([1; 32], Some(Arc::new(Token { parent: Some([0xa7; 32]), ..token })));
        let bytes = postcard::to_vec(&access).unwrap();
        assert_eq!(bytes[..8], [0, 0, 1, 1, b'u', 0, 0, 1]);
        assert_eq!(postcard::from_bytes::<AccessControl>(&bytes).unwrap(), access);
    }
}
