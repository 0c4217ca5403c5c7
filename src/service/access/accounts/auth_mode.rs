//! The setting whether logins are required, and the requests that it refuses or would refuse.

use tokio::time::Instant;

use crate::access::auth::Count;
use crate::request::{RequestOptions, Revisioned};
use crate::session::Session;
use ddb_model::{AccessControl, AccessStep, AuthMode, Code, Failure, Need, PEERS_OPEN, Write};
use ddb_protocol::{AuthInfo, PlainInfo, RefusalInfo, mode_name, moment};
use ddb_world::{Exposure, Origin};

impl Session {
    /// Whether clients need a login, and whom this node has refused.
    #[crate::boxed]
    pub async fn auth_status(&self, deadline: Instant) -> Result<Revisioned<AuthInfo>, Failure> {
        let view = self.read(self.consistency, deadline).await?;
        view.check(Need::Admin)?;
        Ok(Revisioned { value: self.auth_info(view.access()), revision: view.revision() })
    }

    /// Sets whether clients need a login.
    #[crate::boxed]
    pub async fn set_auth(
        &self,
        mode: AuthMode,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<AuthInfo>, Failure> {
        let exposure = self.group().exposure();
        if mode != AuthMode::On && exposure == Exposure::Secured {
            let node = self.group().id();
            let message =
                format!("node {node} requires logins, because other machines can reach it; nothing was changed");
            return Err(Failure::new(Code::ConditionFailed, message)
                .hint("if the network is protected otherwise, start all nodes with --insecure"));
        }
        if mode == AuthMode::On {
            self.prevent_lockout(options.deadline).await?;
        }
        let switch = AccessStep::Switch { mode: Some(mode), peers: None };
        let revision = self.write(Write::Access(switch), options).await?.revision;
        self.service.auth.shared.refusals.clear();
        let access = self.access_after(revision, options.deadline).await?;
        let is_open_to_peers = access.is_on() && exposure == Exposure::Insecure && !access.switch.peers;
        let warnings = is_open_to_peers.then(|| PEERS_OPEN.into()).into_iter().collect();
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
        let is_secured = self.group().exposure() == Exposure::Secured;
        AuthInfo {
            mode: mode_name(self.group().auth_mode_with(access.switch.mode)).into(),
            peers: if is_secured || access.switch.peers { "on" } else { "off" }.into(),
            admins: access.admins().map(String::from).collect(),
            refusals: self.service.auth.shared.refusals.all().into_iter().map(refusal).collect(),
            plain: self.service.auth.shared.plaintext.all().into_iter().map(plain).collect(),
            warnings: Vec::new(),
        }
    }
}
