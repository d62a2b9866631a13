//! `backfill --cancel`: withdraws the open backfills of one CronJob, and those of its dependents that wait for them or
//! were requested together with one of its own.

use std::collections::BTreeMap;

use anyhow::{Context, ensure};

use super::wait::Times;
use crate::actions;
use crate::cli::cron::batch::{Batch, DoneLines};
use crate::cli::cron::outstanding::{Question, warn_of_unknown_dependents};
use crate::cli::cron::session::Session;
use crate::client::Selection;
use crate::model::Uid;
use crate::plan::RunRequest;
use crate::query::{CronJobSnapshot, levels, with_descendants};

/// With an `id`, the CronJob's other backfills go on.
pub(super) async fn execute(
    session: &Session,
    selection: &Selection,
    id: Option<&str>,
    question: Question,
) -> anyhow::Result<()> {
    let root = session.snapshots_in_chains(selection).await?.pop().context("CronJob not found")?;
    warn_of_unknown_dependents(session, std::slice::from_ref(&root));
    if !root.unfinished_backfills().iter().any(|request| id.is_none_or(|id| *request.id == *id)) {
        let which = id.map(|id| format!(" run.{id}")).unwrap_or_default();
        session.target(root.clone()).announce(&format!("has no open backfill{which}"));
    } else if root.neighbours.is_none() {
        let text = "A dependent's backfill would then start without its input. Withdraw all the same?";
        question.ask(session, text, "nothing was withdrawn")?;
    }
    let (members, requests) = affected_backfills(session, root, id);
    let (batch, mut withdrawn) = (Batch::new(session, members.len(), DoneLines::Hidden), Vec::new());
    let mut has_failed = false;
    // A dependent's backfill that stayed would start without its input.
    for level in levels(members).into_iter().rev() {
        let results = batch.run(level, async |target| {
            let requests = &requests[&target.snapshot.cronjob.uid];
            actions::withdraw(target, requests).await
        });
        for (snapshot, result) in results.await? {
            has_failed |= result.is_none();
            withdrawn.extend(result.map(|()| snapshot));
        }
        if has_failed {
            break;
        }
    }
    // In this order the commands can be pasted.
    for snapshot in withdrawn.into_iter().rev() {
        let target = session.target(snapshot);
        for request in &requests[&target.snapshot.cronjob.uid] {
            actions::announce_withdrawal(&target, request);
        }
    }
    ensure!(!has_failed, "not all backfills were withdrawn; repeat the command");
    Ok(())
}

/// The CronJobs that have backfills to withdraw, and those backfills.
fn affected_backfills(
    session: &Session,
    root: CronJobSnapshot,
    id: Option<&str>,
) -> (Vec<CronJobSnapshot>, BTreeMap<Uid, Vec<RunRequest>>) {
    let (as_of, root_cronjob) = (session.as_of, root.cronjob.clone());
    // One command gives all its requests the same id. That of the root may have ended by now.
    let is_of_same_command = |request: &RunRequest| {
        let is_known_to_root = root_cronjob.history.get().progress(&request.id).is_some()
            || root_cronjob.policy().requests.iter().any(|own| own.id == request.id);
        is_known_to_root && id.is_none_or(|id| *request.id == *id)
    };
    let (mut members, mut affected, mut unstarted) = (Vec::new(), BTreeMap::new(), Times::new());
    for snapshot in levels(with_descendants(vec![root])).into_iter().flatten() {
        let (uid, upstreams) = (snapshot.cronjob.uid.clone(), snapshot.upstreams());
        let waits = |request: &RunRequest| {
            upstreams.iter().any(|upstream| {
                let inputs = unstarted.get(&upstream.cronjob.uid);
                inputs.is_some_and(|inputs| snapshot.backfill_needs(as_of, request, upstream, inputs))
            })
        };
        let mut requests = snapshot.unfinished_backfills();
        requests.retain(|request| is_of_same_command(request) || waits(request));
        if requests.is_empty() {
            continue;
        }
        let mut times = Vec::from_iter(requests.iter().flat_map(|request| snapshot.times_left(as_of, request)));
        times.sort_unstable();
        unstarted.insert(uid.clone(), times);
        affected.insert(uid, requests);
        members.push(snapshot);
    }
    (members, affected)
}
