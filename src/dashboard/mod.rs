//! The dashboard: a read-only web page of CronJobs and their runs, served on the loopback interface with the user's own
//! credentials. `crate::query` determines health and runs. This module caches the objects, serves HTTP and renders
//! HTML.
//!
//! Begin with [`Dashboard`], which binds the port and starts the background tasks. `routes` maps the URLs to the two
//! pages, `overview` and `detail`, whose askama templates are in `templates/`. The pages read CronJobs and Jobs from
//! `cache`, and Pods and Events from `evidence`. `contact` probes the API server, and `losses` notices
//! lost connections. `guard` and `token` restrict access.
//! The script `assets/live.js` fetches the open page again every few seconds.

mod app;
mod cache;
mod chart;
mod contact;
mod coordination;
mod days;
mod detail;
mod evidence;
mod feed;
mod filter;
mod frame;
mod grid;
mod guard;
mod html;
mod job;
mod logs;
mod losses;
mod overview;
mod routes;
mod search;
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
pub(crate) use self::contact::Connections;
use self::tasks::Tasks;
use self::token::Token;
use crate::api::wire;
use crate::client::{Client, CommandScope};
use crate::clock::Clock;
use crate::model::{Flavor, ObjectKey};
use crate::schedule::Zone;
use crate::util::percent;

#[derive(Clone)]
pub(crate) struct DashboardOptions {
    pub(crate) client: Client,
    /// The name of the cluster, as the page shows it.
    pub(crate) cluster: String,
    /// The namespaces and APIs to watch.
    pub(crate) scope: CommandScope,
    /// A label selector for CronJobs.
    pub(crate) selector: Option<String>,
    /// The controller's leader election Lease. With `None`, the dashboard searches for it.
    pub(crate) lease: Option<ObjectKey>,
    /// The zone of CronJobs without `spec.timeZone`.
    pub(crate) local: Zone,
    pub(crate) clock: Clock,
    /// How far the API server's clock is ahead of `clock` at the start.
    pub(crate) skew: TimeDelta,
    /// The seed for the reflectors' random numbers.
    pub(crate) seed: u64,
}

/// A dashboard that has bound its port and is ready to [`serve`](Self::serve).
pub(crate) struct Dashboard {
    options: DashboardOptions,
    flavors: Vec<Flavor>,
    listener: TcpListener,
    address: SocketAddr,
    token: Token,
    connections: Connections,
}

impl Dashboard {
    /// Listens on the first of `ports` that is free on loopback.
    pub(crate) async fn bind(options: DashboardOptions, ports: &[u16]) -> anyhow::Result<Self> {
        let flavors = options.scope.flavors(&options.client).await?;
        check_selector(&options, &flavors).await?;
        let addresses: Vec<_> = ports.iter().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, *port))).collect();
        let listener = TcpListener::bind(&*addresses)
            .await
            .with_context(|| format!("cannot listen on port {} of 127.0.0.1", ports.first().unwrap_or(&0)))?;
        let (address, connections) = (listener.local_addr()?, Connections::default());
        Ok(Self { options, flavors, address, listener, token: Token::random()?, connections })
    }

    /// Lets it replace the `connections` of its client after a loss of the network.
    pub(crate) fn on_connections(self, connections: Connections) -> Self {
        Self { connections, ..self }
    }

    /// The address of the overview. It gives access to all pages.
    pub(crate) fn url(&self) -> String {
        format!("http://{}{}/", self.address, self.token.root())
    }

    /// Watches the cluster and serves pages until `stop`.
    pub(crate) async fn serve(self, stop: CancellationToken) {
        let tasks = Tasks::new(stop);
        let app = Arc::new(App::start(self.options, self.token, &self.flavors, &tasks));
        tasks.spawn(axum::serve(self.listener, routes::router(app.clone())).into_future());
        let connections = self.connections;
        tasks.spawn(async move {
            let App { cache, contact, options, .. } = &*app;
            let probe = contact.probe(&options.client, &connections, |path| cache.on_contact(path));
            futures::join!(probe, cache.poll_leader(options), cache.poll_links(options))
        });
        tasks.wait().await;
    }
}

/// Fails if the API server rejects the label selector with 400. Other errors may be temporary, so they are left for the
/// page to report.
async fn check_selector(options: &DashboardOptions, flavors: &[Flavor]) -> anyhow::Result<()> {
    let (Some(selector), Some(flavor)) = (&options.selector, flavors.first()) else { return Ok(()) };
    let path = wire(*flavor).cronjobs_path(options.scope.namespaces.first().and_then(Option::as_deref));
    match options.client.get(&format!("{path}?limit=1&labelSelector={}", percent::encode(selector))).await {
        Err(failure) if failure.code == 400 => anyhow::bail!("invalid --selector: {}", failure.message),
        _ => Ok(()),
    }
}
