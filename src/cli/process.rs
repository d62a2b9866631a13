//! What a long-running command needs from the operating system: shutdown signals, a random seed and a unique identity.

use rand::TryRng;
use rand::rngs::SysRng;
#[cfg(unix)]
use tokio::signal::unix::{SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{ctrl_break, ctrl_c};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Returns a token that SIGTERM or SIGINT cancels. A second signal ends the process immediately with exit code 1. On
/// Windows, the signals are Ctrl-Break and Ctrl-C. It must be called on a tokio runtime.
///
/// # Errors
/// The signal handlers cannot be installed.
pub(super) fn stop_on_signals() -> std::io::Result<CancellationToken> {
    #[cfg(unix)]
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    #[cfg(windows)]
    let (mut terminate, mut interrupt) = (ctrl_break()?, ctrl_c()?);
    let stop = CancellationToken::new();
    let token = stop.clone();
    TaskTracker::new().spawn(async move {
        loop {
            tokio::select! {
                biased;
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            if token.is_cancelled() {
                tracing::warn!("received a second signal; exiting immediately");
                std::process::exit(1);
            }
            tracing::info!("received a signal; shutting down");
            token.cancel();
        }
    });
    Ok(stop)
}

/// A random seed from the operating system, or 0 if its random number generator fails.
pub(super) fn random_seed() -> u64 {
    SysRng.try_next_u64().unwrap_or_default()
}

/// A unique `holderIdentity` for leader election: the host name, which in a Pod is the Pod's name, followed by `_` and
/// 32 random hex digits.
pub(super) fn identity() -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let host = if host.trim().is_empty() { "unknown" } else { host.trim() };
    format!("{host}_{:016x}{:016x}", random_seed(), random_seed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_identity_is_unique() {
        let (a, b) = (identity(), identity());
        assert_ne!(a, b);
        assert_eq!(a.rsplit_once('_').unwrap().1.len(), 32);
    }
}
