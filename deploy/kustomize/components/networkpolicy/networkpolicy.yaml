apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cronjob-controller
  namespace: cronjob-controller-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: cronjob-controller
      app.kubernetes.io/instance: cronjob-controller
  policyTypes: ["Ingress", "Egress"]
  ingress:
    - ports:
        - port: metrics
          protocol: TCP
    - ports:
        - port: probes
          protocol: TCP
  egress:
    # Some providers give the API server's address as a name.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
        # OpenShift's DNS Pods listen on 5353.
        - port: 5353
          protocol: UDP
        - port: 5353
          protocol: TCP
    # Policies see the server's own address, not the Service's, so its port is seldom 443 alone: minikube's is 8443, MicroK8s' 16443.
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
