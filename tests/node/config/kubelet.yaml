apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
# The newer API server has this on by default.
featureGates:
  ContainerRestartRules: true
authentication:
  x509:
    clientCAFile: /run/ca.crt
# These defaults would change the machine or depend on it.
oomScoreAdj: 0
failSwapOn: false
makeIPTablesUtilChains: false
hairpinMode: none
resolvConf: ""
volumePluginDir: /run/volume-plugins
# The disk is the machine's and may be nearly full. A collected image could not be pulled again.
imageGCHighThresholdPercent: 100
evictionHard:
  memory.available: 100Mi
  nodefs.available: 500Mi
