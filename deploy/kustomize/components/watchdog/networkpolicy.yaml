# Lets the watchdog reach DNS, the API server and any receiver in a namespace that denies egress by default, and
# the kubelet reach its probes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cronjob-controller-watchdog
  namespace: cronjob-controller-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: watchdog
      app.kubernetes.io/instance: cronjob-controller
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - ports:
        - port: probes
          protocol: TCP
  egress:
    - {}
