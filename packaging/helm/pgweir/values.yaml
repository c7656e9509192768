image:
  repository: pgweir
  tag: ""               # required; put it in quotes
  pullPolicy: IfNotPresent
imagePullSecrets: []
# Each replica has its own pools. For the most that can run at once, including those of a rollout, set
#   parameters.connection_budget = (max_connections - reserved slots - other clients) / replicas - 9
# The 9 slots are for a replica's own queries. "pgweir doctor" warns if the running replicas could fill a server.
replicas: 2

# The servers, as HOST or HOST:PORT; list each pod. If there are several, the current primary gets no reads;
# parameters.primary_weight changes that. Without any, parameters.backend_discovery_host must name a headless Service.
backends: []

# Required: a Secret with the key "users", which has one line USER:PASSWORD for each role that logs in
# and for sr_check_user. All of its keys are mounted in /etc/pgweir/secret.
existingSecret: ""

# Any parameter of pgweir.conf, except port, standby_port and http_port. null removes a line.
# Sizes such as default_pool_size apply to each replica. For a Service or an endpoint in backends, set backend_flagN; see examples/two-services.yaml.
parameters:
  sr_check_user: pgweir
  auth_type: scram-sha-256
  # The replicas do not coordinate and keep no state, so the cluster's operator must do the failover.
  auto_promote: false
# Appended to pgweir.conf, for sections such as [databases].
extraConfig: ""

# A kubernetes.io/tls Secret. With it, clients must use TLS.
tlsSecret: ""
# A Secret with the servers' CA in the key ca.crt. With it, server_tls_sslmode is verify-full by default.
serverCaSecret: ""

service:
  type: ClusterIP
  port: 5432
  readerPort: null      # such as 5433: its clients use only standbys
  annotations: {}

serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# A stopping pod accepts clients for this long, while Kubernetes removes it from the Service.
preStopSeconds: 5
# It then disconnects its clients gradually. The last 10 s of this time are left to open transactions.
terminationGracePeriodSeconds: 60

# Set runAsUser, runAsGroup and fsGroup to null where the platform assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 998
  runAsGroup: 996
  fsGroup: 996
  seccompProfile:
    type: RuntimeDefault
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]

# The number of child processes follows limits.cpu. Without a limit it is 2; parameters.num_init_children overrides both.
resources:
  requests:
    cpu: 100m
    memory: 128Mi

# Created only if there are several replicas.
podDisruptionBudget:
  enabled: true
  maxUnavailable: 1
# If this is empty, several replicas prefer different nodes.
topologySpreadConstraints: []

# An existing ServiceAccount, such as one with the cloud identity for server_password_command.
serviceAccountName: ""
priorityClassName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
