//! The content of a notification, in the words of `explain`.

use chrono::{SecondsFormat, TimeDelta};

use super::analysis::Analysis;
use super::{AsOf, Evidence, Outcome, Run, Source, Subject};
use crate::model::{Announcement, Notification, NotificationKind};

impl Subject {
    /// If the run has left the history, the notification has no cause.
    pub(crate) fn notification(&self, as_of: AsOf, evidence: &Evidence, announcement: &Announcement) -> Notification {
        let (analysis, Announcement { kind, at, request, failures_in_a_row }) =
            (Analysis::new(self, as_of, evidence), announcement.clone());
        let outcome = match kind {
            NotificationKind::Failed => Outcome::Failed,
            NotificationKind::Missed | NotificationKind::Skipped => Outcome::Skipped,
            NotificationKind::Stuck => Outcome::Waiting,
            NotificationKind::Recovered | NotificationKind::Succeeded => Outcome::Succeeded,
        };
        let is_its_run = |run: &&Run| {
            run.request == request
                && run.covers(at)
                && (run.outcome == Outcome::Skipped) == (outcome == Outcome::Skipped)
        };
        let run = analysis.recorded.iter().find(is_its_run).cloned().unwrap_or(Run::new(at, outcome, Source::History));
        let unrecorded = analysis.newest_unrecorded();
        let block = analysis
            .concern(unrecorded.as_ref())
            .filter(|it| kind == NotificationKind::Stuck && it.health.is_unhealthy());
        let is_blocker = |it: &&Run| it.outcome == Outcome::Running && it.job.is_some() && it.job == run.blocked_by;
        let blocker = analysis.recorded.iter().find(is_blocker);
        let cause = match kind {
            NotificationKind::Stuck => {
                run.cause_kind().or(unrecorded.as_ref().and_then(|run| run.root_cause.as_deref().or(run.label())))
            }
            _ => blocker.and_then(Run::cause_kind).or(run.label()),
        };
        let held_up = blocker.and_then(|run| run.cause.as_ref()).map(|cause| format!(". {cause}")).unwrap_or_default();
        let duration_s = run.duration_seconds.filter(|_| run.outcome != Outcome::Running);
        let time = at.to_rfc3339_opts(SecondsFormat::Secs, true);
        let command = match kind {
            NotificationKind::Failed | NotificationKind::Missed => {
                format!("explain {} --at {time}", self.cronjob.arguments())
            }
            NotificationKind::Stuck => format!("explain {}", self.cronjob.arguments()),
            _ => format!("history {}", self.cronjob.arguments()),
        };
        Notification {
            id: announcement.id(&self.cronjob.uid).into(),
            kind,
            flavor: self.cronjob.flavor,
            cronjob: self.cronjob.key.clone(),
            uid: self.cronjob.uid.clone(),
            scheduled_time: at,
            time: duration_s.map_or(as_of.now, |seconds| run.created() + TimeDelta::seconds(seconds.into())),
            request: request.clone(),
            job: run.job.clone(),
            outcome: run.outcome.to_string(),
            cause: cause.map(str::to_owned),
            message: block.map(|it| it.message).or(run
                .message
                .clone()
                .filter(|_| outcome != Outcome::Succeeded)
                .map(|it| it + &held_up)),
            exit_code: run.cause.as_ref().and_then(|cause| cause.exit_code),
            termination_message: run.cause.as_ref().and_then(|it| it.termination_message.as_deref()).map(str::to_owned),
            duration_s,
            failures_in_a_row,
            command: format!("kubectl cron {command}"),
        }
    }
}
