# Lets namePrefix and nameSuffix of an overlay reach the variable that names the watchdog.
nameReference:
  - kind: Deployment
    group: apps
    fieldSpecs:
      - kind: Deployment
        path: spec/template/spec/containers/env/value
