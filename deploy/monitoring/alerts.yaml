# Alerts on the controllers, as a plain rule file of Prometheus. deploy/render copies it into the PrometheusRule of kustomize and into
# the chart. docs/operations.md has a section for each alert: what it means and what to do. Checked and unit-tested with promtool.
#
# Metrics that other programs export under the same name (rest_client_*) are narrowed to our processes by joining with
# cronjob_controller_build_info, so that no rule depends on how the scrape job is called.
#
# Only the leader reports on CronJobs. Rules read those gauges over [3m], so that a failover neither resolves an alert nor restarts
# its `for`. (keep_firing_for covers no pending alert, and older PrometheusRule CRDs lack it.)
groups:
  - name: cronjob-controller
    rules:
      - alert: CronJobControllerDown
        # A replica in shadow mode starts nothing, and has no metrics of events.
        expr: absent(cronjob_controller_build_info and on (job, instance) events_recorded_total)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No replica of cronjob-controller is scraped.
          description: If no replica runs, its CronJobs do not start and observed ones are not recorded. If replicas run, Prometheus cannot read their metrics.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerdown
      - alert: CronJobControllerNoLeader
        # Whatever the Lease is called.
        expr: sum by (namespace) (leader_election_master_status and on (job, instance) cronjob_controller_build_info) < 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No replica of cronjob-controller in {{ $labels.namespace }} is the leader."
          description: Without a leader, its CronJobs do not start and observed ones are not recorded. The replicas cannot write their Lease, or another client holds it.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollernoleader
      - alert: CronJobControllerTwoLeaders
        # Over all namespaces: one Lease cannot have two, but two installations have two Leases.
        # Installations that divide the cluster's namespaces have different Lease names.
        expr: max(sum by (name) (leader_election_master_status and on (job, instance) cronjob_controller_build_info)) > 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas of cronjob-controller report being the leader, instead of 1."
          description: Two installations work on the same CronJobs, or a scrape is stale. A run starts twice only if its first Job is gone already; status and events are written twice.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollertwoleaders
      - alert: CronJobControllerStuck
        expr: |
          max by (namespace, pod, name) (engine_longest_stall_seconds{name=~"(kubernetes|volcano)-.*"}) > 180
          or (
            max by (namespace, pod, name) (workqueue_longest_running_processor_seconds{name=~"(kubernetes|volcano)-.*"}) > 180
            unless on (namespace, pod) rate(api_request_wait_seconds_count{stage="response"}[3m]) > 0
          )
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} has been reconciling one object for {{ $value | humanizeDuration }}."
          description: A reconcile normally takes milliseconds. This one makes no progress, or waits in a queue of requests that does not move.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerstuck
      - alert: CronJobControllerApiErrors
        expr: |
          sum by (namespace) (
            rate(rest_client_requests_total{code=~"5..|429|<error>"}[5m]) and on (job, instance) cronjob_controller_build_info
          )
          / sum by (namespace) (
            rate(rest_client_requests_total[5m]) and on (job, instance) cronjob_controller_build_info
          ) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of cronjob-controller's requests fail."
          description: The API server responds with 5xx or 429, or not at all. Runs start late; none is lost as long as its deadline has not passed.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerapierrors
      - alert: CronJobControllerForbidden
        expr: |
          sum by (namespace, method, code) (
            rate(rest_client_requests_total{code=~"401|403", method!="POST"}[10m]) and on (job, instance) cronjob_controller_build_info
          ) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The API server rejects {{ $labels.method }} requests of cronjob-controller with {{ $labels.code }}."
          description: An RBAC permission is missing or the token is invalid. CronJobRunsFail covers rejected POST requests, because quotas and webhooks also return 403.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerforbidden
      - alert: CronJobControllerCacheInterrupted
        expr: sum by (namespace, pod, resource) (increase(reflector_interruptions_total{reason!~"absent|no_streaming"}[15m])) > 5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The list or watch of {{ $labels.resource }} keeps failing."
          description: The cache is stale. New CronJobs and edits are noticed late; a run is not started twice.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollercacheinterrupted
      - alert: CronJobControllerPanics
        expr: |
          sum by (namespace, name) (increase(engine_steps_total{result="panicked"}[15m])) > 0
          or sum by (namespace, name) (increase(engine_panicked_messages_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} panicked."
          description: The reconcile is retried with backoff and other CronJobs are unaffected. The log has the message; please report it.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerpanics
      - alert: CronJobControllerBrokenInvariant
        expr: |
          sum by (namespace, controller, invariant) (increase(cron_broken_invariants_total[15m])) > 0
          or sum by (namespace, name) (increase(engine_overlapping_steps_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.controller }}{{ $labels.name }} violated an invariant."
          description: A request failed an internal check but was sent, or one object was reconciled concurrently. The log names the object; please report it.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerbrokeninvariant
      - alert: CronJobControllerUnreadableObjects
        # Each replica misses the same ones.
        expr: max by (namespace, resource) (reflector_unreadable_objects) > 0
        labels:
          severity: warning
        annotations:
          summary: "Some {{ $labels.resource }} cannot be decoded and are ignored."
          description: A CronJob that cannot be read starts nothing. It has a Warning event UnreadableObject that says why.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerunreadableobjects
      - alert: CronJobControllerClockSteps
        expr: max by (namespace, pod) (increase(engine_clock_steps_total[1h])) > 4
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.pod }} jumps."
          description: Timers are reset after each jump, but scheduled times follow the wall clock.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerclocksteps
      - alert: CronJobControllerCertificateBroken
        # A series that is new has counted from nothing: what a pod meets before it is scraped for the first time is no increase.
        expr: |
          sum by (namespace, pod) (increase(cronjob_controller_tls_certificate_loads_total{result="broken"}[15m])) > 0
          or sum by (namespace, pod) (
            cronjob_controller_tls_certificate_loads_total{result="broken"}
            unless last_over_time(cronjob_controller_tls_certificate_loads_total{result="broken"}[1h] offset 15m)
            unless on (namespace, pod) cronjob_controller_tls_certificate_loads_total{result="loaded"} > 0
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} cannot load its metrics certificate."
          description: The previous certificate stays in use. Scrapes that verify it fail once it expires, or once a new Pod serves a self-signed one.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollercertificatebroken
      - alert: CronJobControllerCertificateExpires
        # 0 is no certificate: metrics in plain HTTP.
        expr: (cronjob_controller_tls_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.pod }}'s metrics port expires in {{ $value | humanizeDuration }}."
          description: Scrapes that verify it will fail after that. Runs do not depend on it.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollercertificateexpires
  - name: cronjobs
    rules:
      - alert: CronJobRunsFail
        # One alert for each blocked CronJob, or one for the controller if none has been blocked for five minutes.
        expr: |
          group by (controller, cronjob_namespace, cronjob) (
            last_over_time(cron_blocked_since_timestamp_seconds{reason="CreateFailed"}[3m])
            and on (namespace, controller) increase(cron_runs_total{result="failed"}[5m]) > 0
          )
          or sum by (namespace, controller) (
            increase(cron_runs_total{result="failed"}[5m]) > 0
            unless on (namespace, controller) time() - cron_blocked_since_timestamp_seconds{reason="CreateFailed"} > 300
          )
        for: 10m
        labels:
          severity: warning
          namespace: "{{ or $labels.cronjob_namespace $labels.namespace }}"
        annotations:
          summary: "{{ $labels.controller }} cannot create Jobs{{ if $labels.cronjob }} for CronJob {{ $labels.cronjob_namespace }}/{{ $labels.cronjob }}{{ end }}."
          description: The API server rejects them; a quota or an admission webhook is the usual cause. The CronJob has a Warning event FailedCreate with the server's message.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobrunsfail
      - alert: CronJobRunsMissed
        # One alert for each CronJob with the health Missed, or one for the controller if none has had it for 15 minutes.
        # The lines with `offset` count what a Pod found missed before its first scrape.
        expr: |
          group by (controller, cronjob_namespace, cronjob) (
            last_over_time(cron_unhealthy{health="Missed"}[3m])
            and on (namespace, controller) (
              increase(cron_missed_runs_total[15m]) > 0
              or last_over_time(cron_missed_runs_total[15m]) > 0 unless last_over_time(cron_missed_runs_total[1h] offset 15m)
            )
          )
          or sum by (namespace, controller) (
            (
              increase(cron_missed_runs_total[15m]) > 0
              or last_over_time(cron_missed_runs_total[15m]) > 0 unless last_over_time(cron_missed_runs_total[1h] offset 15m)
            )
            unless on (namespace, controller) last_over_time(cron_unhealthy{health="Missed"}[15m])
          )
        for: 1m
        labels:
          severity: warning
          namespace: "{{ or $labels.cronjob_namespace $labels.namespace }}"
        annotations:
          summary: >-
            {{ if $labels.cronjob }}CronJob {{ $labels.cronjob_namespace }}/{{ $labels.cronjob }} missed a scheduled run.
            {{- else }}{{ $labels.controller }} missed {{ $value | humanize }} scheduled runs.{{ end }}
          description: A run gets no Job once its deadline has passed or a newer run is due. The run history has the reason.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobrunsmissed
      - alert: CronJobRunsLate
        expr: |
          histogram_quantile(0.99, sum by (namespace, controller, le) (rate(cron_schedule_lag_seconds_bucket[10m]))) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Runs of {{ $labels.controller }} start {{ $value | humanizeDuration }} late (99th percentile)."
          description: A burst of runs exceeds the API server's capacity, or the controllers are throttled or short of CPU.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobrunslate
      - alert: CronJobBlocked
        expr: |
          time() - max by (controller, cronjob_namespace, cronjob, reason) (
            last_over_time(cron_blocked_since_timestamp_seconds{reason!~"Pool|Dependency"}[3m])
          ) > 900
        for: 5m
        labels:
          severity: warning
          namespace: "{{ $labels.cronjob_namespace }}"
        annotations:
          summary: "CronJob {{ $labels.cronjob_namespace }}/{{ $labels.cronjob }} is blocked ({{ $labels.reason }})."
          description: No run has started since a scheduled time more than 15 minutes ago.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobblocked
      - alert: CronJobFailingRepeatedly
        # A suspension or a successful manual run ends cron_unhealthy or leaves it Incomplete, but does not reset the count.
        expr: |
          max by (controller, cronjob_namespace, cronjob) (last_over_time(cron_consecutive_failures[3m])) >= 3
          and on (controller, cronjob_namespace, cronjob) last_over_time(cron_unhealthy{health!="Incomplete"}[3m])
        for: 1m
        labels:
          severity: warning
          namespace: "{{ $labels.cronjob_namespace }}"
        annotations:
          summary: "CronJob {{ $labels.cronjob_namespace }}/{{ $labels.cronjob }} keeps failing."
          description: At least three scheduled runs have failed in a row.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobfailingrepeatedly
      - alert: CronJobIncomplete
        # A more urgent health hides Incomplete, so any health counts. A suspension ends cron_unhealthy, but keeps the times.
        expr: |
          max by (controller, cronjob_namespace, cronjob) (last_over_time(cron_outstanding_times[3m])) > 0
          and on (controller, cronjob_namespace, cronjob) last_over_time(cron_unhealthy[3m])
        for: 1m
        labels:
          severity: warning
          namespace: "{{ $labels.cronjob_namespace }}"
        annotations:
          summary: "CronJob {{ $labels.cronjob_namespace }}/{{ $labels.cronjob }} has outstanding times."
          description: Scheduled times that each need a run have failed or were missed. They stay until a backfill succeeds for them, or they are dismissed.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobincomplete
      - alert: CronJobNoRecentSuccess
        expr: time() > max by (controller, cronjob_namespace, cronjob) (last_over_time(cron_success_expected_timestamp_seconds[3m]))
        for: 15m
        labels:
          severity: warning
          namespace: "{{ $labels.cronjob_namespace }}"
        annotations:
          summary: "CronJob {{ $labels.cronjob_namespace }}/{{ $labels.cronjob }} has not succeeded in time."
          description: Its succeed-within deadline has passed or, without that annotation, two scheduled times and the usual duration of a run.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobnorecentsuccess
      - alert: CronJobAnnotationInvalid
        # A suspension ends the health Invalid, but the CronJob can still be Incomplete.
        expr: |
          max by (controller, cronjob_namespace, cronjob) (last_over_time(cron_invalid_annotations[3m])) > 0
          and on (controller, cronjob_namespace, cronjob) last_over_time(cron_unhealthy{health!="Incomplete"}[3m])
        for: 5m
        labels:
          severity: warning
          namespace: "{{ $labels.cronjob_namespace }}"
        annotations:
          summary: "CronJob {{ $labels.cronjob_namespace }}/{{ $labels.cronjob }} has an invalid annotation or calendar."
          description: No run starts until it is fixed. The event InvalidAnnotation has the details.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobannotationinvalid
      - alert: CronJobsInvalid
        expr: max by (namespace, controller, reason) (max_over_time(cron_invalid[3m])) > 0
        for: 30m
        labels:
          severity: info
        annotations:
          summary: "{{ $value }} CronJobs of {{ $labels.controller }} never start: their {{ $labels.reason }} is invalid."
          description: Each has a Warning event with the reason. They wait for an edit.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobsinvalid
      - alert: CronJobsCrowded
        expr: max by (namespace, controller) (max_over_time(cron_crowded[3m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} CronJobs of {{ $labels.controller }} have more than 100 active Jobs."
          description: Jobs start faster than they finish. With concurrencyPolicy Allow they accumulate and can overload the control plane.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobscrowded
  # Nothing of this exists unless a receiver is configured.
  - name: notifications
    rules:
      - alert: CronJobNotificationsDropped
        # The second half counts the drops before a Pod's first scrape.
        expr: |
          sum by (namespace, receiver) (increase(cron_notifications_total{result="dropped"}[15m])) > 0
          or sum by (namespace, receiver) (
            cron_notifications_total{result="dropped"}
            unless last_over_time(cron_notifications_total{result="dropped"}[1h] offset 15m)
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: "Notifications for receiver {{ $labels.receiver }} were dropped."
          description: The receiver rejected them, they expired, or its queue was full. They will not be sent again.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobnotificationsdropped
      - alert: CronJobNotificationsFailing
        expr: sum by (namespace, receiver) (increase(cron_notification_errors_total[5m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Requests to receiver {{ $labels.receiver }} keep failing."
          description: Notifications are late, and are dropped if this lasts. Runs are not affected.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobnotificationsfailing
      - alert: CronJobNotificationsBacklog
        # A busy receiver always has something queued, so it also has to be stalled or far behind.
        expr: |
          sum by (namespace, receiver) (cron_notification_queue_depth) > 1000
          or (
            sum by (namespace, receiver) (cron_notification_queue_depth) > 0
            unless sum by (namespace, receiver) (increase(cron_notifications_total{result="sent"}[5m])) > 0
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Notifications for receiver {{ $labels.receiver }} are waiting."
          description: The receiver has accepted nothing for 15 minutes, or is more than 1,000 notifications behind.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobnotificationsbacklog
  # Nothing of this exists unless the Job controller runs. kube-controller-manager exports the same names.
  - name: jobs
    rules:
      - alert: JobStepsFail
        expr: |
          sum by (namespace) (rate(job_controller_job_syncs_total{result="error"}[10m]) and on (job, instance) cronjob_controller_build_info)
          / sum by (namespace) (rate(job_controller_job_syncs_total[10m]) and on (job, instance) cronjob_controller_build_info) > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of Job reconciles fail."
          description: Pods are not created, or finished Pods are not counted. Each Job is requeued within a minute.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#jobstepsfail
      - alert: JobPodsNotCounted
        expr: max by (namespace, pod) (cronjob_controller_held_pods) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} terminated Pods still have the Job tracking finalizer, according to {{ $labels.pod }}."
          description: They ended more than two minutes ago. Such Pods cannot be deleted, and their Jobs may not end.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#jobpodsnotcounted
  # From outside: needs kube-state-metrics 2.20. Sees what our own metrics cannot, such as a controller that is switched off.
  - name: cronjobs-kube-state-metrics
    rules:
      - alert: CronJobOverdue
        expr: |
          (time() - kube_cronjob_next_schedule_time > 600)
          unless on (namespace, cronjob) (kube_cronjob_status_active > 0)
          unless on (namespace, cronjob) (kube_cronjob_spec_suspend == 1)
          unless on (namespace, cronjob) label_replace(last_over_time(cron_has_policy[3m]), "namespace", "$1", "cronjob_namespace", "(.+)")
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "CronJob {{ $labels.namespace }}/{{ $labels.cronjob }} should have started {{ $value | humanizeDuration }} ago."
          description: It is not suspended and no Job of it is active. Its events say why it did not start.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjoboverdue
      - alert: CronJobAdoptedNotRunning
        # Needs only kube-state-metrics, with its default labels, so it also works after an uninstall. The last line
        # excludes CronJobs that a leader reports on: it may skip or delay their runs on purpose.
        expr: |
          (time() - kube_cronjob_next_schedule_time > 300)
          and on (namespace, cronjob) (kube_cronjob_spec_starting_deadline_seconds == 0)
          unless on (namespace, cronjob) (kube_cronjob_spec_suspend == 1)
          unless on (namespace, cronjob) (
            kube_cronjob_status_active > 0 and on (namespace, cronjob) kube_cronjob_info{concurrency_policy="Forbid"}
          )
          unless on (namespace, cronjob) label_replace(last_over_time(cron_consecutive_failures[3m]), "namespace", "$1", "cronjob_namespace", "(.+)")
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No controller starts CronJob {{ $labels.namespace }}/{{ $labels.cronjob }}."
          description: The built-in controller ignores it because startingDeadlineSeconds is 0. Restore cronjob-controller or release the CronJob.
          runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobadoptednotrunning
