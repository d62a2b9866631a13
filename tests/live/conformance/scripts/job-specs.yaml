# What a Job's spec may say: each rule broken once. Everything is a dry run; nothing is stored.
- name: nothing wrong
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {suspend: true, template: {spec: &pod {restartPolicy: Never, containers: [{name: c, image: busybox}]}}}}
- name: negative limits of indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 2, backoffLimitPerIndex: -1, maxFailedIndexes: -1, template: {spec: *pod}}}
- name: failed indexes without a limit per index
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 2, maxFailedIndexes: 1, template: {spec: *pod}}}
- name: more failed indexes than completions
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 2, backoffLimitPerIndex: 1, maxFailedIndexes: 3, template: {spec: *pod}}}
- name: too many failed indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 100000, backoffLimitPerIndex: 1, maxFailedIndexes: 100001, template: {spec: *pod}}}
- name: too parallel for indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 100001, template: {spec: *pod}}}
- name: many completions without a bound on failed indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 100001, backoffLimitPerIndex: 1, parallelism: 10001, template: {spec: *pod}}}
- name: many completions with too high a bound on failed indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 100001, backoffLimitPerIndex: 1, maxFailedIndexes: 10001, template: {spec: *pod}}}
- name: many completions within the bounds
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 100001, backoffLimitPerIndex: 1, maxFailedIndexes: 10000, parallelism: 10000, template: {spec: *pod}}}
- name: many completions and very parallel warns
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 100001, parallelism: 10001, template: {spec: *pod}}}
- name: indexed and dotted warns and is refused
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: with.dots}, spec: {completionMode: Indexed, completions: 1, template: {spec: *pod}}}
- name: limits per index set the other limit aside
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 2, backoffLimitPerIndex: 0, template: {spec: *pod}}}
- name: a limit and limits per index
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 2, backoffLimitPerIndex: 0, backoffLimit: 2, template: {spec: *pod}}}
- name: no completions at all
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completions: 0, template: {spec: *pod}}}
- name: completions alone
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completions: 3, template: {spec: *pod}}}
- name: explicit nulls
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completions: null, parallelism: null, backoffLimit: null, suspend: null, completionMode: null, template: {spec: *pod}}}
- name: an empty manager
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "", template: {spec: *pod}}}
- name: a manager without a path
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "acme.io/", template: {spec: *pod}}}
- name: a manager without a domain
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "/foo", template: {spec: *pod}}}
- name: a manager of an odd domain
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "Acme_io/foo", template: {spec: *pod}}}
- name: a manager of an odd path
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "acme.io/f oo", template: {spec: *pod}}}
- name: a manager that is wrong twice
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "Acme/f oo", template: {spec: *pod}}}
- name: a manager with a long path
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "acme.io/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", template: {spec: *pod}}}
- name: a manager with a path as long as may be
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "acme.io/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", template: {spec: *pod}}}
- name: a manager with signs
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: "acme.io/a-b_c~d/e%20(f)", template: {spec: *pod}}}
- name: the manager of every cluster
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {managedBy: kubernetes.io/job-controller, template: {spec: *pod}}}
- name: a selector with expressions
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {manualSelector: true, selector: {matchExpressions: [{key: a, operator: In, values: [b, c]}]}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: a selector whose expressions do not match
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {manualSelector: true, selector: {matchExpressions: [{key: a, operator: NotIn, values: [b]}]}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: a selector of every broken kind
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {manualSelector: true, selector: {matchExpressions: [{key: a, operator: In}, {key: "no good", operator: Exists, values: [x]}, {key: a, operator: Above, values: ["not good"]}]}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: a selector with a label that is none
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {manualSelector: true, selector: {matchLabels: {a: "not good"}}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: an empty manual selector
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {manualSelector: true, selector: {}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: more in the selector than is generated
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: *pod}}}
- name: the generated name in the selector
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {selector: {matchLabels: {job-name: bad}}, template: {spec: *pod}}}
- name: a uid of another Job
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {selector: {matchLabels: {batch.kubernetes.io/controller-uid: other}}, template: {spec: *pod}}}
- name: labels of another Job
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {suspend: true, template: {metadata: {labels: {job-name: other, batch.kubernetes.io/job-name: another}}, spec: *pod}}}
- name: a uid label of another Job
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {suspend: true, template: {metadata: {labels: {controller-uid: other}}, spec: *pod}}}
- name: a failure of another kind in the template
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {suspend: true, template: {metadata: {labels: {x: "not good"}}, spec: *pod}}}
- name: a failure policy without rules
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: []}, template: {spec: *pod}}}
- name: a failure policy with nothing
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {}, template: {spec: *pod}}}
- name: a rule without anything
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{}]}, template: {spec: *pod}}}
- name: a rule with an action that is none
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Explode, onExitCodes: {operator: In, values: [1]}}]}, template: {spec: *pod}}}
- name: an index fails without limits per index
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: [1]}}]}, template: {spec: *pod}}}
- name: a rule about nothing
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count}]}, template: {spec: *pod}}}
- name: a rule about both
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {operator: In, values: [1]}, onPodConditions: [{type: DisruptionTarget}]}]}, template: {spec: *pod}}}
- name: exit codes with nothing
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {}}]}, template: {spec: *pod}}}
- name: an operator that is none
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {operator: Above, values: [1]}}]}, template: {spec: *pod}}}
- name: a container that is none
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {containerName: other, operator: In, values: [1]}}]}, template: {spec: *pod}}}
- name: zero is no failure
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {operator: In, values: [0, 1]}}]}, template: {spec: *pod}}}
- name: all but zero
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {containerName: c, operator: NotIn, values: [0]}}]}, template: {spec: *pod}}}
- name: exit codes twice and in disorder
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {operator: In, values: [3, 1, 3, 3]}}]}, template: {spec: *pod}}}
- name: too many exit codes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Count, onExitCodes: {operator: NotIn, values: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61, 62, 63, 64, 65, 66, 67, 68, 69, 70, 71, 72, 73, 74, 75, 76, 77, 78, 79, 80, 81, 82, 83, 84, 85, 86, 87, 88, 89, 90, 91, 92, 93, 94, 95, 96, 97, 98, 99, 100, 101, 102, 103, 104, 105, 106, 107, 108, 109, 110, 111, 112, 113, 114, 115, 116, 117, 118, 119, 120, 121, 122, 123, 124, 125, 126, 127, 128, 129, 130, 131, 132, 133, 134, 135, 136, 137, 138, 139, 140, 141, 142, 143, 144, 145, 146, 147, 148, 149, 150, 151, 152, 153, 154, 155, 156, 157, 158, 159, 160, 161, 162, 163, 164, 165, 166, 167, 168, 169, 170, 171, 172, 173, 174, 175, 176, 177, 178, 179, 180, 181, 182, 183, 184, 185, 186, 187, 188, 189, 190, 191, 192, 193, 194, 195, 196, 197, 198, 199, 200, 201, 202, 203, 204, 205, 206, 207, 208, 209, 210, 211, 212, 213, 214, 215, 216, 217, 218, 219, 220, 221, 222, 223, 224, 225, 226, 227, 228, 229, 230, 231, 232, 233, 234, 235, 236, 237, 238, 239, 240, 241, 242, 243, 244, 245, 246, 247, 248, 249, 250, 251, 252, 253, 254, 255]}}]}, template: {spec: *pod}}}
- name: a condition without type and one without a good status
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{status: "True"}, {type: "not good", status: Maybe}]}]}, template: {spec: *pod}}}
- name: too many conditions
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}, {type: A}]}]}, template: {spec: *pod}}}
- name: too many rules
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [&rule {action: Ignore, onPodConditions: [{type: A}]}, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule, *rule]}, template: {spec: *pod}}}
- name: replacement of what terminates with a failure policy
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [*rule]}, podReplacementPolicy: TerminatingOrFailed, template: {spec: *pod}}}
- name: replacement of what has failed
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {podFailurePolicy: {rules: [*rule]}, podReplacementPolicy: Failed, template: {spec: *pod}}}
- name: a success policy without rules
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, successPolicy: {rules: []}, template: {spec: *pod}}}
- name: a success policy with nothing
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, successPolicy: {}, template: {spec: *pod}}}
- name: a success policy without indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {successPolicy: {rules: [{succeededIndexes: "0", succeededCount: 1}, {succeededCount: 1}]}, template: {spec: *pod}}}
- name: a success rule with nothing
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{}]}, template: {spec: *pod}}}
- name: too many success rules
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, successPolicy: {rules: [&ok {succeededCount: 1}, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok, *ok]}, template: {spec: *pod}}}
- name: a negative count
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededCount: -1}]}, template: {spec: *pod}}}
- name: a count above the completions
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededCount: 6}]}, template: {spec: *pod}}}
- name: a count above the indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "0,2-3", succeededCount: 4}]}, template: {spec: *pod}}}
- name: no index
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "", succeededCount: 1}]}, template: {spec: *pod}}}
- name: indexes that are no numbers
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "a"}]}, template: {spec: *pod}}}
- name: an index too large
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "5"}]}, template: {spec: *pod}}}
- name: an interval too large
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "3-5"}]}, template: {spec: *pod}}}
- name: indexes in disorder
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "3,1"}]}, template: {spec: *pod}}}
- name: an interval in disorder
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "3-1"}]}, template: {spec: *pod}}}
- name: an interval of one
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "2-2"}]}, template: {spec: *pod}}}
- name: an interval in three parts
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "1--3"}]}, template: {spec: *pod}}}
- name: indexes with spaces
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "1, 2"}]}, template: {spec: *pod}}}
- name: an index twice
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "1-2,2"}]}, template: {spec: *pod}}}
- name: good indexes
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, parallelism: 2, successPolicy: {rules: [{succeededIndexes: "0,2-4"}]}, template: {spec: *pod}}}
- name: a success policy and limits per index
  call: POST <batch>/jobs?dryRun=All
  body: {metadata: {name: bad}, spec: {completionMode: Indexed, completions: 5, backoffLimitPerIndex: 1, maxFailedIndexes: 2, successPolicy: {rules: [{succeededIndexes: "0-1", succeededCount: 1}]}, template: {spec: *pod}}}
- name: a Pod template of a CronJob is held to the same
  call: POST <batch>/cronjobs?dryRun=All
  body: {metadata: {name: bad}, spec: {schedule: "* * * * *", jobTemplate: {spec: {maxFailedIndexes: 1, managedBy: nobody, podFailurePolicy: {rules: [{action: FailIndex}]}, template: {spec: *pod}}}}}
