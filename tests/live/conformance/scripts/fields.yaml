# Fields that a kind does not have: dropped, told, refused.
- name: unknown fields warn when nobody says
  call: POST <batch>/cronjobs
  body:
    metadata: {name: warned, colour: red}
    spec: {schedule: "* * * * *", scheduel: x, jobTemplate: {spec: {retries: 1, template: {spec: &pod {restartPolicy: Never, nodename: x, containers: [{name: c, image: x, cmd: why}]}}}}}
    extra: {deep: 1}
- name: they were dropped
  call: GET <batch>/cronjobs/warned
- name: silently if wished
  call: POST <batch>/cronjobs?fieldValidation=Ignore
  body: {metadata: {name: ignored}, spec: {schedule: "* * * * *", scheduel: x, jobTemplate: {spec: {template: {spec: *pod}}}}}
- name: warned if wished
  call: POST <batch>/cronjobs?fieldValidation=Warn
  body: {metadata: {name: wished}, spec: {schedule: "* * * * *", scheduel: x, jobTemplate: {spec: {template: {spec: *pod}}}}}
- name: refused if wished
  call: POST <batch>/cronjobs?fieldValidation=Strict
  body: {metadata: {name: strict, colour: red}, spec: {schedule: "* * * * *", scheduel: x, jobTemplate: {spec: {template: {spec: *pod}}}}}
- name: a validation that is none
  call: POST <batch>/cronjobs?fieldValidation=Harsh
  body: {metadata: {name: harsh}, spec: {schedule: "* * * * *", jobTemplate: {spec: {template: {spec: *pod}}}}}
- name: a field twice warns
  call: POST <batch>/cronjobs?dryRun=All
  headers: {content-type: application/json}
  text: '{"metadata":{"name":"twice"},"spec":{"schedule":"1 * * * *","schedule":"2 * * * *","jobTemplate":{"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"x"}]}}}}}}'
- name: a field twice is refused if wished
  call: POST <batch>/cronjobs?fieldValidation=Strict
  headers: {content-type: application/json}
  text: '{"metadata":{"name":"twice"},"spec":{"schedule":"1 * * * *","schedule":"2 * * * *","jobTemplate":{"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"x"}]}}}}}}'
- name: a field in other letters is not the field
  call: POST <batch>/cronjobs?fieldValidation=Strict
  body: {metadata: {name: letters}, spec: {Schedule: "1 * * * *", schedule: "* * * * *", jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: x}]}}}}}}
- name: an unknown field in a put
  call: PUT <batch>/cronjobs/warned
  body: {metadata: {name: warned}, spec: {schedule: "1 * * * *", scheduel: x, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: x}]}}}}}}
- name: an unknown field in a merge patch
  call: PATCH <batch>/cronjobs/warned
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: true, scheduel: x}}
- name: an unknown field in a strict merge patch
  call: PATCH <batch>/cronjobs/warned?fieldValidation=Strict
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: false, scheduel: x}}
- name: an unknown field in a strategic patch
  call: PATCH <batch>/cronjobs/warned
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {suspend: false, scheduel: x}}
- name: an unknown field in a strict strategic patch
  call: PATCH <batch>/cronjobs/warned?fieldValidation=Strict
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {suspend: true, scheduel: x}}
- name: an unknown field in a JSON patch
  call: PATCH <batch>/cronjobs/warned
  headers: {content-type: application/json-patch+json}
  body: [{op: add, path: /spec/scheduel, value: x}]
- name: an unknown field in the status
  call: PATCH <batch>/cronjobs/warned/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {nextScheduleTime: "2020-01-01T00:00:00Z"}}
- name: an unknown field of a Lease
  call: POST <leases>/leases
  body: {metadata: {name: l}, spec: {holder: x}}
- name: quantities have one form
  call: POST <batch>/jobs
  body: {metadata: {name: sized}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: x, resources: {limits: {cpu: 1, memory: 1.5Gi}, requests: {cpu: 0.5}}}, {name: d, image: x, resources: {limits: {cpu: 1000m}}}]}}}}
- name: a text that is no quantity
  call: POST <batch>/jobs
  body: {metadata: {name: unsized}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: x, resources: {limits: {memory: 512MB}}}]}}}}
- name: a dry run that is none
  call: POST <batch>/cronjobs?dryRun=Some
  body: {metadata: {name: dry}, spec: {schedule: "* * * * *", jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: x}]}}}}}}
