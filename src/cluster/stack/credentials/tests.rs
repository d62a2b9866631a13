//! Tests of when the credential cache renews a credential, with a simulated exec plugin and with a token file.

use std::sync::atomic::{AtomicU64, Ordering};

use kube::config::AuthInfo;
use tokio::time::sleep;

use super::*;
use crate::cluster::stack::{PluginStderr, User};

const SECOND: Duration = Duration::from_secs(1);

/// A plugin whose token is the number of its run. `script` maps that number to the duration of the run and the
/// token's expiry, in seconds; without an expiry the run fails.
struct Plugin {
    runs: Arc<AtomicU64>,
    script: fn(u64) -> (u32, Option<u64>),
}

impl Source for Plugin {
    fn load(&self) -> BoxFuture<'_, Result<Credential, StackError>> {
        Box::pin(async {
            let run = self.runs.fetch_add(1, Ordering::Relaxed) + 1;
            let (takes_s, expires_s) = (self.script)(run);
            sleep(takes_s * SECOND).await;
            let expires_s = expires_s.ok_or_else(|| StackError::Credentials("logged out".into()))?;
            let expires = Some(WallTime::UNIX_EPOCH + Duration::from_secs(expires_s));
            Ok(Credential { header: Some(run.into()), identity: None, expires })
        })
    }

    fn renewal(&self) -> Renewal {
        Renewal::OnExpiry
    }
}

/// A cache over a [`Plugin`] with this `script`, and a function that returns how often the plugin has run.
async fn cache(script: fn(u64) -> (u32, Option<u64>)) -> (Arc<Credentials>, impl Fn() -> u64) {
    let runs = Arc::<AtomicU64>::default();
    let cache = Credentials::load(Plugin { runs: runs.clone(), script }, Clock::starting_at(WallTime::UNIX_EPOCH));
    (cache.await.unwrap(), move || runs.load(Ordering::Relaxed))
}

/// Makes ten requests a second, none of which may wait. Returns the last token.
async fn requests(cache: &Arc<Credentials>, seconds: u32) -> HeaderValue {
    let mut last = None;
    for _ in 0..seconds * 10 {
        last = cache.get().now_or_never().expect("a request waits").unwrap().header.clone();
        sleep(SECOND / 10).await;
    }
    last.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_slow_plugin_runs_once_per_token_and_delays_no_request() {
    let (cache, runs) = cache(|run| (6, Some(run * 300))).await;
    assert_eq!(requests(&cache, 700).await, "3");
    assert_eq!(runs(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_plugin_that_caches_its_token_is_not_run_for_each_request_of_the_last_minute() {
    let (cache, runs) = cache(|_| (0, Some(60))).await;
    requests(&cache, 59).await;
    assert_eq!(runs(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_request_that_times_out_does_not_cancel_the_renewal() {
    let (cache, runs) = cache(|run| (6, Some(run * 300))).await;
    sleep(300 * SECOND).await;
    assert!(timeout(5 * SECOND, cache.get()).await.is_err());
    sleep(2 * SECOND).await;
    assert_eq!(requests(&cache, 1).await, "2");
    assert_eq!(runs(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_failing_plugin_fails_requests_only_after_expiry() {
    let (cache, _) = cache(|run| (0, (run == 1).then_some(100))).await;
    assert_eq!(requests(&cache, 100).await, "1");
    assert!(cache.get().await.unwrap_err().ends_with("logged out"));
}

#[tokio::test(start_paused = true)]
async fn a_plugin_that_hangs_is_run_again() {
    let (cache, _) = cache(|run| (if run == 2 { 100_000 } else { 0 }, Some(run * 300))).await;
    sleep(300 * SECOND).await;
    assert!(cache.get().await.unwrap_err().contains("did not finish"));
    assert_eq!(cache.get().await.unwrap().header, Some(3.into()));
}

#[tokio::test(start_paused = true)]
async fn a_token_that_arrives_expired_is_used_until_rejected_and_renewed_once_a_second() {
    let (cache, _) = cache(|_| (0, Some(0))).await;
    assert_eq!(requests(&cache, 10).await, "1");
    let start = cache.clock.mono();
    for _ in 0..4 {
        assert!(cache.on_rejected(&cache.get().await.unwrap()).await.unwrap().is_some());
    }
    assert_eq!(cache.clock.mono() - start, 3 * SECOND);
}

#[tokio::test(start_paused = true)]
async fn a_token_file_is_read_each_minute_and_must_hold_a_token() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let write = |text| std::fs::write(&file, text).unwrap();
    let info = AuthInfo { token_file: Some(file.path().display().to_string()), ..AuthInfo::default() };
    let user = User { info, plugin_stderr: PluginStderr::ShownIfInteractive };
    for text in ["", "\n", "a\nb"] {
        write(text);
        assert!(matches!(user.load().await, Err(StackError::TokenFile { .. })), "{text:?}");
    }
    write("one\n");
    let cache = Credentials::load(user, Clock::system()).await.unwrap();
    write("two");
    assert_eq!(requests(&cache, 59).await, "Bearer one");
    assert_eq!(requests(&cache, 2).await, "Bearer two");
    write("");
    assert_eq!(requests(&cache, 61).await, "Bearer two");
}
