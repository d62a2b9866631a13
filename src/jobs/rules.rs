//! Every way in which the Job controller decides otherwise than its peer. Whatever is not here is parity; a new rule needs an ADR.
//! The part of `docs/parity.md` about Jobs has a row for each, and each has a test named after it in `tests/components/jobs` or
//! `tests/controllers/job_controller`.
//!
//! [`Rule`] is public and exhaustive, so some rules have no variant: `status-fits-server` ([`super::fallback`]),
//! `unsupported-field-warns`, `success-before-deadline`, `leftover-pods-deleted`, `ready-when-sent`,
//! `finalizer-rejection-warns`, `finished-in-one-write`, `ending-pod-awaited` and `last-pod-at-once`.

use crate::model::named_rules;

named_rules! {
    ActiveInBackOff "active-in-back-off" "While replacements wait for the back-off, the true number of active Pods is written."
    ExpectationsByUid "expectations-by-uid" "What is remembered of own writes belongs to one uid; a Job recreated under its name begins anew."
    FirstVerdictHolds "first-verdict-holds" "A Pod recorded as succeeded or failed stays so, whatever its phase says later."
    CompletedWins "completed-wins" "An index that succeeded is not failed, whatever another Pod of it did."
    ConditionSetByType "condition-set-by-type" "A condition type stands once in the status, also where somebody else put one there."
    CompletionWaitsForExpectations "completion-waits-for-expectations" "A Job is complete only once all Pods that were created are visible."
    NoEndWithoutStart "no-end-without-start" "A suspended Job without a start time does not end, since the server refuses such a status."
    DeadlineWaitsForResume "deadline-waits-for-resume" "A Job that is being resumed is not judged by a start time of before."
    VerdictBeforeDeletions "verdict-before-deletions" "A verdict is written before Pods are deleted for it, so that their end does not lead to another one."
    EndNotBeforeStart "end-not-before-start" "A Job completes at its start time at the earliest, whatever the clock says by then."
    SucceededFallsInTandem "succeeded-falls-in-tandem" "The number of successes falls only where the server lets it, while completions and parallelism are the same."
    EndingNamespaceCreatesNothing "ending-namespace-creates-nothing" "A Pod refused because its namespace ends is neither active nor waited for."
    FailedCreationIsNone "failed-creation-is-none" "A creation that failed is counted as failed, not as succeeded too."
    DeletionsInPortions "deletions-in-portions" "At most 500 Pods are deleted at once, for whatever reason."
    FreshProcessAsks "fresh-process-asks" "Whose caches may lack what was done to a Job asks the server before it adopts, counts, creates, deletes, suspends, resumes or ends anything."
    OrphanAsksServer "orphan-asks-server" "A Pod whose Job the cache lacks keeps its finalizer until the server, too, says that the Job is gone."
    SweepRetries "sweep-retries" "A finalizer of an orphan that could not be taken off is tried again."
    FinishedSweptAtStart "finished-swept-at-start" "Pods of Jobs that ended before this process began are looked at once."
    WaitingIndexStepsAside "waiting-index-steps-aside" "An index that waits for its back-off holds up no later one."
    BackOffOutlivesProcess "back-off-outlives-process" "Failures that Pods still tell of hold up the next Pod after a restart of the controller, too."
    FailureNotAhead "failure-not-ahead" "A failure whose time lies ahead of the clock holds up the next Pod from when it was seen."
    LatePodFreed "late-pod-freed" "A Pod that appears after its Job has ended loses the finalizer, though it runs."
    GoingJobFreesAll "going-job-frees-all" "A Job that is being deleted frees every Pod that it controls, whatever its labels say."
    AdoptedPodMissed "adopted-pod-missed" "A Job looks again when a Pod is gone that was last seen without a controller and matches."
    AdoptsOnlyWhatEnds "adopts-only-what-ends" "A Pod with restartPolicy Always is not adopted."
    DeadlineNeverOverflows "deadline-never-overflows" "A deadline of centuries does not end a Job at once."
    UncountedPodGoes "uncounted-pod-goes" "A Pod that lost the finalizer for being too many is deleted and replaced, though there are not too many any more."
    StoppedPodFailsNobody "stopped-pod-fails-nobody" "A Pod that was stopped for being too many fails no Job by how it ended."
    UnreadableJobSpeaks "unreadable-job-speaks" "A Job that cannot be read is left alone and gets a Warning UnreadableObject."
}

#[cfg(test)]
mod tests {
    use super::*;

    const TESTS: [&str; 2] = [
        include_str!("../../tests/components/jobs/rules.rs"),
        include_str!("../../tests/controllers/job_controller/lifecycle.rs"),
    ];

    #[test]
    fn every_rule_has_its_test() {
        for rule in Rule::ALL {
            let test = format!("fn {}()", rule.name().replace('-', "_"));
            assert!(TESTS.iter().any(|tests| tests.contains(&test)), "no test for {}", rule.name());
        }
    }
}
