# Watches: where they begin, what they send, how they end.
- name: one
  call: POST <core>/configmaps
  body: {metadata: {name: one, labels: {app: x}}, data: {k: "1"}}
  save: {rv: /metadata/resourceVersion, uid: /metadata/uid}
- name: two
  call: POST <core>/configmaps
  body: {metadata: {name: two}, data: {k: "2"}}
- name: one changes
  call: PATCH <core>/configmaps/one
  headers: {content-type: application/merge-patch+json}
  body: {data: {k: "11"}}
- name: a change of nothing
  call: PATCH <core>/configmaps/one
  headers: {content-type: application/merge-patch+json}
  body: {data: {k: "11"}}
- name: one loses its label
  call: PATCH <core>/configmaps/one
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {labels: null}}
- name: one gets it back
  call: PATCH <core>/configmaps/one
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {labels: {app: x}}}
- name: two goes
  call: DELETE <core>/configmaps/two
- name: held by a finalizer
  call: POST <core>/configmaps
  body: {metadata: {name: held, finalizers: [example.com/f]}}
- name: held is to go
  call: DELETE <core>/configmaps/held
- name: held goes
  removes_object: true
  call: PATCH <core>/configmaps/held
  headers: {content-type: application/merge-patch+json}
  body: {metadata: {finalizers: null}}
- name: from a version on
  call: GET <core>/configmaps?watch=true&resourceVersion=<rv>&timeoutSeconds=3
  watch: 8
- name: from a version on, by label
  call: GET <core>/configmaps?watch=1&resourceVersion=<rv>&labelSelector=app=x&timeoutSeconds=3
  watch: 3
- name: from a version on, by name
  call: GET <core>/configmaps?watch&resourceVersion=<rv>&fieldSelector=metadata.name=two&timeoutSeconds=3
  watch: 2
- name: from zero
  call: GET <core>/configmaps?watch=true&resourceVersion=0&timeoutSeconds=3
  watch: 1
- name: from nowhere in particular
  call: GET <core>/configmaps?watch=true&timeoutSeconds=3
  watch: 1
- name: initial events and their end
  call: GET <core>/configmaps?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&timeoutSeconds=3
  watch: 2
- name: initial events and their end, not older than a version
  call: GET <core>/configmaps?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&resourceVersion=<rv>&timeoutSeconds=3
  watch: 2
- name: initial events without bookmarks
  call: GET <core>/configmaps?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&timeoutSeconds=3
  watch: 1
- name: initial events without the match
  call: GET <core>/configmaps?watch=true&sendInitialEvents=true&timeoutSeconds=1
  watch: 1
- name: initial events with another match
  call: GET <core>/configmaps?watch=true&sendInitialEvents=true&resourceVersionMatch=Exact&resourceVersion=<rv>&timeoutSeconds=1
  watch: 1
- name: a match without initial events
  call: GET <core>/configmaps?watch=true&resourceVersionMatch=NotOlderThan&resourceVersion=<rv>&timeoutSeconds=1
  watch: 1
- name: no initial events, said so
  call: GET <core>/configmaps?watch=true&sendInitialEvents=false&resourceVersionMatch=NotOlderThan&resourceVersion=<rv>&timeoutSeconds=3
  watch: 1
- name: no initial events and no version
  call: GET <core>/configmaps?watch=true&sendInitialEvents=false&resourceVersionMatch=NotOlderThan&timeoutSeconds=1
  watch: 1
- name: a watch in capitals
  call: GET <core>/configmaps?watch=TRUE&resourceVersion=<rv>&timeoutSeconds=3
  watch: 1
- name: a version that is no number
  call: GET <core>/configmaps?watch=true&resourceVersion=new&timeoutSeconds=1
  watch: 1
- name: a selector that cannot be read
  call: GET <core>/configmaps?watch=true&labelSelector=a in b&timeoutSeconds=1
  watch: 1
- name: a field that is not offered
  call: GET <core>/configmaps?watch=true&fieldSelector=data.k=1&timeoutSeconds=1
  watch: 1
- name: nothing comes and it ends
  call: GET <batch>/cronjobs?watch=true&resourceVersion=<rv>&timeoutSeconds=1
  watch: 9
- name: a watch with a limit and a token
  call: GET <core>/configmaps?watch=true&continue=abc&resourceVersion=<rv>&timeoutSeconds=1
  watch: 1
- name: as tables
  call: GET <core>/configmaps?watch=true&resourceVersion=<rv>&timeoutSeconds=3
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
  watch: 2
- name: as metadata
  call: GET <core>/configmaps?watch=true&resourceVersion=<rv>&timeoutSeconds=3
  headers: {accept: "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io"}
  watch: 1
- name: initial events as tables
  call: GET <core>/configmaps?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&timeoutSeconds=3
  headers: {accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
  watch: 2
- name: one object by the path of its name
  call: GET <core>/configmaps/one?watch=true&resourceVersion=<rv>&timeoutSeconds=3
  watch: 1
- name: the old path of watches
  call: GET /api/v1/watch/namespaces/<ns>/configmaps?resourceVersion=<rv>&timeoutSeconds=3
  watch: 1
- name: from a version that is not there yet nothing comes
  call: GET <core>/configmaps?watch=true&resourceVersion=999999999&timeoutSeconds=1
  watch: 1
