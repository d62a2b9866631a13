# The three patch formats, and what a patch may and may not do.
- name: something to patch
  call: POST <batch>/cronjobs
  body:
    metadata: {name: p, labels: {a: "1", b: "2"}, finalizers: [example.com/a, example.com/b]}
    spec:
      schedule: "*/5 * * * *"
      jobTemplate:
        spec:
          template:
            spec:
              restartPolicy: Never
              containers:
              - {name: one, image: x:1, args: [a, b], env: [{name: A, value: "1"}, {name: B, value: "2"}], ports: [{containerPort: 80}]}
              - {name: two, image: x:2}
              volumes: [{name: v, emptyDir: {}}]
              tolerations: [{key: k, operator: Exists}]
  save: {uid: /metadata/uid, rv: /metadata/resourceVersion}
- name: a merge patch removes with null
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {labels: {a: null, c: "3"}}, spec: {suspend: true}}
  save: {rv_two: /metadata/resourceVersion}
- name: a merge patch that changes nothing
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: true}}
- name: an empty merge patch
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {}
- name: a merge patch with the version
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {resourceVersion: <rv_two>}, spec: {suspend: false}}
- name: a merge patch with a stale version
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {resourceVersion: <rv>}, spec: {suspend: true}}
- name: a merge patch with another uid
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {uid: 11111111-1111-4111-8111-111111111111}}
- name: a merge patch with another name
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {name: q}}
- name: a merge patch of what only the server sets
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {creationTimestamp: "2020-01-01T00:00:00Z", generation: 99}}
- name: a merge patch replaces lists
  call: PATCH <batch>/cronjobs/p?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: only, image: why}]}}}}}}
- name: a merge patch that is not valid
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {spec: {schedule: "nope"}}
- name: a merge patch that removes what is required
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {spec: {schedule: null}}
- name: a merge patch that removes what has a default
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {spec: {successfulJobsHistoryLimit: null}}
- name: a merge patch that is no JSON
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  text: "{nope"
- name: a merge patch that is a list
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  text: "[]"
- name: a merge patch with a wrong type
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: "perhaps"}}
- name: a merge patch of what is not there
  call: PATCH <batch>/cronjobs/absent
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: true}}
- name: a strategic patch merges containers by name
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: two, image: y:2}, {name: three, image: z}]}}}}}}
- name: a strategic patch merges deep lists and replaces plain ones
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: one, args: [c], env: [{name: B, value: "3"}, {name: C, value: "4"}], ports: [{containerPort: 81}]}]}}}}}}
- name: a strategic patch deletes an item
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: three, $patch: delete}]}}}}}}
- name: a strategic patch orders
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {$setElementOrder/containers: [{name: two}, {name: one}], containers: [{name: two, image: y:3}]}}}}}}
- name: a strategic patch retains keys
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {volumes: [{name: v, $retainKeys: [name, configMap], configMap: {name: c}}]}}}}}}
- name: a strategic patch replaces a map
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {labels: {$patch: replace, only: this}}}
- name: a strategic patch adds to finalizers
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {finalizers: [example.com/c]}}
- name: a strategic patch takes a finalizer away
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {$deleteFromPrimitiveList/finalizers: [example.com/a]}}
- name: a strategic patch replaces tolerations
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {tolerations: [{key: other, operator: Exists}]}}}}}}
- name: a strategic patch with an item without its key
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {spec: {jobTemplate: {spec: {template: {spec: {containers: [{image: why}]}}}}}}
- name: a strategic patch with an unknown directive
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {labels: {$patch: shuffle}}}
- name: a strategic patch of owners merges by uid
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: c, uid: 11111111-1111-4111-8111-111111111111}]}}
- name: a JSON patch
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: [{op: test, path: /spec/suspend, value: false}, {op: replace, path: /spec/suspend, value: true}, {op: add, path: /metadata/labels/x~1y, value: z}, {op: remove, path: /metadata/ownerReferences}]
- name: a JSON patch whose test fails
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: [{op: test, path: /spec/suspend, value: false}]
- name: a JSON patch that removes what is not there
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: [{op: remove, path: /spec/nothing}]
- name: a JSON patch that replaces what is not there
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: [{op: replace, path: /spec/nothing/deep, value: 1}]
- name: a JSON patch with an unknown operation
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: [{op: shuffle, path: /spec}]
- name: a JSON patch that is an object
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: {spec: {}}
- name: a JSON patch that tests the version
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: [{op: test, path: /metadata/resourceVersion, value: <rv>}, {op: replace, path: /spec/suspend, value: false}]
- name: a JSON patch that writes a stale version
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json-patch+json}
  body: [{op: replace, path: /metadata/resourceVersion, value: <rv>}]
- name: a patch of no known type
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: application/json}
  body: {spec: {}}
- name: a patch without a type
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: ""}
  text: "{}"
- name: a patch of a text
  call: PATCH <batch>/cronjobs/p
  headers: {content-type: text/plain}
  text: "x"
- name: a patch in a dry run
  call: PATCH <batch>/cronjobs/p?dryRun=All
  headers: {content-type: application/merge-patch+json}
  body: {spec: {suspend: false}}
- name: how it ended
  call: GET <batch>/cronjobs/p
