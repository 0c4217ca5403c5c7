//! Ends a streamed answer, such as an export, a watch or a query, as soon as the same request would be refused.
//!
//! Every stream of a read is guarded, because logins may be turned on while it runs. The check is repeated before each
//! piece is sent, and regularly while there is nothing to send.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use hyper::header::CONTENT_TYPE;
use tokio::time::{Instant, MissedTickBehavior, interval};
use warp::Reply as _;
use warp::reply::Response;

use super::credentials::{Credentials, Sender};
use super::gate::{LOGIN_TIMEOUT, lacked};
use crate::model::{AccessControl, Actor, AuthMode, Code, Failure, Need, Reason, Refusal, TableRight, TokenDigest};
use crate::protocol::feed_end;
use crate::secrets::digest_of;
use crate::server::app::App;
use crate::server::connection::caller::origin;
use crate::server::connection::in_flight::Watching;
use crate::server::routes::{Access, Route};
use crate::world::Origin;

/// How often the rights are checked while nothing is sent.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The name that only a right for all tables covers.
const ALL_TABLES: &str = "%";

/// An extension of answers whose handler alone knows the tables that they read.
#[derive(Clone)]
pub(crate) struct ReadsTables(pub(crate) Vec<String>);

/// The credentials of a stream.
enum Proof {
    None,
    Token(TokenDigest),
    /// A user and a password, and the result of its last check. While logins are off it is not checked.
    Password((String, String), Actor),
}

/// Repeats the checks of a request.
struct Guard {
    app: Arc<App>,
    route: &'static Route,
    /// The tables that the answer reads.
    tables: Vec<String>,
    proof: Proof,
    from: Origin,
}

impl Guard {
    /// The sender, as this node would identify it now.
    async fn authenticate(&mut self, access: &AccessControl) -> Result<Actor, Failure> {
        let gate = &self.app.gate;
        match &mut self.proof {
            Proof::None => Ok(Actor::Anonymous),
            Proof::Token(digest) => gate
                .known_token(access, *digest)
                .unwrap_or_else(|| Ok(gate.local_logins.get(digest).unwrap_or(Actor::Token(*digest)))),
            Proof::Password((user, password), actor) => {
                if access.principal(actor).is_none() {
                    let deadline = Instant::now() + LOGIN_TIMEOUT;
                    *actor = Box::pin(gate.passwords.prove(access, (user, password), self.from, deadline)).await?;
                }
                Ok(actor.clone())
            }
        }
    }

    fn authorize(&self, access: &AccessControl, actor: &Actor) -> Result<(), Reason> {
        let who = access.principal(actor).ok_or_else(|| Reason::unknown(actor))?;
        let reads = self.tables.iter().map(|table| Need::Table(TableRight::Read, table));
        self.route.need().into_iter().chain(reads).try_for_each(|need| access.check_for(&who, need))
    }

    /// Lists a stream that `ddb auth on` would end, also one that began before the trial.
    async fn count_in_trial(&mut self, access: &AccessControl) {
        let actor = self.authenticate(access).await;
        if actor.as_ref().is_err_and(|failure| failure.code == Code::Unauthenticated) {
            // Each further check would count as another wrong password.
            self.proof = Proof::None;
        }
        let actor = actor.unwrap_or_default();
        if let Err(reason) = self.authorize(access, &actor) {
            let user = access.principal(&actor).and_then(|who| who.user().map(String::from));
            self.app.gate.refusals.note_once((user, self.from, lacked(&reason)), self.app.group.now_ms());
        }
    }

    async fn check(&mut self) -> Result<(), Failure> {
        let access = self.app.group.access();
        if access.switch.mode == Some(AuthMode::Trial) {
            self.count_in_trial(&access).await;
        }
        if !access.is_on() {
            return Ok(());
        }
        let actor = self.authenticate(&access).await;
        let checked = actor.and_then(|actor| Ok(self.authorize(&access, &actor).map_err(Refusal::from)?));
        checked.map_err(|failure| match self.proof {
            // Release 0.2 used this code for a login that has ended, too.
            Proof::Token(_) | Proof::Password(..) if failure.code == Code::Unauthenticated => {
                Failure { code: Code::Forbidden, ..failure }
            }
            _ => failure,
        })
    }
}

/// The same answer, which is interrupted once its request would be refused. `named` finds the tables in the request's
/// path and query; answers that are no streams do without it.
pub(in crate::server) fn until_revoked(
    mut response: Response,
    app: &Arc<App>,
    route: &'static Route,
    sender: &Sender,
    named: impl FnOnce() -> Vec<String>,
) -> Response {
    // The progress of a write has no rows. Each of its steps is checked, and its last line must tell the outcome.
    let is_free = sender.by.actor == Actor::Trusted || route.access == Access::Anybody || route.is_write();
    if response.body().size_hint().exact().is_some() || is_free {
        return response;
    }
    let tables = match (route.access, response.extensions_mut().remove()) {
        (_, Some(ReadsTables(tables))) => tables,
        // An answer that names no table may have any of them.
        (Access::Table(_) | Access::Named, None) => {
            Some(named()).filter(|named| !named.is_empty()).unwrap_or_else(|| vec![ALL_TABLES.into()])
        }
        _ => Vec::new(),
    };
    let proof = match sender.claimed() {
        Credentials::None => Proof::None,
        Credentials::Token(token) => Proof::Token(digest_of(token)),
        Credentials::Password(user, password) => Proof::Password((user, password), sender.by.actor.clone()),
    };
    guarded(response, Guard { app: app.clone(), route, tables, proof, from: origin() })
}

fn guarded(response: Response, guard: Guard) -> Response {
    let is_events = response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream");
    let is_feed = response.extensions().get::<Watching>().is_some();
    let (head, body) = response.into_parts();
    let mut checks = interval(CHECK_INTERVAL);
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let pieces = stream::unfold(Some((body.into_data_stream(), guard, checks)), move |state| async move {
        let (mut pieces, mut guard, mut checks) = state?;
        loop {
            let next = tokio::select! {
                biased;
                next = pieces.next() => Some(next?),
                _ = checks.tick() => None,
            };
            match (guard.check().await, next) {
                // A feed consists of whole lines, and the last one can say why it ends.
                (Err(failure), _) if is_feed => return Some((Ok(feed_end(&failure, None, is_events).into()), None)),
                (Err(failure), _) => return Some((Err(failure), None)),
                (Ok(()), Some(next)) => {
                    let next = next.map_err(|error| Failure::internal(error.to_string()));
                    return Some((next, Some((pieces, guard, checks))));
                }
                (Ok(()), None) => {}
            }
        }
    });
    let (_, body) = warp::reply::stream::<_, Bytes, _>(pieces).into_response().into_parts();
    Response::from_parts(head, body)
}
