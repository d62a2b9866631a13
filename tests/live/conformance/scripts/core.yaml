# Events in both views, Leases, namespaces, quotas, owners.
# Events.
- name: an event of today's kind
  call: POST <events>/events
  body:
    metadata: {name: new.1}
    eventTime: "2020-01-01T00:00:00.000000Z"
    reportingController: cronjob-controller
    reportingInstance: cronjob-controller-1
    action: Creating
    reason: SuccessfulCreate
    regarding: {kind: CronJob, apiVersion: batch/v1, namespace: <ns>, name: x, uid: 11111111-1111-4111-8111-111111111111}
    note: Created job x-1
    type: Normal
- name: it reads as one of the old kind
  call: GET <core>/events/new.1
- name: an event of the old kind
  call: POST <core>/events
  body:
    metadata: {name: old.1}
    involvedObject: {kind: CronJob, apiVersion: batch/v1, namespace: <ns>, name: x, uid: 11111111-1111-4111-8111-111111111111}
    reason: SawCompletedJob
    message: "Saw completed job: x-1, condition: Complete"
    source: {component: cronjob-controller}
    firstTimestamp: "2020-01-01T00:00:00Z"
    lastTimestamp: "2020-01-01T00:00:00Z"
    count: 1
    type: Normal
- name: it reads as one of today's kind
  call: GET <events>/events/old.1
- name: both in one list
  call: GET <core>/events
- name: both in one list of today's kind
  call: GET <events>/events
- name: as a table
  call: GET <core>/events/old.1
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: an event is counted up
  call: PATCH <core>/events/old.1
  headers: {content-type: application/strategic-merge-patch+json}
  body: {count: 2, lastTimestamp: "2020-01-01T00:01:00Z"}
- name: an event gets a series
  call: PATCH <events>/events/new.1
  headers: {content-type: application/merge-patch+json}
  body: {series: {count: 2, lastObservedTime: "2020-01-01T00:01:00.000000Z"}}
- name: a series does not count one
  call: PATCH <events>/events/new.1
  headers: {content-type: application/merge-patch+json}
  body: {series: {count: 1, lastObservedTime: "2020-01-01T00:01:00.000000Z"}}
- name: what of an event of today's kind never changes
  call: PATCH <events>/events/new.1
  headers: {content-type: application/merge-patch+json}
  body: {reason: Other, note: Other}
- name: an event about another namespace
  call: POST <core>/events
  body: {metadata: {name: bad}, involvedObject: {kind: CronJob, namespace: default, name: x}}
- name: an event about no namespace
  call: POST <core>/events
  body: {metadata: {name: bad}, involvedObject: {kind: Node, name: x}}
- name: an event of today's kind about another namespace
  call: POST <events>/events
  body: {metadata: {name: bad}, eventTime: "2020-01-01T00:00:00.000000Z", reportingController: c, reportingInstance: i, action: a, reason: r, regarding: {kind: CronJob, namespace: default, name: x}, type: Normal}
- name: an event of today's kind with nothing in it
  call: POST <events>/events
  body: {metadata: {name: bad}, regarding: {kind: CronJob, namespace: <ns>, name: x}}
- name: an event of today's kind of a strange type
  call: POST <events>/events
  body: {metadata: {name: bad}, eventTime: "2020-01-01T00:00:00.000000Z", reportingController: "not good", reportingInstance: i, action: a, reason: r, regarding: {kind: CronJob, namespace: <ns>, name: x}, type: Weird}
- name: an event of the old kind with nothing in it
  call: POST <core>/events
  body: {metadata: {name: nothing}, involvedObject: {namespace: <ns>}}
- name: an event that is taken
  call: POST <core>/events
  body: {metadata: {name: old.1}, involvedObject: {kind: CronJob, namespace: <ns>, name: x}}
- name: a put creates an event
  call: PUT <core>/events/put.1
  body: {metadata: {name: put.1}, involvedObject: {kind: CronJob, namespace: <ns>, name: x}}
- name: an event is deleted
  call: DELETE <core>/events/put.1
# Leases.
- name: a Lease
  call: POST <leases>/leases
  body: {metadata: {name: l}, spec: {holderIdentity: a, leaseDurationSeconds: 15, acquireTime: "2020-01-01T00:00:00.000000Z", renewTime: "2020-01-01T00:00:00.000000Z", leaseTransitions: 0}}
  save: {lease: /metadata/resourceVersion}
- name: a renewal
  call: PUT <leases>/leases/l
  body: {metadata: {name: l, resourceVersion: <lease>}, spec: {holderIdentity: a, leaseDurationSeconds: 15, acquireTime: "2020-01-01T00:00:00.000000Z", renewTime: "2020-01-01T00:00:10.123456Z", leaseTransitions: 0}}
- name: a stale renewal
  call: PUT <leases>/leases/l
  body: {metadata: {name: l, resourceVersion: <lease>}, spec: {holderIdentity: b}}
- name: a renewal without a version
  call: PUT <leases>/leases/l
  body: {metadata: {name: l}, spec: {holderIdentity: b}}
- name: a Lease of no length
  call: POST <leases>/leases
  body: {metadata: {name: bad}, spec: {leaseDurationSeconds: 0, leaseTransitions: -1}}
- name: a Lease with nothing in it
  call: POST <leases>/leases
  body: {metadata: {name: empty}}
- name: a put creates a Lease
  call: PUT <leases>/leases/put
  body: {metadata: {name: put}, spec: {holderIdentity: a}}
- name: a Lease as a table
  call: GET <leases>/leases/l
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a Lease with a time of whole seconds
  call: PATCH <leases>/leases/l
  headers: {content-type: application/merge-patch+json}
  body: {spec: {renewTime: "2020-01-01T00:00:20Z"}}
- name: an empty holder
  call: PATCH <leases>/leases/l
  headers: {content-type: application/merge-patch+json}
  body: {spec: {holderIdentity: ""}}
- name: a Lease is deleted
  call: DELETE <leases>/leases/l
# Other kinds that stand by.
- name: a service account
  call: POST <core>/serviceaccounts
  body: {metadata: {name: robot}}
- name: a service account is deleted
  call: DELETE <core>/serviceaccounts/robot
- name: a config map with both kinds of data
  call: POST <core>/configmaps
  body: {metadata: {name: m}, data: {a: b}, binaryData: {c: aGVsbG8=}, immutable: true}
- name: an immutable config map
  call: PATCH <core>/configmaps/m
  headers: {content-type: application/merge-patch+json}
  body: {data: {a: c}}
# Namespaces.
- name: a namespace
  call: POST /api/v1/namespaces
  body: {metadata: {name: c-core-one, labels: {team: a}}}
- name: a namespace that is there
  call: POST /api/v1/namespaces
  body: {metadata: {name: c-core-one}}
- name: a namespace with a name that cannot be
  call: POST /api/v1/namespaces
  body: {metadata: {name: with.dots}}
- name: a namespace with a name that is too long
  call: POST /api/v1/namespaces
  body: {metadata: {name: n234567890123456789012345678901234567890123456789012345678901234}}
- name: a namespace with a name that breaks several rules
  call: POST /api/v1/namespaces
  body: {metadata: {name: With.Dots_}}
- name: a namespace, read
  call: GET /api/v1/namespaces/c-core-one
- name: a namespace as a table
  call: GET /api/v1/namespaces/c-core-one
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a namespace that is not there
  call: GET /api/v1/namespaces/c-core-none
- name: an object in a namespace that is not there
  call: POST /apis/batch/v1/namespaces/c-core-none/jobs
  body: {metadata: {name: j}, spec: &job {template: {spec: {restartPolicy: Never, containers: [{name: c, image: x}]}}}}
- name: an object that is not there in a namespace that is not there
  call: GET /apis/batch/v1/namespaces/c-core-none/jobs/j
- name: something that holds the namespace
  call: POST /api/v1/namespaces/c-core-one/configmaps
  body: {metadata: {name: held}}
- name: namespaces cannot be deleted together
  call: DELETE /api/v1/namespaces
- name: a namespace is to go
  call: DELETE /api/v1/namespaces/c-core-one
- name: it is going
  call: GET /api/v1/namespaces/c-core-one
- name: it is told to go once more
  call: DELETE /api/v1/namespaces/c-core-one
- name: nothing new comes into a namespace that goes
  call: POST /apis/batch/v1/namespaces/c-core-one/jobs?dryRun=All
  body: {metadata: {name: j}, spec: *job}
  until: 403
- name: what is there can still be changed
  call: PATCH /api/v1/namespaces/c-core-one/configmaps/held
  headers: {content-type: application/merge-patch+json}
  body: {data: {a: b}}
- name: a protected namespace
  call: DELETE /api/v1/namespaces/kube-system
- name: the default namespace
  call: DELETE /api/v1/namespaces/default
# Quotas.
- name: a quota
  call: POST <core>/resourcequotas
  body: {metadata: {name: q}, spec: {hard: {count/jobs.batch: "1", count/cronjobs.batch: "0"}}}
- name: a quota is counted, which kube-controller-manager would do
  call: PATCH <core>/resourcequotas/q/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {hard: {count/jobs.batch: "1", count/cronjobs.batch: "0"}, used: {count/jobs.batch: "0", count/cronjobs.batch: "0"}}}
  real_only: true
- name: a quota that is full
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: cj}, spec: {schedule: "* * * * *", jobTemplate: {spec: *job}}}
  until: 403
- name: the last that fits
  call: POST <batch>/jobs
  body: {metadata: {name: fits}, spec: *job}
- name: one too many
  call: POST <batch>/jobs
  body: {metadata: {name: fits-not}, spec: *job}
- name: one too many whose name is taken
  call: POST <batch>/jobs
  body: {metadata: {name: fits}, spec: *job}
- name: a quota that cannot be
  call: POST <core>/resourcequotas
  body: {metadata: {name: bad}, spec: {hard: {weird: "1"}}}
- name: a quota below zero
  call: POST <core>/resourcequotas
  body: {metadata: {name: bad}, spec: {hard: {count/jobs.batch: "-1"}}}
# Owners.
- name: an owner that blocks, set by an administrator
  call: POST <core>/configmaps
  body: {metadata: {name: owned, ownerReferences: [{apiVersion: batch/v1, kind: CronJob, name: o, uid: 11111111-1111-4111-8111-111111111111, blockOwnerDeletion: true, controller: true}]}}
- name: an owner that is an Event
  call: POST <core>/configmaps
  body: {metadata: {name: bad, ownerReferences: [{apiVersion: v1, kind: Event, name: e, uid: u}]}}
