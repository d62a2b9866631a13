# Preset that records the runs of every CronJob and starts none. See docs/start/install.md.
cronJobs: none
observe: all
