//! `alone`: one CronJob due at a time on an idle server, and with `--beside` while a herd runs in another namespace.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::ensure;
use chrono::{DurationRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::{CronJob, WallTime};
use http::Method;
use kube::Client;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::args::Args;
use super::figures::{quantile, sorted};
use super::herd::DELTA_S;
use super::observer::{Arrival, Observer};
use super::progress::{bar, spinner};
use super::report::{Curve, Report, alone_report};
use super::server::Server;
use super::subject::Subject;
use super::world::{Extras, JSON, Schedule, World, send, start};

/// Plain POSTs, one after the other, to compare with; no more than there are instants.
const MOST_POSTS: usize = 100;
/// Pause between two plain POSTs while the herd runs.
const PAUSE: Duration = Duration::from_millis(100);
/// Time without a Job after which something is wrong.
const PATIENCE: Duration = Duration::from_secs(150);

/// What was found, in seconds.
pub(crate) struct Found {
    /// From sending a plain POST to seeing its Job, sorted.
    pub(crate) plain_s: Vec<f64>,
    /// From instant and delta to seeing the Job, sorted; before the herd only.
    pub(crate) alone_s: Vec<f64>,
    /// The same of those that were due while the herd ran.
    pub(crate) beside_s: Vec<f64>,
    /// From sending a plain POST, in a namespace without anything else, to seeing its Job then, sorted.
    pub(crate) plain_beside_s: Vec<f64>,
    /// How long the herd took.
    pub(crate) herd_s: f64,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let server = Server::start(args).await?;
    let admin = server.admin_clients().await?;
    let period_s = args.every.unwrap_or(60);
    let pace = Duration::from_secs(period_s.into()) / u32::try_from(args.cronjobs())?;
    let plain_s = plain(&server, MOST_POSTS.min(args.length()), pace).await?;
    let world = World {
        name: server.own_name("alone"),
        cronjobs: args.cronjobs(),
        namespaces: 1,
        history: args.history(),
        schedule: Schedule::EverySeconds(period_s),
        extras: Extras::of(args),
    };
    let instants = args.length();
    let own = ["alone", "herd", "probe"].map(|name| server.own_name(name));
    let mut observer = Observer::start(&admin.watches, &own).await?;
    let clock = observer.clock().clone();
    // In the middle of the time that is watched, which begins when all is there; up to a minute of it is cut off.
    let (filling_s, half_s) =
        (period_s as usize + args.beside / 400, instants * period_s as usize / world.cronjobs / 2);
    let due =
        (clock.wall() + TimeDelta::seconds((60 + filling_s + half_s) as i64)).duration_trunc(TimeDelta::minutes(1))?;
    let herd =
        World { name: server.own_name("herd"), cronjobs: args.beside, schedule: Schedule::At(due), ..world.clone() };
    herd.create(&admin.requests, "beside").await?;
    create_apart(&world, &admin.requests).await?;
    let mut subject = Subject::ours(args, server.kubeconfig())?;
    let waiting = spinner("caches fill");
    subject.ready().await?;
    waiting.finish_and_clear();
    // What was due before is late by the start of the process.
    let (already, ready) = (observer.count(), clock.wall());
    ensure!(args.beside == 0 || ready < due, "the herd was due before the controller was ready");
    let wanted = already + instants + args.beside;
    let stop = CancellationToken::new();
    let from = if args.beside > 0 { due } else { WallTime::MAX_UTC };
    let sent = Arc::<Mutex<Vec<WallTime>>>::default();
    let probed = Plain::new(&admin.requests, server.own_name("probe")).await?;
    let posts = TaskTracker::new().spawn(probe(
        probed,
        admin.requests.clone(),
        clock.clone(),
        from,
        stop.clone(),
        sent.clone(),
    ));
    let sent = || sent.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let progress = bar("Jobs", wanted);
    while observer.count() < wanted + sent().len() {
        let wanted = wanted + sent().len();
        subject.while_alive(observer.wait_for(wanted, PATIENCE, &progress)).await?;
    }
    stop.cancel();
    posts.await??;
    subject.check()?;
    subject.keep_logs(args)?;
    let arrivals: Vec<Arrival> = observer.arrivals()?.split_off(already);
    let of = |name: &str| {
        let name = name.to_owned();
        arrivals.iter().filter(move |arrival| arrival.namespace.starts_with(&name))
    };
    let end = of("herd").map(|arrival| arrival.seen).max();
    let ran = |at: WallTime| end.is_some_and(|end| (due..=end).contains(&at));
    let lag = |arrival: &Arrival| arrival.after(arrival.due) - DELTA_S;
    let found = Found {
        plain_s,
        alone_s: sorted(of("alone").filter(|arrival| (ready..from).contains(&arrival.due)).map(lag)),
        beside_s: sorted(of("alone").filter(|arrival| ran(arrival.due)).map(lag)),
        plain_beside_s: sorted(
            of("probe").zip(sent()).filter(|(_, sent)| ran(*sent)).map(|(post, sent)| post.after(sent)),
        ),
        herd_s: end.map_or(0.0, |end| (end - due).as_seconds_f64() - DELTA_S),
    };
    let curves = vec![Curve { name: "lag of each, sorted".into(), at_s: found.alone_s.clone() }];
    Ok(Report { curves, ..alone_report(args, &found, quantile(&found.plain_s, 0.5)) })
}

/// What plain POSTs send: the Jobs of a CronJob that is not kept, so that nobody starts or counts them.
struct Plain(CronJob);

impl Plain {
    async fn new(client: &Client, name: String) -> anyhow::Result<Self> {
        let far = Schedule::Far(Clock::system().wall());
        let world = World { name, cronjobs: 1, namespaces: 1, history: 0, schedule: far, extras: Extras::default() };
        world.create_namespaces(client).await?;
        Ok(Self(world.try_one(client).await?))
    }

    /// POSTs Job `number`, which is for a minute of its own, since its name follows from that.
    async fn post(&self, client: &Client, number: usize) -> anyhow::Result<()> {
        let (path, body) = start(&self.0, WallTime::UNIX_EPOCH + TimeDelta::minutes(number as i64));
        send(client, Method::POST, &path, JSON, body).await.map(drop)
    }
}

/// From sending a plain POST until its Job is seen, one after the other at the `pace` of the lone runs: a server that was idle answers more
/// slowly than one that is kept awake.
async fn plain(server: &Server, posts: usize, pace: Duration) -> anyhow::Result<Vec<f64>> {
    let admin = server.admin_clients().await?;
    let client = server.clients().await?.requests;
    let plain = Plain::new(&admin.requests, server.own_name("plain")).await?;
    let mut observer = Observer::start(&admin.watches, &[server.own_name("plain")]).await?;
    let clock = observer.clock().clone();
    let bar = bar("plain POSTs", posts);
    let mut sent = Vec::new();
    for number in 0..posts {
        tokio::time::sleep(pace).await;
        sent.push(clock.wall());
        plain.post(&client, number).await?;
        observer.wait_for(number + 1, PATIENCE, &bar).await?;
    }
    bar.finish_and_clear();
    Ok(sorted(observer.arrivals()?.iter().zip(sent).map(|(arrival, sent)| arrival.after(sent))))
}

/// Sends plain POSTs from `due` on, one after the other; notes when it sent each.
async fn probe(
    plain: Plain,
    client: Client,
    clock: Clock,
    due: WallTime,
    stop: CancellationToken,
    sent: Arc<Mutex<Vec<WallTime>>>,
) -> anyhow::Result<()> {
    let mut pause = clock.until(due);
    for number in 0.. {
        if stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_none() {
            break;
        }
        sent.lock().unwrap_or_else(PoisonError::into_inner).push(clock.wall());
        plain.post(&client, number).await?;
        pause = PAUSE;
    }
    Ok(())
}

/// Creates the CronJobs spread over the period, since the instants of `@every` follow from the creation.
async fn create_apart(world: &World, client: &kube::Client) -> anyhow::Result<()> {
    let Schedule::EverySeconds(period_s) = world.schedule else { return world.create(client, "alone").await };
    let pace = Duration::from_secs(period_s.into()) / u32::try_from(world.cronjobs)?;
    let bar = bar("creating, apart from each other", world.cronjobs);
    world.create_namespaces(client).await?;
    // In step, since their instants are whole seconds: late by little each time, the last would be due with the first.
    let mut ticks = tokio::time::interval(pace);
    for number in 0..world.cronjobs {
        ticks.tick().await;
        world.create_one(client, number).await?;
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(())
}
