# Jobs: defaults, generated labels, what never changes, and how strictly the status is looked at.
- name: the least that is accepted
  call: POST <batch>/jobs
  body:
    metadata: {name: least}
    spec: &least {template: {spec: &pod {restartPolicy: Never, containers: [{name: c, image: busybox}]}}}
  save: {uid: /metadata/uid, rv: /metadata/resourceVersion}
- name: a Job of a CronJob
  call: POST <batch>/jobs
  body:
    metadata:
      name: owned-28948950
      annotations: {batch.kubernetes.io/cronjob-scheduled-timestamp: "2020-01-15T10:30:00Z"}
      ownerReferences: [{apiVersion: batch/v1, kind: CronJob, name: owned, uid: 11111111-1111-4111-8111-111111111111, controller: true, blockOwnerDeletion: true}]
    spec: *least
- name: labels of its own
  call: POST <batch>/jobs
  body: {metadata: {name: labelled, labels: {a: b}}, spec: {template: {metadata: {labels: {x: why}}, spec: *pod}}}
- name: a work queue
  call: POST <batch>/jobs
  body: {metadata: {name: queue}, spec: {parallelism: 3, template: {spec: *pod}}}
- name: indexed with limits per index
  call: POST <batch>/jobs
  body:
    metadata: {name: indexed}
    spec: {completionMode: Indexed, completions: 3, parallelism: 2, backoffLimitPerIndex: 1, maxFailedIndexes: 2, successPolicy: {rules: [{succeededIndexes: "0-1"}]}, template: {spec: *pod}}
- name: a policy for failures
  call: POST <batch>/jobs
  body:
    metadata: {name: policy}
    spec: {podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [42]}}, {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}, template: {spec: *pod}}
- name: managed by somebody else
  call: POST <batch>/jobs
  body: {metadata: {name: managed}, spec: {managedBy: example.com/other, suspend: true, template: {spec: *pod}}}
- name: a manual selector
  call: POST <batch>/jobs
  body: {metadata: {name: manual}, spec: {manualSelector: true, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: a manual selector that does not match
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {manualSelector: true, selector: {matchLabels: {a: c}}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: a manual selector that is missing
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {manualSelector: true, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: a selector of its own without saying so
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: a generated label of another Job
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {template: {metadata: {labels: {job-name: other}}, spec: *pod}}}
- name: a name with 63 characters
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: n23456789012345678901234567890123456789012345678901234567890123}, spec: *least}
- name: a name with 64 characters
  call: POST <batch>/jobs
  body: {metadata: {name: n234567890123456789012345678901234567890123456789012345678901234}, spec: *least}
- name: a name with dots warns
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: with.dots}, spec: *least}
- name: a name with 254 characters
  call: POST <batch>/jobs
  body: {metadata: {name: n2345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012345678901234}, spec: *least}
- name: an indexed name that is too long for its last Pod
  call: POST <batch>/jobs
  body: {metadata: {name: n234567890123456789012345678901234567890123456789012345678901}, spec: {completionMode: Indexed, completions: 11, template: {spec: *pod}}}
- name: no spec
  call: POST <batch>/jobs
  body: {metadata: {name: bad}}
- name: a template without restart policy
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {template: {spec: {containers: [{name: c, image: x}]}}}}
- name: a restart policy that is none
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {template: {spec: {restartPolicy: Maybe, containers: [{name: c, image: x}]}}}}
- name: negative numbers
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {parallelism: -1, completions: -1, backoffLimit: -1, activeDeadlineSeconds: -1, ttlSecondsAfterFinished: -1, template: {spec: *pod}}}
- name: a mode that is none
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {completionMode: Random, template: {spec: *pod}}}
- name: indexed without completions
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, parallelism: 2, template: {spec: *pod}}}
- name: limits per index without indexes
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {backoffLimitPerIndex: 1, maxFailedIndexes: 1, successPolicy: {rules: [{succeededCount: 1}]}, template: {spec: *pod}}}
- name: a replacement policy that is none
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {podReplacementPolicy: Never, template: {spec: *pod}}}
- name: a manager that is no name
  call: POST <batch>/jobs
  body: {metadata: {name: bad}, spec: {managedBy: nobody, template: {spec: *pod}}}
- name: a failure policy with restarts
  call: POST <batch>/jobs
  body:
    metadata: {name: bad}
    spec: {podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}, template: {spec: {restartPolicy: OnFailure, containers: [{name: c, image: x}]}}}
- name: two controllers
  call: POST <batch>/jobs
  body:
    metadata:
      name: bad
      ownerReferences:
      - {apiVersion: batch/v1, kind: CronJob, name: a, uid: 11111111-1111-4111-8111-111111111111, controller: true}
      - {apiVersion: batch/v1, kind: CronJob, name: b, uid: 22222222-2222-4222-8222-222222222222, controller: true}
    spec: *least
- name: an owner without a name
  call: POST <batch>/jobs
  body: {metadata: {name: bad, ownerReferences: [{apiVersion: batch/v1, kind: CronJob, uid: 11111111-1111-4111-8111-111111111111}]}, spec: *least}
- name: an owner with nothing
  call: POST <batch>/jobs
  body: {metadata: {name: bad, ownerReferences: [{}]}, spec: *least}
- name: an owner of an odd version
  call: POST <batch>/jobs
  body: {metadata: {name: bad, ownerReferences: [{apiVersion: a/b/c, kind: X, name: x, uid: u}]}, spec: *least}
- name: a finalizer that is no name
  call: POST <batch>/jobs
  body: {metadata: {name: bad, finalizers: ["not good"]}, spec: *least}
- name: a finalizer without a domain
  call: POST <batch>/jobs
  body: {metadata: {name: bad, finalizers: ["plain"]}, spec: *least}
- name: the same name again
  call: POST <batch>/jobs
  body: {metadata: {name: least}, spec: *least}
# What never changes.
- name: another template
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {restartPolicy: OnFailure}}}}
- name: numbers that become negative
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {parallelism: -1, backoffLimit: -2}}
- name: other completions
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 5}}
- name: another mode
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completionMode: Indexed}}
- name: another selector
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {selector: {matchLabels: {x: why}}}}
- name: another manager
  call: PATCH <batch>/jobs/managed
  headers: {content-type: application/merge-patch+json}
  body: {spec: {managedBy: example.com/third}}
- name: parallelism changes
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {parallelism: 0}}
- name: suspended and back
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: true}}
- name: the template of a suspended Job changes where it may
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {metadata: {annotations: {x: why}}, spec: {nodeSelector: {zone: a}}}}}
- name: the template of a suspended Job does not change where it may not
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {dnsPolicy: Default}}}}
- name: indexed completions in step with parallelism
  call: PATCH <batch>/jobs/indexed
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 4, parallelism: 4}}
- name: indexed completions alone
  call: PATCH <batch>/jobs/indexed
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 9}}
- name: a label by a strategic patch
  call: PATCH <batch>/jobs/least
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {labels: {new: label}}}
# Status, strictly.
- name: a Job that runs
  call: POST <batch>/jobs
  body: {metadata: {name: runs}, spec: *least}
- name: it starts
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", active: 1, ready: 0}}
- name: complete without what leads there
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, succeeded: 1, completionTime: "2020-01-01T00:01:00Z", conditions: [{type: Complete, status: "True"}]}}
- name: complete while Pods are active
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 1, succeeded: 1, completionTime: "2020-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: complete without a time
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, succeeded: 1, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: a completion before the start
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, succeeded: 1, completionTime: "2019-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
- name: complete and failed
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, succeeded: 1, completionTime: "2020-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}, {type: FailureTarget, status: "True"}, {type: Failed, status: "True"}]}}
- name: a completion time without completion
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z"}}
- name: failed without what leads there
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, failed: 1, conditions: [{type: Failed, status: "True"}]}}
- name: negative counts
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: -1, failed: -1, succeeded: -1, ready: -1, terminating: -1}}
- name: more ready than active
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 1, ready: 2}}
- name: the start of a Job that is not suspended does not move
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-02-01T00:00:00Z"}}
- name: indexes of a Job without
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {completedIndexes: "0", failedIndexes: "1"}}
- name: pods counted twice
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {uncountedTerminatedPods: {succeeded: [a, a], failed: [a]}}}
- name: the criteria are met
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, ready: 0, terminating: 0, succeeded: 1, uncountedTerminatedPods: {}, conditions: [{type: SuccessCriteriaMet, status: "True", reason: CompletionsReached, message: Reached expected number of succeeded pods, lastTransitionTime: "2020-01-01T00:01:00Z", lastProbeTime: "2020-01-01T00:01:00Z"}]}}
- name: complete
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/strategic-merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z", conditions: [{type: Complete, status: "True", reason: CompletionsReached, message: Reached expected number of succeeded pods, lastTransitionTime: "2020-01-01T00:01:00Z", lastProbeTime: "2020-01-01T00:01:00Z"}]}}
- name: complete is final
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: []}}
- name: what has succeeded does not become less
  call: PATCH <batch>/jobs/runs/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {succeeded: 0}}
- name: a Job that fails
  call: POST <batch>/jobs
  body: {metadata: {name: fails}, spec: *least}
- name: failed in two steps
  call: PATCH <batch>/jobs/fails/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", failed: 1, conditions: [{type: FailureTarget, status: "True", reason: BackoffLimitExceeded}, {type: Failed, status: "True", reason: BackoffLimitExceeded}]}}
- name: failed with a completion time
  call: PATCH <batch>/jobs/fails/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {completionTime: "2020-01-01T00:01:00Z"}}
- name: a put of the status of one that waits
  call: PUT <batch>/jobs/queue/status
  body: {metadata: {name: queue}, status: {conditions: [{type: Suspended, status: "False", reason: JobResumed}], startTime: "2020-01-01T00:00:00Z"}}
- name: a condition without type
  call: PATCH <batch>/jobs/queue/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{status: "True"}]}}
# Deletion keeps Pods unless told otherwise.
- name: a delete without a policy warns
  call: DELETE <batch>/jobs/queue
- name: it waits for the orphans
  call: GET <batch>/jobs/queue
- name: a delete in the background
  call: DELETE <batch>/jobs/least?propagationPolicy=Background
- name: it is gone at once
  call: GET <batch>/jobs/least
- name: the list
  call: GET <batch>/jobs
- name: all that are labelled
  call: DELETE <batch>/jobs?labelSelector=a=b&propagationPolicy=Background
