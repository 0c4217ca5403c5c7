//! A listener of any type, so that HTTP and TLS are compiled once for TCP, the local socket and the simulation.

use std::io;

use futures::future::BoxFuture;

use ddb_world::{Listener, Origin, Stream};

/// An accepted connection, and where it comes from.
pub(crate) type Connection = (Box<dyn Stream>, Origin);

/// `Listener` as a trait object.
pub(crate) trait DynListener: Send + Sync {
    fn next_connection(&self) -> BoxFuture<'_, io::Result<Connection>>;
}

impl<L: Listener> DynListener for L {
    #[crate::boxed]
    async fn next_connection(&self) -> io::Result<Connection> {
        let stream = self.accept().await?;
        let origin = self.origin(&stream);
        Ok((Box::new(stream) as Box<dyn Stream>, origin))
    }
}
