# The default configuration of `cronjob-controller run`.
apiVersion: cronjob-controller.config/v1alpha1
kind: ControllerConfiguration
clientConnection:
  # Burst allowed above --kube-api-qps; at least 1. Ignored if --kube-api-qps is 0
  burst: 30
  # Kubeconfig context to use, even in a Pod. Default: the kubeconfig's current-context
  # context:
  # Kubeconfig file. Default: the Pod's service account, then KUBECONFIG, then ~/.kube/config
  # kubeconfig:
  # API server URL ("https://10.0.0.1:6443"); overrides the kubeconfig. Without a kubeconfig, requests are anonymous
  # master:
  # Maximum requests per second to the API server, excluding watches. 0 leaves throttling to API Priority and Fairness and its 429 responses
  qps: 0
controllers:
  # Number of CronJobs that each controller reconciles concurrently; 1 to 4096
  concurrentCronJobSyncs: 256
  # Number of Jobs that kubernetes-job and kubernetes-ttl-after-finished each reconcile concurrently; 1 to 4096
  concurrentJobSyncs: 128
  # Which CronJobs to run: none, marked or all. Required, except with --shadow or without a CronJob controller
  # cronJobController:
  # IANA time zone for CronJobs without spec.timeZone. Default: the TZ environment variable if it is an IANA name, otherwise UTC
  # defaultTimeZone:
  # Watch Pods and Warning events for the causes of failures, where RBAC permits it
  diagnose: true
  # Controllers to run: "*" enables the default ones, "NAME" enables one, "-NAME" disables one
  enabled: ["*"]
  # Jobs with a shorter ttlSecondsAfterFinished get a finalizer until their run is recorded; "0s" turns this off
  holdJobsBelowTtl: "1h"
  # Which Jobs kubernetes-job manages
  jobController: "marked"
  # The spec.managedBy value that assigns a Job to kubernetes-job
  jobControllerName: "cronjob-controller.dev/job-controller"
  # spec.managedBy to set on the Jobs of batch/v1 CronJobs, unless the template sets it or the CronJob is left to the built-in Job controller. Default: unset, which selects that controller
  # jobManagedBy:
  # Namespaces to watch, comma-separated. Roles in these namespaces are sufficient. Default: all namespaces
  # namespaces:
  # Which CronJobs of another controller get a run history, metrics and notifications. Has no effect with --cronjob-controller=all
  observe: "labelled"
  # Backoff after a failed CronJob reconcile: up to 30 s with "default", up to 1000 s with "peers" (as upstream)
  queueRateLimiter: "default"
  # Read the end of each failed container's log, and send the lines that matter to every receiver. They may hold secrets. Needs --diagnose, and get on pods/log
  readLogs: false
  # Store the recent outcomes of each CronJob in its annotation cronjob-controller.dev/history
  runHistory: true
  # Store the termination messages of failed containers in the run history. They may hold secrets, which anyone who can read the CronJob would see
  storeTerminationMessages: false
  # Let the Job controller create Pods only as fast as their scheduler takes them, so that a burst does not fill the scheduler's queue. It does not hold them back to fewer than 20 Pods, or 10 new Jobs, a second
  waitForScheduler: true
# Feature gates, as comma-separated NAME=true|false pairs
featureGates: {}
health:
  # Address for /healthz, /livez and /readyz (plain HTTP); 0 disables it
  bindAddress: ":8081"
  # The watchdog's Deployment, in the controller's namespace. The leader tells the default receivers if it has no ready Pod for ten minutes. Default: none
  # watchdog:
leaderElection:
  # Run the controllers only while holding the leader Lease. Disable this only with a single replica
  leaderElect: true
  # How long standby replicas wait after the last observed renewal before acquiring the Lease; whole seconds
  leaseDuration: "15s"
  # How long the leader retries a renewal before it stops leading; less than the lease duration
  renewDeadline: "10s"
  # Name of the Lease. With --namespaces, the default name gets a hash of the list as a suffix
  resourceName: "cronjob-controller"
  # Namespace of the Lease. Default: the namespace of the Pod or of the kubeconfig context
  # resourceNamespace:
  # Interval between attempts to acquire or renew the Lease
  retryPeriod: "2s"
logging:
  # Log format: text or json. Logs go to standard error
  format: "text"
  # Log level (error, warn, info, debug, trace, off), or levels per module ("warn,cronjob_controller::cluster=debug")
  level: "info"
metrics:
  # Address for /metrics, /statusz and /flagz. ":PORT" listens on all interfaces; 0 disables it
  bindAddress: ":8443"
  # Which CronJobs have metrics of their own
  perCronJob: "all"
  # Maximum number of CronJobs with metrics of their own. Unhealthy ones are exported first
  perCronJobLimit: 1000
  # Serve metrics over HTTPS. Clients need a bearer token with get permission on the path
  secure: true
  # PEM file with the certificate chain of the metrics port. Default: a self-signed certificate
  # tlsCertFile:
  # PEM file with the private key for --tls-cert-file
  # tlsPrivateKeyFile:
# Receivers and the heartbeat; see docs/guides/notifications.md
# notifications:
shadow:
  # Write nothing to the cluster, and report where the active controller behaves differently from this one
  enabled: false
  # File that --shadow appends its JSON lines to, or "-" for standard output
  report: "-"
# How long running reconciles may continue after SIGTERM
shutdownBudget: "25s"
