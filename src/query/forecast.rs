//! Future start times. Whether an active Job will block a run cannot be known and is not considered.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{AsOf, Subject};
use crate::model::{WallTime, unix_minutes};
use crate::policy::{Exclusions, Jitter};
use crate::reconcile::Agenda;

impl Subject {
    /// The start times after now, with jitter.
    pub(crate) fn starts(&self, as_of: AsOf) -> impl Iterator<Item = WallTime> + use<> {
        let mut agenda = self.running_agenda(as_of);
        let mut after = agenda.as_ref().map(|agenda| agenda.since(Some(agenda.scheduled_by(as_of.now))));
        std::iter::from_fn(move || {
            let current = agenda.take()?;
            let at = current.runs_after(after?).next()?;
            after = Some(at);
            Some(agenda.insert(current.after_run(after)).start_time(at))
        })
    }

    /// `None` while all runs are held.
    fn running_agenda(&self, as_of: AsOf) -> Option<Agenda> {
        let cronjob = self.effective();
        let is_held = cronjob.spec.suspend || cronjob.deleting || cronjob.is_paused_after_failures();
        self.agenda(as_of).ok().filter(|_| !is_held && !self.has_zero_deadline() && self.annotation_error().is_none())
    }
}

/// The number of starts in each minute. Index 0 is the rest of the current minute.
///
/// CronJobs with the same schedule share one walk through it, and those with the same offsets one pass over the result.
pub(crate) fn starts_per_minute(subjects: &[Subject], as_of: AsOf, minutes: usize) -> Vec<u32> {
    let mut counts = vec![0; minutes];
    let (now_ms, end) = (as_of.now.timestamp_millis(), as_of.now + TimeDelta::minutes(minutes as i64));
    let first_minute = unix_minutes(as_of.now);
    let mut add = |start_ms: i64, count: u32| {
        let index = usize::try_from(start_ms / 60_000 - first_minute).ok().filter(|_| start_ms > now_ms);
        index.and_then(|index| counts.get_mut(index)).into_iter().for_each(|slot| *slot += count);
    };
    let mut groups: BTreeMap<_, (Agenda, u32, Vec<Jitter>)> = BTreeMap::new();
    for subject in subjects {
        let Some(agenda) = subject.running_agenda(as_of) else { continue };
        let cronjob = subject.effective();
        let policy = cronjob.policy();
        let is_individual = agenda.times().interval_s().is_some()
            || agenda.since(None) > as_of.now
            || policy.pause_until.or(policy.not_before).or(policy.not_after).is_some()
            || policy.calendar.is_some()
            || policy.exclude != Exclusions::default();
        let mut starts = subject.starts(as_of).take_while(|at| *at < end);
        if is_individual {
            starts.for_each(|at| add(at.timestamp_millis(), 1));
            continue;
        }
        let schedules = policy.schedules.as_ref().map(|it| it.text().to_owned());
        let key = (&subject.cronjob.spec.schedule, schedules, policy.dst_once, agenda.zone().name());
        // The shared walk begins now, and an earlier scheduled time may still wait for its offset.
        if policy.jitter.is_some()
            && let Some(at) =
                starts.next().filter(|at| agenda.times_after(as_of.now).next().is_none_or(|next| *at < next))
        {
            add(at.timestamp_millis(), 1);
        }
        let (_, plain, jitters) = groups.entry(key).or_insert_with(|| (agenda, 0, Vec::new()));
        *plain += u32::from(policy.jitter.is_none());
        jitters.extend(policy.jitter);
    }
    for (agenda, plain, jitters) in groups.into_values() {
        let mut by_gap: BTreeMap<_, Vec<i64>> = BTreeMap::new();
        let mut times = agenda.times_after(as_of.now).peekable();
        while let Some(at) = times.next().filter(|at| *at < end) {
            by_gap.entry(times.peek().map(|next| *next - at)).or_default().push(at.timestamp_millis());
        }
        for (gap, times) in by_gap {
            let mut offsets = BTreeMap::from([(0, plain)]);
            jitters.iter().for_each(|jitter| *offsets.entry(jitter.offset(gap).num_minutes()).or_default() += 1);
            for (offset, count) in offsets {
                times.iter().for_each(|at_ms| add(at_ms + offset * 60_000, count));
            }
        }
    }
    counts
}
