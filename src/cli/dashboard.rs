//! `dashboard`: serves the read-only web page with the user's credentials.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use http::Uri;
use kube::config::Kubeconfig;

use super::connection::Connection;
use super::process::{any_seed, stop_on_signals};
use super::terminal;
use super::values::parse_zone;
use crate::clock::Clock;
use crate::cluster::ConfigSource;
use crate::dashboard::{Dashboard, Options};
use crate::schedule::Zone;

/// A fixed first choice keeps bookmarks and open tabs working after a restart.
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
    controller_time_zone: Zone,
    // Before `connection`, which takes the values out of the matches.
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn execute(args: DashboardArgs) -> anyhow::Result<()> {
    let cluster_flags = args.connection.cluster_flags();
    let (client, scope) = args.connection.connect(None).await?;
    let clock = Clock::system();
    let now = clock.wall();
    let options = Options {
        cluster: args.cluster.name()?,
        cluster_flags,
        skew: client.server_time(now).await? - now,
        client,
        scope,
        selector: args.selector,
        local: args.controller_time_zone,
        clock,
        seed: any_seed(),
    };
    let ports = if args.port.is_some() { args.port.as_slice() } else { &DEFAULT_PORTS };
    let dashboard = Dashboard::bind(options, ports).await?;
    let stop = stop_on_signals()?;
    // A closed pipe, as after `| head -1`, does not stop the server.
    let _unread = terminal::line(dashboard.url())
        .and_then(|()| terminal::line("Open this address in a browser. Ctrl-C stops the dashboard."));
    dashboard.serve(stop).await;
    Ok(())
}

/// The flags of [`Connection`] that select the cluster. It defines none of its own.
#[derive(Debug)]
struct ClusterFlags {
    kubeconfig: Option<PathBuf>,
    context: Option<String>,
    server: Option<Uri>,
}

impl ClusterFlags {
    /// The context and the server's address, without any user or password in its URL.
    fn name(&self) -> anyhow::Result<String> {
        let (kubeconfig, context, server) = (self.kubeconfig.as_deref(), self.context.as_deref(), self.server.as_ref());
        let url = ConfigSource { kubeconfig, context, server, prefer_service_account: false }.load()?.cluster_url;
        let address = url.authority().and_then(|it| it.as_str().rsplit('@').next()).unwrap_or_default();
        let current = || kubeconfig.map_or_else(Kubeconfig::read, Kubeconfig::read_from).ok()?.current_context;
        let context = self.context.clone().or_else(current).filter(|name| !name.is_empty() && server.is_none());
        Ok(context.map_or_else(|| address.to_owned(), |context| format!("{context} ({address})")))
    }
}

impl FromArgMatches for ClusterFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self {
            kubeconfig: matches.get_one("kubeconfig").cloned(),
            context: matches.get_one("context").cloned(),
            server: matches.get_one("server").cloned(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|flags| *self = flags)
    }
}

impl Args for ClusterFlags {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
