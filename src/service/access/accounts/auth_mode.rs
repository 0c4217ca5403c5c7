//! The setting whether logins are required, and the requests that it refuses or would refuse.

use tokio::time::Instant;

use crate::access::auth::Count;
use crate::request::{RequestOptions, Revisioned};
use crate::session::Session;
use ddb_model::{AccessControl, AccessStep, AuthMode, Code, Failure, Need, PEERS_OPEN, Write};
use ddb_protocol::{AuthInfo, PlainInfo, RefusalInfo, mode_name, moment};
use ddb_world::Origin;

impl Session {
    #[doc(hidden)]
    #[crate::boxed]
    pub async fn auth_status(&self, deadline: Instant) -> Result<Revisioned<AuthInfo>, Failure> {
        let view = self.read(self.consistency, deadline).await?;
        view.check(Need::Admin)?;
        Ok(Revisioned { value: self.auth_info(view.access()), revision: view.revision() })
    }

    /// Sets whether clients need a login, and whether peers need the cluster key.
    #[doc(hidden)]
    #[crate::boxed]
    pub async fn set_auth(
        &self,
        mode: Option<AuthMode>,
        peers: Option<bool>,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<AuthInfo>, Failure> {
        let keyless = if peers == Some(true) { self.group().without_key() } else { Vec::new() };
        if let Some(node) = keyless.first() {
            let message = format!("node {node} has not shown the cluster key; nothing was changed");
            return Err(
                Failure::new(Code::NodeUnfit, message).hint("copy cluster.key to its machine, and restart the node")
            );
        }
        if mode == Some(AuthMode::On) {
            self.prevent_lockout(options.deadline).await?;
        }
        let revision = self.write(Write::Access(AccessStep::Switch { mode, peers }), options).await?.revision;
        if mode.is_some() {
            self.service.auth.shared.refusals.clear();
        }
        let access = self.access_after(revision, options.deadline).await?;
        let warnings = (access.is_on() && !access.switch.peers).then(|| PEERS_OPEN.into()).into_iter().collect();
        Ok(Revisioned { value: AuthInfo { warnings, ..self.auth_info(&access) }, revision })
    }

    /// Refuses to turn logins on if the client could not turn them off again.
    async fn prevent_lockout(&self, deadline: Instant) -> Result<(), Failure> {
        let access = self.current_access(deadline).await?;
        if access.check(&self.requester.actor, Need::Admin).is_ok() && access.admins().next().is_some() {
            return Ok(());
        }
        Err(Failure::new(
            Code::ConditionFailed,
            "only an admin who is logged in can turn logins on; nothing was changed",
        )
        .hint("ddb user create YOUR-NAME admin, then ddb login YOUR-NAME"))
    }

    fn auth_info(&self, access: &AccessControl) -> AuthInfo {
        let last = |count: Count| moment(count.last_ms).unwrap_or_default();
        let refusal = |((user, from, lacks), count): ((Option<String>, Origin, String), Count)| RefusalInfo {
            user,
            from: from.to_string(),
            lacks,
            count: count.times,
            last: last(count),
        };
        let plain = |(from, count): (Origin, Count)| PlainInfo {
            from: from.to_string(),
            count: count.times,
            last: last(count),
        };
        AuthInfo {
            mode: mode_name(access.switch.mode.unwrap_or_default()).into(),
            peers: if access.switch.peers { "on" } else { "off" }.into(),
            admins: access.admins().map(String::from).collect(),
            refusals: self.service.auth.shared.refusals.all().into_iter().map(refusal).collect(),
            plain: self.service.auth.shared.plaintext.all().into_iter().map(plain).collect(),
            warnings: Vec::new(),
        }
    }
}
