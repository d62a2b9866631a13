//! The annotations `pool` and `after`.

mod after;
mod deploys;
mod freezes;
mod inputs;
mod periods;
mod pools;

use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::cli::Listing;
use cronjob_controller::clock::Clock;
use cronjob_controller::sandbox::store::{Change, Store};
use cronjob_controller::sandbox::tap::{Served, Tap};
use serde_json::{Value, json};

use crate::controller::apis::{APIS, Api, HISTORY, today};
use crate::controller::world::{World, at};

const HOURLY: &str = "0 * * * *";

/// The life of one Job, in milliseconds since 08:00.
#[derive(Clone, Debug)]
struct Span {
    job: String,
    owner: String,
    start: i64,
    /// When it finished or was gone.
    end: Option<i64>,
}

struct Log {
    clock: Clock,
    /// The last revision that was read, and the Jobs in the order of their creation.
    state: Mutex<(u64, Vec<Span>)>,
}

impl Tap for Log {
    fn on_written(&self, store: &Store) {
        let (seen, spans) = &mut *self.state.lock().unwrap();
        let now = (self.clock.wall() - at(&today("08:00:00"))).num_milliseconds();
        for collection in APIS.iter().filter_map(|api| store.collection(api.jobs())) {
            for change in collection.log().since(*seen).unwrap_or_else(|_| panic!("compacted")) {
                let (job, name) = (change.object.value(), change.object.name());
                if change.change == Change::Added {
                    let owner = job["metadata"]["ownerReferences"][0]["name"].as_str().unwrap_or_default().to_owned();
                    spans.push(Span { job: name.to_owned(), owner, start: now, end: None });
                }
                let mut states = job["status"]["conditions"].as_array().into_iter().flatten().map(|it| &it["type"]);
                let is_end = |state: &Value| matches!(state.as_str(), Some("Complete" | "Completed" | "Failed"));
                if change.change == Change::Deleted || states.any(is_end) || is_end(&job["status"]["state"]["phase"]) {
                    spans.iter_mut().rfind(|span| span.job == name).unwrap().end.get_or_insert(now);
                }
            }
        }
        *seen = store.revision();
    }

    fn on_served(&self, _: &Served<'_>) {}
}

/// CronJobs of one API in `default`, from just before 08:00.
struct Crowd<W = Box<World>> {
    world: W,
    api: Api,
    log: Arc<Log>,
}

impl Crowd {
    fn new(api: Api) -> Self {
        let mut world = World::new(&today("07:59:30"));
        world.start();
        Self::in_world(Box::new(world), api)
    }

    async fn end(self) {
        self.world.end().await;
    }
}

impl<W: Deref<Target = World>> Deref for Crowd<W> {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl DerefMut for Crowd {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.world
    }
}

fn prefixed(policy: &Value) -> Value {
    policy.as_object().unwrap().iter().map(|(key, it)| (format!("cronjob-controller.dev/{key}"), it.clone())).collect()
}

impl<W: Deref<Target = World>> Crowd<W> {
    fn in_world(world: W, api: Api) -> Self {
        let log = Arc::new(Log { clock: world.clock.clone(), state: Mutex::default() });
        assert!(world.sandbox.listen(log.clone()));
        world.run_jobs();
        Self { world, api, log }
    }

    async fn add(&self, name: &str, schedule: &str, duration: &str, policy: Value) {
        self.add_with(name, self.api.cronjob(schedule, duration, json!({})), policy).await;
    }

    async fn add_with(&self, name: &str, mut manifest: Value, policy: Value) {
        (manifest["metadata"]["name"], manifest["metadata"]["annotations"]) = (name.into(), prefixed(&policy));
        self.create(&manifest).await;
    }

    async fn edit(&self, name: &str, patch: Value) {
        self.patch(self.api.cronjobs(), "default", name, &patch).await;
        self.pass(Duration::from_millis(500)).await;
    }

    async fn annotate(&self, name: &str, policy: Value) {
        self.edit(name, json!({"metadata": {"annotations": prefixed(&policy)}})).await;
    }

    async fn set_outcome(&self, name: &str, outcome: &str) {
        let metadata = json!({"annotations": {"sandbox.cronjob-controller.dev/outcome": outcome}});
        self.edit(name, json!({"spec": {"jobTemplate": {"metadata": metadata}}})).await;
    }

    async fn until(&self, time: &str) {
        self.pass_until(&today(time)).await;
    }

    fn spans(&self) -> Vec<Span> {
        self.log.state.lock().unwrap().1.clone()
    }

    /// The CronJobs of all Jobs so far, in order.
    fn order(&self) -> String {
        self.spans().iter().map(|span| &*span.owner).collect::<Vec<_>>().join(" ")
    }

    fn most_at_once(&self) -> usize {
        let spans = self.spans();
        let runs_at = |span: &Span, time| span.start <= time && span.end.is_none_or(|end| time < end);
        spans.iter().map(|new| spans.iter().filter(|it| runs_at(it, new.start)).count()).max().unwrap_or(0)
    }

    /// Asserts that the Job at `index` started within a second after the one at `earlier` ended.
    #[track_caller]
    fn assert_follows(&self, index: usize, earlier: usize) {
        let spans = self.spans();
        let delay = spans[earlier].end.map(|end| spans[index].start - end);
        assert!(delay.is_some_and(|delay| (0..1000).contains(&delay)), "{index} after {earlier}: {spans:#?}");
    }

    fn history(&self, name: &str) -> Value {
        let object = self.sandbox.get(self.api.cronjobs(), "default", name).unwrap();
        serde_json::from_str(object["metadata"]["annotations"][HISTORY].as_str().unwrap_or("null")).unwrap()
    }

    /// The stored entries, like `08:00 succeeded` and `08:00 Dependency extract`.
    fn outcomes(&self, name: &str) -> Vec<String> {
        let entry = |run: &Value| {
            let outcome = ["waited", "reason", "result"].iter().find_map(|field| run[field].as_str()).unwrap();
            let after = run["after"].as_str().map(|name| format!(" {name}")).unwrap_or_default();
            format!("{} {outcome}{after}", &run["at"].as_str().unwrap()[11..16])
        };
        self.history(name)["runs"].as_array().into_iter().flatten().map(entry).collect()
    }

    async fn listed(&self, name: &str) -> Value {
        let listing = Listing::read(self.sandbox.client(), self.clock.wall()).await.unwrap();
        listing.items.into_iter().find(|item| item["name"] == name).unwrap()
    }

    /// The listed outstanding times, like `03-01T08:00`.
    async fn outstanding(&self, name: &str) -> Vec<String> {
        let times = self.listed(name).await["outstanding"]["times"].take();
        times.as_array().into_iter().flatten().map(|at| at.as_str().unwrap()[5..16].to_owned()).collect()
    }

    fn message(&self, name: &str, reason: &str) -> String {
        self.said(name).into_iter().rfind(|said| said.reason == reason).map(|said| said.message).unwrap_or_default()
    }

    fn missed(&self) -> f64 {
        self.metric(&format!(r#"cron_missed_runs_total{{controller="{}"}}"#, self.api.controller))
    }
}
