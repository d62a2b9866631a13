# What `cronjob-controller run` does without a file, variables or flags.
apiVersion: cronjob-controller.config/v1alpha1
kind: ControllerConfiguration
clientConnection:
  # Requests that may go at once before --kube-api-qps holds; at least 1. Without --kube-api-qps it means nothing
  burst: 30
  # Kubeconfig context to use, even in a pod. Default: the kubeconfig's current-context
  # context:
  # Kubeconfig file. Default: the service account of the pod, else the files in KUBECONFIG, else ~/.kube/config
  # kubeconfig:
  # Address of the API server, instead of the one in the kubeconfig ("https://10.0.0.1:6443"). Without any kubeconfig it is asked without credentials
  # master:
  # Most requests a second to the API server, not counting watches; 0 is no limit of ours: the server's priority and fairness rules decide, and its 429 answers are obeyed
  qps: 0
controllers:
  # CronJobs that each controller works on at the same time; 1 to 4096
  concurrentCronJobSyncs: 256
  # Jobs that kubernetes-job works on at the same time, and that kubernetes-ttl-after-finished deletes; 1 to 4096
  concurrentJobSyncs: 128
  # Zone of CronJobs without spec.timeZone, by its IANA name. Default: the variable TZ if it is an IANA name, else UTC
  # defaultTimeZone:
  # Controllers to run: "*" is all that are on by default, "NAME" enables one, "-NAME" disables one
  enabled: ["*"]
  # Which Jobs kubernetes-job looks after
  jobController: "marked"
  # The name by which spec.managedBy gives a Job to kubernetes-job
  jobControllerName: "cronjob-controller.dev/job-controller"
  # spec.managedBy of the Jobs that CronJobs of batch/v1 start, where their template has none; it says which controller runs their Pods. Default: none, which is the built-in one
  # jobManagedBy:
  # How long a CronJob waits after an error: "default" at most 30 s, "peers" as in the built-in controller at most 1000 s
  queueRateLimiter: "default"
# Features to switch, as NAME=true|false, comma-separated
featureGates: {}
health:
  # Where /healthz, /livez and /readyz are served, plain HTTP; 0 is off
  bindAddress: ":8081"
leaderElection:
  # Work only while holding a Lease that one replica at a time can hold; "--leader-elect=false" always works, for a single replica
  leaderElect: true
  # How long the others wait after the last renewal that they saw before one of them takes over; whole seconds
  leaseDuration: "15s"
  # How long a leader goes on trying to renew before it stops working; less than the lease duration
  renewDeadline: "10s"
  # Name of the Lease
  resourceName: "cronjob-controller"
  # Namespace of the Lease. Default: that of the pod, else that of the kubeconfig's context
  # resourceNamespace:
  # Time between two renewals, and between two tries
  retryPeriod: "2s"
logging:
  # Form of a log line: text or json. Lines go to standard error
  format: "text"
  # Level (error, warn, info, debug, trace, off), or levels for parts of the program ("warn,cronjob_controller::cluster=debug")
  level: "info"
metrics:
  # Where /metrics, /statusz and /flagz are served: ":PORT" is every address, 0 is off
  bindAddress: ":8443"
  # Serve metrics over TLS, to whoever the API server knows by bearer token and lets get the path
  secure: true
  # PEM file with the certificate of the metrics port, and those between it and the root. Default: a certificate made at the start, signed by itself
  # tlsCertFile:
  # PEM file with the private key that belongs to --tls-cert-file
  # tlsPrivateKeyFile:
shadow:
  # Watch and decide, but write nothing, and report where the controller in charge does otherwise than this one would
  enabled: false
  # Where the records of --shadow go, one JSON object a line: a file that is appended to, or "-" for standard output
  report: "-"
# How long steps in flight may take after SIGTERM before they are cut off. Keep it at least 10 s below the pod's terminationGracePeriodSeconds: their events and the hand-over come after it
shutdownBudget: "25s"
