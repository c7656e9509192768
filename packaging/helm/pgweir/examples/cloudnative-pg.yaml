# For a CloudNativePG Cluster named "db" in the same namespace. Each instance is a node. Not tried with the operator.
# First create a headless Service that selects the instances:
#
#   kubectl create service clusterip db-instances --clusterip=None --tcp=5432
#   kubectl set selector service db-instances cnpg.io/cluster=db,cnpg.io/podRole=instance
existingSecret: pgweir-users
serverCaSecret: db-ca
service:
  readerPort: 5433
parameters:
  backend_discovery_host: db-instances
  # Discovered servers are reached by IP address, which their certificates do not name.
  server_tls_sslmode: verify-ca
  # The reader port keeps answering during a failover and while replay stalls, like HAProxy's reader port.
  # In exchange, a read there can miss other clients' recent writes. Set causal_reads: strict if it must see them.
