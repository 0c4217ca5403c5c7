//! Tests handshakes of peers and clients over connections in memory.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
use tokio_rustls::TlsConnector;

use super::*;
use ddb_world::{Dialled, Network, Stream};

fn key() -> (ClusterKeys, String) {
    let (key, certificate) = new_cluster_key().unwrap();
    (ClusterKeys::parse(key.as_bytes()).unwrap(), certificate)
}

fn certificates(keys: &ClusterKeys) -> Arc<dyn ResolvesServerCert> {
    Arc::new(CertificateIssuer::new(keys, vec!["127.0.0.1".into()]).unwrap())
}

fn acceptor(keys: &ClusterKeys, only: bool) -> Arc<Acceptor> {
    Arc::new(Acceptor::new(&certificates(keys), Some(keys), only).unwrap())
}

/// A network on which one node accepts.
struct One(Option<Arc<Acceptor>>);

impl Network for One {
    fn connect<'a>(&'a self, _: &'a str) -> Dialled<'a> {
        let (near, mut far) = duplex(1 << 16);
        let acceptor = self.0.clone();
        tokio::spawn(async move {
            let Some(acceptor) = acceptor else {
                // The answer of a node without TLS.
                let _ = far.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
                return;
            };
            if let Ok((mut stream, shown)) = acceptor.accept(far, false).await {
                let _ = stream.write_all(format!("{shown:?}").as_bytes()).await;
                let _ = stream.shutdown().await;
            }
        });
        Box::pin(async { Ok(Box::new(near) as Box<dyn Stream>) })
    }
}

async fn said(network: &KeyedNetwork<One>) -> Result<String, std::io::Error> {
    let mut stream = network.connect("a:1").await?;
    stream.write_all(b"x").await?;
    stream.flush().await?;
    let mut text = String::new();
    stream.read_to_string(&mut text).await?;
    Ok(text)
}

#[tokio::test]
async fn peers_know_each_other_by_the_key_and_by_nothing_else() {
    let ((own, _), (other, _)) = (key(), key());
    let network = KeyedNetwork::new(One(Some(acceptor(&own, false))), &own).unwrap();
    assert_eq!(said(&network).await.unwrap(), "ClusterKey");
    assert!(network.has_shown_key("a:1") && !network.has_shown_key("b:1"));
    let stranger = KeyedNetwork::new(One(Some(acceptor(&own, false))), &other).unwrap();
    assert!(said(&stranger).await.is_err());
    assert!(!stranger.has_shown_key("a:1"));
}

#[tokio::test]
async fn a_key_is_replaced_node_by_node_while_all_stay_connected() {
    let [old, new] = [(); 2].map(|()| new_cluster_key().unwrap().0);
    let keys = |text: &[&str]| ClusterKeys::parse(text.concat().as_bytes()).unwrap();
    let accepting = acceptor(&keys(&[&old]), false);
    let network = KeyedNetwork::new(One(Some(accepting.clone())), &keys(&[&old])).unwrap();
    // Each node accepts the new key before any node uses it, and the old one until no node uses it.
    for (there, here) in [
        (vec![&*old, &new], vec![&*old]),
        (vec![&*old, &new], vec![&*new, &old]),
        (vec![&*new], vec![&*new, &old]),
        (vec![&*new], vec![&*new]),
    ] {
        accepting.replace(&certificates(&keys(&there)), Some(&keys(&there))).unwrap();
        network.replace(&keys(&here)).unwrap();
        assert_eq!(said(&network).await.unwrap(), "ClusterKey");
    }
    network.replace(&keys(&[&old])).unwrap();
    assert!(said(&network).await.is_err());
}

#[tokio::test]
async fn a_peer_without_tls_is_reached_until_that_is_forbidden() {
    let (own, _) = key();
    let network = KeyedNetwork::new(One(None), &own).unwrap();
    assert!(said(&network).await.is_err());
    network.require(false);
    assert!(said(&network).await.unwrap().starts_with("HTTP/1.1 400"));
    network.require(true);
    assert!(said(&network).await.is_err());
}

#[tokio::test]
async fn a_client_takes_any_certificate_made_from_the_key_that_it_trusts() {
    let (own, certificate) = key();
    let (_, strange) = key();
    let call = async |pem: Option<&str>, name: &'static str| {
        let (near, far) = duplex(1 << 16);
        let acceptor = acceptor(&own, true);
        tokio::spawn(async move { drop(acceptor.accept(far, false).await) });
        let config = client_config(pem.map(str::as_bytes)).unwrap();
        let connected = TlsConnector::from(Arc::new(config)).connect(ServerName::try_from(name).unwrap(), near).await;
        connected.map(drop).map_err(|error| explained(&error).unwrap())
    };
    for name in ["db1.example", "127.0.0.1", "10.9.8.7", "::1"] {
        assert_eq!(call(Some(&certificate), name).await, Ok(()), "{name}");
        let nobody = Err("its certificate is from nobody who is trusted here".to_string());
        assert_eq!(call(None, name).await, nobody);
        assert!(call(Some(&strange), name).await.is_err());
    }
    assert!(client_config(Some(b"x")).is_err());
}
