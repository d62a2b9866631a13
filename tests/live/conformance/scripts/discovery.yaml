# Paths beside the resources, and paths that lead nowhere.
- name: health
  call: GET /healthz
- name: liveness
  call: GET /livez
- name: readiness
  call: GET /readyz
- name: the groups' names
  call: GET /api
- name: a group
  call: GET /apis/batch
- name: a group that is not there
  call: GET /apis/nothing.example
- name: a version
  call: GET /apis/batch/v1
- name: the version of events
  call: GET /apis/events.k8s.io/v1
- name: the version of Leases
  call: GET /apis/coordination.k8s.io/v1
- name: a version that is not there
  call: GET /apis/batch/v2
- name: a core version that is not there
  call: GET /api/v2
- name: a resource that is not there
  call: GET <batch>/nothing
- name: an object of a resource that is not there
  call: GET <batch>/nothing/x
- name: a version of a resource that is not there
  call: GET /apis/batch/v9/namespaces/<ns>/jobs
- name: a group of a resource that is not there
  call: GET /apis/nothing.example/v1/things
- name: a path that is nowhere
  call: GET /nowhere
- name: a subresource that is not there
  call: GET <batch>/jobs/x/nothing
- name: a subresource of what is not there
  call: GET <batch>/jobs/x/status
- name: a namespaced object without its namespace
  call: GET /apis/batch/v1/jobs/x
- name: a namespaced kind over all namespaces
  call: GET /apis/batch/v1/cronjobs?fieldSelector=metadata.namespace=<ns>
- name: a cluster's kind inside a namespace
  call: GET <core>/namespaces
- name: a create over all namespaces
  call: POST /apis/batch/v1/jobs
  body: {metadata: {name: x}}
- name: a create at the path of a name
  call: POST <batch>/jobs/x
  body: {metadata: {name: x}}
- name: a put of a collection
  call: PUT <batch>/jobs
  body: {metadata: {name: x}}
- name: a patch of a collection
  call: PATCH <batch>/jobs
  headers: {content-type: application/merge-patch+json}
  body: {}
- name: a method that nobody knows
  call: BREW <batch>/jobs
- name: an object that is not there
  call: GET <batch>/jobs/x
- name: a log of what is not there
  call: GET <core>/pods/x/log
- name: a trailing slash
  call: GET <batch>/jobs/
- name: aggregated discovery of the groups
  call: GET /apis
  headers: {accept: "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"}
  keep: [batch, events.k8s.io, coordination.k8s.io, cronjobs, jobs, events, leases]
- name: groups of old
  call: GET /apis
  keep: [batch, events.k8s.io, coordination.k8s.io]
- name: the core of old
  call: GET /api/v1
  keep: &core [pods, pods/status, pods/log, configmaps, serviceaccounts, resourcequotas, resourcequotas/status, events, namespaces, namespaces/status]
