//! The data for `templates/frame.html`, the layout around every dashboard page. Its header shows the cluster, the
//! watched namespaces, the time and the state of the caches. Below that are notices about outages and unreadable
//! objects.

use askama::Template;
use axum::response::Response;
use http::StatusCode;

use super::DashboardOptions;
use super::app::App;
use super::cache::PartitionView;
use super::feed::FeedState;
use super::html::{Times, grouped, respond};
use crate::api::wire;
use crate::query::text::NO_LEASE;
use crate::schedule::Zone;

/// How many undecodable objects a notice names.
const MAX_NAMED_OBJECTS: usize = 5;

pub(super) struct Frame {
    pub(super) cluster: String,
    /// The watched namespaces, API and label selector, as text.
    pub(super) scope: String,
    pub(super) times: Times,
    pub(super) status: CacheStatus,
    pub(super) notices: Vec<Banner>,
    /// What the path of each page and asset begins with.
    pub(super) root: String,
    /// The URL of the link "All CronJobs".
    pub(super) home: String,
}

/// The combined state of all watches.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CacheStatus {
    Loading {
        received: usize,
    },
    Live,
    Stale,
    /// No CronJobs can be read, for lack of permissions.
    Forbidden,
    /// No CronJobs can be read, for another reason.
    Failed,
}

/// A warning at the top of the page.
pub(super) struct Banner {
    pub(super) title: String,
    pub(super) text: String,
    /// The error message from the API server or from the connection.
    pub(super) error: Option<String>,
}

#[derive(Template)]
#[template(path = "message.html")]
struct Message<'a> {
    frame: &'a Frame,
    title: &'a str,
    text: &'a str,
    links_home: bool,
}

impl Frame {
    pub(super) fn new(app: &App, views: &[PartitionView<'_>], zone: Zone) -> Self {
        let times = Times { now: app.contact.now(), zone };
        let notices = no_leader_notice(views, times)
            .into_iter()
            .chain(stale_notice(views, times))
            .chain(unreadable_notices(views))
            .chain(undecodable_notice(views))
            .collect();
        Self {
            cluster: app.options.cluster.clone(),
            scope: describe_scope(&app.options),
            times,
            status: CacheStatus::of(views),
            notices,
            root: app.token.root(),
            home: app.token.root() + "/",
        }
    }

    /// A page with nothing but a message.
    pub(super) fn message(&self, code: StatusCode, title: &str, text: &str) -> Response {
        let links_home = matches!(code, StatusCode::NOT_FOUND | StatusCode::BAD_REQUEST);
        respond(code, &Message { frame: self, title, text, links_home })
    }

    /// Returns the page to show instead of the requested one while CronJobs are loading or cannot be read.
    pub(super) fn placeholder(&self) -> Option<Response> {
        Some(match self.status {
            CacheStatus::Live | CacheStatus::Stale => return None,
            CacheStatus::Loading { received } => {
                let text = format!("Objects received so far: {}.", grouped(received));
                self.message(StatusCode::SERVICE_UNAVAILABLE, "Loading CronJobs and Jobs", &text)
            }
            CacheStatus::Forbidden => self.message(
                StatusCode::FORBIDDEN,
                "No permission to read CronJobs",
                "The dashboard uses your own credentials. It continues as soon as you have the permission.",
            ),
            CacheStatus::Failed => {
                self.message(StatusCode::BAD_GATEWAY, "CronJobs are unavailable", "The dashboard keeps trying.")
            }
        })
    }
}

impl CacheStatus {
    pub(super) fn of(views: &[PartitionView<'_>]) -> Self {
        let readable = || views.iter().filter(|view| view.cronjobs.is_readable());
        if views.iter().any(PartitionView::is_loading) {
            Self::Loading { received: views.iter().map(PartitionView::received).sum() }
        } else if readable().any(PartitionView::is_stale) {
            Self::Stale
        } else if views.is_empty() || readable().next().is_some() {
            Self::Live
        } else if views.iter().all(|view| matches!(view.cronjobs, FeedState::Forbidden(_))) {
            Self::Forbidden
        } else {
            Self::Failed
        }
    }

    /// The text and the CSS class of the status badge.
    pub(super) fn badge(self) -> (&'static str, &'static str) {
        match self {
            Self::Loading { .. } => ("Loading", "busy"),
            Self::Live => ("Connected", "good"),
            Self::Stale => ("Stale", "warn"),
            Self::Forbidden => ("Forbidden", "bad"),
            Self::Failed => ("Unavailable", "bad"),
        }
    }

    pub(super) fn is_stale(self) -> bool {
        self == Self::Stale
    }

    pub(super) fn is_loading(self) -> bool {
        matches!(self, Self::Loading { .. })
    }
}

fn describe_namespaces(namespaces: Option<Vec<&str>>) -> String {
    match namespaces.as_deref() {
        None => "all namespaces".to_owned(),
        Some([name]) => format!("namespace {name}"),
        Some(names) => format!("namespaces {}", names.join(", ")),
    }
}

fn describe_scope(options: &DashboardOptions) -> String {
    let mut parts = vec![describe_namespaces(options.scope.namespaces.iter().map(Option::as_deref).collect())];
    parts.extend(options.scope.api.map(|flavor| wire(flavor).api_version.to_owned()));
    parts.extend(options.selector.clone());
    parts.join(" · ")
}

fn no_leader_notice(views: &[PartitionView<'_>], times: Times) -> Option<Banner> {
    if views.iter().any(PartitionView::lacks_installation) {
        return Some(Banner { title: "No leader.".to_owned(), text: format!("{NO_LEASE}."), error: None });
    }
    let since = views.iter().find_map(PartitionView::no_leader_since)?;
    Some(Banner {
        title: format!("No leader since {}.", times.absolute(&since)),
        text: "cronjob-controller is down or only observes. Its CronJobs start no runs, and its Jobs may look active \
               after their Pods have ended."
            .to_owned(),
        error: None,
    })
}

fn stale_notice(views: &[PartitionView<'_>], times: Times) -> Option<Banner> {
    let states = views
        .iter()
        .filter(|view| view.cronjobs.is_readable())
        .flat_map(|view| [&view.cronjobs, &view.jobs, &view.calendars]);
    let (since, error) = states
        .filter_map(|state| if let FeedState::Stale { since, error } = state { Some((since, error)) } else { None })
        .min()?;
    Some(Banner {
        title: "Disconnected from the API server.".to_owned(),
        text: format!("Stale since {}; health is shown as of then. Reconnecting.", times.absolute(since)),
        error: error.clone(),
    })
}

fn unreadable_notices(views: &[PartitionView<'_>]) -> impl Iterator<Item = Banner> {
    views.iter().filter_map(|view| {
        let (resource, state, effect) = if view.cronjobs.is_readable() {
            ("jobs", &view.jobs, "Results of runs may be unknown.")
        } else {
            ("cronjobs", &view.cronjobs, "They are not shown.")
        };
        let (error, advice) = match state {
            FeedState::Forbidden(error) => {
                (error, "Ask for list and watch permissions, or restart with -n NAMESPACE where you have them.")
            }
            FeedState::Failed(error) => (error, "Retrying."),
            _ => return None,
        };
        let namespaces = describe_namespaces(view.namespace().map(|name| vec![name]));
        Some(Banner {
            title: format!("Cannot read {resource}.{} in {namespaces}.", view.group()),
            text: format!("{effect} {advice}"),
            error: Some(error.clone()),
        })
    })
}

fn undecodable_notice(views: &[PartitionView<'_>]) -> Option<Banner> {
    let mut names: Vec<_> = views.iter().flat_map(PartitionView::undecodable).collect();
    if names.len() > MAX_NAMED_OBJECTS {
        let more = names.drain(MAX_NAMED_OBJECTS..).count();
        names.push(format!("and {} more", grouped(more)));
    }
    let title = "Objects that cannot be decoded are not shown:".to_owned();
    (!names.is_empty()).then(|| Banner { title, text: names.join(", "), error: None })
}
