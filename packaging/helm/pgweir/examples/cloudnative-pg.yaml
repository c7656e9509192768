# For a CloudNativePG Cluster named "db" in the same namespace. Not tried on Kubernetes.
# The operator moves both Services in a failover, and its certificate names them.
backends: [db-rw, db-ro]
existingSecret: pgweir-users
serverCaSecret: db-ca
service:
  readerPort: 5433
parameters:
  backend_flag0: ALWAYS_PRIMARY|DISALLOW_TO_FAILOVER
  backend_flag1: DISALLOW_TO_FAILOVER
