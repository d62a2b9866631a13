apiVersion: apps/v1
kind: Deployment
metadata:
  name: cronjob-controller-watchdog
  namespace: cronjob-controller-system
  labels:
    app.kubernetes.io/name: watchdog
    app.kubernetes.io/instance: cronjob-controller
    app.kubernetes.io/component: watchdog
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      # After an upgrade to a bad image or configuration, the old Pod goes on watching.
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: watchdog
      app.kubernetes.io/instance: cronjob-controller
  template:
    metadata:
      labels:
        # Another name keeps the Pods out of the Service and the PodDisruptionBudget.
        app.kubernetes.io/name: watchdog
        app.kubernetes.io/instance: cronjob-controller
        app.kubernetes.io/component: watchdog
      annotations:
        kubectl.kubernetes.io/default-container: watchdog
    spec:
      serviceAccountName: cronjob-controller-watchdog
      automountServiceAccountToken: true
      enableServiceLinks: false
      # It stays to see that a leader remains, and to send the all-clear of an open alarm.
      terminationGracePeriodSeconds: 120
      priorityClassName: cronjob-controller
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: cronjob-controller
                    app.kubernetes.io/instance: cronjob-controller
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: watchdog
          image: cronjob-controller
          imagePullPolicy: IfNotPresent
          args:
            - watchdog
            - --lease=$(NAMESPACE)/cronjob-controller
            - --config=/etc/cronjob-controller/config.yaml
            - --continuous
            - --health-probe-bind-address=:8081
            - --logging-format=json
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.namespace
          ports:
            - name: probes
              containerPort: 8081
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /livez
              port: probes
            initialDelaySeconds: 5
            periodSeconds: 30
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 5
            timeoutSeconds: 5
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext:
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: config
              mountPath: /etc/cronjob-controller
              readOnly: true
      volumes:
        - name: config
          projected:
            sources:
              - configMap:
                  name: cronjob-controller
              - secret:
                  name: receivers
                  optional: true
