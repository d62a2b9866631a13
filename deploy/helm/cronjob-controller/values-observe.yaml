# Preset that records the runs of every CronJob and starts none. See docs/observing.md.
cronJobs: none
observe: all
