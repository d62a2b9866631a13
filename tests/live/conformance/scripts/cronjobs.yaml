# CronJobs: defaults, what a create refuses, how writes change an object, status, deletion.
- name: the least that is accepted gets its defaults
  call: POST <batch>/cronjobs
  body:
    metadata: {name: least}
    spec: &least
      schedule: "*/5 * * * *"
      jobTemplate: {spec: {template: {spec: &pod {restartPolicy: Never, containers: [{name: c, image: busybox}]}}}}
  save: {uid: /metadata/uid, rv: /metadata/resourceVersion}
- name: it reads as it was answered
  call: GET <batch>/cronjobs/least
- name: kind and apiVersion may be given
  call: POST <batch>/cronjobs
  body: {kind: CronJob, apiVersion: batch/v1, metadata: {name: typed, namespace: <ns>}, spec: *least}
- name: everything that can be said about when and how
  call: POST <batch>/cronjobs
  body: &full
    metadata: {name: full, labels: {app: etl, tier: "2"}, annotations: {note: "a text"}, finalizers: [example.com/kept]}
    spec:
      schedule: "@hourly"
      timeZone: Europe/Berlin
      startingDeadlineSeconds: 100
      concurrencyPolicy: Forbid
      suspend: true
      successfulJobsHistoryLimit: 0
      failedJobsHistoryLimit: 7
      jobTemplate:
        metadata: {labels: {a: b}, annotations: {c: d}, name: ignored}
        spec:
          parallelism: 2
          completions: 4
          activeDeadlineSeconds: 60
          backoffLimit: 0
          ttlSecondsAfterFinished: 5
          podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}
          template:
            metadata: {labels: {app: etl}}
            spec:
              restartPolicy: Never
              serviceAccountName: robot
              initContainers: [{name: first, image: "registry.example:5000/x", command: [sh]}]
              containers:
              - name: c
                image: busybox:1.36
                env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
                ports: [{containerPort: 80}]
                readinessProbe: {httpGet: {path: /, port: 80}}
                livenessProbe: {exec: {command: ["true"]}}
                resources: {limits: {cpu: 100m}}
                volumeMounts: [{name: scratch, mountPath: /tmp}, {name: conf, mountPath: /conf}, {name: hush, mountPath: /hush}]
              volumes:
              - {name: scratch}
              - {name: conf, configMap: {name: conf}}
              - {name: hush, secret: {secretName: hush}}
              - {name: host, hostPath: {path: /x}}
- name: a name that is taken
  call: POST <batch>/cronjobs
  body: {metadata: {name: least}, spec: *least}
- name: a generated name
  call: POST <batch>/cronjobs
  body: {metadata: {generateName: made-}, spec: *least}
- name: a generated name of an object that is refused
  call: POST <batch>/cronjobs
  body: {metadata: {generateName: made-}, spec: {schedule: "x"}}
- name: no name
  call: POST <batch>/cronjobs
  body: {metadata: {}, spec: *least}
- name: no metadata
  call: POST <batch>/cronjobs
  body: {spec: *least}
- name: a name with 52 characters
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: n234567890123456789012345678901234567890123456789012}, spec: *least}
- name: a name with 53 characters
  call: POST <batch>/cronjobs
  body: {metadata: {name: n2345678901234567890123456789012345678901234567890123}, spec: *least}
- name: a generated name that would be too long
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {generateName: n23456789012345678901234567890123456789012345678made-}, spec: *least}
- name: a name with dots warns
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: with.dots}, spec: *least}
- name: a name with capitals
  call: POST <batch>/cronjobs
  body: {metadata: {name: Capital}, spec: *least}
- name: a name with an underscore
  call: POST <batch>/cronjobs
  body: {metadata: {name: under_score}, spec: *least}
- name: a name that begins with a dash
  call: POST <batch>/cronjobs
  body: {metadata: {name: -dash}, spec: *least}
- name: another namespace in the body
  call: POST <batch>/cronjobs
  body: {metadata: {name: other, namespace: default}, spec: *least}
- name: another kind in the body
  call: POST <batch>/cronjobs
  body: {kind: Job, apiVersion: batch/v1, metadata: {name: other}, spec: *least}
- name: another version in the body
  call: POST <batch>/cronjobs
  body: {kind: CronJob, apiVersion: batch/v2, metadata: {name: other}, spec: *least}
- name: a resourceVersion at creation
  call: POST <batch>/cronjobs
  body: {metadata: {name: versioned, resourceVersion: "3"}, spec: *least}
- name: what only the server sets is not taken from a create
  call: POST <batch>/cronjobs?dryRun=All
  body:
    metadata: {name: wishful, uid: 11111111-1111-4111-8111-111111111111, generation: 7, creationTimestamp: "2020-01-01T00:00:00Z", deletionTimestamp: "2020-01-01T00:00:00Z", selfLink: /x}
    spec: *least
    status: {lastScheduleTime: "2020-01-01T00:00:00Z"}
- name: no spec
  call: POST <batch>/cronjobs
  body: {metadata: {name: bare}}
- name: no schedule
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {jobTemplate: {spec: {template: {spec: *pod}}}}}
- name: an empty schedule
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: ""}}
- name: a schedule of one word
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "x"}}
- name: a minute out of range
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "61 * * * *"}}
- name: a month of zero
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "0 0 1 0 *"}}
- name: a range that runs back
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "5-1 * * * *"}}
- name: a step of zero
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "*/0 * * * *"}}
- name: letters for a minute
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "a * * * *"}}
- name: too many hyphens
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "1-2-3 * * * *"}}
- name: too many slashes
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "1/2/3 * * * *"}}
- name: six fields
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "0 0 * * * *"}}
- name: an unknown descriptor
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "@fortnightly"}}
- name: every without a unit
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "@every 5"}}
- name: every with a word
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "@every soon"}}
- name: every with a duration
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: every}, spec: {<<: *least, schedule: "@every 1h30m"}}
- name: a schedule that never comes is accepted
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: never}, spec: {<<: *least, schedule: "0 0 31 2 *"}}
- name: a zone in the schedule
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "TZ=UTC 0 0 * * *"}}
- name: a zone in the schedule and in its field
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "CRON_TZ=Europe/Berlin 0 0 * * *", timeZone: UTC}}
- name: a zone in the schedule that has no end
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "TZ=UTC"}}
- name: a bad zone in the schedule
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: "TZ=Bad/Zone 0 0 * * *"}}
- name: an empty zone
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, timeZone: ""}}
- name: the local zone
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, timeZone: Local}}
- name: the local zone in small letters
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, timeZone: local}}
- name: an unknown zone
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, timeZone: Mars/Olympus}}
- name: a zone that climbs out of the folder
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, timeZone: ../etc/passwd}}
- name: a zone with a blank
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, timeZone: "a b/c d"}}
- name: a zone that is a folder
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, timeZone: America}}
- name: a negative deadline
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, startingDeadlineSeconds: -1}}
- name: an unknown policy
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, concurrencyPolicy: Sometimes}}
- name: an empty policy
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: bad}, spec: {<<: *least, concurrencyPolicy: ""}}
- name: negative limits
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, successfulJobsHistoryLimit: -1, failedJobsHistoryLimit: -2}}
- name: null where a default stands
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: nulls}, spec: {<<: *least, successfulJobsHistoryLimit: null, suspend: null, timeZone: null}}
- name: a selector in the template
  call: POST <batch>/cronjobs
  body:
    metadata: {name: bad}
    spec: {schedule: "* * * * *", jobTemplate: {spec: {selector: {matchLabels: {a: b}}, template: {spec: *pod}}}}
- name: a manual selector in the template
  call: POST <batch>/cronjobs
  body:
    metadata: {name: bad}
    spec: {schedule: "* * * * *", jobTemplate: {spec: {manualSelector: true, template: {spec: *pod}}}}
- name: a template without restart policy
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {schedule: "* * * * *", jobTemplate: {spec: {template: {spec: {containers: [{name: c, image: x}]}}}}}}
- name: a template without containers
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {schedule: "* * * * *", jobTemplate: {spec: {template: {spec: {restartPolicy: Never}}}}}}
- name: no template at all
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {schedule: "* * * * *", jobTemplate: {}}}
- name: containers with faults
  call: POST <batch>/cronjobs
  body:
    metadata: {name: bad}
    spec:
      schedule: "* * * * *"
      jobTemplate:
        spec:
          template:
            spec:
              restartPolicy: Never
              containers:
              - {name: Bad_Name}
              - {name: twice, image: x, imagePullPolicy: Perhaps}
              - {name: twice, image: x, volumeMounts: [{name: nowhere, mountPath: /x}], env: [{name: ""}]}
- name: negative numbers in the template
  call: POST <batch>/cronjobs
  body:
    metadata: {name: bad}
    spec:
      schedule: "* * * * *"
      jobTemplate: {spec: {parallelism: -1, completions: -2, backoffLimit: -3, activeDeadlineSeconds: -4, ttlSecondsAfterFinished: -5, template: {spec: *pod}}}
- name: a label whose key cannot be
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad, labels: {"a b": c}}, spec: *least}
- name: a label whose value cannot be
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad, labels: {ok: "not ok"}}, spec: *least}
- name: an annotation whose key cannot be
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad, annotations: {"x/y/z": v}}, spec: *least}
- name: labels in the template that cannot be
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {schedule: "* * * * *", jobTemplate: {metadata: {labels: {"/x": why}}, spec: {template: {metadata: {labels: {"-": "-"}}, spec: *pod}}}}}
- name: several faults at once
  call: POST <batch>/cronjobs
  body: {metadata: {name: Bad}, spec: {<<: *least, schedule: "x", timeZone: Nope, concurrencyPolicy: Nope, startingDeadlineSeconds: -5}}
- name: a wrong type
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, suspend: "yes"}}
- name: a number for a text
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, schedule: 5}}
- name: a number too large
  call: POST <batch>/cronjobs
  body: {metadata: {name: bad}, spec: {<<: *least, successfulJobsHistoryLimit: 3000000000}}
- name: a body that is not JSON
  call: POST <batch>/cronjobs
  headers: {content-type: application/json}
  text: "{nope"
- name: a body that is a list
  call: POST <batch>/cronjobs
  headers: {content-type: application/json}
  text: "[]"
- name: no body
  call: POST <batch>/cronjobs
- name: a body of a type that is not served
  call: POST <batch>/cronjobs
  headers: {content-type: text/plain}
  text: "hello"
- name: deep faults are found in init containers and volumes
  call: POST <batch>/cronjobs
  body:
    metadata: {name: bad}
    spec:
      schedule: "* * * * *"
      jobTemplate:
        spec:
          template:
            spec:
              restartPolicy: Always
              terminationGracePeriodSeconds: -1
              initContainers: [{name: i}]
              containers: [{name: c, image: x, ports: [{containerPort: 0}]}]
              volumes: [{name: v}, {name: v}, {name: ""}]
# Writes of an object that is there.
- name: a put without a version is taken
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least}, spec: {<<: *least, suspend: true}}
  save: {rv_two: /metadata/resourceVersion}
- name: a put with a stale version
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least, resourceVersion: <rv>}, spec: *least}
- name: a put with the version
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least, resourceVersion: <rv_two>, labels: {a: b}}, spec: {<<: *least, suspend: true}}
  save: {rv_three: /metadata/resourceVersion}
- name: a put that changes nothing
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least, resourceVersion: <rv_three>, labels: {a: b}}, spec: {<<: *least, suspend: true}}
- name: a put with another uid
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least, uid: 11111111-1111-4111-8111-111111111111}, spec: *least}
- name: a put with another name
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: most}, spec: *least}
- name: a put without a name
  call: PUT <batch>/cronjobs/least
  body: {metadata: {}, spec: *least}
- name: a put with another namespace
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least, namespace: default}, spec: *least}
- name: a put with a version that is no number
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least, resourceVersion: abc}, spec: *least}
- name: a put of what is not there
  call: PUT <batch>/cronjobs/absent
  body: {metadata: {name: absent}, spec: *least}
- name: a put that is not valid
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least}, spec: {<<: *least, schedule: "99 * * * *"}}
- name: a put that brings a zone into the schedule
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least}, spec: {<<: *least, schedule: "TZ=UTC 0 * * * *"}}
- name: a put with a status
  call: PUT <batch>/cronjobs/least
  body: {metadata: {name: least}, spec: *least, status: {lastScheduleTime: "2020-01-01T00:00:00Z"}}
- name: a put in a dry run
  call: PUT <batch>/cronjobs/least?dryRun=All
  body: {metadata: {name: least}, spec: {<<: *least, suspend: true}}
- name: the dry run left nothing
  call: GET <batch>/cronjobs/least
# Status.
- name: the status alone
  call: GET <batch>/cronjobs/least/status
- name: a put of the status keeps the spec
  call: PUT <batch>/cronjobs/least/status
  body:
    metadata: {name: least, labels: {from: status}}
    spec: {schedule: "1 1 1 1 1"}
    status: {lastScheduleTime: "2020-01-01T00:00:00Z", active: [{kind: Job, apiVersion: batch/v1, namespace: <ns>, name: j, uid: 22222222-2222-4222-8222-222222222222, resourceVersion: "5"}]}
- name: a merge patch of the status
  call: PATCH <batch>/cronjobs/least/status
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: true}, status: {lastSuccessfulTime: "2020-01-02T00:00:00Z"}}
- name: a merge patch of the status with a stale version
  call: PATCH <batch>/cronjobs/least/status
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {resourceVersion: <rv>}, status: {active: []}}
- name: a strategic patch of the status replaces the list
  call: PATCH <batch>/cronjobs/least/status
  headers: {content-type: application/strategic-merge-patch+json}
  body: {status: {active: [{name: k}]}}
- name: an empty list of active Jobs
  call: PATCH <batch>/cronjobs/least/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {active: []}}
- name: a time that is none
  call: PATCH <batch>/cronjobs/least/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {lastScheduleTime: "yesterday"}}
- name: the status cannot be deleted
  call: DELETE <batch>/cronjobs/least/status
- name: the status cannot be created
  call: POST <batch>/cronjobs/least/status
  body: {metadata: {name: least}}
# Deletion.
- name: a delete with another uid
  call: DELETE <batch>/cronjobs/least
  body: {preconditions: {uid: 11111111-1111-4111-8111-111111111111}}
- name: a delete with a stale version
  call: DELETE <batch>/cronjobs/least
  body: {preconditions: {resourceVersion: <rv>}}
- name: a delete with an unknown propagation
  call: DELETE <batch>/cronjobs/least?propagationPolicy=Slowly
- name: a delete with propagation and orphanDependents
  call: DELETE <batch>/cronjobs/least
  body: {propagationPolicy: Background, orphanDependents: true}
- name: a delete in a dry run
  call: DELETE <batch>/cronjobs/least?dryRun=All
- name: a delete with an unknown dry run
  call: DELETE <batch>/cronjobs/least?dryRun=Some
- name: a delete with a body that is none
  call: DELETE <batch>/cronjobs/least
  headers: {content-type: application/json}
  text: "nope"
- name: a delete with its uid
  call: DELETE <batch>/cronjobs/least
  body: {kind: DeleteOptions, apiVersion: v1, preconditions: {uid: <uid>}}
- name: it is gone
  call: GET <batch>/cronjobs/least
- name: a delete of what is gone
  call: DELETE <batch>/cronjobs/least
- name: a delete that a finalizer holds
  call: DELETE <batch>/cronjobs/full
- name: once more
  call: DELETE <batch>/cronjobs/full
- name: no new finalizer comes in
  call: PATCH <batch>/cronjobs/full
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {finalizers: [example.com/kept, example.com/new]}}
- name: the spec can still change
  call: PATCH <batch>/cronjobs/full
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: false}}
- name: without its finalizer it goes
  removes_object: true
  call: PATCH <batch>/cronjobs/full
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {finalizers: []}}
- name: it went
  call: GET <batch>/cronjobs/full
- name: one that waits for dependents
  call: POST <batch>/cronjobs
  body: {metadata: {name: front}, spec: *least}
- name: a foreground delete
  call: DELETE <batch>/cronjobs/front
  body: {propagationPolicy: Foreground}
- name: in the foreground it stays until somebody removes the finalizer
  call: GET <batch>/cronjobs/front
- name: a background delete of what is being deleted in the foreground
  call: DELETE <batch>/cronjobs/front?propagationPolicy=Background
- name: one whose dependents stay
  call: POST <batch>/cronjobs
  body: {metadata: {name: parent}, spec: *least}
- name: a delete that orphans
  call: DELETE <batch>/cronjobs/parent
  body: {orphanDependents: true}
- name: orphaning takes a finalizer too
  call: GET <batch>/cronjobs/parent
- name: all of them
  call: DELETE <batch>/cronjobs?labelSelector=nobody=has
- name: what is left goes
  call: DELETE <batch>/cronjobs
- name: those with finalizers stay
  call: GET <batch>/cronjobs
