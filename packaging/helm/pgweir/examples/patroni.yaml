# For Patroni's pods behind a headless Service "db-pods" that selects all of them. Not tried on Kubernetes.
existingSecret: pgweir-users
serverCaSecret: db-ca
service:
  readerPort: 5433
parameters:
  backend_discovery_host: db-pods
  # Discovered servers are reached by IP address, which their certificates do not name.
  server_tls_sslmode: verify-ca
