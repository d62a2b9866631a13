//! The named deviations from the upstream controllers that shadow mode and the recorded upstream decisions can show.
//! `docs/parity.md` lists all deviations, and each has a test of the same name.

/// Defines an enum `Rule`. Each rule has a variant, a name for documentation and tests, and a one-line description.
macro_rules! named_rules {
    ($($variant:ident $name:literal $statement:literal)*) => {
        /// A named, intended deviation from the upstream controllers.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Rule {
            $(#[doc = $statement] $variant,)*
        }

        impl Rule {
            /// All rules; `docs/parity.md` describes them.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The name that documentation and tests use.
            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }
        }
    };
}

named_rules! {
    ExactNewest "exact-newest"
        "The newest pending scheduled time starts, even where the upstream controllers' estimate misses it."
    GetInNamespace "get-in-namespace"
        "When a Job's name is taken, the existing Job is read from the CronJob's namespace, never without a \
         namespace."
    ForeignRequeues "foreign-requeues"
        "The CronJob is requeued even if the name of its Job is taken. An unrelated Job with that name is reported in \
         the warning event `ForeignJob`."
    FreedNameWakes "freed-name-wakes"
        "When an unrelated Job with the name of a run is deleted, the CronJob is enqueued, because the run may still \
         be pending."
    OwnerByUid "owner-by-uid"
        "A Job belongs to a CronJob only if its controller reference has the CronJob's name, kind, group and uid."
    ConsistentLiveCopy "consistent-live-copy"
        "A reconcile decides on and writes a single copy of the CronJob. Once it switches from the cached copy to one \
         from the API server, it uses only that."
    StrangersReadOnce "strangers-read-once"
        "If unfinished Jobs are missing from `status.active`, a reconcile reads the CronJob from the API server once \
         for all of them, and not at all for Jobs that have already been reported."
    SnapshotIteration "snapshot-iteration"
        "Each entry of `status.active` is visited exactly once, even if entries are removed meanwhile."
    NoParserPanic "no-parser-panic"
        "A schedule on which the upstream cron parser panics is a parse error."
    StatusAlwaysWritten "status-always-written"
        "A changed status is written even if the reconcile has failed, and a failed write is an error."
    SameNameOtherUid "same-name-other-uid"
        "An entry of `status.active` whose name belongs to a Job with another uid is dropped as missing."
    LateCacheAsks "late-cache-asks"
        "Before an entry of `status.active` is dropped, its Job is read from the API server if the Job cache is older \
         than the entry or could not decode the Job."
    NamelessEntryDropped "nameless-entry-dropped"
        "An entry of `status.active` is dropped with an event, and without reading a Job, if it has no uid, or if it \
         has no name and its uid matches none of the CronJob's Jobs."
    OnlyOwnDeleted "only-own-deleted"
        "`Replace` deletes only a Job that this CronJob controls, in the CronJob's namespace. Every deletion has a \
         uid precondition."
    UnreadableJobStays "unreadable-job-stays"
        "An entry of `status.active` whose Job cannot be decoded is kept, with the warning event `UnreadableObject`, \
         and the reconcile continues."
    OwnRunReadopted "own-run-readopted"
        "A Job of a scheduled run that is missing from `status.active` is added again, and advances \
         `lastScheduleTime`, once the API server confirms that it is running."
    OwnRunRecorded "own-run-recorded"
        "A finished run that the status does not record advances `lastScheduleTime` before the history limits may \
         delete its Job."
    HistoryInPortions "history-in-portions"
        "One reconcile deletes a batch of 50 Jobs that exceed the history limits, and later reconciles delete the \
         rest. It stops early if a due run has waited for a second, and may use up to a second to delete more if no \
         run is due."
    HistoryRetried "history-retried"
        "A deletion for the history limits that fails transiently is retried with a separate backoff."
    DeadlineZero "deadline-zero"
        "A `startingDeadlineSeconds` of 0 allows a run to start for one second."
    DeadlineSaturates "deadline-saturates"
        "A `startingDeadlineSeconds` that would overflow Go's `Duration` means that no run is too late."
    EveryKeepsAnchor "every-keeps-anchor"
        "With a starting deadline, `@every` still counts from the last run or the CronJob's creation. The deadline \
         only filters the scheduled times."
    MissSpeaks "miss-speaks"
        "Runs that are found only after their starting deadline are counted, and the newest is reported in one \
         warning event `MissSchedule`."
    AheadSpeaks "ahead-speaks"
        "A `lastScheduleTime` more than a minute in the future, which delays every run, is reported in a warning \
         event."
    BadScheduleSpeaks "bad-schedule-speaks"
        "A Volcano CronJob with an unparseable schedule also gets the event `UnparseableSchedule`."
    TerminatedIsFailed "terminated-is-failed"
        "A Volcano Job in the phase `Terminated` counts as failed for the history limits."
    DeleteNotfoundOk "delete-notfound-ok"
        "A Job that is already gone counts as deleted, and no event is emitted."
    MinuteTaken "minute-taken"
        "A scheduled time in the same minute as `lastScheduleTime` is skipped, because the earlier run has taken its \
         Job name. An event reports this once."
    StuckWalk "stuck-walk"
        "If the search for the next scheduled time does not advance, it is repeated from one minute later."
    EditFloor "edit-floor"
        "After a change of the schedule or the time zone that a replica has observed, no run starts that was \
         scheduled at or before the change."
    NeverAsleep "never-asleep"
        "Whatever the result of a reconcile, it includes the next scheduled time, so that the caller can requeue the \
         CronJob."
}
