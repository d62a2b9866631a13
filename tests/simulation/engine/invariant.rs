//! The names of what the oracles check. `docs/development/simulation.md` states each under the same name.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Invariant {
    // CronJobs and Jobs
    RequestRate,
    NoLeftovers,
    NoInternalError,

    // CronJobs
    AtMostOneJob,
    LeaderStartsRuns,
    OnlyDueRuns,
    Forbid,
    Replace,
    CronJobStatus,
    HistoryLimits,
    OnlyOwnJobs,
    EventsReported,
    JobContent,
    RunHistory,
    Policies,
    OnlyAdopted,
    NoLostNotification,
    NoFalseNotification,

    // Pools and chains
    PoolLimit,
    UpstreamFirst,
    NoStarvation,

    // Outstanding times
    NoTimeForgotten,
    OnlyLostTimes,
    Repetitions,
    ResultKept,

    // Alerts
    NoFalseAlert,
    NoMissingAlert,
    ListAgrees,
    ChatNotFlooded,
    DailyCounts,
    Upheavals,

    // Jobs
    CountedOnce,
    PodLimit,
    Indexes,
    FinalizerRemoved,
    OnlyOwnObjects,
    FinishesOnce,
    JobProgress,
}
