apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [10.0.0.1]
clusterDomain: cluster.local
resolvConf: ""
tlsCertFile: /run/cluster/node.crt
tlsPrivateKeyFile: /run/cluster/node.key
authentication:
  x509: {clientCAFile: /run/cluster/ca.crt}
# With the default, a changed Secret takes up to a minute to reach a pod.
syncFrequency: 10s

# The node has a user namespace, and a cgroup without controllers.
featureGates: {KubeletInUserNamespace: true}
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
localStorageCapacityIsolation: false
failSwapOn: false
volumePluginDir: /var/lib/kubelet/volume-plugins
