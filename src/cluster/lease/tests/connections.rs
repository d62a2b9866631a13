//! The leader's check of its connections for requests and for watches.

use futures::FutureExt;
use tokio::time::sleep;

use super::*;
use crate::cluster::{Clients, Connection, Connections};

/// How an API server responds to a request for the Lease.
#[derive(Clone, Copy)]
enum Behavior {
    RespondsAfter(Duration),
    Hangs,
    Rejects(u16),
}

const HEALTHY: Behavior = Behavior::RespondsAfter(Duration::ZERO);

/// One connection of the leader, and the API server at its other end.
struct Route {
    server: Server,
    behavior: Arc<Mutex<Behavior>>,
}

impl Route {
    fn to(world: &World) -> Self {
        let (server, behavior) = (Server::default(), Arc::new(Mutex::new(HEALTHY)));
        let (current, storage) = (behavior.clone(), world.server.client());
        server.respond_by_default(move |request| match *current.lock().unwrap() {
            Behavior::Hangs => no_response(),
            Behavior::Rejects(code) => rejection(code, "", 0),
            Behavior::RespondsAfter(latency) => {
                let head = http::Request::builder().method(&*request.method).uri(&request.uri);
                let (request, storage) = (head.body(request.body.clone().into_bytes()).unwrap(), storage.clone());
                async move {
                    sleep(latency).await;
                    let lease = storage.request_text(request).await?;
                    reply(200, fixed_body(&[&lease])).await
                }
                .boxed()
            }
        });
        Self { server, behavior }
    }

    fn set(&self, behavior: Behavior) {
        *self.behavior.lock().unwrap() = behavior;
    }

    fn reads(&self) -> usize {
        self.server.requests().len()
    }
}

/// A leader that renews its Lease and checks its connections in the background.
struct Leader {
    clock: Clock,
    leases: Route,
    requests: Route,
    watches: Route,
    connections: Connections,
    metrics: ReconnectMetrics,
    leadership: Leadership,
}

impl Leader {
    /// Its term has begun, but the check starts only at the caller's next `await`.
    async fn start() -> Self {
        let world = World::new();
        let (mut elector, _gate) = world.candidate("me");
        elector.acquire().await;
        let [leases, requests, watches] = std::array::from_fn(|_| Route::to(&world));
        elector.api.client = leases.server.client();
        let clients = Clients {
            requests: requests.server.client(),
            watches: watches.server.client(),
            leases: leases.server.client(),
            host: "host".into(),
        };
        let (connections, metrics) = <(Connections, ReconnectMetrics)>::default();
        let (check, leadership) = (elector.connection_check(&clients, &connections, &metrics), elector.leadership());
        world.tasks.spawn(async move {
            tokio::select! {
                biased;
                _lost = elector.hold() => {}
                never = check.run() => match never {},
            }
        });
        Self { clock: world.clock, leases, requests, watches, connections, metrics, leadership }
    }

    /// The reconnects of the requests and of the watches. Asserts that the metric has counted them, and that the term
    /// has not ended.
    fn reconnects(&self) -> [u64; 2] {
        let reconnects = [self.connections.requests.generation(), self.connections.watches.generation()];
        assert_eq!(["requests", "watches"].map(|name| self.metrics.of(name).get()), reconnects);
        assert!(self.leadership.is_ours());
        reconnects
    }

    fn set_all(&self, behavior: Behavior) {
        for route in [&self.leases, &self.requests, &self.watches] {
            route.set(behavior);
        }
    }

    /// Lets `seconds` pass, in each of which `connection` makes progress.
    async fn make_progress(&self, connection: &Connection, seconds: u64) {
        for _ in 0..seconds {
            connection.on_progress(self.clock.mono());
            sleep(secs(1)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_quiet_connection_costs_one_read_every_five_seconds_and_a_busy_one_none() {
    let leader = Leader::start().await;
    leader.make_progress(&leader.connections.watches, 59).await;
    assert_eq!((leader.requests.reads(), leader.watches.reads()), (12, 0));
    assert_eq!(leader.reconnects(), [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_steady_latency_of_four_seconds_causes_no_reconnect() {
    let leader = Leader::start().await;
    sleep(secs(1)).await;
    leader.set_all(Behavior::RespondsAfter(secs(4)));
    sleep(secs(300)).await;
    assert!(leader.requests.reads() > 20);
    assert_eq!(leader.reconnects(), [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_all_servers_causes_no_reconnect() {
    let leader = Leader::start().await;
    // The outages begin at every phase of the renewals and the checks.
    for pause_ms in (20_000..30_000).step_by(700) {
        leader.set_all(Behavior::Hangs);
        sleep(secs(6)).await;
        leader.set_all(HEALTHY);
        sleep(Duration::from_millis(pause_ms)).await;
    }
    assert_eq!(leader.reconnects(), [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_throttles_is_not_left() {
    let leader = Leader::start().await;
    leader.requests.set(Behavior::Rejects(429));
    sleep(secs(59)).await;
    assert_eq!((leader.requests.reads(), leader.reconnects()), (12, [0, 0]));
}

#[tokio::test(start_paused = true)]
async fn progress_during_a_check_prevents_the_reconnect() {
    let leader = Leader::start().await;
    leader.requests.set(Behavior::Hangs);
    sleep(secs(6)).await;
    assert_eq!(leader.requests.reads(), 2);
    leader.make_progress(&leader.connections.requests, 30).await;
    assert_eq!(leader.reconnects(), [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_hangs_or_rejects_is_left_once_with_both_connections() {
    for behavior in [Behavior::Hangs, Behavior::Rejects(500), Behavior::Rejects(401)] {
        let leader = Leader::start().await;
        leader.requests.set(behavior);
        leader.watches.set(behavior);
        assert!(run_for(secs(8), leader.connections.requests.next_reconnect()).await);
        leader.set_all(HEALTHY);
        sleep(secs(60)).await;
        assert_eq!(leader.reconnects(), [1, 1]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_watches_follow_the_requests_unless_they_make_progress() {
    let leader = Leader::start().await;
    leader.requests.set(Behavior::Hangs);
    sleep(secs(8)).await;
    assert_eq!(leader.reconnects(), [1, 1]);
    // The new connection has reached the same server.
    leader.make_progress(&leader.connections.watches, 14).await;
    assert_eq!(leader.reconnects(), [2, 1]);
}

#[tokio::test(start_paused = true)]
async fn the_requests_do_not_follow_the_watches() {
    let leader = Leader::start().await;
    leader.watches.set(Behavior::Hangs);
    sleep(secs(8)).await;
    assert_eq!(leader.reconnects(), [0, 1]);
}
