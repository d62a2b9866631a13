//! Applies the action of a command to several CronJobs. A failure on one does not stop the others.

use std::cell::Cell;

use anyhow::Context;
use futures::{StreamExt, stream};

use super::session::Session;
use crate::actions::Target;
use crate::cli::exit::with_causes;
use crate::client::CommandReporter;
use crate::query::CronJobSnapshot;

/// The number of CronJobs that are handled concurrently.
const CONCURRENCY: usize = 32;

/// Whether a command prints a numbered line for each CronJob that is done.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DoneLines {
    Shown,
    Hidden,
}

/// One step of a command, for `total` CronJobs. They may come in several parts, such as the levels of a chain.
pub(super) struct Batch<'a> {
    session: &'a Session,
    total: usize,
    done: Cell<usize>,
    done_lines: DoneLines,
    /// See [`Target::token`].
    token: &'a str,
}

impl<'a> Batch<'a> {
    pub(super) fn new(session: &'a Session, total: usize, done_lines: DoneLines) -> Self {
        Self { session, total, done: Cell::new(0), done_lines, token: &session.token }
    }

    /// Its requests have another id than those of [`Self::new`], so that one CronJob can get a manual run too.
    pub(super) fn of_backfills(session: &'a Session, total: usize, done_lines: DoneLines) -> Self {
        Self { token: &session.backfill_token, ..Self::new(session, total, done_lines) }
    }

    /// Runs `action` on each of `snapshots`, and returns them as it has left them, each with its result unless it has
    /// failed. Errors are printed, except that of the only CronJob, which is returned.
    pub(super) async fn run<T>(
        &self,
        snapshots: Vec<CronJobSnapshot>,
        action: impl AsyncFn(&mut Target<'_>) -> anyhow::Result<T>,
    ) -> anyhow::Result<Vec<(CronJobSnapshot, Option<T>)>> {
        let Self { session, total, token, .. } = *self;
        let results = stream::iter(snapshots).map(async |snapshot| {
            let mut target = Target { token, ..session.target(snapshot) };
            let result = action(&mut target).await;
            (target.snapshot, result)
        });
        let mut results =
            session.client.progress.count_stream("Changing CronJobs", results.buffer_unordered(CONCURRENCY));
        let mut ended = Vec::new();
        while let Some((snapshot, result)) = results.next().await {
            let value = match result.with_context(|| snapshot.cronjob.to_string()) {
                Err(error) if total > 1 => {
                    session.report.error(with_causes(&error));
                    None
                }
                result => Some(result?),
            };
            self.done.update(|done| done + 1);
            if total > 1 && self.done_lines == DoneLines::Shown {
                let word = if value.is_some() { "done" } else { "failed" };
                session.report.note(format!("[{}/{total}] {} {word}", self.done.get(), snapshot.cronjob));
            }
            ended.push((snapshot, value));
        }
        Ok(ended)
    }
}

/// Runs `action` on each of `snapshots`, and fails if it has failed on any.
pub(super) async fn apply_to(
    session: &Session,
    snapshots: Vec<CronJobSnapshot>,
    done_lines: DoneLines,
    action: impl AsyncFn(&Session, &mut Target<'_>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let batch = Batch::new(session, snapshots.len(), done_lines);
    batch.run(snapshots, async |target| action(session, target).await).await?;
    session.report.finish()
}

pub(super) fn count(cronjobs: usize) -> String {
    if cronjobs == 1 { "1 CronJob".to_owned() } else { format!("{cronjobs} CronJobs") }
}
