//! The leader's check that the watchdog's Deployment has a ready Pod.

use std::time::Duration;

use futures::future::join;
use http::Request;
use k8s_openapi::api::apps::v1::Deployment;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::client::collection;
use crate::clock::Clock;
use crate::cluster::exchange;
use crate::model::{ApiFailure, ObjectKey};
use crate::notify::{Alarm, Notifier, Topic};
use crate::util::percent;

const READ_EVERY: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const ALARM_AFTER: Duration = Duration::from_secs(10 * 60);

/// Reports the Deployment `key` while this replica `is_leader`. Never returns.
pub(crate) async fn watch_deployment(
    clock: Clock,
    client: kube::Client,
    key: ObjectKey,
    notifier: Notifier,
    is_leader: impl Fn() -> bool,
) {
    let alarm = Alarm::new(Topic::WatchdogDown);
    let judge = async {
        let mut down_for = Duration::ZERO;
        loop {
            sleep(READ_EVERY).await;
            let state = if is_leader() { read_state(&client, &key).await } else { State::NotOursToJudge };
            match state {
                State::Ready => {
                    down_for = Duration::ZERO;
                    alarm.clear(&format!("The Deployment {key} has a ready Pod."), clock.wall());
                }
                State::Down(problem) if down_for >= ALARM_AFTER => {
                    let description = format!(
                        "For ten minutes or more the Deployment {key} {problem}, so it would not report an outage of \
                         the controller."
                    );
                    alarm.raise(description, clock.wall());
                }
                State::Down(_) => down_for += READ_EVERY,
                State::NotOursToJudge => {
                    down_for = Duration::ZERO;
                    alarm.withdraw();
                }
                State::Unknown => {}
            }
        }
    };
    join(judge, alarm.announce(&notifier)).await;
}

enum State {
    Ready,
    Down(&'static str),
    /// This replica does not lead, or lacks the permission.
    NotOursToJudge,
    Unknown,
}

async fn read_state(client: &kube::Client, key: &ObjectKey) -> State {
    match read_deployment(client, key).await {
        Ok(deployment) if deployment["status"]["readyReplicas"].as_u64() > Some(0) => State::Ready,
        Ok(_) => State::Down("has had no ready Pod"),
        Err(failure) if failure.is_not_found() => State::Down("has been missing"),
        Err(failure) => {
            tracing::debug!(deployment = %key, error = %failure, "cannot check the watchdog");
            if failure.code == 403 { State::NotOursToJudge } else { State::Unknown }
        }
    }
}

async fn read_deployment(client: &kube::Client, key: &ObjectKey) -> Result<Value, ApiFailure> {
    let path = format!("{}/{}", collection::<Deployment>(Some(&key.namespace)), percent::encode(&key.name));
    let request = Request::get(path).body(Vec::new().into()).map_err(|_| ApiFailure::no_answer())?;
    let (_, body) =
        timeout(REQUEST_TIMEOUT, exchange(client, request)).await.map_err(|_| ApiFailure::no_answer())??;
    serde_json::from_slice(&body).map_err(|error| ApiFailure::unreadable(error.to_string()))
}
