//! [`Contact`]: what the dashboard's probe of `/version` shows about the API server: whether it responds, and its time.
//!
//! The watches cannot show whether it responds, because after a loss of the network they look open for much longer. So
//! the probe shares their connection, and a response confirms only the watches on the connection that it came over.
//!
//! Over HTTP/1.1 each watch has a connection of its own. There, all watches are reopened after a probe has failed or
//! was overtaken by a later one.

use std::time::Duration;

use chrono::{DateTime, TimeDelta};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use http::Request;
use http::header::{CONTENT_TYPE, DATE};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::losses::{Losses, ProbePath};
use crate::client::Client;
use crate::clock::Clock;
use crate::cluster::{Connection, Socket};
use crate::latest::Latest;
use crate::model::WallTime;

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(30);
/// What has not been confirmed for this long is stale. It is longer than a routine reconnect of a watch plus
/// [`PROBE_INTERVAL`].
const STALE_AFTER: Duration = Duration::from_secs(6);

/// The connections of the two clients in a [`Client`]. The default belongs to no client, which suits one in the same
/// process as its server.
#[derive(Default)]
pub(crate) struct Connections {
    pub(crate) requests: Connection,
    pub(crate) watches: Connection,
}

/// One moment, by both clocks.
#[derive(Clone, Copy)]
pub(super) struct Moment {
    local: WallTime,
    pub(super) server: WallTime,
}

/// Clones share the state.
#[derive(Clone)]
pub(super) struct Contact {
    clock: Clock,
    state: Latest<State>,
}

#[derive(Clone, Copy)]
struct State {
    /// How far the API server's clock is ahead of the local one.
    skew: TimeDelta,
    last_response: Moment,
    /// The number of probes that have ended, with or without a response.
    probes: u64,
    /// How many of them have shown an outage.
    outage_signs: u64,
}

/// What the watches say at the time of a response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Watches {
    /// They have failed and none is open, as when the API server has lost etcd.
    Down,
    Up,
}

/// A probe that has ended.
struct Probe {
    /// See [`Losses::next_number`].
    number: u64,
    /// Whether it was sent on a new connection of the other client. That shows whether the server is back while the
    /// watches' connection stays silent, and confirms nothing.
    is_spare: bool,
    reply: Option<Reply>,
}

/// The response to a probe.
struct Reply {
    /// By the local clock.
    sent: WallTime,
    /// The `Date` header.
    date: Option<WallTime>,
    socket: Option<Socket>,
}

impl Contact {
    pub(super) fn new(clock: Clock, skew: TimeDelta) -> Self {
        let local = clock.wall();
        let last_response = Moment { local, server: local + skew };
        Self { state: Latest::new(State { skew, last_response, probes: 0, outage_signs: 0 }), clock }
    }

    /// The current time by the API server's clock.
    pub(super) fn now(&self) -> WallTime {
        self.moment().server
    }

    pub(super) fn moment(&self) -> Moment {
        let local = self.clock.wall();
        Moment { local, server: local + self.state.get().skew }
    }

    /// The age is measured on the local wall clock. The monotonic clock stops while a laptop sleeps, and a sandbox's
    /// clock gains minutes between two probes.
    pub(super) fn is_stale(&self, confirmed: Moment) -> bool {
        let age = (self.clock.wall() - confirmed.local).to_std().unwrap_or_default();
        self.clock.lasting(age) > STALE_AFTER
    }

    /// Whether the probes have had no response for [`STALE_AFTER`].
    fn is_silent(&self) -> bool {
        self.is_stale(self.state.get().last_response)
    }

    /// Returns the result of `read`, or `None` in an outage, in which the caller keeps what it has. A read can fail
    /// before the outage is known, so a result that `has_failed` waits for the next probe.
    pub(super) async fn unless_outage<T>(
        &self,
        read: impl Future<Output = T>,
        has_failed: impl FnOnce(&T) -> bool,
    ) -> Option<T> {
        if self.is_silent() {
            return None;
        }
        let signs_before = self.state.get().outage_signs;
        let result = read.await;
        if !has_failed(&result) {
            return Some(result);
        }
        let probes = self.state.get().probes;
        let after = timeout(STALE_AFTER, self.state.wait_for(|state| state.probes > probes)).await.ok()?;
        (after.outage_signs == signs_before).then_some(result)
    }

    /// Keeps probing, and tells `on_response` of each response. A probe does not wait for the one before it, so a
    /// server that is only slow still responds once in each interval.
    pub(super) async fn probe(
        &self,
        client: &Client,
        connections: &Connections,
        on_response: impl Fn(ProbePath) -> Watches,
    ) {
        let mut ticks = interval(PROBE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut in_flight, mut losses) = (FuturesUnordered::new(), Losses::default());
        loop {
            tokio::select! {
                biased;
                Some(Probe { number, is_spare, reply }) = in_flight.next() => {
                    if losses.is_outdated(number) {
                        continue;
                    }
                    if !is_spare {
                        let path = losses.on_probe(number, reply.as_ref().map(|reply| reply.socket));
                        self.on_probe(reply.zip(path), connections, &on_response);
                    } else if reply.is_some() && self.is_silent() {
                        // This interrupts no watch. It only makes their client open a connection for its next request.
                        connections.watches.reconnect(self.clock.mono());
                        losses.on_replaced();
                        in_flight.push(self.send_probe(client, losses.next_number(), false));
                    }
                }
                _ = ticks.tick() => {
                    if self.is_silent() && !in_flight.is_empty() {
                        connections.requests.reconnect(self.clock.mono());
                        in_flight.push(self.send_probe(client, losses.current_number(), true));
                    }
                    in_flight.push(self.send_probe(client, losses.next_number(), false));
                }
            }
        }
    }

    /// Takes in the result of a probe on the watches' connection.
    fn on_probe(
        &self,
        response: Option<(Reply, ProbePath)>,
        connections: &Connections,
        on_response: impl Fn(ProbePath) -> Watches,
    ) {
        let mut is_outage = true;
        if let Some((reply, path)) = response {
            let was_silent = self.is_silent();
            self.measure_skew(&reply);
            let now = self.moment();
            self.state.update(|state| state.last_response = now);
            if path.follows_loss {
                // The other connections have probably been lost too.
                connections.requests.reconnect(self.clock.mono());
            }
            is_outage = on_response(path) == Watches::Down || was_silent || path.follows_loss;
        }
        self.state.update(|state| {
            state.probes += 1;
            state.outage_signs += u64::from(is_outage);
        });
    }

    async fn send_probe(&self, client: &Client, number: u64, is_spare: bool) -> Probe {
        let client = if is_spare { &client.kube } else { &client.streams };
        Probe { number, is_spare, reply: timeout(PROBE_TIMEOUT, self.get_version(client)).await.ok().flatten() }
    }

    /// A 4xx status counts as a response. A success that is not JSON comes from a proxy, such as a captive portal.
    async fn get_version(&self, client: &kube::Client) -> Option<Reply> {
        let sent = self.clock.wall();
        let request = Request::get("/version").body(Vec::new().into()).ok()?;
        let (head, body) = client.send(request).await.ok()?.into_parts();
        // Over HTTP/1.1, an unread body would close the connection.
        body.collect_bytes().await.ok()?;
        let header = |name| head.headers.get(name)?.to_str().ok();
        let is_json = header(CONTENT_TYPE).is_none_or(|kind| kind.contains("json"));
        let date = header(DATE).and_then(|date| DateTime::parse_from_rfc2822(date).ok());
        let socket = head.extensions.get().copied();
        let is_response = head.status.is_client_error() || head.status.is_success() && is_json;
        is_response.then(|| Reply { sent, date: date.map(|date| date.to_utc()), socket })
    }

    /// The server wrote its `Date` at some time while the probe was in flight, and rounded it down to a second. The
    /// skew changes only as far as that proves it wrong, so a slow response does not move the clock.
    fn measure_skew(&self, reply: &Reply) {
        let Some(date) = reply.date else { return };
        let (least, most) = (date - self.clock.wall(), date - reply.sent + TimeDelta::seconds(1));
        self.state.update(|state| state.skew = state.skew.min(most).max(least));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_clock_follows_the_server_but_not_a_slow_response() {
        let contact = Contact::new(Clock::starting_at(WallTime::UNIX_EPOCH), TimeDelta::zero());
        let at = |seconds| WallTime::UNIX_EPOCH + TimeDelta::seconds(seconds);
        let now_after = |sent, date| {
            contact.measure_skew(&Reply { sent: at(sent), date: Some(at(date)), socket: None });
            contact.now().timestamp()
        };
        assert_eq!([now_after(-20, -20), now_after(0, 3600), now_after(0, -60)], [0, 3600, -59]);
    }
}
