//! What every page shows around its content: the cluster, the scope, the time and what cannot be read.

use askama::Template;
use axum::response::Response;
use http::StatusCode;

use super::Options;
use super::cache::View;
use super::feed::State;
use super::html::{Times, grouped, respond};
use crate::api::wire;
use crate::query::text::NO_LEASE;
use crate::schedule::Zone;

/// How many undecodable objects a notice names.
const NAMED: usize = 5;

pub(super) struct Frame {
    pub(super) cluster: String,
    pub(super) scope: String,
    pub(super) times: Times,
    pub(super) status: Status,
    pub(super) notices: Vec<Notice>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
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

pub(super) struct Notice {
    pub(super) title: String,
    pub(super) text: String,
    /// The API server's or the transport's message.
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
    pub(super) fn new(options: &Options, views: &[View<'_>], zone: Zone) -> Self {
        let times = Times { now: options.now(), zone };
        let notices = no_leader(views, times)
            .into_iter()
            .chain(stale(views, times))
            .chain(unreadable(views))
            .chain(undecodable(views))
            .collect();
        Self { cluster: options.cluster.clone(), scope: scope(options), times, status: Status::of(views), notices }
    }

    /// A page with nothing but a message.
    pub(super) fn message(&self, code: StatusCode, title: &str, text: &str) -> Response {
        let links_home = matches!(code, StatusCode::NOT_FOUND | StatusCode::BAD_REQUEST);
        respond(code, &Message { frame: self, title, text, links_home })
    }

    /// The page to show while there are no CronJobs to read.
    pub(super) fn placeholder(&self) -> Option<Response> {
        Some(match self.status {
            Status::Live | Status::Stale => return None,
            Status::Loading { received } => {
                let text = format!("Objects received so far: {}.", grouped(received));
                self.message(StatusCode::SERVICE_UNAVAILABLE, "Loading CronJobs and Jobs", &text)
            }
            Status::Forbidden => self.message(
                StatusCode::FORBIDDEN,
                "No permission to read CronJobs",
                "The dashboard uses your own credentials. It continues as soon as you have the permission.",
            ),
            Status::Failed => {
                self.message(StatusCode::BAD_GATEWAY, "CronJobs are unavailable", "The dashboard keeps trying.")
            }
        })
    }
}

impl Status {
    pub(super) fn of(views: &[View<'_>]) -> Self {
        let readable = || views.iter().filter(|view| view.cronjobs.is_readable());
        if views.iter().any(View::is_loading) {
            Self::Loading { received: views.iter().map(View::received).sum() }
        } else if readable().any(View::is_stale) {
            Self::Stale
        } else if views.is_empty() || readable().next().is_some() {
            Self::Live
        } else if views.iter().all(|view| matches!(view.cronjobs, State::Forbidden(_))) {
            Self::Forbidden
        } else {
            Self::Failed
        }
    }

    /// The label and the tone.
    pub(super) fn badge(self) -> (&'static str, &'static str) {
        match self {
            Self::Loading { .. } => ("Loading", "busy"),
            Self::Live => ("Connected", "good"),
            Self::Stale => ("Stale", "warn"),
            Self::Forbidden => ("Forbidden", "bad"),
            Self::Failed => ("Unavailable", "bad"),
        }
    }

    pub(super) fn is_loading(self) -> bool {
        matches!(self, Self::Loading { .. })
    }
}

fn place(namespaces: Option<Vec<&str>>) -> String {
    match namespaces.as_deref() {
        None => "all namespaces".to_owned(),
        Some([name]) => format!("namespace {name}"),
        Some(names) => format!("namespaces {}", names.join(", ")),
    }
}

fn scope(options: &Options) -> String {
    let mut parts = vec![place(options.scope.namespaces.iter().map(Option::as_deref).collect())];
    parts.extend(options.scope.api.map(|flavor| wire(flavor).api_version.to_owned()));
    parts.extend(options.selector.clone());
    parts.join(" · ")
}

fn no_leader(views: &[View<'_>], times: Times) -> Option<Notice> {
    if views.iter().any(View::lacks_installation) {
        return Some(Notice { title: "No leader.".to_owned(), text: format!("{NO_LEASE}."), error: None });
    }
    let since = views.iter().find_map(View::no_leader_since)?;
    Some(Notice {
        title: format!("No leader since {}.", times.absolute(&since)),
        text: "cronjob-controller is down. Its CronJobs start no runs, and its Jobs may look active after their Pods have ended.".to_owned(),
        error: None,
    })
}

fn stale(views: &[View<'_>], times: Times) -> Option<Notice> {
    let states = views.iter().filter(|view| view.cronjobs.is_readable()).flat_map(|view| [&view.cronjobs, &view.jobs]);
    let (since, error) = states
        .filter_map(|state| if let State::Stale { since, error } = state { Some((since, error)) } else { None })
        .min()?;
    Some(Notice {
        title: "Disconnected from the API server.".to_owned(),
        text: format!("Stale since {}; health is shown as of then. Reconnecting.", times.absolute(since)),
        error: error.clone(),
    })
}

fn unreadable(views: &[View<'_>]) -> impl Iterator<Item = Notice> {
    views.iter().filter_map(|view| {
        let (resource, state, effect) = if view.cronjobs.is_readable() {
            ("jobs", &view.jobs, "Results of runs may be unknown.")
        } else {
            ("cronjobs", &view.cronjobs, "They are not shown.")
        };
        let (error, advice) = match state {
            State::Forbidden(error) => {
                (error, "Ask for list and watch permissions, or restart with -n NAMESPACE where you have them.")
            }
            State::Failed(error) => (error, "Retrying."),
            _ => return None,
        };
        let place = place(view.namespace().map(|name| vec![name]));
        Some(Notice {
            title: format!("Cannot read {resource}.{} in {place}.", view.group()),
            text: format!("{effect} {advice}"),
            error: Some(error.clone()),
        })
    })
}

fn undecodable(views: &[View<'_>]) -> Option<Notice> {
    let mut names: Vec<_> = views.iter().flat_map(View::undecodable).collect();
    if names.len() > NAMED {
        let more = names.drain(NAMED..).count();
        names.push(format!("and {} more", grouped(more)));
    }
    let title = "Objects that cannot be decoded are not shown:".to_owned();
    (!names.is_empty()).then(|| Notice { title, text: names.join(", "), error: None })
}
