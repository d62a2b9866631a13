# Lists: order, pages, selectors, versions; the forms in which they come.
- &create
  name: a
  call: POST <core>/configmaps
  body: {metadata: {name: a, labels: {app: x, num: "1"}}, data: {k: a}}
  save: {rv_a: /metadata/resourceVersion}
- name: b
  call: POST <core>/configmaps
  body: {metadata: {name: b, labels: {app: w, num: "2"}}, data: {k: b}}
  save: {rv_b: /metadata/resourceVersion}
- name: c
  call: POST <core>/configmaps
  body: {metadata: {name: c, labels: {app: z}}, data: {k: c}}
- name: d
  call: POST <core>/configmaps
  body: {metadata: {name: d}, data: {k: d}}
- name: e
  call: POST <core>/configmaps
  body: {metadata: {name: e, labels: {app: x}}, data: {k: e}}
- name: all
  call: GET <core>/configmaps
- name: none of a kind
  call: GET <batch>/cronjobs
- name: none in a namespace that is not there
  call: GET /api/v1/namespaces/nowhere/configmaps
- name: the first page
  call: GET <core>/configmaps?limit=2
  save: {next: /metadata/continue}
- name: the second page
  call: GET <core>/configmaps?limit=2&continue=<next>
  save: {next: /metadata/continue}
- name: the last page
  call: GET <core>/configmaps?limit=2&continue=<next>
- name: pages of what a selector selects
  call: GET <core>/configmaps?limit=1&labelSelector=app
- name: a page with a version beside its token
  call: GET <core>/configmaps?limit=2&continue=<next>&resourceVersion=<rv_a>
- name: everything at hand, whatever the limit
  call: GET <core>/configmaps?limit=2&resourceVersion=0
- name: a page as of a version
  call: GET <core>/configmaps?limit=1&resourceVersion=<rv_b>
- name: a page of a version that is not older
  call: GET <core>/configmaps?limit=1&resourceVersion=<rv_b>&resourceVersionMatch=NotOlderThan
# It decodes to `xyz`. Versions of Go differ in how they quote a byte that is not ASCII.
- name: a token that is none
  call: GET <core>/configmaps?limit=2&continue=eHl6
- name: a limit that is no number
  call: GET <core>/configmaps?limit=many
- name: a negative limit
  call: GET <core>/configmaps?limit=-1
- name: a timeout that is no number
  call: GET <core>/configmaps?timeoutSeconds=soon
- name: labels equal
  call: GET <core>/configmaps?labelSelector=app=x
- name: labels equal twice over
  call: GET <core>/configmaps?labelSelector=app%3D%3Dx
- name: labels unequal
  call: GET <core>/configmaps?labelSelector=app!=x
- name: labels in a set
  call: GET <core>/configmaps?labelSelector=app in (x,w)
- name: labels not in a set
  call: GET <core>/configmaps?labelSelector=app notin (x,w)
- name: labels there
  call: GET <core>/configmaps?labelSelector=num
- name: labels missing
  call: GET <core>/configmaps?labelSelector=!num
- name: labels above
  call: GET <core>/configmaps?labelSelector=num>1
- name: labels below
  call: GET <core>/configmaps?labelSelector=num<2
- name: labels several
  call: GET <core>/configmaps?labelSelector=app,num,app in (x)
- name: a label selector that cannot be read
  call: GET <core>/configmaps?labelSelector=app in x
- name: a label selector with a bad key
  call: GET <core>/configmaps?labelSelector=a b=c
- name: a label selector with a bad value
  call: GET <core>/configmaps?labelSelector=app=not-good-
- name: a label selector with only an operator
  call: GET <core>/configmaps?labelSelector==x
- name: a label selector with an empty set
  call: GET <core>/configmaps?labelSelector=app in ()
- name: a label selector that compares a word
  call: GET <core>/configmaps?labelSelector=app>x
- name: the field of the name
  call: GET <core>/configmaps?fieldSelector=metadata.name=b
- name: the field of the namespace
  call: GET <core>/configmaps?fieldSelector=metadata.namespace!=<ns>
- name: a field that is not offered
  call: GET <core>/configmaps?fieldSelector=data.k=a
- name: a field that is not offered by CronJobs
  call: GET <batch>/cronjobs?fieldSelector=spec.suspend=true
- name: a field that is not offered by Jobs
  call: GET <batch>/jobs?fieldSelector=spec.foo=1
- name: a field that Jobs offer
  call: GET <batch>/jobs?fieldSelector=status.successful=1
- name: a field that is not offered by Pods
  call: GET <core>/pods?fieldSelector=spec.foo=1
- name: fields that Pods offer
  call: GET <core>/pods?fieldSelector=status.phase=Running,spec.nodeName=,spec.restartPolicy!=Never,spec.schedulerName=x,spec.serviceAccountName=y,status.podIP=z,status.nominatedNodeName=w,spec.hostNetwork=false
- name: a field that is not offered by Leases
  call: GET <leases>/leases?fieldSelector=spec.holderIdentity=x
- name: a field that is not offered by namespaces
  call: GET /api/v1/namespaces?fieldSelector=spec.foo=1
- name: a field that is not offered by events
  call: GET <core>/events?fieldSelector=spec.foo=1
- name: a field that is not offered by the other view of events
  call: GET <events>/events?fieldSelector=spec.foo=1
- name: fields that events offer
  call: GET <core>/events?fieldSelector=involvedObject.kind=CronJob,involvedObject.name=x,involvedObject.namespace=<ns>,involvedObject.uid=u,involvedObject.apiVersion=v,involvedObject.resourceVersion=1,involvedObject.fieldPath=f,reason=r,type=t,source=s,reportingComponent=c
- name: fields that the other view of events offers
  call: GET <events>/events?fieldSelector=regarding.kind=CronJob,regarding.name=x
- name: a field selector that cannot be read
  call: GET <core>/configmaps?fieldSelector=metadata.name
- name: of any version
  call: GET <core>/configmaps?resourceVersion=0&fieldSelector=metadata.name=a
  until: 200
- name: not older than
  call: GET <core>/configmaps?resourceVersion=<rv_b>&resourceVersionMatch=NotOlderThan&fieldSelector=metadata.name=a
- name: exactly of a version
  call: GET <core>/configmaps?resourceVersion=<rv_b>&resourceVersionMatch=Exact
- name: exactly of a version, in pages
  call: GET <core>/configmaps?resourceVersion=<rv_b>&resourceVersionMatch=Exact&limit=1
- name: exactly of version zero
  call: GET <core>/configmaps?resourceVersion=0&resourceVersionMatch=Exact
- name: a match without a version
  call: GET <core>/configmaps?resourceVersionMatch=Exact
- name: a match that is none
  call: GET <core>/configmaps?resourceVersion=<rv_b>&resourceVersionMatch=About
- name: a version that is no number
  call: GET <core>/configmaps?resourceVersion=new
- name: a version that is not there yet
  call: GET <core>/configmaps?resourceVersion=999999999
- name: exactly a version that is not there yet
  call: GET <core>/configmaps?resourceVersion=999999999&resourceVersionMatch=Exact
- name: an object of any version
  call: GET <core>/configmaps/a?resourceVersion=0
- name: an object of a version that is not there yet
  call: GET <core>/configmaps/a?resourceVersion=999999999
- name: an object of a version that is no number
  call: GET <core>/configmaps/a?resourceVersion=new
- name: initial events of a list
  call: GET <core>/configmaps?sendInitialEvents=true
- name: a table
  call: GET <core>/configmaps?fieldSelector=metadata.name=a
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"}
- name: a table of one object
  call: GET <core>/configmaps/a
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a table with objects
  call: GET <core>/configmaps?fieldSelector=metadata.name=a&includeObject=Object
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a table without objects
  call: GET <core>/configmaps?fieldSelector=metadata.name=a&includeObject=None
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a table with an inclusion that is none
  call: GET <core>/configmaps?includeObject=Some
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a table of an old version
  call: GET <core>/configmaps/a
  headers: {accept: "application/json;as=Table;v=v9;g=meta.k8s.io"}
- name: a table that is empty
  call: GET <batch>/jobs
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a service account
  call: POST <core>/serviceaccounts
  body: {metadata: {name: sa}, secrets: [{name: a}], imagePullSecrets: [{name: a}]}
- name: a table of service accounts
  call: GET <core>/serviceaccounts?fieldSelector=metadata.name=sa
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: a strategic patch of its lists
  call: PATCH <core>/serviceaccounts/sa
  headers: {content-type: application/strategic-merge-patch+json}
  body: {secrets: [{name: b}], imagePullSecrets: [{name: b}]}
- name: a quota
  call: POST <core>/resourcequotas
  body: {metadata: {name: q}, spec: {hard: {pods: "4", limits.cpu: "2", count/jobs.batch: "9"}}}
- name: what is used of it
  call: PATCH <core>/resourcequotas/q/status
  headers: {content-type: application/merge-patch+json}
  body: {status: {hard: {pods: "4", limits.cpu: "2", count/jobs.batch: "9"}, used: {pods: "1", limits.cpu: "500m", count/jobs.batch: "0"}}}
- name: a table of quotas
  call: GET <core>/resourcequotas
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: metadata alone
  call: GET <core>/configmaps/a
  headers: {accept: "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io"}
- name: a list of metadata alone
  call: GET <core>/configmaps?fieldSelector=metadata.name=a
  headers: {accept: "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"}
- name: metadata of one object as a list
  call: GET <core>/configmaps/a
  headers: {accept: "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"}
- name: a form that is none
  call: GET <core>/configmaps/a
  headers: {accept: "text/csv"}
- name: anything
  call: GET <core>/configmaps/a
  headers: {accept: "*/*"}
- name: JSON if the better is not served
  call: GET <core>/configmaps/a
  headers: {accept: "text/csv,application/json"}
- name: a write answered as a table
  call: PATCH <core>/configmaps/a
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io", content-type: application/merge-patch+json}
  body: {data: {k: aa}}
- name: a write answered with metadata
  call: PATCH <core>/configmaps/a
  headers: {accept: "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io", content-type: application/merge-patch+json}
  body: {data: {k: aaa}}
- name: a refusal while a table was asked for
  call: GET <core>/configmaps/absent
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
- name: the collection is deleted by label
  call: DELETE <core>/configmaps?labelSelector=app=x
- name: the collection is deleted in a dry run
  call: DELETE <core>/configmaps?dryRun=All
- name: what is left
  call: GET <core>/configmaps
- name: a delete of a collection with a limit
  call: DELETE <core>/configmaps?limit=1
- name: a delete of a collection with a policy that is none
  call: DELETE <core>/configmaps?propagationPolicy=Slowly
- name: a delete of a collection with a selector that is none
  call: DELETE <core>/configmaps?fieldSelector=data.k=x
