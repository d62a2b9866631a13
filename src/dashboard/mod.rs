//! The read-only web page. `query` judges health and runs; this module caches objects, serves HTTP and renders.

mod app;
mod cache;
mod chart;
mod coordination;
mod days;
mod detail;
mod evidence;
mod feed;
mod filter;
mod frame;
mod guard;
mod html;
mod job;
mod logs;
mod overview;
mod routes;
mod tasks;
mod token;
mod trend;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::Context;
use chrono::TimeDelta;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use self::app::App;
use self::tasks::Tasks;
use self::token::Token;
use crate::api::wire;
use crate::client::{Client, Scope, encoded};
use crate::clock::Clock;
use crate::model::{Flavor, ObjectKey, WallTime};
use crate::schedule::Zone;

#[derive(Clone)]
pub(crate) struct Options {
    pub(crate) client: Client,
    /// What the page calls the cluster.
    pub(crate) cluster: String,
    pub(crate) scope: Scope,
    /// A label selector for CronJobs.
    pub(crate) selector: Option<String>,
    /// The controller's Lease; `None` to look for it.
    pub(crate) lease: Option<ObjectKey>,
    /// The zone of CronJobs without `spec.timeZone`.
    pub(crate) local: Zone,
    pub(crate) clock: Clock,
    /// How far the API server's clock is ahead of `clock`.
    pub(crate) skew: TimeDelta,
    pub(crate) seed: u64,
}

impl Options {
    fn now(&self) -> WallTime {
        self.clock.wall() + self.skew
    }
}

pub(crate) struct Dashboard {
    options: Options,
    flavors: Vec<Flavor>,
    listener: TcpListener,
    address: SocketAddr,
    token: Token,
}

impl Dashboard {
    /// Listens on the first of `ports` that is free on loopback.
    pub(crate) async fn bind(options: Options, ports: &[u16]) -> anyhow::Result<Self> {
        let flavors = options.scope.flavors(&options.client).await?;
        check_selector(&options, &flavors).await?;
        let addresses: Vec<_> = ports.iter().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, *port))).collect();
        let listener = TcpListener::bind(&*addresses)
            .await
            .with_context(|| format!("cannot listen on port {} of 127.0.0.1", ports.first().unwrap_or(&0)))?;
        Ok(Self { options, flavors, address: listener.local_addr()?, listener, token: Token::random()? })
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}/", self.address)
    }

    /// The address that also unlocks logs.
    pub(crate) fn url_with_token(&self) -> String {
        format!("{}#token={}", self.url(), self.token.text)
    }

    /// Watches the cluster and serves pages until `stop`.
    pub(crate) async fn serve(self, stop: CancellationToken) {
        let tasks = Tasks::new(stop);
        let app = Arc::new(App::start(self.options, self.token, &self.flavors, &tasks));
        tasks.spawn(axum::serve(self.listener, routes::router(app.clone())).into_future());
        tasks.spawn(async move {
            let App { cache, options, .. } = &*app;
            futures::join!(cache.probe(options), cache.follow_leader(options), cache.follow_links(options))
        });
        tasks.wait().await;
    }
}

/// Fails if the API server rejects the selector. Other failures can pass, so the page reports them.
async fn check_selector(options: &Options, flavors: &[Flavor]) -> anyhow::Result<()> {
    let (Some(selector), Some(flavor)) = (&options.selector, flavors.first()) else { return Ok(()) };
    let path = wire(*flavor).cronjobs_path(options.scope.namespaces.first().and_then(Option::as_deref));
    match options.client.get(&format!("{path}?limit=1&labelSelector={}", encoded(selector))).await {
        Err(failure) if failure.code == 400 => anyhow::bail!("invalid --selector: {}", failure.message),
        _ => Ok(()),
    }
}
