# Skips the days in a ConfigMap that several CronJobs can share.
apiVersion: v1
kind: ConfigMap
metadata:
  name: holidays
  labels:
    cronjob-controller.dev/calendar: "true"
data:
  company: |
    2027-08-02..2027-08-13  # summer break
  public.ics: |
    BEGIN:VCALENDAR
    VERSION:2.0
    BEGIN:VEVENT
    SUMMARY:New Year's Day
    DTSTART;VALUE=DATE:20260101
    RRULE:FREQ=YEARLY
    END:VEVENT
    END:VCALENDAR
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: calendar
  annotations:
    cronjob-controller.dev/calendar: "holidays"
spec:
  schedule: "0 6 * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - {name: work, image: busybox, command: [echo, "$(CRONJOB_SCHEDULED_TIME)"]}
