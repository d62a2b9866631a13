//! Fault injection between the client and the store. It simulates what networks, proxies and overloaded API servers do
//! to requests. Build a [`Fault`] from an [`Action`], and install it in [`Faults`].
//!
//! Invariants
//! - A fault never changes what the store accepts. It changes only whether, when and how often a request reaches the
//!   store, and which of its effects the client sees.
//! - All random choices come from one seed, in the order of the requests, so a run with faults is repeatable.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::Instant;

use super::call::{Call, Subresource, Verb};
use super::resources::{Resource, stored_as};
use super::status::Refusal;

/// A fault injection rule: which requests it matches, how often it hits them, and what happens to them.
#[derive(Debug, Clone)]
pub struct Fault {
    verbs: Vec<Verb>,
    resource: Option<(String, String)>,
    subresource: Option<Subresource>,
    namespace: Option<String>,
    name: Option<String>,
    client: Option<String>,
    /// The probability, from 0 to 1, that a matching request is hit.
    probability: f64,
    /// How many more matching requests pass before the fault can hit one.
    skip: u32,
    /// The remaining number of hits; `None` if unlimited.
    times: Option<u32>,
    action: Action,
}

/// What a fault does to a request that it hits.
#[derive(Debug, Clone)]
pub enum Action {
    /// The request is rejected with this error and is not applied.
    Refuse(Refusal),
    /// The request is not applied, and the connection breaks.
    LostRequest,
    /// The request is applied, but the connection breaks before the response is sent.
    LostAnswer,
    /// The request is applied after this delay.
    Delay(Duration),
    /// The request is applied at once, but the response is delayed.
    DelayAnswer(Duration),
    /// The request is applied twice, and the client gets the second response.
    Duplicate,
    /// The request succeeds, but watches of its resource deliver neither this write nor later ones until the hold is
    /// released.
    StaleCache(Hold),
    /// A watch is closed, without an error, this long after it opened.
    CutWatch(Duration),
    /// A watch opens and then sends nothing, until it ends.
    StallWatch,
    /// A watch delivers every change with this delay.
    LagWatch(Duration),
    /// Something other than the API server, such as a proxy, responds with 200 and an unrelated JSON body. The request
    /// is not applied.
    Impostor,
    /// A watch fails with an `ERROR` event of code 410: its resource version is too old.
    ExpireWatch,
}

/// Describes a simulated stale watch cache, which is held at one revision until it is released.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hold {
    /// When the hold ends.
    pub until: Release,
    /// Whether lists are also served from the held revision.
    pub lists: bool,
}

/// When a [`Hold`] ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    /// After this time, counted from the start of the hold.
    After(Duration),
    /// After this many further writes to the resource.
    Writes(u32),
    /// Only when [`crate::sandbox::Sandbox::release_cache`] or [`Faults::clear`] is called.
    Told,
}

/// Identifies an installed fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FaultId(u64);

impl Fault {
    /// Creates a fault that hits every request. The builder methods restrict it.
    pub fn new(action: Action) -> Self {
        Self {
            verbs: Vec::new(),
            resource: None,
            subresource: None,
            namespace: None,
            name: None,
            client: None,
            probability: 1.0,
            skip: 0,
            times: None,
            action,
        }
    }

    /// Creates a fault that rejects requests with the HTTP status `code`. `retry_after_s` becomes the `Retry-After`
    /// header.
    pub fn refuse(code: u16, retry_after_s: Option<u32>) -> Self {
        let (reason, message) = match code {
            409 => (
                "Conflict",
                "the object has been modified; please apply your changes to the latest version and try again",
            ),
            410 => ("Expired", "the provided resource version is too old"),
            429 => ("TooManyRequests", "the server has received too many requests and has asked us to try again later"),
            500 => ("InternalError", "an error on the server has prevented the request from succeeding"),
            503 => ("ServiceUnavailable", "the server is currently unable to handle the request"),
            504 => (
                "Timeout",
                "the server was unable to return a response in the time allotted, but may still be processing the request",
            ),
            _ => ("", "injected fault"),
        };
        Self::new(Action::Refuse(Refusal { retry_after_s, ..Refusal::new(code, reason, message) }))
    }

    /// Creates a fault that applies requests but loses their responses.
    pub fn lost_answer() -> Self {
        Self::new(Action::LostAnswer)
    }

    /// Creates a fault that hides a write, and all later ones, from watches, so that the writer's own cache is stale.
    pub fn stale_cache(until: Release) -> Self {
        Self::new(Action::StaleCache(Hold { until, lists: false }))
    }

    /// Matches only this verb. Call it repeatedly to match several.
    #[must_use]
    pub fn on(mut self, verb: Verb) -> Self {
        self.verbs.push(verb);
        self
    }

    /// Matches only this resource. The core group is the empty string.
    #[must_use]
    pub fn resource(mut self, group: &str, plural: &str) -> Self {
        self.resource = Some((group.to_owned(), plural.to_owned()));
        self
    }

    /// Matches only this subresource. By default the object and all its subresources match.
    #[must_use]
    pub fn subresource(mut self, subresource: Subresource) -> Self {
        self.subresource = Some(subresource);
        self
    }

    /// Matches only requests in this namespace.
    #[must_use]
    pub fn namespace(mut self, namespace: &str) -> Self {
        self.namespace = Some(namespace.to_owned());
        self
    }

    /// Matches only requests for the object of this name. For a create, the name is read from the body.
    #[must_use]
    pub fn name(mut self, name: &str) -> Self {
        self.name = Some(name.to_owned());
        self
    }

    /// Matches only requests from this client; see [`super::Sandbox::service_of`].
    #[must_use]
    pub fn client(mut self, client: &str) -> Self {
        self.client = Some(client.to_owned());
        self
    }

    /// Hits each matching request with this probability, from 0 to 1.
    #[must_use]
    pub fn probability(mut self, probability: f64) -> Self {
        self.probability = probability.clamp(0.0, 1.0);
        self
    }

    /// Lets the first matching requests pass.
    #[must_use]
    pub fn skip(mut self, requests: u32) -> Self {
        self.skip = requests;
        self
    }

    /// Removes the fault after this many hits.
    #[must_use]
    pub fn times(mut self, hits: u32) -> Self {
        self.times = Some(hits);
        self
    }

    fn matches(&self, call: &Call, name: &str, client: &str) -> bool {
        let equal = |wanted: &Option<String>, given: &str| wanted.as_ref().is_none_or(|wanted| wanted == given);
        let (group, plural) = (call.resource.group, call.resource.plural);
        (self.verbs.is_empty() || self.verbs.contains(&call.verb))
            && self.resource.as_ref().is_none_or(|(g, p)| g == group && p == plural)
            && self.subresource.is_none_or(|subresource| subresource == call.subresource)
            && equal(&self.namespace, &call.namespace)
            && equal(&self.name, name)
            && equal(&self.client, client)
    }

    fn is_exhausted(&self) -> bool {
        self.times == Some(0)
    }

    /// Counts a matching request, and returns whether the fault hits it.
    fn hits(&mut self, rng: &mut StdRng) -> bool {
        if self.is_exhausted() {
            return false;
        }
        if self.skip > 0 {
            self.skip -= 1;
            return false;
        }
        let hit = self.probability >= 1.0 || rng.random_bool(self.probability);
        if hit && let Some(times) = &mut self.times {
            *times -= 1;
        }
        hit
    }
}

/// An active hold: watches of `resource` deliver no revision after `ceiling`.
#[derive(Debug)]
struct ActiveHold {
    resource: &'static Resource,
    ceiling: u64,
    until: Until,
    lists: bool,
}

#[derive(Debug)]
enum Until {
    At(Instant),
    Writes(u32),
    Manual,
}

/// How far the watches of a resource may currently advance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Visibility {
    /// The highest revision that watches may deliver.
    pub(super) ceiling: u64,
    /// When the ceiling will rise, if that depends on time.
    pub(super) until: Option<Instant>,
}

/// The installed faults. A change takes effect with the next request. Holds and cuts also affect open watches.
#[derive(Debug)]
pub struct Faults {
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    rng: StdRng,
    next_id: u64,
    rules: Vec<(FaultId, Fault)>,
    held: Vec<ActiveHold>,
    /// The number of calls to [`Faults::cut_watches`]. A watch ends when this differs from the value at its start.
    cuts: u64,
    /// How often a fault hit a request.
    hits: u64,
    /// The faults that have never hit a request, including those that have been removed.
    unfired: Vec<(FaultId, Fault)>,
}

impl Faults {
    pub(super) fn new(seed: u64) -> Self {
        let rng = StdRng::seed_from_u64(seed);
        Self {
            inner: Mutex::new(Inner {
                rng,
                next_id: 0,
                rules: Vec::new(),
                held: Vec::new(),
                cuts: 0,
                hits: 0,
                unfired: Vec::new(),
            }),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    /// How often a fault has hit a request so far; a request hit by two counts twice.
    pub fn hits(&self) -> u64 {
        self.lock().hits
    }

    /// The faults that were installed and have never hit a request.
    pub fn unfired(&self) -> Vec<Fault> {
        self.lock().unfired.iter().map(|(_, fault)| fault.clone()).collect()
    }

    /// Installs a fault. If several faults hit the same request, all their actions apply.
    pub fn install(&self, fault: Fault) -> FaultId {
        let mut inner = self.lock();
        inner.next_id += 1;
        let id = FaultId(inner.next_id);
        inner.unfired.push((id, fault.clone()));
        inner.rules.push((id, fault));
        id
    }

    /// Removes one fault. A hold that it has set stays in effect.
    pub fn remove(&self, id: FaultId) {
        self.lock().rules.retain(|(known, _)| *known != id);
    }

    /// Removes every fault and releases every hold. Open watches may not notice until the next write;
    /// [`super::Sandbox::heal`] also notifies them.
    pub fn clear(&self) {
        let mut inner = self.lock();
        inner.rules.clear();
        inner.held.clear();
    }

    /// Returns the actions of the faults that hit this request, in the order of their installation.
    pub(super) fn decide(&self, call: &Call, client: &str) -> Vec<Action> {
        let Inner { rng, rules, hits, unfired, .. } = &mut *self.lock();
        if rules.is_empty() {
            return Vec::new();
        }
        let name = name_of(call);
        let act = |(id, rule): &mut (FaultId, Fault)| {
            if !(rule.matches(call, &name, client) && rule.hits(rng)) {
                return None;
            }
            unfired.retain(|(other, _)| other != id);
            Some(rule.action.clone())
        };
        let actions: Vec<Action> = rules.iter_mut().filter_map(act).collect();
        *hits += actions.len() as u64;
        rules.retain(|(_, rule)| !rule.is_exhausted());
        actions
    }

    /// Holds the watches of a resource at the revision `ceiling`. Does nothing if the resource is already held.
    pub(super) fn hold(&self, resource: &'static Resource, ceiling: u64, hold: Hold, now: Instant) {
        let resource = stored_as(resource);
        let mut inner = self.lock();
        if inner.held.iter().any(|held| std::ptr::eq(held.resource, resource)) {
            return;
        }
        let until = match hold.until {
            Release::After(duration) => Until::At(now + duration),
            Release::Writes(writes) => Until::Writes(writes),
            Release::Told => Until::Manual,
        };
        inner.held.push(ActiveHold { resource, ceiling, until, lists: hold.lists });
    }

    /// Counts a write to `resource` toward a hold that ends after a number of writes.
    pub(super) fn on_write(&self, resource: &'static Resource) {
        let mut inner = self.lock();
        inner.held.retain_mut(|held| match &mut held.until {
            Until::Writes(left) if std::ptr::eq(held.resource, stored_as(resource)) => {
                *left = left.saturating_sub(1);
                *left > 0
            }
            _ => true,
        });
    }

    /// Releases the hold on a resource.
    pub(super) fn release(&self, resource: &'static Resource) {
        self.lock().held.retain(|held| !std::ptr::eq(held.resource, stored_as(resource)));
    }

    /// Returns how far the watches of a resource may advance at `now`.
    pub(super) fn visible(&self, resource: &'static Resource, now: Instant) -> Visibility {
        let mut inner = self.lock();
        inner.held.retain(|held| !matches!(held.until, Until::At(at) if at <= now));
        let held = inner.held.iter().find(|held| std::ptr::eq(held.resource, stored_as(resource)));
        match held {
            None => Visibility { ceiling: u64::MAX, until: None },
            Some(ActiveHold { ceiling, until: Until::At(at), .. }) => {
                Visibility { ceiling: *ceiling, until: Some(*at) }
            }
            Some(ActiveHold { ceiling, .. }) => Visibility { ceiling: *ceiling, until: None },
        }
    }

    /// Returns the revision from which lists of a resource are served, if a hold applies to lists.
    pub(super) fn list_ceiling(&self, resource: &'static Resource, now: Instant) -> Option<u64> {
        let visible = self.visible(resource, now).ceiling;
        let inner = self.lock();
        let mut lists = inner.held.iter().filter(|held| held.lists);
        lists.any(|held| std::ptr::eq(held.resource, stored_as(resource))).then_some(visible)
    }

    pub(super) fn cut_watches(&self) {
        self.lock().cuts += 1;
    }

    pub(super) fn cuts(&self) -> u64 {
        self.lock().cuts
    }
}

/// Returns the name of the object that a request addresses. For a create, it is read from the body.
fn name_of(call: &Call) -> String {
    if call.verb != Verb::Create {
        return call.name.clone();
    }
    #[derive(Default, serde::Deserialize)]
    struct PartialObject {
        #[serde(default)]
        metadata: Metadata,
    }
    #[derive(Default, serde::Deserialize)]
    struct Metadata {
        #[serde(default)]
        name: String,
    }
    serde_json::from_slice::<PartialObject>(&call.body).map(|object| object.metadata.name).unwrap_or_default()
}
