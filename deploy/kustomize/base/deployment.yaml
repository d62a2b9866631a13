apiVersion: apps/v1
kind: Deployment
metadata:
  name: cronjob-controller
spec:
  # One works, the other stands by with full caches.
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: cronjob-controller
      app.kubernetes.io/instance: cronjob-controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cronjob-controller
        app.kubernetes.io/instance: cronjob-controller
      annotations:
        kubectl.kubernetes.io/default-container: controller
    spec:
      serviceAccountName: cronjob-controller
      automountServiceAccountToken: true
      enableServiceLinks: false
      # Above --shutdown-budget (25 s), so that steps in flight end by themselves and the lease is handed over.
      terminationGracePeriodSeconds: 35
      nodeSelector:
        kubernetes.io/os: linux
      # No runAsUser: the image's user 65532 applies, and OpenShift assigns one from the namespace's range.
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: controller
          image: cronjob-controller
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --logging-format=json
          ports:
            - name: metrics
              containerPort: 8443
              protocol: TCP
            - name: probes
              containerPort: 8081
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /livez
              port: probes
            initialDelaySeconds: 5
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              memory: 512Mi
          securityContext:
            # Set on the container: containerd rejects a Pod that has runAsGroup without runAsUser.
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
      # A wish, not a condition: on one node both run there. overlays/replace-ha makes it a condition.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cronjob-controller
              app.kubernetes.io/instance: cronjob-controller
          matchLabelKeys: ["pod-template-hash"]
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cronjob-controller
              app.kubernetes.io/instance: cronjob-controller
          matchLabelKeys: ["pod-template-hash"]
