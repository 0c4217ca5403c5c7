//! TLS between nodes, which authenticate each other by the cluster key, and for clients.
//!
//! This is the only module that uses rustls, tokio-rustls and rcgen. Both peers send the certificate of the cluster key
//! itself and compare it byte for byte, so no date, host name or clock can separate them.

mod accept;
mod cluster_key;
mod connect;
mod expiry;
mod explain_error;
mod peers;
mod server_certificates;
#[cfg(test)]
mod tests;
mod trust;

pub use accept::{Accepted, Acceptor, Shown};
pub use cluster_key::{ClusterKeys, KeyError, fingerprint, new_cluster_key};
pub use connect::Connector;
pub use expiry::Expiry;
pub use explain_error::{explained, is_not_tls};
pub use peers::KeyedNetwork;
pub use rustls::ClientConfig;
pub use rustls::server::ResolvesServerCert;
pub use server_certificates::{CertificateIssuer, OwnCertificate};
pub use trust::{TrustError, client_config, public_client_config};
