# All parts of the cluster, kubectl and Helm share one administrator's certificate.
apiVersion: v1
kind: Config
current-context: test
contexts:
  - {name: test, context: {cluster: test, user: node}}
clusters:
  - {name: test, cluster: {server: "https://10.0.0.1:6443", certificate-authority: /run/cluster/ca.crt}}
users:
  - {name: node, user: {client-certificate: /run/cluster/node.crt, client-key: /run/cluster/node.key}}
