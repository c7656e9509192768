# For Patroni's pods behind a headless Service "db-pods" that selects all of them. Each pod is a node.
existingSecret: pgweir-users
serverCaSecret: db-ca
service:
  readerPort: 5433
parameters:
  backend_discovery_host: db-pods
  # Discovered servers are reached by IP address, which their certificates do not name.
  server_tls_sslmode: verify-ca
  # The reader port keeps answering during a failover and while replay stalls, like HAProxy's reader port.
  # In exchange, a read there can miss other clients' recent writes. Set causal_reads: strict if it must see them.
