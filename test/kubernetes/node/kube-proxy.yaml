apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: /src/test/kubernetes/node/kubeconfig.yaml}
mode: iptables
# With 0, kube-proxy leaves these settings of the kernel alone.
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
