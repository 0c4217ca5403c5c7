//! Creates, changes, lists and drops users.

use std::collections::BTreeSet;

use tokio::time::Instant;

use crate::access::password_hashing::run_hash;
use crate::request::{RequestOptions, Revisioned, admit_list};
use crate::session::Session;
use ddb_model::{
    AccessControl, AccessStep, Applied, AuthMode, Code, Effect, Failure, Need, PasswordHash, Reason, Refusal, Right,
    User, Write,
};
use ddb_protocol::{UserInfo, UserList, check_password};
use ddb_secrets::{hash_password, sha256};
use ddb_world::random_bytes;

/// A change of a user's rights.
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum UserChange {
    /// Creates the user, or replaces it unless it must be new.
    Put { rights: BTreeSet<Right>, must_be_new: bool },
    /// Changes some rights of an existing one.
    Alter { grant: BTreeSet<Right>, revoke: BTreeSet<Right> },
}

impl Session {
    /// All users.
    #[crate::boxed]
    pub async fn list_users(&self, deadline: Instant) -> Result<Revisioned<UserList>, Failure> {
        let view = self.read(self.consistency, deadline).await?;
        view.check(Need::Admin)?;
        let users = || view.access().users.iter().map(|(name, user)| UserInfo::new(name, user));
        admit_list(users())?;
        Ok(Revisioned { value: UserList { users: users().collect() }, revision: view.revision() })
    }

    /// One user.
    #[crate::boxed]
    pub async fn get_user(&self, name: &str, deadline: Instant) -> Result<Revisioned<UserInfo>, Failure> {
        self.check_own_account(Need::Own(name), deadline).await?;
        let view = self.read(self.consistency, deadline).await?;
        view.check(Need::Own(name))?;
        Ok(Revisioned { value: user_info(view.access(), name)?, revision: view.revision() })
    }

    /// Changes the rights and the password of a user. Returns its new state, and whether it was created.
    #[crate::boxed]
    pub async fn change_user(
        &self,
        name: &str,
        change: UserChange,
        password: Option<String>,
        options: &RequestOptions<'_>,
    ) -> Result<(Revisioned<UserInfo>, bool), Failure> {
        if password.is_some() && matches!(change, UserChange::Alter { .. }) {
            self.check_may_set_password(name, options.deadline).await?;
        }
        let password = hash_new_password(name, password, options).await?;
        let step = match change {
            UserChange::Put { rights, must_be_new } => {
                AccessStep::PutUser { name: name.into(), user: User { password, rights }, create: must_be_new }
            }
            UserChange::Alter { grant, revoke } => {
                AccessStep::ChangeUser { name: name.into(), grant, revoke, password }
            }
        };
        self.check_own_account(step.need(), options.deadline).await?;
        let Applied { revision, effect } = self.write(Write::Access(step), options).await?;
        let value = user_info(&*self.access_after(revision, options.deadline).await?, name)
            .map_err(|failure| failure.with_consequence("it was dropped after this change").unknown())?;
        Ok((Revisioned { value, revision }, matches!(effect, Effect::Inserted(_))))
    }

    /// Returns the revision.
    #[crate::boxed]
    pub async fn drop_user(&self, name: &str, options: &RequestOptions<'_>) -> Result<u64, Failure> {
        Ok(self.write(Write::Access(AccessStep::DropUser { name: name.into() }), options).await?.revision)
    }

    async fn check_may_set_password(&self, user: &str, deadline: Instant) -> Result<(), Failure> {
        if self.group().auth_mode() == AuthMode::Off {
            return Ok(());
        }
        let Some((_, token)) = self.limited_token(deadline).await? else { return Ok(()) };
        self.service.auth.check(&self.requester, Some(Need::Admin)).await.map_err(|failure| match failure.code {
            Code::Forbidden => {
                let message =
                    format!("only a login or an admin can set a password; token \"{}\" lacks admin", token.name);
                Failure { message, ..failure }.hint(format!("ddb login {user}, or ask an admin"))
            }
            _ => failure,
        })
    }
}

fn user_info(access: &AccessControl, name: &str) -> Result<UserInfo, Failure> {
    let unknown = || Refusal::from(Reason::UserNotFound { user: name.into() });
    Ok(access.users.get(name).map(|user| UserInfo::new(name, user)).ok_or_else(unknown)?)
}

/// Repetitions with the same idempotency key use the same salt, so that they are the same write.
async fn hash_new_password(
    user: &str,
    password: Option<String>,
    options: &RequestOptions<'_>,
) -> Result<Option<PasswordHash>, Failure> {
    let Some(password) = password else { return Ok(None) };
    check_password(&password)?;
    let mut salt: [u8; 16] = random_bytes();
    if let Some(key) = options.key {
        salt.copy_from_slice(&sha256(&[b"salt", key.as_bytes(), user.as_bytes()])[..16]);
    }
    run_hash(options.deadline, move || Some(hash_password(&password, salt))).await
}
