# Pods: defaults, what admission adds, what changes, deletion without a kubelet.
- name: a Pod gets its defaults
  call: POST <core>/pods
  body: {metadata: {name: p, labels: {a: b}}, spec: {automountServiceAccountToken: false, containers: [{name: c, image: "busybox:1.36"}]}}
  save: {pod: /metadata/uid}
- name: a service account
  call: POST <core>/serviceaccounts
  body: {metadata: {name: robot}}
- name: a Pod with much in it
  call: POST <core>/pods
  body:
    metadata: {name: much}
    spec:
      restartPolicy: OnFailure
      serviceAccountName: robot
      automountServiceAccountToken: false
      containers: [{name: c, image: busybox, resources: {requests: {cpu: 10m, memory: 1Mi}, limits: {cpu: 20m, memory: 1Mi}}}]
- name: a Pod without containers
  call: POST <core>/pods
  body: {metadata: {name: bad}, spec: {}}
- name: a Pod without an image
  call: POST <core>/pods
  body: {metadata: {name: bad}, spec: {containers: [{name: c}]}}
- name: a Pod runs
  call: PATCH <core>/pods/p/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {phase: Running, startTime: "2020-01-01T00:00:00Z", podIP: 10.0.0.1, conditions: [{type: Ready, status: "True"}], containerStatuses: [{name: c, ready: true, restartCount: 0, image: "busybox:1.36", imageID: "", state: {running: {startedAt: "2020-01-01T00:00:00Z"}}}]}}
- name: a Pod that runs, as a table
  call: GET <core>/pods/p
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: what of a Pod does not change
  call: PATCH <core>/pods/p
  headers: {content-type: application/merge-patch+json}
  body: {spec: {restartPolicy: Never}}
- name: a label of a Pod
  call: PATCH <core>/pods/p
  headers: {content-type: application/strategic-merge-patch+json}
  body: {metadata: {labels: {c: d}}}
- name: Pods by phase
  call: GET <core>/pods?fieldSelector=status.phase=Running
- name: a Pod is deleted at once if it never was on a node
  call: DELETE <core>/pods/much
- name: a Pod is deleted without grace
  call: DELETE <core>/pods/p?gracePeriodSeconds=0
- name: Pods left
  call: GET <core>/pods
