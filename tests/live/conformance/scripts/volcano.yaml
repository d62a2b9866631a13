# Volcano's kinds, on the real server through their CustomResourceDefinitions (Volcano's own webhooks are not there).
- name: the least that is accepted gets the defaults of its schema
  call: POST <volcano>/cronjobs
  body:
    apiVersion: batch.volcano.sh/v1alpha1
    kind: CronJob
    metadata: {name: least}
    spec: &least
      schedule: "*/5 * * * *"
      jobTemplate: {spec: {schedulerName: volcano, minAvailable: 1, tasks: [{name: t, replicas: 1, template: {spec: {restartPolicy: Never, containers: [{name: c, image: busybox}]}}}]}}
  save: {uid: /metadata/uid, rv: /metadata/resourceVersion}
- name: without kind and version
  call: POST <volcano>/cronjobs
  body: {metadata: {name: untyped}, spec: *least}
- name: another kind
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: Job, metadata: {name: other}, spec: *least}
- name: a name that is taken
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: least}, spec: *least}
- name: a generated name
  call: POST <volcano>/cronjobs?dryRun=All
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {generateName: made-}, spec: *least}
- name: no name
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {}, spec: *least}
- name: a name that cannot be
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: Bad_Name}, spec: *least}
- name: an empty spec
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: bad}, spec: {}}
- name: a negative deadline
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: bad}, spec: {<<: *least, startingDeadlineSeconds: -1}}
- name: an unknown policy
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: bad}, spec: {<<: *least, concurrencyPolicy: Sometimes}}
- name: a negative limit
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: bad}, spec: {<<: *least, successfulJobsHistoryLimit: -1}}
- name: a wrong type
  call: POST <volcano>/cronjobs
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: bad}, spec: {<<: *least, suspend: "yes"}}
- name: null where a default stands
  call: POST <volcano>/cronjobs?dryRun=All
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: nulls}, spec: {<<: *least, suspend: null, timeZone: null}}
- name: unknown fields warn
  call: POST <volcano>/cronjobs?dryRun=All
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: warned}, spec: {<<: *least, colour: red}, extra: 1}
- name: unknown fields are refused if wished
  call: POST <volcano>/cronjobs?fieldValidation=Strict
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: strict}, spec: {<<: *least, colour: red}}
- name: unknown fields are dropped silently if wished
  call: POST <volcano>/cronjobs?dryRun=All&fieldValidation=Ignore
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: ignored}, spec: {<<: *least, colour: red}}
- name: a put without a version
  call: PUT <volcano>/cronjobs/least
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: least}, spec: {<<: *least, suspend: true}}
- name: a put with the version
  call: PUT <volcano>/cronjobs/least
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: least, resourceVersion: <rv>}, spec: {<<: *least, suspend: true}}
  save: {rv_two: /metadata/resourceVersion}
- name: a stale put
  call: PUT <volcano>/cronjobs/least
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: least, resourceVersion: <rv>}, spec: *least}
- name: a put with another uid
  call: PUT <volcano>/cronjobs/least
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: least, resourceVersion: <rv_two>, uid: 11111111-1111-4111-8111-111111111111}, spec: *least}
- name: a put that changes nothing
  call: PUT <volcano>/cronjobs/least
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: least, resourceVersion: <rv_two>}, spec: {<<: *least, suspend: true}}
- name: a merge patch
  call: PATCH <volcano>/cronjobs/least
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {labels: {a: b}}, spec: {suspend: false}}
- name: a JSON patch
  call: PATCH <volcano>/cronjobs/least
  headers: {content-type: application/json-patch+json}
  body: [{op: replace, path: /spec/suspend, value: true}]
- name: a strategic patch
  call: PATCH <volcano>/cronjobs/least
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {suspend: false}}
- name: a merge patch that is not valid
  call: PATCH <volcano>/cronjobs/least
  headers: {content-type: application/merge-patch+json}
  body: {spec: {startingDeadlineSeconds: -1}}
- name: the status takes the status alone
  call: PATCH <volcano>/cronjobs/least/status
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {labels: {from: status}}, spec: {suspend: false}, status: {lastScheduleTime: "2020-01-01T00:00:00Z", active: [{kind: Job, apiVersion: batch.volcano.sh/v1alpha1, namespace: <ns>, name: j, uid: 22222222-2222-4222-8222-222222222222}]}}
- name: a time of null in the status
  call: PATCH <volcano>/cronjobs/least/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {lastScheduleTime: null, active: null}}
- name: a time that is none in the status
  call: PATCH <volcano>/cronjobs/least/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {lastScheduleTime: yesterday}}
- name: a table
  call: GET <volcano>/cronjobs
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a list
  call: GET <volcano>/cronjobs
- name: a field selector
  call: GET <volcano>/cronjobs?fieldSelector=spec.suspend=true
- name: a field of the name
  call: GET <volcano>/cronjobs?fieldSelector=metadata.name=least
- name: a watch
  call: GET <volcano>/cronjobs?watch=true&resourceVersion=<rv>&timeoutSeconds=3
  watch: 2
- name: what is not there
  call: GET <volcano>/cronjobs/absent
- name: a Job
  call: POST <volcano>/jobs
  body:
    apiVersion: batch.volcano.sh/v1alpha1
    kind: Job
    metadata: {name: j}
    spec: {schedulerName: volcano, minAvailable: 1, maxRetry: 3, queue: default, tasks: [{name: t, replicas: 1, minAvailable: 1, template: {spec: {restartPolicy: Never, containers: [{name: c, image: busybox}]}}}]}
- name: the status of a Job
  call: PATCH <volcano>/jobs/j/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {state: {phase: Completed, lastTransitionTime: "2020-01-01T00:00:00Z"}, minAvailable: 1, succeeded: 1}}
- name: a Job as a table
  call: GET <volcano>/jobs
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a delete with a stale version
  call: DELETE <volcano>/cronjobs/least
  body: {preconditions: {resourceVersion: <rv>}}
- name: a delete
  call: DELETE <volcano>/cronjobs/least
- name: a Job is deleted in the background by default
  call: DELETE <volcano>/jobs/j
- name: both are gone
  call: GET <volcano>/jobs/j
- name: discovery
  call: GET /apis/batch.volcano.sh/v1alpha1
  keep: [cronjobs, cronjobs/status, jobs, jobs/status]
- name: no spec
  call: POST <volcano>/cronjobs?dryRun=All
  body: {apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: bare}}
# The real server has known these kinds since its definitions were applied.
- name: a watch from a version that is forgotten
  call: GET <volcano>/cronjobs?watch=true&resourceVersion=1&timeoutSeconds=3
  watch: 1
- name: the same as tables
  call: GET <volcano>/cronjobs?watch=true&resourceVersion=1&timeoutSeconds=3
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
  watch: 1
- name: initial events do not mind
  call: GET <volcano>/cronjobs?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&resourceVersion=1&timeoutSeconds=3
  watch: 1
