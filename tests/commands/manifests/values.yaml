# Values on which YAML libraries disagree. The test compares our reading of them with kubectl's.
apiVersion: example.com/v1
kind: Values
metadata: {name: values}
spec:
  integers: [0, 00, -0, +1, 0755, -0755, 0o755, 089, 0x1F, 0X1f, 0b101, 1_000, 1_, 9223372036854775807]
  floats: [1.0, 1., .5, -.5, 1e3, 1E3, 1.2096e+06, 1_0.5, 0.1, 010.0, 1e-3]
  strings: [1e, 1e999, 0x, 0x+1, ++1, _1, ._1, ., +inf, nan, 1.2.3, 12:30, 2026-03-01, 2026-03-01T00:00:00Z, 1é, =, "0755"]
  booleans: [y, N, yes, No, ON, off, True, FALSE, yEs, tRUE, "yes"]
  nulls: [~, null, Null, NULL, nULL, ""]
  tags: [!!str 1, !!int "1", !!float 1, !!bool "yes", !!binary aGk=, !custom 1]
  emptyString: !!str
  keys: {1: a, 010: b, yes: c, 1.5: d, "<<": e}
  duplicate: {a: {b: 1}, a: {c: 2}}
  anchors: [&first {a: 1, b: 1}, &second {b: 2, c: 2}]
  mergeFirst: {<<: *first, a: 3}
  mergeLast: {a: 3, <<: *first}
  mergeList: {<<: [*first, *second]}
  unindentedFlow: [
  a, b
  ]
  unindentedQuote: "a
  b"
  closeComments: [a,#c
    "b"#c
    ]#c
  closeBlockComment: |-#c
    [a]#b
  dashes: [-, a -, {a: -}, -]
  apostrophes: "it\'s \\' \"a\" \'"
  tabs: {
	a: [
		"b",
	],
  }
  anchoredKey: &key k
  aliasKey:
    *key: a
  lateBlockHeader:
  |
    a
  folded: >
    a
    b
  literal: |
    ---
    a
