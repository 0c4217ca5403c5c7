//! The status of the cluster and of this node over HTTP.

use std::fmt::Write as _;

use warp::reply::Response;

use crate::model::{Actor, AuthMode, ClusterStatus, Failure, Need, NodeVersion};
use crate::protocol::parse_finish_upgrade;
use crate::replication::Check;
use crate::server::app::App;
use crate::server::query::time_slice::blocking;
use crate::server::request::RequestContext;
use crate::server::{assets, http_metrics, reply};

/// `GET /v1/status`.
pub(in crate::server) async fn status(app: &App) -> Result<Response, Failure> {
    let group = &app.group;
    let needs_login = group.auth_mode() == AuthMode::On;
    let open = !(app.live.is_loopback() || needs_login && group.peers_need_key());
    let keyless = (group.config().cluster_key.is_some() && !group.peers_need_key()).then(|| group.without_key());
    reply::encoded(200, &ClusterStatus { open, open_to_peers: open && needs_login, keyless, ..group.status().await })
}

/// `POST /v1/verify`.
pub(in crate::server) async fn verify(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let report = app.group.verify(ask.deadline).await?;
    Ok(reply::at_revision(reply::encoded(200, &report)?, report.revision))
}

/// `GET /v1/upgrade`.
pub(in crate::server) async fn upgrade(app: &App) -> Result<Response, Failure> {
    reply::encoded(200, &app.group.upgrade().await)
}

/// `POST /v1/upgrade`.
pub(in crate::server) async fn finish_upgrade(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let without = parse_finish_upgrade(&ask.body)?;
    reply::encoded(200, &app.group.finish_upgrade(without, ask.deadline).await?)
}

/// `POST /v1/config/reload`.
pub(in crate::server) async fn reload(app: &App) -> Result<Response, Failure> {
    let live = app.live.clone();
    reply::encoded(200, &blocking(move || live.reload()).await?)
}

/// `GET /livez`.
pub(in crate::server) async fn livez(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let check = Check { name: "node", result: app.group.alive() };
    let detail = detail(app, &ask).await?;
    Ok(health(&[check], detail))
}

/// `GET /readyz`.
pub(in crate::server) async fn readyz(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let (checks, detail) = (app.group.checks(), detail(app, &ask).await?);
    if app.group.is_draining() {
        return Ok(reply::text(503, format!("draining\n{}", lines(&checks, detail))));
    }
    Ok(health(&checks, detail))
}

/// The details that a probe gets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Detail {
    /// Which checks failed.
    Names,
    /// The reasons as well.
    Reasons,
    /// All checks.
    All,
}

/// The details that the sender may see. If logins are required, reasons and all checks need `monitor`.
async fn detail(app: &App, ask: &RequestContext) -> Result<Detail, Failure> {
    let verbose = ask.params.get("verbose").is_some_and(|value| value != "false");
    let open = app.group.auth_mode() != AuthMode::On || ask.by.actor == Actor::Trusted;
    match (verbose, open) {
        (true, true) => Ok(Detail::All),
        (false, true) => Ok(Detail::Reasons),
        (false, false) => Ok(Detail::Names),
        (true, false) => {
            let by = app.gate.identify(&ask.headers).await?;
            app.gate.check(&by, Some(Need::Monitor)).await.map(|()| Detail::All)
        }
    }
}

/// `GET /version`.
pub(in crate::server) fn version(app: &App) -> Result<Response, Failure> {
    let (version, name) = (env!("CARGO_PKG_VERSION").into(), "ddb".into());
    let (time_ms, editions) = (Some(app.group.now_ms()), app.group.editions());
    reply::encoded(200, &NodeVersion { version, name, time_ms, editions })
}

/// `GET /metrics`.
pub(in crate::server) fn metrics(app: &App) -> Result<Response, Failure> {
    app.group.measure();
    Ok(reply::bytes(200, "text/plain; version=0.0.4; charset=utf-8", http_metrics::render()))
}

/// `GET /`: the dashboard for browsers, a short text for other clients.
pub(in crate::server) fn root(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    if assets::wants_page(&ask.headers) {
        return assets::page(&ask.headers);
    }
    let node = app.group.id();
    Ok(reply::text(200, format!("ddb node {node}\n\ntables: /v1/tables\nstatus: /v1/status\nfigures: /metrics\n")))
}

/// `ok`, or a line per check if one failed or all are requested.
fn health(checks: &[Check], detail: Detail) -> Response {
    let well = checks.iter().all(|check| check.result.is_ok());
    if well && detail != Detail::All {
        return reply::text(200, "ok\n");
    }
    reply::text(if well { 200 } else { 503 }, lines(checks, detail))
}

fn lines(checks: &[Check], detail: Detail) -> String {
    let mut lines = String::new();
    for check in checks {
        // Writing to a String cannot fail.
        let _ = match &check.result {
            Ok(()) => writeln!(lines, "[+]{} ok", check.name),
            Err(_) if detail == Detail::Names => writeln!(lines, "[-]{} failed", check.name),
            Err(reason) => writeln!(lines, "[-]{} failed: {reason}", check.name),
        };
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_failed_check_makes_the_node_unready() {
        let check = |name, result: Result<(), &str>| Check { name, result: result.map_err(String::from) };
        assert_eq!(health(&[check("log", Ok(()))], Detail::Reasons).status(), 200);
        assert_eq!(health(&[check("log", Ok(()))], Detail::All).status(), 200);
        assert_eq!(health(&[check("log", Ok(())), check("leader", Err("none"))], Detail::Names).status(), 503);
    }
}
