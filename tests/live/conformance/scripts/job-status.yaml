# What a Job's status may say: each rule broken once, and what is allowed beside it.
- name: a Job called runs
  call: POST <batch>/jobs
  body: {metadata: {name: runs}, spec: {parallelism: 2, completions: 4, template: {spec: &pod {restartPolicy: Never, containers: [{name: c, image: busybox}]}}}}
- name: nothing
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {}}
- name: a time in another zone
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T01:00:00+01:00"}}
- name: a time with a fraction
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00.75Z"}}
- name: complete before it started
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: failed before it started
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: FailureTarget, status: "True"}, {type: Failed, status: "True"}]}}
- name: it runs
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", active: 2, ready: 1, terminating: 0, uncountedTerminatedPods: {}}}
- name: every count below zero
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: -1, succeeded: -1, failed: -1, ready: -1, terminating: -1}}
- name: an empty uid
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {uncountedTerminatedPods: {succeeded: ["", a], failed: [""]}}}
- name: uids in both lists
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {uncountedTerminatedPods: {succeeded: [a, b], failed: [b, c, c]}}}
- name: uids once each
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {uncountedTerminatedPods: {succeeded: [a, b], failed: [c]}}}
- name: all verdicts at once
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", active: 0, ready: 0, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}, {type: FailureTarget, status: "True"}, {type: Failed, status: "True"}]}}
- name: complete and to fail
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", active: 0, ready: 0, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}, {type: FailureTarget, status: "True"}]}}
- name: criteria met and to fail
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: FailureTarget, status: "True"}]}}
- name: criteria met and failed
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, ready: 0, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Failed, status: "True"}]}}
- name: failed without the step before
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, ready: 0, conditions: [{type: Failed, status: "True"}]}}
- name: complete without the step before
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", active: 0, ready: 0, conditions: [{type: Complete, status: "True"}]}}
- name: a completion time alone
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z"}}
- name: complete without its time
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, ready: 0, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: complete before the start
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2019-12-31T00:00:00Z", active: 0, ready: 0, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: complete at the start
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:00:00Z", active: 0, ready: 0, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: complete with Pods that are active, terminate and wait to be counted
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", active: 1, terminating: 2, uncountedTerminatedPods: {succeeded: [a]}, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: failed with Pods that wait to be counted
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, ready: 0, uncountedTerminatedPods: {succeeded: [a], failed: [b]}, conditions: [{type: FailureTarget, status: "True"}, {type: Failed, status: "True"}]}}
- name: conditions that are not true say nothing
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: Complete, status: "False"}, {type: Failed, status: "Unknown"}]}}
- name: more ready than active
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {ready: 3}}
- name: fewer active than ready
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0}}
- name: the start moves
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:01:00Z"}}
- name: the start goes
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: null}}
- name: completed indexes of a Job without
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "0"}}
- name: failed indexes of a Job without
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: ""}}
- name: some have ended
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {succeeded: 2, failed: 2}}
- name: fewer have ended
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {succeeded: 1, failed: 1}}
- name: counts that go
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {succeeded: null, failed: null}}
- name: the criteria are met
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: SuccessCriteriaMet, status: "True"}]}}
- name: the criteria are met no more
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: []}}
- name: met and then to fail
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: FailureTarget, status: "True"}]}}
- name: complete at last
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, ready: 0, completionTime: "2020-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: complete no more
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: SuccessCriteriaMet, status: "True"}]}}
- name: complete and nothing else any more
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: []}}
- name: complete and the criteria go
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: Complete, status: "True"}]}}
- name: another completion time
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:02:00Z"}}
- name: the completion time goes
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: null}}
- name: an end that is no end
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: null, conditions: []}}
- name: active again
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 1}}
- name: terminating again
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {terminating: 1}}
- name: ready again
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {ready: 1}}
- name: waiting to be counted again
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {uncountedTerminatedPods: {failed: [a]}}}
- name: the start of a complete Job goes
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: null}}
- name: a message of a complete Job
  call: PATCH <batch>/jobs/runs/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: SuccessCriteriaMet, status: "True", reason: A, message: b}, {type: Complete, status: "True"}]}}
- name: a Job called fails
  call: POST <batch>/jobs
  body: {metadata: {name: fails}, spec: {parallelism: 1, template: {spec: *pod}}}
- name: to fail
  call: PATCH <batch>/jobs/fails/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", failed: 1, conditions: [{type: FailureTarget, status: "True"}]}}
- name: to fail no more
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: FailureTarget, status: "False"}]}}
- name: to fail and complete
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", conditions: [{type: FailureTarget, status: "True"}, {type: Complete, status: "True"}]}}
- name: failed
  call: PATCH <batch>/jobs/fails/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: FailureTarget, status: "True"}, {type: Failed, status: "True"}]}}
- name: failed no more
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: FailureTarget, status: "True"}]}}
- name: neither failed nor to fail any more
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: []}}
- name: failed and complete
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", conditions: [{type: FailureTarget, status: "True"}, {type: Failed, status: "True"}, {type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: failed and completed
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z"}}
- name: failed and terminating
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {terminating: 1}}
- name: failed without a start
  call: PATCH <batch>/jobs/fails/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: null}}
- name: a Job called indexed
  call: POST <batch>/jobs
  body: {metadata: {name: indexed}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, backoffLimitPerIndex: 1, template: {spec: *pod}}}
- name: indexes
  call: PATCH <batch>/jobs/indexed/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", succeeded: 3, completedIndexes: "0,2-3", failedIndexes: "1"}}
- name: completed indexes that are no numbers
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "a"}}
- name: failed indexes that are no numbers
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: "a"}}
- name: completed indexes that are too large
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "5"}}
- name: failed indexes that are too large
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: "5"}}
- name: completed indexes that stand in disorder
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "3,1"}}
- name: failed indexes that stand in disorder
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: "3,1"}}
- name: completed indexes that are spans in disorder
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "3-1"}}
- name: failed indexes that are spans in disorder
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: "3-1"}}
- name: completed indexes that are spans in three parts
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "1--3"}}
- name: failed indexes that are spans in three parts
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: "1--3"}}
- name: indexes in both
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "0-4", failedIndexes: "1,3"}}
- name: indexes in both past what cannot be read
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "x,4", failedIndexes: "y,4"}}
- name: no index any more
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "", failedIndexes: ""}}
- name: failed indexes are not known any more
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: null}}
- name: what has succeeded becomes less
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {succeeded: 2}}
- name: in step
  call: PATCH <batch>/jobs/indexed
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 2, parallelism: 2}}
- name: what has succeeded becomes less in step
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {succeeded: 1}}
- name: what has failed does not even in step
  call: PATCH <batch>/jobs/indexed/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {failed: 1}}
- name: what has failed becomes less in step
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failed: 0}}
- name: indexes beyond the end do not block
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 1}}
- name: indexes beyond the end cannot be written anew
  call: PATCH <batch>/jobs/indexed/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "0,2"}}
- name: a Job called elastic
  call: POST <batch>/jobs
  body: {metadata: {name: elastic}, spec: {completionMode: Indexed, completions: 3, parallelism: 3, successPolicy: {rules: [{succeededCount: 1}]}, template: {spec: *pod}}}
- name: failed indexes without limits per index
  call: PATCH <batch>/jobs/elastic/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: "1"}}
- name: a success policy and complete without its criteria
  call: PATCH <batch>/jobs/elastic/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", completionTime: "2020-01-01T00:01:00Z", conditions: [{type: Complete, status: "True"}]}}
- name: a success policy and its criteria
  call: PATCH <batch>/jobs/elastic/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}]}}
- name: failed indexes of one that has met its criteria
  call: PATCH <batch>/jobs/elastic/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {failedIndexes: "7"}}
- name: a Job called paused
  call: POST <batch>/jobs
  body: {metadata: {name: paused}, spec: {suspend: true, template: {spec: *pod}}}
- name: a start while suspended
  call: PATCH <batch>/jobs/paused/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", conditions: [{type: Suspended, status: "True"}]}}
- name: another start while suspended
  call: PATCH <batch>/jobs/paused/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:01:00Z"}}
- name: no start while suspended
  call: PATCH <batch>/jobs/paused/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: null}}
- name: resumed
  call: PATCH <batch>/jobs/paused
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: false}}
- name: another start when resumed
  call: PATCH <batch>/jobs/paused/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:01:00Z"}}
- name: another start together with the resumption
  call: PATCH <batch>/jobs/paused/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:01:00Z", conditions: [{type: Suspended, status: "False"}]}}
- name: another start when the condition goes
  call: PATCH <batch>/jobs/paused/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:01:00Z", conditions: []}}
- name: a Job called empty
  call: POST <batch>/jobs
  body: {metadata: {name: empty}, spec: {suspend: true, completions: 0, template: {spec: *pod}}}
- name: complete without a start when there is nothing to do
  call: PATCH <batch>/jobs/empty/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: a later start when there is nothing to do
  call: PATCH <batch>/jobs/empty/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-02T00:00:00Z"}}
- name: a Job called waits
  call: POST <batch>/jobs
  body: {metadata: {name: waits}, spec: {suspend: true, completions: 1, template: {spec: *pod}}}
- name: complete without a start while suspended
  call: PATCH <batch>/jobs/waits/status?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: the statuses as a table
  call: GET <batch>/jobs
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: Jobs that have succeeded twice
  call: GET <batch>/jobs?fieldSelector=status.successful=2
