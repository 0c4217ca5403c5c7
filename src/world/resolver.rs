//! Resolves the names of peers, with the last answer as a fallback while DNS is silent or fails (as in RFC 8767).
//!
//! A stale address is safe, because a peer names itself in the handshake, and a call names its shard. A call for a
//! transaction that reaches the wrong node of that shard finds none, and reports it as lost.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::lookup_host;
use tokio::time::timeout;

/// How long a lookup may take before the last answer is used. The C library repeats a lost query only after 5 seconds.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(200);

static LAST_ANSWERS: Mutex<BTreeMap<String, Vec<SocketAddr>>> = Mutex::new(BTreeMap::new());

/// The socket addresses of `host:port`.
pub(crate) async fn resolve(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(literal) = address.parse() {
        return Ok(vec![literal]);
    }
    let name = address.to_string();
    resolve_with(address, async move { Ok(lookup_host(name).await?.collect()) }).await
}

async fn resolve_with(
    address: &str,
    lookup: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
) -> io::Result<Vec<SocketAddr>> {
    let (answers, name) = (|| LAST_ANSWERS.lock(), address.to_string());
    // In a task of its own, so that a late answer still replaces the last one.
    let mut lookup = tokio::spawn(async move {
        let found = lookup.await?;
        answers().insert(name, found.clone());
        Ok(found)
    });
    let prompt = timeout(LOOKUP_TIMEOUT, &mut lookup).await;
    // A lookup that has succeeded has also replaced the last answer.
    let last = answers().get(address).cloned();
    match (last, prompt) {
        (Some(last), _) => Ok(last),
        (None, Ok(failed)) => failed?,
        (None, Err(_)) => lookup.await?,
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    fn at(port: u16) -> Vec<SocketAddr> {
        vec![([127, 0, 0, 1], port).into()]
    }

    async fn slowly(port: u16) -> io::Result<Vec<SocketAddr>> {
        tokio::time::sleep(LOOKUP_TIMEOUT * 2).await;
        Ok(at(port))
    }

    #[tokio::test(start_paused = true)]
    async fn last_answer_is_used_while_dns_is_silent() {
        assert_eq!(resolve_with("silent:1", slowly(1)).await.unwrap(), at(1));
        assert_eq!(resolve_with("silent:1", pending()).await.unwrap(), at(1));
        assert_eq!(resolve_with("silent:1", ready(Ok(at(2)))).await.unwrap(), at(2));
    }

    #[tokio::test(start_paused = true)]
    async fn last_answer_is_used_after_a_failed_lookup() {
        let failed = || ready(Err(io::Error::other("SERVFAIL")));
        assert!(resolve_with("failing:1", failed()).await.is_err());
        resolve_with("failing:1", ready(Ok(at(1)))).await.unwrap();
        assert_eq!(resolve_with("failing:1", failed()).await.unwrap(), at(1));
    }

    #[tokio::test(start_paused = true)]
    async fn late_answer_replaces_the_last_one() {
        resolve_with("slow:1", ready(Ok(at(1)))).await.unwrap();
        assert_eq!(resolve_with("slow:1", slowly(2)).await.unwrap(), at(1));
        tokio::time::sleep(LOOKUP_TIMEOUT * 2).await;
        assert_eq!(resolve_with("slow:1", pending()).await.unwrap(), at(2));
    }
}
