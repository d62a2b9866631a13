//! The named deviations of the Job controller from the upstream Job controller. Everything else behaves the same, and
//! a new rule needs an ADR. Each has a row in `docs/parity.md`, and a test named after it in `tests/components/jobs` or
//! `tests/controllers/job_controller`.
//!
//! [`Rule`] is public and exhaustive, so some rules have no variant: `status-fits-server` ([`super::fallback`]),
//! `unsupported-field-warns`, `success-before-deadline`, `leftover-pods-deleted`, `ready-when-sent`,
//! `finalizer-rejection-warns`, `finished-in-one-write`, `ending-pod-awaited`, `last-pod-at-once`,
//! `starts-when-sent`, `pods-wait-for-scheduler` and `replacement-asks-server`.
//!
//! Each entry below has the variant, the rule's name and the variant's documentation.
//! In the names, a "verdict" is the outcome of a Job or Pod, and to "free" a Pod is to remove its tracking finalizer.

use crate::model::named_rules;

named_rules! {
    ActiveInBackOff "active-in-back-off"
        "While replacement Pods wait for their backoff, `status.active` has the true number of active Pods."
    ExpectationsByUid "expectations-by-uid"
        "Pending writes are tracked by the Job's uid, so a Job that is recreated under the same name does not wait \
         for those of the old one."
    FirstVerdictHolds "first-verdict-holds"
        "A Pod that is recorded as succeeded or failed keeps that outcome, even if its phase changes later."
    CompletedWins "completed-wins"
        "An index that has a succeeded Pod is complete and not failed, even if another of its Pods failed."
    ConditionSetByType "condition-set-by-type"
        "The status has at most one condition of each type. One that another client added is updated, not duplicated."
    CompletionWaitsForExpectations "completion-waits-for-expectations"
        "A Job completes only once all Pods that were created for it are in the cache."
    NoEndWithoutStart "no-end-without-start"
        "A suspended Job without a `startTime` does not finish until it is resumed, because the API server would \
         reject that status."
    DeadlineWaitsForResume "deadline-waits-for-resume"
        "For a Job that is being resumed, `activeDeadlineSeconds` counts from the resume and not from the old \
         `startTime`."
    VerdictBeforeDeletions "verdict-before-deletions"
        "A Job's outcome is written to its status before its remaining Pods are deleted, so that their termination \
         cannot change the outcome."
    EndNotBeforeStart "end-not-before-start"
        "`completionTime` is never before `startTime`, even if the controller's clock is behind it."
    SucceededFallsInTandem "succeeded-falls-in-tandem"
        "`status.succeeded` is lowered only when the API server allows it, which is while `completions` equals \
         `parallelism`."
    EndingNamespaceCreatesNothing "ending-namespace-creates-nothing"
        "A Pod that is rejected because its namespace is terminating neither counts as active nor is waited for."
    FailedCreationIsNone "failed-creation-is-none"
        "The metrics count a failed Pod creation only as failed, and not also as succeeded."
    DeletionsInPortions "deletions-in-portions"
        "Pods are deleted in batches of at most 500, whatever the reason for deleting them."
    FreshProcessAsks "fresh-process-asks"
        "If the caches may lack earlier writes for a Job, as after a failover, the controller reads the Job and its \
         Pods from the API server before it adopts, counts, creates or deletes Pods, or suspends, resumes or finishes \
         the Job."
    OrphanAsksServer "orphan-asks-server"
        "A Pod whose Job is not in the cache keeps its tracking finalizer until the API server confirms that the Job \
         is gone."
    SweepRetries "sweep-retries"
        "A failed attempt to remove the tracking finalizer of an orphaned Pod is retried."
    FinishedSweptAtStart "finished-swept-at-start"
        "The Pods of Jobs that finished before the controller started are checked once for leftover tracking \
         finalizers."
    WaitingIndexStepsAside "waiting-index-steps-aside"
        "An index that waits for its backoff does not block later indexes."
    BackOffOutlivesProcess "back-off-outlives-process"
        "After a restart of the controller, the backoff for the next Pod is derived from the failed Pods that still \
         exist."
    FailureNotAhead "failure-not-ahead"
        "If a Pod's failure time is in the future, the backoff counts from when the controller observed the failure."
    LatePodFreed "late-pod-freed"
        "A Pod that appears after its Job has finished loses its tracking finalizer, even if it is still running."
    GoingJobFreesAll "going-job-frees-all"
        "When a Job is being deleted, every Pod that it controls loses its tracking finalizer, even if its labels do \
         not match the selector."
    AdoptedPodMissed "adopted-pod-missed"
        "A Job is reconciled again when a Pod is deleted that matches its selector and was last seen without a \
         controller, because the watch may have missed the adoption."
    AdoptsOnlyWhatEnds "adopts-only-what-ends"
        "A Pod with `restartPolicy: Always` is not adopted, because it would never finish."
    StartsAfterUnknownCreate "starts-after-unknown-create"
        "If the create of a Job's first Pod has an unknown result, `activeDeadlineSeconds` counts from its end."
    DeadlineAsksServer "deadline-asks-server"
        "Before a Job with active Pods fails at its deadline, the controller lists them on the API server, because \
         the cache may not show that they have succeeded."
    DeadlineNeverOverflows "deadline-never-overflows"
        "An `activeDeadlineSeconds` of centuries does not overflow and fail the Job at once."
    UncountedPodGoes "uncounted-pod-goes"
        "A surplus Pod that has lost its tracking finalizer is deleted and replaced, even if it is needed again, \
         because it could not be counted."
    StoppedPodFailsNobody "stopped-pod-fails-nobody"
        "A surplus Pod that the controller has stopped does not fail its Job, even if it matches a `FailJob` rule."
    UnreadableJobSpeaks "unreadable-job-speaks"
        "A Job that cannot be decoded is skipped, and gets the warning event `UnreadableObject`."
}

#[cfg(test)]
mod tests {
    use super::*;

    const TESTS: [&str; 3] = [
        include_str!("../../tests/components/jobs/rules.rs"),
        include_str!("../../tests/controllers/job_controller/lifecycle.rs"),
        include_str!("../../tests/controllers/job_controller/active_deadline.rs"),
    ];

    #[test]
    fn every_rule_has_its_test() {
        for rule in Rule::ALL {
            let test = format!("fn {}()", rule.name().replace('-', "_"));
            assert!(TESTS.iter().any(|tests| tests.contains(&test)), "no test for {}", rule.name());
        }
    }
}
