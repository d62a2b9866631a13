//! Replicas of the production controllers on one paused runtime, each with its own connection to the sandbox, and a log
//! of each write and of the Lease's holder at that time.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use cronjob_controller::cluster::{Election, Leadership, Timing, WatchClients};
use cronjob_controller::controllers::{Manager, Registration};
use cronjob_controller::latest::Latest;
use cronjob_controller::sandbox::Sandbox;
use cronjob_controller::sandbox::resources::{Resource, find};
use cronjob_controller::sandbox::service::{Disconnected, SandboxService};
use cronjob_controller::telemetry::{Probes, Registry, health_router};
use futures::future::BoxFuture;
use futures::stream::{BoxStream, unfold};
use futures::{StreamExt, TryStreamExt};
use http::{Method, Request, Response};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use kube::client::Body;
use serde_json::Value;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::{Service, ServiceExt};

use crate::controller::slow_list::slowed;
use crate::controller::world::{World, jobs, metric_of};
use crate::setup::default_setup;

pub(crate) fn leases() -> &'static Resource {
    find("coordination.k8s.io", "v1", "leases").unwrap()
}

/// How the paths end whose watches can be made late.
const LATE: [&str; 2] = ["/cronjobs", "/jobs"];

/// One write as it left a replica.
#[derive(Clone, Debug)]
pub(crate) struct Write {
    pub(crate) by: String,
    /// Who held the Lease on the server at that moment.
    pub(crate) holder: String,
    pub(crate) method: Method,
    pub(crate) path: String,
    /// Name of the object in the body, of a creation.
    pub(crate) name: String,
}

/// The line of one replica. Partitioned, it holds back both directions: what was sent arrives when that is over, whether or not
/// anybody still waits for an answer. Shut, nothing passes for ever.
#[derive(Clone)]
struct Way {
    sandbox: Sandbox,
    inner: SandboxService,
    partitioned: Latest<bool>,
    /// How long each piece of a watch of one of [`LATE`] takes to arrive, one after the other.
    lags: [Latest<Duration>; 2],
    slow_lists: SlowLists,
    shut: CancellationToken,
    tasks: TaskTracker,
    identity: String,
    /// `None` for the elections's own client.
    ledger: Option<Arc<Mutex<Vec<Write>>>>,
}

/// The resources whose streaming lists are slow, and how long each object takes.
type SlowLists = (&'static [&'static str], Duration);

type WayBody = StreamBody<BoxStream<'static, Result<Frame<Bytes>, Infallible>>>;

impl Way {
    fn note(&self, request: &Request<Body>, body: &Bytes) {
        // An access review stores nothing.
        let writes = request.method() != Method::GET && !request.uri().path().ends_with("/selfsubjectaccessreviews");
        if let Some(ledger) = self.ledger.as_ref().filter(|_| writes) {
            let body: Value = serde_json::from_slice(body).unwrap_or_default();
            ledger.lock().unwrap().push(Write {
                by: self.identity.clone(),
                holder: holder(&self.sandbox),
                method: request.method().clone(),
                path: request.uri().path().to_owned(),
                name: body["metadata"]["name"].as_str().unwrap_or_default().to_owned(),
            });
        }
    }

    async fn carry(mut self, request: Request<Body>) -> Result<Response<WayBody>, Disconnected> {
        let passes = |partitioned: &bool| !partitioned;
        self.partitioned.wait_for(passes).await;
        if self.shut.is_cancelled() {
            return std::future::pending().await;
        }
        let late = LATE.iter().position(|late| request.uri().path().ends_with(late) && is_watch(&request));
        let (slow_resources, delay) = self.slow_lists;
        let is_slow = slow_resources.iter().any(|resource| is_streaming_list(&request, resource));
        let answer = self.inner.call(request).await;
        self.partitioned.wait_for(passes).await;
        let (head, body) = answer?.into_parts();
        let body = if is_slow { slowed(body, delay) } else { body };
        let lag = late.map(|late| self.lags[late].clone());
        let frames = unfold((Box::pin(body), self.partitioned, lag), |(mut body, partitioned, lag)| async move {
            let frame = body.frame().await?;
            let wait = lag.as_ref().map_or(Duration::ZERO, Latest::get);
            tokio::time::sleep(wait).await;
            partitioned.wait_for(|partitioned| !partitioned).await;
            Some((frame, (body, partitioned, lag)))
        });
        Ok(Response::from_parts(head, StreamBody::new(frames.boxed())))
    }
}

impl Service<Request<Body>> for Way {
    type Response = Response<WayBody>;
    type Error = Disconnected;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let way = self.clone();
        Box::pin(async move {
            if way.shut.is_cancelled() {
                return std::future::pending().await;
            }
            let (head, body) = request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let request = Request::from_parts(head, Body::from(body.clone()));
            way.note(&request, &body);
            // On its own, since the network does not forget a request whose sender has given up.
            let tasks = way.tasks.clone();
            if is_watch(&request) { way.carry(request).await } else { tasks.spawn(way.carry(request)).await.unwrap() }
        })
    }
}

fn is_watch(request: &Request<Body>) -> bool {
    request.uri().query().is_some_and(|query| query.contains("watch=true"))
}

fn is_streaming_list(request: &Request<Body>, resource: &str) -> bool {
    let is_of_resource = request.uri().path().rsplit('/').next() == Some(resource);
    is_of_resource && request.uri().query().is_some_and(|query| query.contains("sendInitialEvents=true"))
}

/// Identity in the Lease on the server.
pub(crate) fn holder(sandbox: &Sandbox) -> String {
    let lease = sandbox.get(leases(), "default", "cronjob-controller").unwrap_or_default();
    lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned()
}

/// A process of ours.
pub(crate) struct Replica {
    pub(crate) identity: String,
    pub(crate) leadership: Leadership,
    health: Probes,
    registry: Registry,
    partition: Latest<bool>,
    lags: [Latest<Duration>; 2],
    shut: CancellationToken,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Replica {
    /// Begins or ends a partition.
    pub(crate) fn partition(&self, partitioned: bool) {
        self.partition.set(partitioned);
    }

    /// From now on what its watch of CronJobs tells comes so much later, one piece after the other.
    pub(crate) fn lag(&self, resource: &str, lag: Duration) {
        let late = LATE.iter().position(|late| late[1..] == *resource).unwrap();
        self.lags[late].set(lag);
    }

    /// Ends it in order.
    pub(crate) async fn stop(self) {
        self.stop.cancel();
        self.task.await.unwrap();
    }

    /// Kills it in the middle of whatever it does.
    pub(crate) async fn kill(self) {
        self.shut.cancel();
        self.task.abort();
        let _killed = self.task.await;
    }

    /// A metric of it, by its name and labels as in the text form.
    pub(crate) fn metric(&self, series: &str) -> f64 {
        metric_of(&self.registry, series)
    }

    /// Whether `/readyz` says so.
    pub(crate) async fn is_ready(&self) -> bool {
        let request = Request::get("/readyz").body(axum::body::Body::empty()).unwrap();
        health_router(self.health.clone()).oneshot(request).await.unwrap().status().is_success()
    }
}

/// What replicas share: the world, and what is written down of them.
pub(crate) struct Replicas {
    pub(crate) world: World,
    /// For the replicas that are started from now on.
    pub(crate) slow_lists: SlowLists,
    pub(crate) controllers: Vec<&'static Registration>,
    tasks: TaskTracker,
    ledger: Arc<Mutex<Vec<Write>>>,
    /// Uids of all Jobs that ever were, by name.
    started: Arc<Mutex<BTreeMap<String, Vec<String>>>>,
    next: u64,
}

impl Replicas {
    pub(crate) async fn new(start: &str) -> Self {
        let world = World::new(start);
        let (tasks, started) = (TaskTracker::new(), Arc::new(Mutex::new(BTreeMap::new())));
        tasks.spawn(follow_jobs(world.sandbox.clone(), started.clone()));
        let (slow_lists, controllers) = (SlowLists::default(), Registration::by_default());
        Self { world, slow_lists, controllers, tasks, ledger: Arc::default(), started, next: 0 }
    }

    /// Starts one more.
    pub(crate) fn start(&mut self) -> Replica {
        self.next += 1;
        let identity = format!("replica-{}", self.next);
        let partition = Latest::new(false);
        let lags = LATE.map(|_| Latest::new(Duration::ZERO));
        let shut = CancellationToken::new();
        let way = |ledger: Option<&Arc<Mutex<Vec<Write>>>>| {
            let way = Way {
                sandbox: self.world.sandbox.clone(),
                inner: self.world.sandbox.service(),
                partitioned: partition.clone(),
                lags: lags.clone(),
                slow_lists: self.slow_lists,
                shut: shut.clone(),
                tasks: self.tasks.clone(),
                identity: identity.clone(),
                ledger: ledger.cloned(),
            };
            kube::Client::new(way, "default")
        };
        let mut setup = default_setup(way(Some(&self.ledger)), self.world.clock.clone(), self.next);
        setup.clients.watches = WatchClients::single(way(Some(&self.ledger)));
        setup.clients.leases = way(None);
        setup.election = Some(Election {
            namespace: "default".into(),
            name: "cronjob-controller".into(),
            identity: identity.clone(),
            timing: Timing::default(),
        });
        let (health, registry) = (setup.health.clone(), setup.registry.clone());
        let manager = Manager::new(setup, self.world.options.clone(), &self.controllers);
        let (leadership, stop) = (manager.leadership().unwrap(), CancellationToken::new());
        let task = self.tasks.spawn(manager.run(stop.clone()));
        Replica { identity, leadership, health, registry, partition, lags, shut, stop, task }
    }

    /// Lets time pass until the wall clock shows `until`.
    pub(crate) async fn pass_until(&self, until: &str) {
        self.world.pass_until(until).await;
    }

    /// Who holds the Lease.
    pub(crate) fn holder(&self) -> String {
        holder(&self.world.sandbox)
    }

    /// Writes so far, but those of elections.
    pub(crate) fn writes(&self) -> Vec<Write> {
        self.ledger.lock().unwrap().clone()
    }

    /// Names of Jobs whose creation was sent, in that order.
    pub(crate) fn creations(&self) -> Vec<String> {
        let writes = self.writes().into_iter();
        writes.filter(|write| write.method == Method::POST && write.path.ends_with("/jobs")).map(|it| it.name).collect()
    }

    /// How many Jobs of this name there ever were.
    pub(crate) fn started(&self, job: &str) -> usize {
        self.started.lock().unwrap().get(job).map_or(0, Vec::len)
    }

    /// Names of all Jobs that ever were.
    pub(crate) fn ever_started(&self) -> Vec<String> {
        self.started.lock().unwrap().keys().cloned().collect()
    }

    /// No write left a replica that did not hold the Lease.
    pub(crate) fn check_writes(&self) {
        let foreign: Vec<Write> = self.writes().into_iter().filter(|write| write.by != write.holder).collect();
        assert!(foreign.is_empty(), "written by who did not lead: {foreign:#?}");
    }

    /// Lets a second pass, for what is on its way.
    pub(crate) async fn settle(&self) {
        self.world.pass(Duration::from_secs(1)).await;
    }
}

async fn follow_jobs(sandbox: Sandbox, started: Arc<Mutex<BTreeMap<String, Vec<String>>>>) {
    let client = sandbox.client();
    let path = format!("/apis/{}/{}", jobs().api_version(), jobs().plural);
    loop {
        let list = Request::get(&path).body(Vec::new()).unwrap();
        let list: Value = client.request(list).await.unwrap();
        assert!(
            started.lock().unwrap().is_empty() && list["items"].as_array().unwrap().is_empty(),
            "seen from the start"
        );
        let version = list["metadata"]["resourceVersion"].as_str().unwrap();
        let watch = Request::get(format!("{path}?watch=true&timeoutSeconds=1000000&resourceVersion={version}"));
        let body = client.send(watch.body(Body::empty()).unwrap()).await.unwrap().into_body();
        let mut lines = body.into_data_stream().map_ok(|bytes| String::from_utf8(bytes.to_vec()).unwrap());
        let mut text = String::new();
        while let Some(chunk) = lines.try_next().await.unwrap() {
            text.push_str(&chunk);
            while let Some((line, rest)) = text.split_once('\n') {
                let event: Value = serde_json::from_str(line).unwrap();
                if event["type"] == "ADDED" {
                    let metadata = &event["object"]["metadata"];
                    let word = |field: &str| metadata[field].as_str().unwrap().to_owned();
                    started.lock().unwrap().entry(word("name")).or_default().push(word("uid"));
                }
                text = rest.to_owned();
            }
        }
    }
}
