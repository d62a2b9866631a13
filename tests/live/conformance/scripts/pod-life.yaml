# Pods as a Job controller handles them: made with a generated name, tracked by a finalizer, adopted, released, ended, deleted.
- name: a Pod of a Job
  call: POST <core>/pods
  body: &pod
    metadata:
      generateName: made-
      labels: {job-name: j, a: b}
      annotations: {x: why}
      finalizers: [batch.kubernetes.io/job-tracking]
      ownerReferences: [&job {apiVersion: batch/v1, kind: Job, name: j, uid: 11111111-1111-4111-8111-111111111111, controller: true, blockOwnerDeletion: true}]
    spec: &spec {restartPolicy: Never, automountServiceAccountToken: false, nodeName: node-a, containers: [{name: c, image: "x:1"}, {name: d, image: "y:1"}]}
  save: {made: /metadata/name, madeuid: /metadata/uid}
- name: the finalizer goes from a list of one
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {"$deleteFromPrimitiveList/finalizers": [batch.kubernetes.io/job-tracking]}}
- name: the finalizer comes back among others
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {finalizers: [example.com/a, batch.kubernetes.io/job-tracking]}}
- name: a finalizer that is not there goes
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {"$deleteFromPrimitiveList/finalizers": [example.com/none]}}
- name: one finalizer goes and one comes
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {"$deleteFromPrimitiveList/finalizers": [example.com/a], finalizers: [example.com/b]}}
- name: a patch for another uid
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {uid: 22222222-2222-4222-8222-222222222222, ownerReferences: [{uid: 11111111-1111-4111-8111-111111111111, $patch: delete}]}}
- name: a merge patch for another uid
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {uid: 22222222-2222-4222-8222-222222222222, finalizers: null}}
- name: released, for the right uid
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {uid: <madeuid>, ownerReferences: [{uid: 11111111-1111-4111-8111-111111111111, $patch: delete}], "$deleteFromPrimitiveList/finalizers": [batch.kubernetes.io/job-tracking]}}
- name: released again
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {uid: <madeuid>, ownerReferences: [{uid: 11111111-1111-4111-8111-111111111111, $patch: delete}]}}
- name: adopted
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {uid: <madeuid>, ownerReferences: [*job], finalizers: [batch.kubernetes.io/job-tracking]}}
- name: a second controller
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {ownerReferences: [{apiVersion: batch/v1, kind: Job, name: k, uid: 33333333-3333-4333-8333-333333333333, controller: true}]}}
- name: a second owner
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: k, uid: 44444444-4444-4444-8444-444444444444}]}}
- name: an owner ceases to block
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {ownerReferences: [{uid: 11111111-1111-4111-8111-111111111111, blockOwnerDeletion: false}]}}
- name: finalizers by a merge patch
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {finalizers: [batch.kubernetes.io/job-tracking]}}
# Status.
- name: it starts
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/strategic-merge-patch+json}
  body:
    status:
      phase: Running
      startTime: "2020-01-01T00:00:00Z"
      conditions: [{type: Ready, status: "True", lastTransitionTime: "2020-01-01T00:00:01Z"}, {type: PodScheduled, status: "True"}]
      containerStatuses:
      - {name: c, ready: true, started: true, restartCount: 0, image: "x:1", imageID: "", state: {running: {startedAt: "2020-01-01T00:00:00Z"}}}
      - {name: d, ready: true, started: true, restartCount: 0, image: "y:1", imageID: "", state: {running: {startedAt: "2020-01-01T00:00:00Z"}}}
- name: a condition changes alone
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/strategic-merge-patch+json}
  body: {status: {conditions: [{type: Ready, status: "False", reason: ContainersNotReady}]}}
- name: a status leaves the spec and the owners alone and takes a label
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {ownerReferences: null, labels: {new: label}}, spec: {restartPolicy: Always}}
- name: another class
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {qosClass: Guaranteed}}
- name: no class
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {qosClass: null}}
- name: a condition that is no name
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {conditions: [{type: "not good", status: "True"}]}}
- name: one container has ended
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/merge-patch+json}
  body:
    status:
      conditions: [{type: Ready, status: "False"}]
      containerStatuses:
      - {name: c, ready: false, started: false, restartCount: 0, image: "x:1", imageID: "", state: {terminated: {exitCode: 0, reason: Completed, startedAt: "2020-01-01T00:00:00Z", finishedAt: "2020-01-01T00:01:00Z"}}}
      - {name: d, ready: true, started: true, restartCount: 0, image: "y:1", imageID: "", state: {running: {startedAt: "2020-01-01T00:00:00Z"}}}
- name: what has ended does not run again
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/merge-patch+json}
  body:
    status:
      containerStatuses:
      - {name: d, ready: true, started: true, restartCount: 0, image: "y:1", imageID: "", state: {running: {startedAt: "2020-01-01T00:00:00Z"}}}
      - {name: c, ready: true, started: true, restartCount: 1, image: "x:1", imageID: "", state: {running: {startedAt: "2020-01-01T00:02:00Z"}}}
- name: half ended, as a table
  call: GET <core>/pods/<made>
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: it has failed
  call: PATCH <core>/pods/<made>/status
  headers: {content-type: application/merge-patch+json}
  body:
    status:
      phase: Failed
      containerStatuses:
      - {name: c, ready: false, started: false, restartCount: 0, image: "x:1", imageID: "", state: {terminated: {exitCode: 0, reason: Completed, startedAt: "2020-01-01T00:00:00Z", finishedAt: "2020-01-01T00:01:00Z"}}}
      - {name: d, ready: false, started: false, restartCount: 0, image: "y:1", imageID: "", state: {terminated: {exitCode: 3, startedAt: "2020-01-01T00:00:00Z", finishedAt: "2020-01-01T00:01:00Z"}}}
- name: failed, as a table
  call: GET <core>/pods/<made>
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a failed Pod is deleted and held
  call: DELETE <core>/pods/<made>
- name: a finalizer does not come to what is being deleted
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {finalizers: [example.com/late]}}
- name: deleted and failed, as a table
  call: GET <core>/pods/<made>
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: it goes with its finalizer
  removes_object: true
  call: PATCH <core>/pods/<made>
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {"$deleteFromPrimitiveList/finalizers": [batch.kubernetes.io/job-tracking]}}
- name: it is gone
  call: GET <core>/pods/<made>
# Restarts.
- name: a Pod that restarts
  call: POST <core>/pods
  body: {metadata: {name: again}, spec: {restartPolicy: OnFailure, automountServiceAccountToken: false, nodeName: node-b, activeDeadlineSeconds: 60, containers: [{name: c, image: "x:1"}], initContainers: [{name: i, image: "x:1"}]}}
- name: it is being initialized
  call: PATCH <core>/pods/again/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {initContainerStatuses: [{name: i, ready: false, restartCount: 2, image: "x:1", imageID: "", state: {running: {startedAt: "2020-01-01T00:00:00Z"}}}], containerStatuses: [{name: c, ready: false, restartCount: 0, image: "x:1", imageID: "", state: {waiting: {reason: PodInitializing}}}]}}
- name: being initialized, as a table
  call: GET <core>/pods/again
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: its initialization crashes
  call: PATCH <core>/pods/again/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {initContainerStatuses: [{name: i, ready: false, restartCount: 2, image: "x:1", imageID: "", state: {waiting: {reason: CrashLoopBackOff}}}]}}
- name: a crash of the initialization, as a table
  call: GET <core>/pods/again
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: it has crashed
  call: PATCH <core>/pods/again/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {phase: Running, initContainerStatuses: [{name: i, ready: true, restartCount: 2, image: "x:1", imageID: "", state: {terminated: {exitCode: 0, reason: Completed}}}], containerStatuses: [{name: c, ready: false, restartCount: 0, image: "x:1", imageID: "", state: {terminated: {exitCode: 1, signal: 9}}}]}}
- name: crashed, as a table
  call: GET <core>/pods/again
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: what has crashed runs again
  call: PATCH <core>/pods/again/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {containerStatuses: [{name: c, ready: true, restartCount: 3, image: "x:1", imageID: "", state: {running: {startedAt: "2020-01-01T00:00:00Z"}}, lastState: {terminated: {exitCode: 1, finishedAt: "2020-01-01T00:00:00Z"}}}]}}
- name: running again, as a table
  call: GET <core>/pods/again
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a shorter deadline
  call: PATCH <core>/pods/again
  headers: {content-type: application/merge-patch+json}
  body: {spec: {activeDeadlineSeconds: 30}}
- name: a longer deadline
  call: PATCH <core>/pods/again
  headers: {content-type: application/merge-patch+json}
  body: {spec: {activeDeadlineSeconds: 90}}
- name: no deadline any more
  call: PATCH <core>/pods/again
  headers: {content-type: application/merge-patch+json}
  body: {spec: {activeDeadlineSeconds: null}}
- name: a reason of the status, as a table
  call: PATCH <core>/pods/again/status
  headers: {content-type: application/merge-patch+json, accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
  body: {status: {phase: Failed, reason: DeadlineExceeded, message: Pod was active on the node longer than the specified deadline, containerStatuses: null, initContainerStatuses: null}}
# Grace.
- name: a Pod on a node
  call: POST <core>/pods
  body: {metadata: {name: graceful, labels: {g: race}}, spec: *spec}
  save: {rv: /metadata/resourceVersion}
- name: a delete with another uid
  call: DELETE <core>/pods/graceful
  body: {preconditions: {uid: 22222222-2222-4222-8222-222222222222}}
- name: a grace that is no number
  call: DELETE <core>/pods/graceful?gracePeriodSeconds=soon
- name: a delete in a dry run
  call: DELETE <core>/pods/graceful?dryRun=All
- name: nothing has happened
  call: GET <core>/pods/graceful
- name: it gets the grace of its spec
  call: DELETE <core>/pods/graceful
- name: going, as a table
  call: GET <core>/pods/graceful
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a second delete changes nothing
  call: DELETE <core>/pods/graceful
- name: neither does one with more grace
  call: DELETE <core>/pods/graceful?gracePeriodSeconds=60
- name: less grace
  call: DELETE <core>/pods/graceful
  body: {gracePeriodSeconds: 20}
- name: a label of what is going
  call: PATCH <core>/pods/graceful
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {labels: {g: oing}}}
- name: its status while it goes
  call: PATCH <core>/pods/graceful/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {phase: Failed}}
- name: the kubelet confirms
  call: DELETE <core>/pods/graceful
  body: {gracePeriodSeconds: 0}
- name: it went
  call: GET <core>/pods/graceful
- name: what a watch saw of it
  call: GET <core>/pods?watch=true&resourceVersion=<rv>&fieldSelector=metadata.name=graceful&timeoutSeconds=1
  watch: 6
- name: a Pod that waits for a node, held by a finalizer
  call: POST <core>/pods
  body: {metadata: {name: held, finalizers: [example.com/f], labels: {g: roup}}, spec: {automountServiceAccountToken: false, containers: [{name: c, image: "x:1"}]}}
- name: it is going at once
  call: DELETE <core>/pods/held?gracePeriodSeconds=20
- name: a delete of what is going
  call: DELETE <core>/pods/held
- name: held, as a table
  call: GET <core>/pods/held
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a Pod on a node, held by a finalizer
  call: POST <core>/pods
  body: {metadata: {name: tied, finalizers: [example.com/f], labels: {g: roup}}, spec: *spec}
- name: it is going with grace
  call: DELETE <core>/pods/tied?gracePeriodSeconds=20
- name: without its finalizer it still is going
  call: PATCH <core>/pods/tied
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {finalizers: null}}
- name: without grace it is gone
  call: DELETE <core>/pods/tied?gracePeriodSeconds=0
- name: a Pod of a group, on a node
  call: POST <core>/pods
  body: {metadata: {name: one, labels: {g: roup}}, spec: *spec}
- name: a Pod of a group, without a node
  call: POST <core>/pods
  body: {metadata: {name: two, labels: {g: roup}}, spec: {automountServiceAccountToken: false, containers: [{name: c, image: "x:1"}]}}
- name: a negative grace
  call: DELETE <core>/pods/one?gracePeriodSeconds=-5&dryRun=All
- name: the group is deleted
  call: DELETE <core>/pods?labelSelector=g=roup
- name: what is left of the group
  call: GET <core>/pods?labelSelector=g=roup
- name: a Pod that is deleted in the foreground
  call: DELETE <core>/pods/one?propagationPolicy=Foreground&gracePeriodSeconds=10
# Selectors.
- name: a Pod with gates
  call: POST <core>/pods
  body: {metadata: {name: gated}, spec: {automountServiceAccountToken: false, schedulingGates: [{name: example.com/gate}], containers: [{name: c, image: "x:1"}]}}
- name: gated, as a table
  call: GET <core>/pods/gated
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a gate goes
  call: PATCH <core>/pods/gated
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {schedulingGates: [{name: example.com/gate, $patch: delete}]}}
- name: a gate does not come
  call: PATCH <core>/pods/gated
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {schedulingGates: [{name: example.com/late}]}}
- name: a toleration comes
  call: PATCH <core>/pods/gated
  headers: {content-type: application/json-patch+json}
  body: [{op: add, path: /spec/tolerations/-, value: {key: x, operator: Exists}}]
- name: a toleration does not go
  call: PATCH <core>/pods/gated
  headers: {content-type: application/merge-patch+json}
  body: {spec: {tolerations: null}}
- name: a dotted name warns
  call: POST <core>/pods?dryRun=All
  body: {metadata: {name: with.dots}, spec: *spec}
- name: a label that is none
  call: POST <core>/pods?dryRun=All
  body: {metadata: {name: bad, labels: {a: "not good"}}, spec: *spec}
- name: a deadline of nothing
  call: POST <core>/pods?dryRun=All
  body: {metadata: {name: bad}, spec: {automountServiceAccountToken: false, activeDeadlineSeconds: 0, containers: [{name: c, image: x}]}}
- name: Pods on a node
  call: GET <core>/pods?fieldSelector=spec.nodeName=node-b
- name: Pods on no node
  call: GET <core>/pods?fieldSelector=spec.nodeName=
- name: Pods that wait, by two fields and a label
  call: GET <core>/pods?fieldSelector=status.phase=Pending,metadata.name!=held&labelSelector=!g
- name: Pods by a field that is none
  call: GET <core>/pods?fieldSelector=metadata.uid=x
# Jobs, as their deletion begins.
- name: a Job to be deleted in the foreground
  call: POST <batch>/jobs
  body: {metadata: {name: fore}, spec: &least {template: {spec: {restartPolicy: Never, containers: [{name: c, image: x}]}}}}
- name: in the foreground
  call: DELETE <batch>/jobs/fore?propagationPolicy=Foreground
- name: and then in the background
  call: DELETE <batch>/jobs/fore
  body: {propagationPolicy: Background}
- name: a Job whose dependents are to be orphans
  call: POST <batch>/jobs
  body: {metadata: {name: orphans}, spec: *least}
- name: orphans by the old word
  call: DELETE <batch>/jobs/orphans
  body: {orphanDependents: true}
- name: and in the foreground after all
  call: DELETE <batch>/jobs/orphans?propagationPolicy=Foreground
- name: the standing word counts
  call: DELETE <batch>/jobs/orphans
- name: a Job in a dry run
  call: POST <batch>/jobs
  body: {metadata: {name: dry}, spec: *least}
- name: a dry run of the default
  call: DELETE <batch>/jobs/dry?dryRun=All
- name: a dry run in the background
  call: DELETE <batch>/jobs/dry?dryRun=All&propagationPolicy=Background
- name: dependents go by the old word
  call: DELETE <batch>/jobs/dry
  body: {orphanDependents: false}
