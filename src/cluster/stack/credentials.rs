//! The credential cache that all clients of one cluster share.
//!
//! Invariants
//! - At most one renewal runs at a time, on its own task: a request that times out does not cancel it.
//! - A request waits for a renewal only if the credential has expired or was rejected.
//! - A failed renewal keeps the previous credential.

use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use http::HeaderValue;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::task::TaskTracker;

use super::StackError;
use super::certificate::Identity;
use crate::clock::Clock;
use crate::cluster::failure::transport_failure;
use crate::model::WallTime;

/// Renewal starts this long before expiry, or after half of the remaining lifetime if that is later.
const RENEW_AHEAD: Duration = Duration::from_secs(60);
/// Minimum interval between renewals of a valid credential. Many plugins return a cached token until it expires.
const EARLY_INTERVAL: Duration = Duration::from_secs(5);
/// Minimum interval between any two renewals.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// A plugin that hangs is killed after this long, so that it can be run again.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(120);

/// What a request authenticates with.
#[derive(Debug)]
pub(super) struct Credential {
    /// The value of `Authorization`.
    pub(super) header: Option<HeaderValue>,
    pub(super) identity: Option<Identity>,
    pub(super) expires: Option<WallTime>,
}

/// Where credentials come from.
pub(super) trait Source: Send + Sync + 'static {
    fn load(&self) -> BoxFuture<'_, Result<Credential, StackError>>;
    fn renewal(&self) -> Renewal;
}

/// When a source is loaded again. All but `Never` are also loaded after a 401 response.
pub(super) enum Renewal {
    /// The credential is static. `hint` is the error message for a 401 response.
    Never {
        hint: Option<&'static str>,
    },
    Every(Duration),
    OnExpiry,
}

/// A running renewal, which any number of requests can await.
type Renewing = Shared<BoxFuture<'static, Result<Arc<Credential>, String>>>;

/// Holds the current credential, and renews it from its source.
pub(super) struct Credentials {
    source: Box<dyn Source>,
    clock: Clock,
    state: Mutex<State>,
}

struct State {
    current: Arc<Credential>,
    /// The first request after this time starts a renewal in the background.
    renew_at: Option<Instant>,
    /// The earliest start of the next renewal.
    not_before: Instant,
    renewing: Option<Renewing>,
}

impl Credentials {
    /// Loads the first credential. There is no time limit: a plugin may be waiting for the user to log in.
    pub(super) async fn load(source: impl Source, clock: Clock) -> Result<Arc<Self>, StackError> {
        let current = fetch(&source, &clock).await?;
        let renew_at = renew_at(&source, &current, &clock);
        let state = Mutex::new(State { current, renew_at, not_before: clock.mono(), renewing: None });
        Ok(Arc::new(Self { source: Box::new(source), clock, state }))
    }

    /// The credential for the next request.
    pub(super) async fn get(self: &Arc<Self>) -> Result<Arc<Credential>, String> {
        let renewing = {
            let mut state = self.state();
            if state.current.expires.is_none_or(|at| self.clock.wall() < at) {
                if state.renew_at.is_some_and(|at| at <= self.clock.mono()) {
                    drop(self.start_renewal(&mut state));
                }
                return Ok(state.current.clone());
            }
            self.start_renewal(&mut state)
        };
        renewing.await
    }

    /// The server responded to `rejected` with 401. Returns a different credential, if there is one.
    pub(super) async fn on_rejected(
        self: &Arc<Self>,
        rejected: &Arc<Credential>,
    ) -> Result<Option<Arc<Credential>>, String> {
        if let Renewal::Never { hint } = self.source.renewal() {
            return hint.map_or(Ok(None), |hint| Err(hint.to_owned()));
        }
        let differs = |other: &Arc<Credential>| other.header != rejected.header || other.identity != rejected.identity;
        let renewing = {
            let mut state = self.state();
            if differs(&state.current) {
                return Ok(Some(state.current.clone()));
            }
            self.start_renewal(&mut state)
        };
        Ok(Some(renewing.await?).filter(differs))
    }

    /// Joins the running renewal, or starts one. Shutdown does not wait for it.
    fn start_renewal(self: &Arc<Self>, state: &mut State) -> Renewing {
        let start = || {
            let task = TaskTracker::new().spawn(self.clone().renew(state.not_before));
            task.map(|done| done.unwrap_or_else(|error| Err(error.to_string()))).boxed().shared()
        };
        state.renewing.get_or_insert_with(start).clone()
    }

    async fn renew(self: Arc<Self>, not_before: Instant) -> Result<Arc<Credential>, String> {
        sleep_until(not_before).await;
        let renewed = match timeout(RENEWAL_TIMEOUT, fetch(&*self.source, &self.clock)).await {
            Ok(loaded) => loaded.map_err(|error| transport_failure(&error).message.to_string()),
            Err(_) => Err(format!("the credential plugin did not finish within {} s", RENEWAL_TIMEOUT.as_secs())),
        };
        let mut state = self.state();
        match &renewed {
            Ok(credential) => state.current = credential.clone(),
            Err(error) => tracing::warn!(error, "cannot renew the credentials"),
        }
        state.renew_at = renew_at(&*self.source, &state.current, &self.clock);
        state.not_before = self.clock.mono() + MIN_INTERVAL;
        state.renewing = None;
        renewed
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

async fn fetch(source: &dyn Source, clock: &Clock) -> Result<Arc<Credential>, StackError> {
    let mut credential = source.load().await?;
    // If the credential has already expired, the local clock may be ahead. Use it until the server rejects it.
    credential.expires.take_if(|at| *at <= clock.wall());
    Ok(Arc::new(credential))
}

/// When to renew `credential` in the background, if at all.
fn renew_at(source: &dyn Source, credential: &Credential, clock: &Clock) -> Option<Instant> {
    clock.mono().checked_add(match source.renewal() {
        Renewal::Never { .. } => return None,
        Renewal::Every(period) => period,
        Renewal::OnExpiry => {
            let left = clock.until(credential.expires?);
            left.saturating_sub(RENEW_AHEAD).max(left / 2).max(EARLY_INTERVAL)
        }
    })
}

/// The `Authorization` value for a bearer token, without surrounding white space. `None` if the token is empty or holds
/// a control character.
pub(super) fn bearer(token: &[u8]) -> Option<HeaderValue> {
    let token = Some(token.trim_ascii()).filter(|token| !token.is_empty())?;
    sensitive(&[b"Bearer ", token].concat())
}

pub(super) fn basic(user: &str, password: &str) -> Option<HeaderValue> {
    sensitive(format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))).as_bytes())
}

fn sensitive(value: &[u8]) -> Option<HeaderValue> {
    let mut header = HeaderValue::from_bytes(value).ok()?;
    header.set_sensitive(true);
    Some(header)
}

#[cfg(test)]
mod tests;
