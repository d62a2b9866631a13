# promtool test rules deploy/monitoring/alerts_test.yaml
rule_files:
  - alerts.yaml
evaluation_interval: 1m
tests:
  - name: a queue that moves is not stuck, unlike a reconcile that hangs beside it or a queue that stands still
    interval: 1m
    input_series:
      - series: 'workqueue_longest_running_processor_seconds{namespace="s", pod="moving", name="kubernetes-cronjob"}'
        values: '0+60x10'
      - series: 'engine_longest_stall_seconds{namespace="s", pod="moving", name="kubernetes-cronjob"}'
        values: '1x10'
      - series: 'api_request_wait_seconds_count{namespace="s", pod="moving", stage="response"}'
        values: '0+120x10'
      - series: 'workqueue_longest_running_processor_seconds{namespace="s", pod="hung", name="kubernetes-cronjob"}'
        values: '0+60x10'
      - series: 'engine_longest_stall_seconds{namespace="s", pod="hung", name="kubernetes-cronjob"}'
        values: '0+60x10'
      - series: 'api_request_wait_seconds_count{namespace="s", pod="hung", stage="response"}'
        values: '0+120x10'
      - series: 'workqueue_longest_running_processor_seconds{namespace="s", pod="still", name="kubernetes-cronjob"}'
        values: '0+60x10'
      - series: 'engine_longest_stall_seconds{namespace="s", pod="still", name="kubernetes-cronjob"}'
        values: '0x10'
      - series: 'api_request_wait_seconds_count{namespace="s", pod="still", stage="response"}'
        values: '120x10'
    promql_expr_test:
      - expr: count by (pod) (ALERTS{alertstate="firing", alertname="CronJobControllerStuck"})
        eval_time: 7m
        exp_samples:
          - labels: '{pod="hung"}'
            value: 1
          - labels: '{pod="still"}'
            value: 1

  - name: silence when all is well, and for the errors of others
    interval: 1m
    input_series:
      - series: 'cronjob_controller_build_info{job="cc", instance="a", namespace="s", version="0.1.0"}'
        values: '1x60'
      - series: 'cronjob_controller_build_info{job="cc", instance="b", namespace="s", version="0.1.0"}'
        values: '1x60'
      - series: 'events_recorded_total{job="cc", instance="a", namespace="s"}'
        values: '0x60'
      - series: 'leader_election_master_status{job="cc", instance="a", namespace="s", name="cronjob-controller"}'
        values: '1x60'
      - series: 'leader_election_master_status{job="cc", instance="b", namespace="s", name="cronjob-controller"}'
        values: '0x60'
      # Another program's election.
      - series: 'leader_election_master_status{job="scheduler", instance="n", namespace="k", name="kube-scheduler"}'
        values: '1x60'
      - series: 'leader_election_master_status{job="idle", instance="n", namespace="i", name="cronjob-controller"}'
        values: '0x60'
      - series: 'rest_client_requests_total{job="cc", instance="a", namespace="s", code="201", method="POST", host="h"}'
        values: '0+60x60'
      - series: 'rest_client_requests_total{job="cc", instance="a", namespace="s", code="403", method="POST", host="h"}'
        values: '0+1x60'
      - series: 'rest_client_requests_total{job="kubelet", instance="n", namespace="s", code="500", method="PUT", host="h"}'
        values: '0+60x60'
      - series: 'rest_client_requests_total{job="kubelet", instance="n", namespace="s", code="403", method="GET", host="h"}'
        values: '0+60x60'
      - series: 'cron_schedule_lag_seconds_bucket{namespace="s", controller="kubernetes-cronjob", le="0.05"}'
        values: '0+60x60'
      - series: 'cron_schedule_lag_seconds_bucket{namespace="s", controller="kubernetes-cronjob", le="+Inf"}'
        values: '0+60x60'
      - series: 'reflector_interruptions_total{namespace="s", pod="a", resource="cronjobs.batch.volcano.sh", reason="absent"}'
        values: '0+5x60'
      - series: 'cron_missed_runs_total{namespace="s", controller="kubernetes-cronjob"}'
        values: '7x60'
    alert_rule_test:
      - {alertname: CronJobControllerDown, eval_time: 1h, exp_alerts: []}
      - {alertname: CronJobControllerNoLeader, eval_time: 1h, exp_alerts: []}
      - {alertname: CronJobControllerTwoLeaders, eval_time: 1h, exp_alerts: []}
      - {alertname: CronJobControllerApiErrors, eval_time: 1h, exp_alerts: []}
      - {alertname: CronJobControllerForbidden, eval_time: 1h, exp_alerts: []}
      - {alertname: CronJobControllerCacheInterrupted, eval_time: 1h, exp_alerts: []}
      - {alertname: CronJobRunsLate, eval_time: 1h, exp_alerts: []}
      - {alertname: CronJobRunsMissed, eval_time: 1h, exp_alerts: []}

  - name: nobody is scraped but a shadow
    interval: 1m
    input_series:
      - series: 'cronjob_controller_build_info{job="shadow", instance="a", namespace="t"}'
        values: '1x20'
      # Another program's.
      - series: 'events_recorded_total{job="other", instance="a", namespace="t"}'
        values: '1x20'
    promql_expr_test:
      - expr: ALERTS{alertname="CronJobControllerDown", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: ALERTS{alertname="CronJobControllerDown", alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="CronJobControllerDown", alertstate="firing", severity="critical"}'
            value: 1

  - name: a hand-over is no alert, a lease that nobody takes is, and so are two leaders
    interval: 1m
    input_series:
      - series: 'cronjob_controller_build_info{job="cc", instance="a", namespace="s"}'
        values: '1x20'
      - series: 'cronjob_controller_build_info{job="cc", instance="b", namespace="s"}'
        values: '1x20'
      # The Lease may have any name.
      - series: 'leader_election_master_status{job="cc", instance="a", namespace="s", name="mine"}'
        values: '1 1 0 1 1 0 0 0 0 1 1 1 1 1 1 1'
      - series: 'leader_election_master_status{job="cc", instance="b", namespace="s", name="mine"}'
        values: '0 0 0 0 0 0 0 0 0 1 1 1 1 0 0 0'
    promql_expr_test:
      - expr: ALERTS{alertname=~"CronJobController(NoLeader|TwoLeaders)", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: ALERTS{alertname=~"CronJobController(NoLeader|TwoLeaders)", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{alertname="CronJobControllerNoLeader", alertstate="firing", namespace="s", severity="critical"}'
            value: 1
      - expr: ALERTS{alertname=~"CronJobController(NoLeader|TwoLeaders)", alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - labels: 'ALERTS{alertname="CronJobControllerTwoLeaders", alertstate="firing", severity="warning"}'
            value: 1
      - expr: ALERTS{alertname=~"CronJobController(NoLeader|TwoLeaders)", alertstate="firing"}
        eval_time: 15m
        exp_samples: []

  - name: two installations in two namespaces lead
    interval: 1m
    input_series:
      - series: 'cronjob_controller_build_info{job="cc", instance="a", namespace="s"}'
        values: '1x20'
      - series: 'cronjob_controller_build_info{job="other", instance="a", namespace="t"}'
        values: '1x20'
      - series: 'leader_election_master_status{job="cc", instance="a", namespace="s", name="cronjob-controller"}'
        values: '1x20'
      - series: 'leader_election_master_status{job="other", instance="a", namespace="t", name="cronjob-controller"}'
        values: '0 0 0 0 0 1x15'
    alert_rule_test:
      - {alertname: CronJobControllerTwoLeaders, eval_time: 6m, exp_alerts: []}
      - alertname: CronJobControllerTwoLeaders
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 2 replicas of cronjob-controller report being the leader, instead of 1.
              description: Two installations work on the same CronJobs, or a scrape is stale. A run starts twice only if its first Job is gone already; status and events are written twice.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollertwoleaders
      - {alertname: CronJobControllerNoLeader, eval_time: 8m, exp_alerts: []}

  - name: the API server fails, and refuses
    interval: 1m
    input_series:
      - series: 'cronjob_controller_build_info{job="cc", instance="a", namespace="s"}'
        values: '1x40'
      - series: 'rest_client_requests_total{job="cc", instance="a", namespace="s", code="200", method="GET"}'
        values: '0+80x40'
      - series: 'rest_client_requests_total{job="cc", instance="a", namespace="s", code="<error>", method="GET"}'
        values: '0+10x40'
      - series: 'rest_client_requests_total{job="cc", instance="a", namespace="s", code="503", method="PATCH"}'
        values: '0+10x40'
      - series: 'rest_client_requests_total{job="cc", instance="a", namespace="s", code="403", method="PATCH"}'
        values: '0+1x40'
    alert_rule_test:
      - alertname: CronJobControllerApiErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: s}
            exp_annotations:
              summary: 19.8% of cronjob-controller's requests fail.
              description: The API server responds with 5xx or 429, or not at all. Runs start late; none is lost as long as its deadline has not passed.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerapierrors
      - alertname: CronJobControllerForbidden
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: s, method: PATCH, code: "403"}
            exp_annotations:
              summary: The API server rejects PATCH requests of cronjob-controller with 403.
              description: An RBAC permission is missing or the token is invalid. CronJobRunsFail covers rejected POST requests, because quotas and webhooks also return 403.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobcontrollerforbidden

  - name: what goes wrong inside
    interval: 1m
    input_series:
      - series: 'workqueue_longest_running_processor_seconds{namespace="s", pod="a", name="kubernetes-cronjob"}'
        values: '0x5 200x20'
      - series: 'workqueue_longest_running_processor_seconds{namespace="s", pod="other", name="garbage_collector_attempt_to_delete"}'
        values: '900x30'
      - series: 'reflector_interruptions_total{namespace="s", pod="a", resource="jobs.batch", reason="connection"}'
        values: '0+2x60'
      # Watches that hold back what happens: two of 90 s each before a list shows it.
      - series: 'reflector_interruptions_total{namespace="s", pod="a", resource="cronjobs.batch", reason="silent"}'
        values: '0+0.6x60'
      - series: 'engine_steps_total{namespace="s", pod="a", name="kubernetes-cronjob", result="panicked"}'
        values: '0x10 1x10'
      - series: 'engine_panicked_messages_total{namespace="s", pod="a", name="volcano-cronjob"}'
        values: '0x10 1x10'
      - series: 'cron_broken_invariants_total{namespace="s", pod="a", controller="kubernetes-cronjob", invariant="created_not_due"}'
        values: '0x10 1x10'
      - series: 'engine_overlapping_steps_total{namespace="s", pod="a", name="volcano-cronjob"}'
        values: '0x10 1x10'
      - series: 'reflector_unreadable_objects{namespace="s", pod="a", resource="cronjobs.batch"}'
        values: '0x10 1x50'
      - series: 'reflector_unreadable_objects{namespace="s", pod="b", resource="cronjobs.batch"}'
        values: '0x10 1x50'
      # Mended after a while.
      - series: 'reflector_unreadable_objects{namespace="s", pod="a", resource="cronjobs.batch.volcano.sh"}'
        values: '3x20 0x40'
      - series: 'cronjob_controller_tls_certificate_loads_total{namespace="s", pod="a", result="broken"}'
        values: '0x10 1x10'
      - series: 'cronjob_controller_tls_certificate_loads_total{namespace="s", pod="b", result="loaded"}'
        values: '0+1x20'
      # Met at the start.
      - series: 'cronjob_controller_tls_certificate_loads_total{namespace="s", pod="new", result="broken"}'
        values: '_x10 1x20'
      - series: 'engine_clock_steps_total{namespace="s", pod="a", name="kubernetes-cronjob"}'
        values: '0+1x60'
      # One step, counted by each controller of a pod.
      - series: 'engine_clock_steps_total{namespace="s", pod="b", name="kubernetes-cronjob"}'
        values: '0x20 1x40'
      - series: 'engine_clock_steps_total{namespace="s", pod="b", name="volcano-cronjob"}'
        values: '0x20 1x40'
      - series: 'engine_clock_steps_total{namespace="s", pod="b", name="kubernetes-job"}'
        values: '0x20 1x40'
      - series: 'engine_clock_steps_total{namespace="s", pod="b", name="kubernetes-job-orphans"}'
        values: '0x20 1x40'
      - series: 'engine_clock_steps_total{namespace="s", pod="b", name="kubernetes-ttl-after-finished"}'
        values: '0x20 1x40'
    promql_expr_test:
      - expr: count by (alertname, controller, name, resource, pod) (ALERTS{alertstate="firing", alertname=~"CronJobController(Stuck|Panics|BrokenInvariant|UnreadableObjects|CertificateBroken)"})
        eval_time: 15m
        exp_samples:
          - labels: '{alertname="CronJobControllerStuck", name="kubernetes-cronjob", pod="a"}'
            value: 1
          - labels: '{alertname="CronJobControllerCertificateBroken", pod="a"}'
            value: 1
          - labels: '{alertname="CronJobControllerCertificateBroken", pod="new"}'
            value: 1
          - labels: '{alertname="CronJobControllerBrokenInvariant", controller="kubernetes-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobControllerBrokenInvariant", name="volcano-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobControllerPanics", name="kubernetes-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobControllerPanics", name="volcano-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobControllerUnreadableObjects", resource="cronjobs.batch"}'
            value: 1
          - labels: '{alertname="CronJobControllerUnreadableObjects", resource="cronjobs.batch.volcano.sh"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"CronJobController(ClockSteps|CacheInterrupted|UnreadableObjects)"})
        eval_time: 50m
        exp_samples:
          - labels: '{alertname="CronJobControllerClockSteps"}'
            value: 1
          - labels: '{alertname="CronJobControllerCacheInterrupted"}'
            value: 2
          - labels: '{alertname="CronJobControllerUnreadableObjects"}'
            value: 1

  - name: what goes wrong with runs
    interval: 1m
    input_series:
      - series: 'cron_runs_total{namespace="s", controller="kubernetes-cronjob", result="failed"}'
        values: '0x2 1+1x30'
      # Refused once, and taken by the next attempt.
      - series: 'cron_runs_total{namespace="s", controller="volcano-cronjob", result="failed"}'
        values: '0x2 1x30'
      - series: 'cron_missed_runs_total{namespace="s", controller="volcano-cronjob"}'
        values: '0x5 1x20'
      # What an outage cost, counted before the pod was scraped for the first time.
      - series: 'cron_missed_runs_total{namespace="s", controller="kubernetes-cronjob"}'
        values: '_x10 5x40'
      - series: 'cron_schedule_lag_seconds_bucket{namespace="s", controller="kubernetes-cronjob", le="8"}'
        values: '0+10x40'
      - series: 'cron_schedule_lag_seconds_bucket{namespace="s", controller="kubernetes-cronjob", le="32"}'
        values: '0+20x40'
      - series: 'cron_schedule_lag_seconds_bucket{namespace="s", controller="kubernetes-cronjob", le="+Inf"}'
        values: '0+20x40'
      - series: 'cron_invalid{namespace="s", controller="kubernetes-cronjob", reason="time_zone"}'
        values: '1x60'
      - series: 'cron_invalid{namespace="s", controller="kubernetes-cronjob", reason="schedule"}'
        values: '0x60'
      - series: 'cron_crowded{namespace="s", controller="kubernetes-cronjob"}'
        values: '0x60'
      - series: 'cron_crowded{namespace="s", controller="volcano-cronjob"}'
        values: '2x60'
    promql_expr_test:
      - expr: count by (alertname, controller) (ALERTS{alertstate="firing", alertname=~"CronJobRuns(Fail|Missed)"})
        eval_time: 15m
        exp_samples:
          - labels: '{alertname="CronJobRunsFail", controller="kubernetes-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobRunsMissed", controller="kubernetes-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobRunsMissed", controller="volcano-cronjob"}'
            value: 1
      - expr: count by (alertname, controller, reason) (ALERTS{alertstate="firing", alertname=~"CronJobRuns(Late|Missed)|CronJobs(Invalid|Crowded)"})
        eval_time: 35m
        exp_samples:
          - labels: '{alertname="CronJobsCrowded", controller="volcano-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobRunsLate", controller="kubernetes-cronjob"}'
            value: 1
          - labels: '{alertname="CronJobsInvalid", controller="kubernetes-cronjob", reason="time_zone"}'
            value: 1

  - name: a certificate near its end, unless there is none
    interval: 1m
    input_series:
      - series: 'cronjob_controller_tls_certificate_expiry_timestamp_seconds{pod="soon"}'
        values: '500000x120'
      - series: 'cronjob_controller_tls_certificate_expiry_timestamp_seconds{pod="later"}'
        values: '700000x120'
      - series: 'cronjob_controller_tls_certificate_expiry_timestamp_seconds{pod="plain"}'
        values: '0x120'
    promql_expr_test:
      - expr: count by (pod) (ALERTS{alertstate="firing", alertname="CronJobControllerCertificateExpires"})
        eval_time: 90m
        exp_samples:
          - labels: '{pod="soon"}'
            value: 1

  - name: steps of Jobs that fail, and Pods that nobody counts, but for those of kube-controller-manager
    interval: 1m
    input_series:
      - series: 'cronjob_controller_build_info{job="cc", instance="a", namespace="n"}'
        values: '1x60'
      - series: 'job_controller_job_syncs_total{job="cc", instance="a", namespace="n", result="error"}'
        values: '0+3x60'
      - series: 'job_controller_job_syncs_total{job="cc", instance="a", namespace="n", result="success"}'
        values: '0+7x60'
      - series: 'job_controller_job_syncs_total{job="kcm", instance="k", namespace="kube-system", result="error"}'
        values: '0+3x60'
      - series: 'cronjob_controller_held_pods{job="cc", instance="a", namespace="n", pod="stands"}'
        values: '0x47 1x12'
      - series: 'cronjob_controller_held_pods{job="cc", instance="a", namespace="n", pod="refused"}'
        values: '0+1x60'
      - series: 'cronjob_controller_held_pods{job="cc", instance="a", namespace="n", pod="moves"}'
        values: '0x49 1 0x9'
    promql_expr_test:
      - expr: count by (alertname, namespace, pod) (ALERTS{alertstate="firing", alertname=~"JobStepsFail|JobPodsNotCounted"})
        eval_time: 50m
        exp_samples:
          - labels: '{alertname="JobStepsFail", namespace="n"}'
            value: 1
          - labels: '{alertname="JobPodsNotCounted", namespace="n", pod="stands"}'
            value: 1
          - labels: '{alertname="JobPodsNotCounted", namespace="n", pod="refused"}'
            value: 1

  - name: overdue, unless it is suspended or at work
    interval: 1m
    input_series:
      - series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="late"}'
        values: '0x40'
      - series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="suspended"}'
        values: '0x40'
      - series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="at-work"}'
        values: '0x40'
      - series: 'kube_cronjob_spec_suspend{namespace="n", cronjob="suspended"}'
        values: '1x40'
      - series: 'kube_cronjob_spec_suspend{namespace="n", cronjob="late"}'
        values: '0x40'
      - series: 'kube_cronjob_status_active{namespace="n", cronjob="at-work"}'
        values: '1x40'
      - series: 'kube_cronjob_status_active{namespace="n", cronjob="late"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (cronjob) (ALERTS{alertstate="firing", alertname="CronJobOverdue"})
        eval_time: 20m
        exp_samples:
          - labels: '{cronjob="late"}'
            value: 1
  - name: CronJobBlocked names the CronJob
    interval: 1m
    input_series:
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="backup", reason="Forbid"}'
        values: '60x60'
    alert_rule_test:
      - {eval_time: 15m, alertname: CronJobBlocked, exp_alerts: []}
      - eval_time: 25m
        alertname: CronJobBlocked
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: shop, cronjob_namespace: shop, cronjob: backup, reason: Forbid}
            exp_annotations:
              summary: CronJob shop/backup is blocked (Forbid).
              description: No run has started since a scheduled time more than 15 minutes ago.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobblocked
  - name: CronJobFailingRepeatedly names the CronJob
    interval: 1m
    input_series:
      - series: 'cron_consecutive_failures{namespace="s", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="backup"}'
        values: '2x10 3x50'
      - series: 'cron_unhealthy{namespace="s", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="backup", health="Failing"}'
        values: '1x60'
    alert_rule_test:
      - {eval_time: 9m, alertname: CronJobFailingRepeatedly, exp_alerts: []}
      - eval_time: 15m
        alertname: CronJobFailingRepeatedly
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: shop, cronjob_namespace: shop, cronjob: backup}
            exp_annotations:
              summary: CronJob shop/backup keeps failing.
              description: At least three scheduled runs have failed in a row.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobfailingrepeatedly
  - name: CronJobIncomplete names the CronJob, lasts through another health and a failover, and ends with the last time at 31m
    interval: 1m
    input_series:
      - series: 'cron_outstanding_times{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="daily"}'
        values: '_x5 3x14 stale'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="daily", health="Failing"}'
        values: '_x5 1x4 stale'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="daily", health="Incomplete"}'
        values: '_x10 1x9 stale'
      - series: 'cron_outstanding_times{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="daily"}'
        values: '_x22 1x8 stale'
      - series: 'cron_unhealthy{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="daily", health="Incomplete"}'
        values: '_x22 1x8 stale'
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="CronJobIncomplete", alertstate="firing"}[24m30s]) == bool 25
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="CronJobIncomplete", alertstate="firing", severity="warning", controller="kubernetes-cronjob", namespace="shop", cronjob_namespace="shop", cronjob="daily"}'
            value: 1
    alert_rule_test:
      - {eval_time: 4m, alertname: CronJobIncomplete, exp_alerts: []}
      - eval_time: 7m
        alertname: CronJobIncomplete
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: shop, cronjob_namespace: shop, cronjob: daily}
            exp_annotations:
              summary: CronJob shop/daily has outstanding times.
              description: Scheduled times that each need a run have failed or were missed. They stay until a backfill succeeds for them, or they are dismissed.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobincomplete
      - {eval_time: 34m, alertname: CronJobIncomplete, exp_alerts: []}
  - name: a suspension at 10m resolves CronJobIncomplete, though the times stay counted and another CronJob is unhealthy
    interval: 1m
    input_series:
      - series: 'cron_outstanding_times{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="daily"}'
        values: '2x20'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="daily", health="Incomplete"}'
        values: '1x9 stale'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="other", health="Failing"}'
        values: '1x20'
    promql_expr_test:
      - expr: count by (cronjob) (ALERTS{alertname="CronJobIncomplete", alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{cronjob="daily"}', value: 1}
      - expr: ALERTS{alertname="CronJobIncomplete"}
        eval_time: 13m
        exp_samples: []
  - name: the health Incomplete from 10m keeps no alert about failures or an annotation firing
    interval: 1m
    input_series:
      - series: 'cron_consecutive_failures{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing"}'
        values: '3x20'
      - series: 'cron_outstanding_times{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing"}'
        values: '3x20'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing", health="Failing"}'
        values: '1x9 stale'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing", health="Incomplete"}'
        values: '_x10 1x10'
      - series: 'cron_invalid_annotations{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid"}'
        values: '1x20'
      - series: 'cron_outstanding_times{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid"}'
        values: '_x10 1x10'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid", health="Invalid"}'
        values: '1x9 stale'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid", health="Incomplete"}'
        values: '_x10 1x10'
    promql_expr_test:
      - expr: count by (alertname, cronjob) (ALERTS{cronjob!="", alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="CronJobFailingRepeatedly", cronjob="failing"}', value: 1}
          - {labels: '{alertname="CronJobIncomplete", cronjob="failing"}', value: 1}
          - {labels: '{alertname="CronJobAnnotationInvalid", cronjob="invalid"}', value: 1}
      - expr: count by (alertname, cronjob) (ALERTS{cronjob!="", alertstate="firing"})
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="CronJobIncomplete", cronjob="failing"}', value: 1}
          - {labels: '{alertname="CronJobIncomplete", cronjob="invalid"}', value: 1}
  - name: CronJobNoRecentSuccess names the CronJob
    interval: 1m
    input_series:
      - series: 'cron_success_expected_timestamp_seconds{namespace="s", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="backup"}'
        values: '600x60'
    alert_rule_test:
      - {eval_time: 20m, alertname: CronJobNoRecentSuccess, exp_alerts: []}
      - eval_time: 30m
        alertname: CronJobNoRecentSuccess
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: shop, cronjob_namespace: shop, cronjob: backup}
            exp_annotations:
              summary: CronJob shop/backup has not succeeded in time.
              description: Its succeed-within deadline has passed or, without that annotation, two scheduled times and the usual duration of a run.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobnorecentsuccess

  - name: installations with different Lease names may both lead
    interval: 1m
    input_series:
      - {series: 'cronjob_controller_build_info{job="cc", instance="a", namespace="s"}', values: '1x20'}
      - {series: 'cronjob_controller_build_info{job="cc", instance="b", namespace="t"}', values: '1x20'}
      - {series: 'leader_election_master_status{job="cc", instance="a", namespace="s", name="cc.s"}', values: '1x20'}
      - {series: 'leader_election_master_status{job="cc", instance="b", namespace="t", name="cc.t"}', values: '1x20'}
    alert_rule_test:
      - {alertname: CronJobControllerTwoLeaders, eval_time: 10m, exp_alerts: []}

  - name: adopted CronJobs without a controller
    interval: 1m
    input_series:
      - {series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="stranded"}', values: '60x20'}
      - {series: 'kube_cronjob_spec_starting_deadline_seconds{namespace="n", cronjob="stranded"}', values: '0x20'}
      - {series: 'kube_cronjob_status_active{namespace="n", cronjob="stranded"}', values: '0x20'}
      - {series: 'kube_cronjob_info{namespace="n", cronjob="stranded", concurrency_policy="Forbid"}', values: '1x20'}
      - {series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="replacing"}', values: '60x20'}
      - {series: 'kube_cronjob_spec_starting_deadline_seconds{namespace="n", cronjob="replacing"}', values: '0x20'}
      - {series: 'kube_cronjob_status_active{namespace="n", cronjob="replacing"}', values: '1x20'}
      - {series: 'kube_cronjob_info{namespace="n", cronjob="replacing", concurrency_policy="Replace"}', values: '1x20'}
      - {series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="busy"}', values: '60x20'}
      - {series: 'kube_cronjob_spec_starting_deadline_seconds{namespace="n", cronjob="busy"}', values: '0x20'}
      - {series: 'kube_cronjob_status_active{namespace="n", cronjob="busy"}', values: '1x20'}
      - {series: 'kube_cronjob_info{namespace="n", cronjob="busy", concurrency_policy="Forbid"}', values: '1x20'}
      - {series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="built-in"}', values: '60x20'}
      - {series: 'kube_cronjob_spec_starting_deadline_seconds{namespace="n", cronjob="built-in"}', values: '60x20'}
      - {series: 'kube_cronjob_status_active{namespace="n", cronjob="built-in"}', values: '0x20'}
      - {series: 'kube_cronjob_info{namespace="n", cronjob="built-in", concurrency_policy="Allow"}', values: '1x20'}
      - {series: 'kube_cronjob_next_schedule_time{namespace="n", cronjob="skipping"}', values: '60x20'}
      - {series: 'kube_cronjob_spec_starting_deadline_seconds{namespace="n", cronjob="skipping"}', values: '0x20'}
      - {series: 'kube_cronjob_status_active{namespace="n", cronjob="skipping"}', values: '0x20'}
      - {series: 'kube_cronjob_info{namespace="n", cronjob="skipping", concurrency_policy="Allow"}', values: '1x20'}
      - {series: 'cron_consecutive_failures{namespace="s", cronjob_namespace="n", cronjob="skipping"}', values: '0x20'}
    promql_expr_test:
      - expr: ALERTS{alertname="CronJobAdoptedNotRunning", alertstate="firing"}
        eval_time: 10m
        exp_samples: []
      - expr: count by (cronjob) (ALERTS{alertname="CronJobAdoptedNotRunning", alertstate="firing"})
        eval_time: 13m
        exp_samples:
          - {labels: '{cronjob="stranded"}', value: 1}
          - {labels: '{cronjob="replacing"}', value: 1}
  - name: an invalid annotation is reported, and a CronJob with policies is not overdue
    interval: 1m
    input_series:
      - series: 'cron_invalid_annotations{controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="backup"}'
        values: '1x60'
      - series: 'cron_unhealthy{controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="backup", health="Invalid"}'
        values: '1x60'
      - series: 'cron_invalid_annotations{controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="suspended"}'
        values: '1x60'
      - series: 'cron_has_policy{namespace="s", cronjob_namespace="shop", cronjob="backup"}'
        values: '1x60'
      - series: 'kube_cronjob_next_schedule_time{namespace="shop", cronjob="backup"}'
        values: '0x60'
    alert_rule_test:
      - {eval_time: 30m, alertname: CronJobOverdue, exp_alerts: []}
      - eval_time: 10m
        alertname: CronJobAnnotationInvalid
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: shop, cronjob_namespace: shop, cronjob: backup}
            exp_annotations:
              summary: CronJob shop/backup has an invalid annotation or calendar.
              description: No run starts until it is fixed. The event InvalidAnnotation has the details.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobannotationinvalid
  - name: a drop fires once, also before the first scrape
    interval: 1m
    input_series:
      - {series: 'cron_notifications_total{namespace="s", receiver="sound", result="dropped"}', values: '0x60'}
      - {series: 'cron_notifications_total{namespace="s", receiver="sound", result="sent"}', values: '0+5x60'}
      - {series: 'cron_notifications_total{namespace="s", receiver="later", result="dropped"}', values: '0x29 1x30'}
      - {series: 'cron_notifications_total{namespace="s", receiver="early", result="dropped"}', values: '2x60'}
    promql_expr_test:
      - expr: count by (receiver) (ALERTS{alertname="CronJobNotificationsDropped", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{receiver="early"}', value: 1}
      - expr: count by (receiver) (ALERTS{alertname="CronJobNotificationsDropped", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{receiver="later"}', value: 1}
      - expr: count by (receiver) (ALERTS{alertname="CronJobNotificationsDropped", alertstate="firing"})
        eval_time: 55m
        exp_samples: []
  - name: lasting errors and backlogs fire, brief errors and busy receivers do not
    interval: 1m
    input_series:
      - {series: 'cron_notification_errors_total{namespace="s", receiver="dead"}', values: '0+1x30'}
      - {series: 'cron_notification_queue_depth{namespace="s", receiver="dead"}', values: '3x30'}
      - {series: 'cron_notifications_total{namespace="s", receiver="dead", result="sent"}', values: '7x30'}
      - {series: 'cron_notification_errors_total{namespace="s", receiver="busy"}', values: '0 0 1 2 3x26'}
      - {series: 'cron_notification_queue_depth{namespace="s", receiver="busy"}', values: '40x30'}
      - {series: 'cron_notifications_total{namespace="s", receiver="busy", result="sent"}', values: '0+100x30'}
      - {series: 'cron_notification_queue_depth{namespace="s", receiver="slow"}', values: '2000+50x30'}
      - {series: 'cron_notifications_total{namespace="s", receiver="slow", result="sent"}', values: '0+100x30'}
      - {series: 'cron_notification_queue_depth{namespace="s", receiver="idle"}', values: '0x30'}
    promql_expr_test:
      - expr: count by (receiver) (ALERTS{alertname="CronJobNotificationsFailing", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (receiver) (ALERTS{alertname="CronJobNotificationsBacklog", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (receiver) (ALERTS{alertname="CronJobNotificationsFailing", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{receiver="dead"}', value: 1}
      - expr: count by (receiver) (ALERTS{alertname="CronJobNotificationsBacklog", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{receiver="dead"}', value: 1}
          - {labels: '{receiver="slow"}', value: 1}

  - name: an alert keeps firing through a scrape without a leader
    interval: 1m
    input_series:
      - series: 'cron_success_expected_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '1x19 stale'
      - series: 'cron_success_expected_timestamp_seconds{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '_x21 1x20'
    promql_expr_test:
      - expr: count(ALERTS{alertname="CronJobNoRecentSuccess", alertstate="firing"})
        eval_time: 19m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: count(ALERTS{alertname="CronJobNoRecentSuccess", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: count(ALERTS{alertname="CronJobNoRecentSuccess", alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{}', value: 1}

  - name: a failover at 35m interrupts no alert, and all end soon after their problems do at 46m
    interval: 1m
    input_series:
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="blocked", reason="Forbid"}'
        values: '1x34 stale'
      - series: 'cron_consecutive_failures{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing"}'
        values: '3x34 stale'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing", health="Failing"}'
        values: '1x34 stale'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid", health="Invalid"}'
        values: '1x34 stale'
      - series: 'cron_invalid_annotations{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid"}'
        values: '1x34 stale'
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="rejected", reason="CreateFailed"}'
        values: '1x34 stale'
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="blocked", reason="Forbid"}'
        values: '_x37 1x8 stale'
      - series: 'cron_consecutive_failures{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing"}'
        values: '_x37 3x8 stale'
      - series: 'cron_unhealthy{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="failing", health="Behind"}'
        values: '_x37 1x8 stale'
      - series: 'cron_unhealthy{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid", health="Invalid"}'
        values: '_x37 1x8 stale'
      - series: 'cron_invalid_annotations{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="invalid"}'
        values: '_x37 1x8 stale'
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="rejected", reason="CreateFailed"}'
        values: '_x37 1x8 stale'
      - series: 'cron_runs_total{namespace="s", pod="a", controller="kubernetes-cronjob", result="failed"}'
        values: '0+1x34 stale'
      - series: 'cron_runs_total{namespace="s", pod="b", controller="kubernetes-cronjob", result="failed"}'
        values: '0x36 1+1x8 9x10'
      - series: 'cron_invalid{namespace="s", pod="a", controller="kubernetes-cronjob", reason="schedule"}'
        values: '1x34 0x20'
      - series: 'cron_invalid{namespace="s", pod="b", controller="kubernetes-cronjob", reason="schedule"}'
        values: '0x36 1x8 0x10'
      - series: 'cron_crowded{namespace="s", pod="a", controller="kubernetes-cronjob"}'
        values: '1x34 0x20'
      - series: 'cron_crowded{namespace="s", pod="b", controller="kubernetes-cronjob"}'
        values: '0x36 1x8 0x10'
    promql_expr_test:
      - expr: count by (alertname, namespace, cronjob) (count_over_time(ALERTS{alertstate="firing", alertname!="CronJobControllerDown"}[10m30s]) == 11)
        eval_time: 44m
        exp_samples:
          - {labels: '{alertname="CronJobBlocked", namespace="shop", cronjob="blocked"}', value: 1}
          - {labels: '{alertname="CronJobBlocked", namespace="shop", cronjob="rejected"}', value: 1}
          - {labels: '{alertname="CronJobRunsFail", namespace="shop", cronjob="rejected"}', value: 1}
          - {labels: '{alertname="CronJobFailingRepeatedly", namespace="shop", cronjob="failing"}', value: 1}
          - {labels: '{alertname="CronJobAnnotationInvalid", namespace="shop", cronjob="invalid"}', value: 1}
          - {labels: '{alertname="CronJobsInvalid", namespace="s"}', value: 1}
          - {labels: '{alertname="CronJobsCrowded", namespace="s"}', value: 1}
      - expr: max_over_time(ALERTS{alertname="CronJobRunsFail", alertstate="firing", cronjob=""}[1h])
        eval_time: 49m
        exp_samples: []
      - expr: ALERTS{alertstate="firing", alertname!="CronJobControllerDown"}
        eval_time: 49m
        exp_samples: []

  - name: the values of a former leader give way to those of the new one
    interval: 1m
    input_series:
      - series: 'cron_success_expected_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '1x19 stale'
      - series: 'cron_success_expected_timestamp_seconds{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '_x21 9000x20'
      - series: 'cron_consecutive_failures{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '3x19 stale'
      - series: 'cron_consecutive_failures{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '_x21 0x20'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", health="Failing"}'
        values: '1x19 stale'
      - series: 'cron_unhealthy{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", health="Blocked"}'
        values: '_x21 1x20'
    promql_expr_test:
      - expr: count(ALERTS{cronjob="report", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{}', value: 2}
      - expr: ALERTS{cronjob="report"}
        eval_time: 23m
        exp_samples: []

  - name: a CronJob that skips runs on purpose stays exempt during a failover
    interval: 1m
    input_series:
      - series: 'cron_has_policy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '1x19 stale'
      - series: 'cron_has_policy{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '_x22 1x20'
      - series: 'cron_consecutive_failures{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '0x19 stale'
      - series: 'cron_consecutive_failures{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '_x22 0x20'
      - {series: 'kube_cronjob_next_schedule_time{namespace="shop", cronjob="report"}', values: '0x60'}
      - {series: 'kube_cronjob_spec_starting_deadline_seconds{namespace="shop", cronjob="report"}', values: '0x60'}
    promql_expr_test:
      # Not even pending.
      - expr: count_over_time(ALERTS{cronjob="report"}[1h])
        eval_time: 40m
        exp_samples: []
      # The second leader is gone for good.
      - expr: count by (alertname, namespace) (ALERTS{cronjob="report", alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - {labels: '{alertname="CronJobOverdue", namespace="shop"}', value: 1}
          - {labels: '{alertname="CronJobAdoptedNotRunning", namespace="shop"}', value: 1}

  - name: a healthy suspended CronJob fires nothing
    interval: 1m
    input_series:
      - series: 'cron_missed_runs_total{namespace="s", pod="a", controller="kubernetes-cronjob"}'
        values: '0x60'
      - series: 'cron_consecutive_failures{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="cleanup"}'
        values: '0x60'
      - series: 'cron_last_success_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="cleanup"}'
        values: '1x60'
      - {series: 'kube_cronjob_next_schedule_time{namespace="shop", cronjob="cleanup"}', values: '60x60'}
      - {series: 'kube_cronjob_spec_suspend{namespace="shop", cronjob="cleanup"}', values: '1x60'}
      - {series: 'kube_cronjob_status_active{namespace="shop", cronjob="cleanup"}', values: '0x60'}
      - {series: 'kube_cronjob_spec_starting_deadline_seconds{namespace="shop", cronjob="cleanup"}', values: '0x60'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname!="CronJobControllerDown"}[1h])
        eval_time: 1h
        exp_samples: []

  - name: a suspension or a successful manual run at 20m resolves the alerts, though the failures stay counted
    interval: 1m
    input_series:
      - series: 'cron_consecutive_failures{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '3x40'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", health="Failing"}'
        values: '1x19 stale'
      - series: 'cron_success_expected_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report"}'
        values: '1x19 stale'
    promql_expr_test:
      - expr: count(ALERTS{cronjob="report", alertstate="firing"})
        eval_time: 19m
        exp_samples:
          - {labels: '{}', value: 2}
      - expr: ALERTS{cronjob="report"}
        eval_time: 23m
        exp_samples: []

  - name: CronJobRunsFail names the CronJob, and ends with the rejections
    interval: 1m
    input_series:
      - series: 'cron_runs_total{namespace="s", pod="a", controller="kubernetes-cronjob", result="failed"}'
        values: '0 1+1x19 20x20'
      # Stays until the next run starts.
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", reason="CreateFailed"}'
        values: '_ 60x40'
    promql_expr_test:
      - expr: count by (namespace, cronjob) (max_over_time(ALERTS{alertname="CronJobRunsFail", alertstate="firing"}[1h]))
        eval_time: 40m
        exp_samples:
          - {labels: '{namespace="shop", cronjob="report"}', value: 1}
      - expr: ALERTS{alertname="CronJobRunsFail"}
        eval_time: 25m
        exp_samples: []
    alert_rule_test:
      - alertname: CronJobRunsFail
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: shop, cronjob_namespace: shop, cronjob: report}
            exp_annotations:
              summary: kubernetes-cronjob cannot create Jobs for CronJob shop/report.
              description: The API server rejects them; a quota or an admission webhook is the usual cause. The CronJob has a Warning event FailedCreate with the server's message.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobrunsfail

  - name: CronJobRunsFail names the controller if rejections move from one CronJob to the next
    interval: 1m
    input_series:
      - series: 'cron_runs_total{namespace="s", pod="a", controller="kubernetes-cronjob", result="failed"}'
        values: '0+1x20'
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="first", reason="CreateFailed"}'
        values: '_x1 60x2 stale'
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="second", reason="CreateFailed"}'
        values: '_x5 300x2 stale'
      - series: 'cron_blocked_since_timestamp_seconds{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="third", reason="CreateFailed"}'
        values: '_x9 540x2 stale'
    promql_expr_test:
      - expr: count by (namespace, cronjob) (max_over_time(ALERTS{alertname="CronJobRunsFail", alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples:
          - {labels: '{namespace="s"}', value: 1}
    alert_rule_test:
      - alertname: CronJobRunsFail
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: s}
            exp_annotations:
              summary: kubernetes-cronjob cannot create Jobs.
              description: The API server rejects them; a quota or an admission webhook is the usual cause. The CronJob has a Warning event FailedCreate with the server's message.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobrunsfail

  - name: CronJobRunsMissed names the CronJob, and does not name the controller after the repair
    interval: 1m
    input_series:
      # The counter is one scrape ahead.
      - series: 'cron_missed_runs_total{namespace="s", pod="a", controller="kubernetes-cronjob"}'
        values: '0x19 1x30'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", health="Missed"}'
        values: '_x21 1x4 stale'
    promql_expr_test:
      - expr: count by (namespace, cronjob) (max_over_time(ALERTS{alertname="CronJobRunsMissed", alertstate="firing"}[1h]))
        eval_time: 50m
        exp_samples:
          - {labels: '{namespace="shop", cronjob="report"}', value: 1}
      - expr: ALERTS{alertname="CronJobRunsMissed"}
        eval_time: 29m
        exp_samples: []
    alert_rule_test:
      - alertname: CronJobRunsMissed
        eval_time: 24m
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: shop, cronjob_namespace: shop, cronjob: report}
            exp_annotations:
              summary: CronJob shop/report missed a scheduled run.
              description: A run gets no Job once its deadline has passed or a newer run is due. The run history has the reason.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobrunsmissed

  - name: CronJobRunsMissed outlasts the Pod that counted the miss before its first scrape
    interval: 1m
    input_series:
      - series: 'cron_missed_runs_total{namespace="s", pod="a", controller="kubernetes-cronjob"}'
        values: '1x4 stale'
      - series: 'cron_missed_runs_total{namespace="s", pod="b", controller="kubernetes-cronjob"}'
        values: '0x30'
      - series: 'cron_unhealthy{namespace="s", pod="a", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", health="Missed"}'
        values: '1x4 stale'
      - series: 'cron_unhealthy{namespace="s", pod="b", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", health="Missed"}'
        values: '_x6 1x24'
    promql_expr_test:
      - expr: count by (cronjob) (count_over_time(ALERTS{alertname="CronJobRunsMissed", alertstate="firing"}[1h]) == 14)
        eval_time: 30m
        exp_samples:
          - {labels: '{cronjob="report"}', value: 1}

  - name: CronJobRunsMissed names the controller if no CronJob of that installation shows the miss
    interval: 1m
    input_series:
      - series: 'cron_missed_runs_total{namespace="s", pod="a", controller="kubernetes-cronjob"}'
        values: '_x10 5x30'
      # Skipped under Forbid, which the counter leaves out.
      - series: 'cron_missed_runs_total{namespace="t", pod="c", controller="kubernetes-cronjob"}'
        values: '0x40'
      - series: 'cron_unhealthy{namespace="t", pod="c", controller="kubernetes-cronjob", cronjob_namespace="shop", cronjob="report", health="Missed"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (namespace, cronjob) (max_over_time(ALERTS{alertname="CronJobRunsMissed", alertstate="firing"}[1h]))
        eval_time: 40m
        exp_samples:
          - {labels: '{namespace="s"}', value: 1}
    alert_rule_test:
      - alertname: CronJobRunsMissed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, controller: kubernetes-cronjob, namespace: s}
            exp_annotations:
              summary: kubernetes-cronjob missed 5 scheduled runs.
              description: A run gets no Job once its deadline has passed or a newer run is due. The run history has the reason.
              runbook_url: https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md#cronjobrunsmissed
