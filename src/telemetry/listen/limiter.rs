//! Limits the number of open connections of a port, and chooses the one to evict when a new one arrives at the limit.
//!
//! Invariants
//! - No more permits are held than the limit allows. A new connection waits only until the evicted one has closed.
//! - A flood of connections evicts its own connections first, and not those of the kubelet or of a scraper, even if the
//!   scraper has not completed its TLS handshake yet.
//!
//! To that end, these criteria choose the connection to evict, in this order:
//!
//! 1. It has not had a successful response over TLS.
//! 2. Its IP address has the most connections.
//! 3. It has not completed a TLS handshake.
//! 4. It has gone longest without progress.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

/// IP addresses with up to this many connections rank equally for eviction.
const FEW_CONNECTIONS: usize = 8;

/// How far a connection has progressed. A plain HTTP connection stays in `Open`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// The TCP connection has been accepted.
    Open,
    /// The TLS handshake is complete.
    TlsEstablished,
    /// A request has had a 2xx response, so the client is authenticated and authorized.
    Served,
}

/// Hands out one permit for each open connection. Cheap to clone; clones share the permits.
#[derive(Clone)]
pub(super) struct ConnectionLimiter {
    semaphore: Arc<Semaphore>,
    open: Arc<Mutex<OpenConnections>>,
}

#[derive(Default)]
struct OpenConnections {
    by_id: BTreeMap<u64, Connection>,
    /// A logical clock that advances whenever a connection opens or progresses. It also supplies the ids.
    sequence: u64,
}

struct Connection {
    peer: IpAddr,
    stage: Stage,
    /// The value of `OpenConnections::sequence` when this connection opened or last progressed.
    last_progress: u64,
    evicted: CancellationToken,
}

/// The permit of one open connection. Dropping it releases the permit.
pub(super) struct ConnectionPermit {
    limiter: ConnectionLimiter,
    id: u64,
    evicted: CancellationToken,
    _acquired: Option<OwnedSemaphorePermit>,
}

impl ConnectionLimiter {
    pub(super) fn new(limit: usize) -> Self {
        Self { semaphore: Arc::new(Semaphore::new(limit)), open: Arc::default() }
    }

    /// Returns a permit for a connection from `peer`. If none is free, evicts another connection and waits for its
    /// permit.
    pub(super) async fn acquire(&self, peer: IpAddr) -> ConnectionPermit {
        let acquired = match self.semaphore.clone().try_acquire_owned() {
            Ok(acquired) => Some(acquired),
            Err(_none) => {
                self.lock().evict_one();
                // The semaphore is never closed, so this cannot fail.
                self.semaphore.clone().acquire_owned().await.ok()
            }
        };
        let evicted = CancellationToken::new();
        let id = self.lock().insert(peer, evicted.clone());
        ConnectionPermit { limiter: self.clone(), id, evicted, _acquired: acquired }
    }

    fn lock(&self) -> MutexGuard<'_, OpenConnections> {
        self.open.lock()
    }
}

impl OpenConnections {
    /// Adds a connection and returns its id.
    fn insert(&mut self, peer: IpAddr, evicted: CancellationToken) -> u64 {
        self.sequence += 1;
        self.by_id
            .insert(self.sequence, Connection { peer, stage: Stage::Open, last_progress: self.sequence, evicted });
        self.sequence
    }

    /// Signals one connection to close. The module's documentation lists the criteria.
    fn evict_one(&mut self) {
        let mut per_peer: HashMap<IpAddr, usize> = HashMap::new();
        for connection in self.by_id.values() {
            *per_peer.entry(connection.peer).or_default() += 1;
        }
        let peer_weight = |peer: &IpAddr| per_peer.get(peer).copied().unwrap_or_default().max(FEW_CONNECTIONS);
        let rank = |(_, connection): &(&u64, &Connection)| {
            (
                connection.stage == Stage::Served,
                Reverse(peer_weight(&connection.peer)),
                connection.stage,
                connection.last_progress,
            )
        };
        if let Some(id) = self.by_id.iter().min_by_key(rank).map(|(id, _)| *id)
            && let Some(connection) = self.by_id.remove(&id)
        {
            connection.evicted.cancel();
        }
    }
}

impl ConnectionPermit {
    /// Returns the token that is cancelled when this connection is evicted.
    pub(super) fn eviction_token(&self) -> CancellationToken {
        self.evicted.clone()
    }

    /// Records that the connection has made progress. Its stage never goes back.
    pub(super) fn reached(&self, stage: Stage) {
        let mut open = self.limiter.lock();
        open.sequence += 1;
        let last_progress = open.sequence;
        if let Some(connection) = open.by_id.get_mut(&self.id) {
            (connection.stage, connection.last_progress) = (connection.stage.max(stage), last_progress);
        }
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.limiter.lock().by_id.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn peer(n: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, n])
    }

    /// Acquires a permit from a full limiter, and drops the evicted permit as its connection would. Returns the index
    /// of the evicted permit in `permits`, and appends the new one.
    fn evicted_by_new_connection(
        limiter: &ConnectionLimiter,
        permits: &mut Vec<Option<ConnectionPermit>>,
        from: IpAddr,
    ) -> usize {
        let limiter = limiter.clone();
        let mut acquiring = Box::pin(async move { limiter.acquire(from).await });
        assert!(acquiring.as_mut().now_or_never().is_none(), "the limit was exceeded");
        let is_evicted =
            |permit: &Option<ConnectionPermit>| permit.as_ref().is_some_and(|permit| permit.evicted.is_cancelled());
        let index = permits.iter().position(is_evicted).unwrap();
        permits[index] = None;
        permits.push(Some(acquiring.now_or_never().unwrap()));
        index
    }

    /// Acquires one permit for each of `peers`.
    fn fill(limiter: &ConnectionLimiter, peers: &[u8]) -> Vec<Option<ConnectionPermit>> {
        peers.iter().map(|n| limiter.acquire(peer(*n)).now_or_never()).collect()
    }

    #[test]
    fn the_oldest_connection_is_evicted_and_the_limit_is_never_exceeded() {
        let limiter = ConnectionLimiter::new(3);
        let mut permits = fill(&limiter, &[1, 1, 1]);
        assert_eq!(evicted_by_new_connection(&limiter, &mut permits, peer(2)), 0);
        assert_eq!(evicted_by_new_connection(&limiter, &mut permits, peer(2)), 1);
        drop(permits);
        assert!(limiter.lock().by_id.is_empty());
    }

    #[test]
    fn connections_at_an_earlier_stage_are_evicted_first() {
        let limiter = ConnectionLimiter::new(3);
        let mut permits = fill(&limiter, &[1, 2, 3]);
        permits[0].as_ref().unwrap().reached(Stage::Served);
        permits[1].as_ref().unwrap().reached(Stage::TlsEstablished);
        assert_eq!(evicted_by_new_connection(&limiter, &mut permits, peer(4)), 2);
        permits[3].as_ref().unwrap().reached(Stage::Served);
        assert_eq!(evicted_by_new_connection(&limiter, &mut permits, peer(5)), 1);
        permits[4].as_ref().unwrap().reached(Stage::Served);
        permits[0].as_ref().unwrap().reached(Stage::TlsEstablished);
        assert_eq!(
            evicted_by_new_connection(&limiter, &mut permits, peer(6)),
            3,
            "a stage never goes back, and the connection with the latest progress stays"
        );
    }

    #[test]
    fn an_address_with_many_connections_is_evicted_first() {
        let limiter = ConnectionLimiter::new(2 * FEW_CONNECTIONS + 1);
        let mut peers = vec![1];
        peers.extend([2; 2 * FEW_CONNECTIONS]);
        let mut permits = fill(&limiter, &peers);
        for n in 0..FEW_CONNECTIONS {
            assert_eq!(evicted_by_new_connection(&limiter, &mut permits, peer(3)), n + 1);
        }
        assert_eq!(
            evicted_by_new_connection(&limiter, &mut permits, peer(4)),
            0,
            "addresses with few connections rank equally"
        );
    }

    #[test]
    fn a_flood_that_completes_handshakes_does_not_evict_a_new_client() {
        let limiter = ConnectionLimiter::new(2 * FEW_CONNECTIONS + 1);
        let mut permits = fill(&limiter, &[1; 2 * FEW_CONNECTIONS + 1]);
        permits.iter().flatten().for_each(|permit| permit.reached(Stage::TlsEstablished));
        assert_eq!(evicted_by_new_connection(&limiter, &mut permits, peer(2)), 0);
        assert_eq!(evicted_by_new_connection(&limiter, &mut permits, peer(1)), 1);
    }
}
