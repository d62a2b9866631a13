//! The content of notifications, in the words of `explain`.

use chrono::SecondsFormat;

use super::analysis::Analysis;
use super::{AsOf, Evidence, Outcome, Run, Source, Subject};
use crate::health::Assessment;
use crate::model::{Announcement, Health, KeepOutput, Notification, NotificationKind, Reason};

impl Subject {
    /// Returns a function that words an announcement. If its run has left the history, the notification has no cause.
    pub(crate) fn notifications<'a>(
        &'a self,
        as_of: AsOf,
        evidence: &'a Evidence,
        assessment: &'a Assessment,
    ) -> impl Fn(&Announcement) -> Notification {
        let analysis = Analysis::new(self, as_of, evidence);
        move |announcement| analysis.notification(announcement, assessment)
    }
}

impl Analysis<'_> {
    fn notification(&self, announcement: &Announcement, assessment: &Assessment) -> Notification {
        let cronjob = &self.subject.cronjob;
        let Announcement { kind, run: key, failures_in_a_row, time, to, settled } = announcement.clone();
        let at = key.at;
        let is_skip = matches!(kind, NotificationKind::Missed | NotificationKind::Skipped);
        let outcome = match kind {
            _ if is_skip => Outcome::Skipped,
            NotificationKind::Failed => Outcome::Failed,
            NotificationKind::Succeeded => Outcome::Succeeded,
            _ if Some(at) <= self.history().succeeded_through() => Outcome::Succeeded,
            _ => Outcome::Waiting,
        };
        let is_its_run = |run: &&Run| {
            run.is(&key) && (kind == NotificationKind::Behind || (run.outcome == Outcome::Skipped) == is_skip)
        };
        let (pending, run) = (self.newest_unrecorded(), self.recorded.iter().find(is_its_run).cloned());
        let run = run
            .or(pending.clone().filter(|run| run.is(&key)))
            .unwrap_or(Run { job: key.job.clone(), ..Run::new(at, outcome, Source::History) });
        let is_state = to.is_some() || kind == NotificationKind::Stuck;
        let concern =
            assessment.concerns().find(|it| is_state && it.health.kind() == kind && it.subject().is_same(&key));
        let blocker = self.blocker_of(&run);
        let cause = match kind {
            NotificationKind::Stuck | NotificationKind::Behind => concern
                .and_then(|it| it.cause.as_deref())
                .or(run.cause_kind())
                .or(pending.as_ref().and_then(Run::label)),
            NotificationKind::Recovered => None,
            _ => blocker.and_then(Run::cause_kind).or(run.label()),
        };
        let held_up = blocker.and_then(|run| run.cause.as_ref()).map(|cause| format!(". {cause}")).unwrap_or_default();
        let was_blocked = self.history().incident().problem.as_ref().is_some_and(|it| it.health == Health::Blocked);
        let own = match (kind, run.outcome) {
            (NotificationKind::Recovered, Outcome::Running) if was_blocked => Some("The run is no longer stuck".into()),
            _ => run.message.clone().filter(|_| kind.is_problem() || is_skip).map(|it| it + &held_up),
        };
        let is_result = !matches!(kind, NotificationKind::Stuck | NotificationKind::Behind);
        // Suspended times are checked in when they are due, and recorded later.
        let is_checked_in = to.is_none() && run.skip_reason() == Some(Reason::Suspended);
        let may_check_in = kind != NotificationKind::Skipped || assessment.has_succeeded && !is_checked_in;
        let command = match kind {
            NotificationKind::Failed | NotificationKind::Missed => {
                format!("explain {} --at {}", cronjob.arguments(), at.to_rfc3339_opts(SecondsFormat::Secs, true))
            }
            NotificationKind::Stuck | NotificationKind::Behind => format!("explain {}", cronjob.arguments()),
            _ => format!("history {}", cronjob.arguments()),
        };
        let output = run.output().or(blocker.and_then(Run::output));
        let may_send_output = kind.is_problem() && cronjob.policy().keep_output != KeepOutput::No;
        Notification {
            id: announcement.id(&cronjob.uid).into(),
            key: announcement.key(&cronjob.uid).into(),
            kind,
            open_problems: assessment.open_problems(self.history(), self.now),
            may_check_in,
            to,
            settled,
            labels: cronjob.alert_labels.clone(),
            flavor: cronjob.flavor,
            cronjob: cronjob.key.clone(),
            uid: cronjob.uid.clone(),
            scheduled_time: at,
            time: run.ended().filter(|_| is_result).or(time).unwrap_or(self.now),
            request: key.request,
            job: self.subject.job_span(&run),
            blocker: blocker.and_then(|blocker| self.subject.job_span(blocker)),
            outcome: run.outcome.to_string(),
            is_pending: run.is_pending,
            cause: cause.map(str::to_owned),
            message: concern.map(|it| it.message.clone()).or(own),
            exit_code: run.cause.as_ref().and_then(|cause| cause.exit_code),
            termination_message: output.filter(|_| may_send_output).map(str::to_owned),
            shares_output: false,
            duration_s: run.duration_seconds.filter(|_| run.outcome != Outcome::Running),
            failures_in_a_row,
            command: format!("kubectl cron {command}"),
        }
    }
}
