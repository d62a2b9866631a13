//! [`WatchClients`]: the clients among which the lists and watches of the namespaces are divided.
//!
//! A client opens only one HTTP/2 connection, and a watch above the server's limit of streams would never start.

use kube::Client;

use super::Connection;

/// How many namespaces share a connection. Each has up to eight watches, and 100 streams is a common limit.
const NAMESPACES_PER_CONNECTION: usize = 7;

/// A client for lists and watches, and the state of its connection.
#[derive(Clone)]
pub(crate) struct WatchClient {
    pub(crate) client: Client,
    pub(crate) connection: Connection,
}

/// The clients for lists and watches. There is at least one.
#[derive(Clone)]
pub struct WatchClients(Vec<WatchClient>);

impl WatchClients {
    /// Enough clients for this many separately watched namespaces. `build` returns a client on the given connection.
    pub(super) fn for_namespaces<E>(
        namespaces: usize,
        mut build: impl FnMut(Connection) -> Result<Client, E>,
    ) -> Result<Self, E> {
        let count = namespaces.div_ceil(NAMESPACES_PER_CONNECTION).max(1);
        let mut clients = Vec::new();
        for _ in 0..count {
            let connection = Connection::default();
            clients.push(WatchClient { client: build(connection.clone())?, connection });
        }
        Ok(Self(clients))
    }

    /// One client for all namespaces.
    #[cfg(feature = "sandbox")]
    pub fn single(client: Client) -> Self {
        Self(vec![WatchClient { client, connection: Connection::default() }])
    }

    /// The client for requests that belong to no particular namespace scope.
    pub fn first(&self) -> &Client {
        &self.0[0].client
    }

    /// The client of the namespace scope with this index. The scopes are assigned in rotation.
    pub(crate) fn of_scope(&self, index: usize) -> &WatchClient {
        &self.0[index % self.0.len()]
    }

    pub(super) fn all(&self) -> &[WatchClient] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use crate::cluster::testing::Server;

    #[tokio::test]
    async fn no_connection_has_more_than_seven_namespaces() {
        for (namespaces, expected) in [(0, &[0][..]), (1, &[1]), (7, &[7]), (8, &[4, 4]), (21, &[7, 7, 7])] {
            let build = |_| Ok::<_, Infallible>(Server::default().client());
            let clients = WatchClients::for_namespaces(namespaces, build).unwrap();
            let scopes_of = |client: &WatchClient| {
                (0..namespaces).filter(|index| std::ptr::eq(clients.of_scope(*index), client)).count()
            };
            assert_eq!(clients.all().iter().map(scopes_of).collect::<Vec<_>>(), expected);
        }
    }
}
