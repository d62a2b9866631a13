//! The named deviations from the upstream controllers. Each has a row in `docs/parity.md` and a test of the same name.
//!
//! [`Rule`] is public and exhaustive, so the rules about run history, finalizers, marked mode and policies have no
//! variant. Their tests are in `tests/controllers/controller`. Nor do `deleting-job-left`, tested in `rule_tests.rs`, and
//! `event-budget`, tested in `cluster/events`.

use crate::model::named_rules;

named_rules! {
    ExactNewest "exact-newest" "The newest pending instant starts even where the peers' estimate jumps past it."
    GetInNamespace "get-in-namespace" "A Job whose name is taken is fetched from the CronJob's namespace, never from none."
    ForeignRequeues "foreign-requeues" "A taken name never leaves a CronJob without its timer; a foreign Job is named in a Warning ForeignJob."
    FreedNameWakes "freed-name-wakes" "When a foreign Job under a run's name is gone, the CronJob is looked at: the run may still be owed."
    OwnerByUid "owner-by-uid" "A Job is a child only if its controller has the CronJob's name, kind, group and uid."
    ConsistentLiveCopy "consistent-live-copy" "One copy of the CronJob is decided on and written; a live copy, once adopted, is that copy."
    StrangersReadOnce "strangers-read-once" "The live CronJob is read once in a step for all unfinished Jobs that active does not list, and not again for those that were told of."
    SnapshotIteration "snapshot-iteration" "A loop over the active list runs over the list as it was at its start."
    NoParserPanic "no-parser-panic" "A schedule on which the peers' parser panics is a parse error."
    StatusAlwaysWritten "status-always-written" "A changed status is written after an error too, and a failed write is an error."
    SameNameOtherUid "same-name-other-uid" "An active entry whose name now belongs to another uid is dropped as missing."
    LateCacheAsks "late-cache-asks" "An active entry is asked about before it is dropped where the cache of Jobs is older, or has left out a Job that cannot be read."
    NamelessEntryDropped "nameless-entry-dropped" "An active entry without a uid, or without a name and with the uid of no child, refers to nothing: it is dropped and told, without a request."
    OnlyOwnDeleted "only-own-deleted" "Replace deletes only a Job that this CronJob controls, in its namespace; every deletion names the uid it means."
    UnreadableJobStays "unreadable-job-stays" "An active entry whose Job cannot be read stays, with a Warning UnreadableObject, and the step goes on."
    OwnRunReadopted "own-run-readopted" "A run of ours that the status forgot, and that the server has running, goes back into active and raises lastScheduleTime."
    OwnRunRecorded "own-run-recorded" "A finished run of ours that the status forgot raises lastScheduleTime, before history may delete it."
    HistoryInPortions "history-in-portions" "One step deletes 50 Jobs for history, fewer if a due run has waited for a second, more for a second at most while nothing is due; the next steps go on."
    HistoryRetried "history-retried" "A history deletion that failed and may succeed later is tried again after a back-off of its own."
    DeadlineZero "deadline-zero" "startingDeadlineSeconds 0 is a window of one second."
    DeadlineSaturates "deadline-saturates" "A deadline too long for Go's Duration means never too late."
    EveryKeepsAnchor "every-keeps-anchor" "@every with a deadline stays on the grid of its last run or creation; the window only filters."
    MissSpeaks "miss-speaks" "Runs found only after the deadline give one Warning MissSchedule for the newest, and are counted."
    AheadSpeaks "ahead-speaks" "A lastScheduleTime more than a minute ahead of the clock, which holds back every run, is told in a Warning."
    BadScheduleSpeaks "bad-schedule-speaks" "A Volcano CronJob with an unparseable schedule gets UnparseableSchedule too."
    TerminatedIsFailed "terminated-is-failed" "A Volcano Job in phase Terminated counts as failed for the history limits."
    DeleteNotfoundOk "delete-notfound-ok" "A Job that is gone already counts as deleted, without an event."
    MinuteTaken "minute-taken" "An instant in the minute of lastScheduleTime, whose Job's name is taken by that run, is passed over; the reason is told once."
    StuckWalk "stuck-walk" "Where the search for the next instant stands still or goes back, it is asked again a minute later."
    EditFloor "edit-floor" "Nothing due at or before a change of schedule or zone starts, if a replica saw the change."
    NeverAsleep "never-asleep" "Whatever a step returns, the next due instant is known to whoever arms timers."
}

#[cfg(test)]
mod tests {
    use super::*;

    const TESTS: &str =
        concat!(include_str!("rule_tests.rs"), include_str!("record_tests.rs"), include_str!("guard_tests.rs"));

    #[test]
    fn every_rule_has_its_test() {
        for rule in Rule::ALL {
            let test = format!("fn {}()", rule.name().replace('-', "_"));
            assert!(TESTS.contains(&test), "no test for {}", rule.name());
        }
    }
}
