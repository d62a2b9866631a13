//! `dashboard`: serves the read-only web page with the user's credentials.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use super::connection::{Connection, LeaseArg};
use super::process::{random_seed, stop_on_signals};
use super::terminal::{self, Terminal};
use super::values::parse_zone;
use crate::clock::Clock;
use crate::dashboard::{Connections, Dashboard, DashboardOptions};
use crate::schedule::Zone;

/// The ports to try in order. A fixed first choice keeps a tunnel working after a restart; 0 picks a free port.
const DEFAULT_PORTS: [u16; 2] = [2766, 0];

#[derive(Debug, Args)]
pub(super) struct DashboardArgs {
    /// Select CronJobs by label, for example team=shop.
    #[arg(short = 'l', long, value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// Port on 127.0.0.1; 0 picks a free port. Default: 2766, or a free port if that is taken.
    #[arg(long)]
    port: Option<u16>,
    /// The controller's time zone, which applies to CronJobs without spec.timeZone.
    #[arg(long, value_name = "ZONE", default_value = "UTC", value_parser = parse_zone)]
    default_time_zone: Zone,
    #[command(flatten)]
    lease: LeaseArg,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn execute(args: DashboardArgs) -> anyhow::Result<()> {
    let cluster = args.connection.cluster_name()?;
    let (client, scope, [requests, watches]) = args.connection.connect_lasting(None, &Terminal::default()).await?;
    let clock = Clock::system();
    let now = clock.wall();
    let options = DashboardOptions {
        cluster,
        skew: client.server_time(now).await? - now,
        client,
        scope,
        selector: args.selector,
        lease: args.lease.lease,
        local: args.default_time_zone,
        clock,
        seed: random_seed(),
    };
    let ports = if args.port.is_some() { args.port.as_slice() } else { &DEFAULT_PORTS };
    let dashboard = Dashboard::bind(options, ports).await?.on_connections(Connections { requests, watches });
    let stop = stop_on_signals()?;
    // A closed pipe, as after `| head -1`, does not stop the server.
    let _unread = terminal::line(dashboard.url()).and_then(|()| {
        terminal::line("Open this address in a browser, and keep it secret. Ctrl-C stops the dashboard.")
    });
    dashboard.serve(stop).await;
    Ok(())
}
