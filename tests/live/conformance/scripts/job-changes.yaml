# What of a Job changes: at any time, while it is suspended, or never.
- name: a Job called plain
  call: POST <batch>/jobs
  body: {metadata: {name: plain}, spec: {parallelism: 2, completions: 4, template: {spec: &pod {restartPolicy: Never, containers: [{name: c, image: busybox}]}}}}
- name: what changes at any time
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {parallelism: 3, backoffLimit: 2, activeDeadlineSeconds: 100, ttlSecondsAfterFinished: 10, podReplacementPolicy: Failed, suspend: true}}
- name: what changes at any time goes again
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {activeDeadlineSeconds: null, ttlSecondsAfterFinished: null, suspend: false}}
- name: bounds hold for changes
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {activeDeadlineSeconds: -1, ttlSecondsAfterFinished: -1}}
- name: failed indexes come later
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {maxFailedIndexes: 1}}
- name: a limit per index comes later
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {backoffLimitPerIndex: 1}}
- name: a failure policy comes later
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {podReplacementPolicy: Failed, podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [1, 2]}}, {action: Ignore, onPodConditions: [{type: A}]}]}}}
- name: a success policy comes later
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {successPolicy: {rules: [{succeededCount: 1}]}}}
- name: a manager comes later
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {managedBy: example.com/other}}
- name: the manual selector is only a word
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {manualSelector: true}}
- name: and may be taken back
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {manualSelector: false}}
- name: completions go
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: null}}
- name: the selector goes
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {selector: null}}
- name: a label of the template of one that is not suspended
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {metadata: {labels: {a: b}}}}}
- name: the generated labels of the template go
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {metadata: {labels: null}}}}
- name: resources of one that is not suspended
  call: PATCH <batch>/jobs/plain
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {template: {spec: {containers: [{name: c, resources: {limits: {cpu: "1"}}}]}}}}
- name: a Job called policies
  call: POST <batch>/jobs
  body: {metadata: {name: policies}, spec: {completionMode: Indexed, completions: 3, parallelism: 3, backoffLimitPerIndex: 1, maxFailedIndexes: 2, podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {containerName: c, operator: In, values: [1]}}]}, successPolicy: {rules: [{succeededIndexes: "0-1"}]}, template: {spec: *pod}}}
- name: another failure policy
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {podFailurePolicy: {rules: [{action: Count, onPodConditions: [{type: A}]}]}}}
- name: another success policy
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {successPolicy: {rules: [{succeededIndexes: "0", succeededCount: 1}]}}}
- name: the policies go
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {podFailurePolicy: null, successPolicy: null}}
- name: another limit per index
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {backoffLimitPerIndex: 2}}
- name: more failed indexes
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {maxFailedIndexes: 3}}
- name: failed indexes above the completions
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {maxFailedIndexes: 4}}
- name: more completions in step
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 5, parallelism: 5}}
- name: fewer completions in step
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 2, parallelism: 2, maxFailedIndexes: 1}}
- name: completions that a success policy does not allow
  call: PATCH <batch>/jobs/policies
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 1, parallelism: 1}}
- name: a change that warns
  call: PATCH <batch>/jobs/policies?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {spec: {completions: 100001, parallelism: 100001}}
- name: a Job at rest
  call: POST <batch>/jobs
  body: {metadata: {name: rest}, spec: {suspend: true, template: {metadata: {labels: {a: b}, finalizers: [example.com/f]}, spec: {restartPolicy: Never, nodeSelector: {zone: a}, initContainers: [{name: i, image: x}], containers: [{name: c, image: x}, {name: d, image: why}]}}}}
- name: where it runs
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {nodeSelector: {zone: b}, tolerations: [{key: x, operator: Exists}], schedulingGates: [{name: example.com/gate}]}}}}
- name: a node affinity comes
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: Exists}]}]}}}}}}}
- name: another affinity does not come with it
  call: PATCH <batch>/jobs/rest?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {matchLabels: {a: b}}}]}}}}}}
- name: a node affinity goes
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {affinity: null}}}}
- name: labels and annotations of the template
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {metadata: {labels: {a: c, d: e}, annotations: {x: why}}}}}
- name: a generated label of the template changes
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {metadata: {labels: {job-name: other}}}}}
- name: a finalizer of the template slips through
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {metadata: {finalizers: [example.com/g]}}}}
- name: resources change
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {template: {spec: {containers: [{name: c, resources: {requests: {cpu: 100m}, limits: {cpu: 200m, memory: 1Gi}}}], initContainers: [{name: i, resources: {limits: {memory: 1Mi}}}]}}}}
- name: an image does not change
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {template: {spec: {containers: [{name: c, image: z}]}}}}
- name: a container does not come
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {template: {spec: {containers: [{name: e, image: z}]}}}}
- name: a container does not go
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {template: {spec: {containers: [{name: c, $patch: delete}]}}}}
- name: resources do not change while containers change places
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {containers: [{name: d, image: why, resources: {limits: {cpu: "1"}}}, {name: c, image: x}]}}}}
- name: restarts do not change
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {restartPolicy: OnFailure}}}}
- name: re-aimed and resumed in one
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: false, template: {spec: {nodeSelector: {zone: c}}}}}
- name: too late to be re-aimed
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {nodeSelector: {zone: d}}}}}
- name: suspended again and re-aimed in one is too early
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: true, template: {spec: {nodeSelector: {zone: d}}}}}
- name: suspended again
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: true}}
- name: it has started
  call: PATCH <batch>/jobs/rest/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {startTime: "2020-01-01T00:00:00Z", active: 1}}
- name: started and not yet at rest
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {nodeSelector: {zone: d}}}}}
- name: the condition while Pods are active
  call: PATCH <batch>/jobs/rest/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: Suspended, status: "True"}]}}
- name: active Pods keep it from being re-aimed
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {nodeSelector: {zone: d}}}}}
- name: nothing is active
  call: PATCH <batch>/jobs/rest/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: 0, terminating: 1}}
- name: re-aimed at rest though Pods terminate
  call: PATCH <batch>/jobs/rest
  headers: {content-type: application/merge-patch+json}
  body: {spec: {template: {spec: {nodeSelector: {zone: d}}}}}
- name: a put with another status keeps the old one
  call: PUT <batch>/jobs/policies
  body: {metadata: {name: policies, labels: {x: why}}, spec: {completionMode: Indexed, completions: 2}, status: {active: 5}}
- name: the status as it is
  call: GET <batch>/jobs/policies/status
- name: a status write does not change the spec but labels
  call: PATCH <batch>/jobs/policies/status
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {labels: {y: z}}, spec: {parallelism: 1}, status: {active: 1}}
- name: Jobs by what has succeeded
  call: GET <batch>/jobs?fieldSelector=status.successful=0,metadata.name!=rest
- name: Jobs by a field that is none
  call: GET <batch>/jobs?fieldSelector=status.succeeded=0
- name: Jobs as a table
  call: GET <batch>/jobs
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
