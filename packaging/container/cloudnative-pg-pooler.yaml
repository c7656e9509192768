# A CloudNativePG Pooler that runs pgweir for the Cluster "db". See doc/cloud.md.
apiVersion: postgresql.cnpg.io/v1
kind: Pooler
metadata:
  name: db-pooler
spec:
  cluster:
    name: db
  instances: 2
  type: rw
  pgbouncer:
    poolMode: transaction
    parameters:
      default_pool_size: "20"
      max_client_conn: "1000"
  template:
    spec:
      containers:
        - name: pgbouncer # the operator requires this name
          image: REGISTRY/pgweir:TAG
          resources:
            limits: {cpu: "2"} # also the number of child processes
          # Without these variables pgweir only pools. With them it sends reads to the standbys.
          env:
            - {name: PGWEIR_BACKENDS, value: "db-rw,db-ro"}
            # A read must see the writes that went through the other instance.
            - {name: PGWEIR_CAUSAL_READS, value: strict}
            # The operator moves these Services, so pgweir must not detach them.
            - {name: PGWEIR_BACKEND_FLAG0, value: "ALWAYS_PRIMARY|DISALLOW_TO_FAILOVER"}
            - {name: PGWEIR_BACKEND_FLAG1, value: DISALLOW_TO_FAILOVER}
            # The operator's own role. It needs no password: on the primary and the standbys it logs
            # in with the client certificate that the operator's pgbouncer.ini names.
            - {name: PGWEIR_SR_CHECK_USER, value: cnpg_pooler_pgbouncer}
            # For the status file. The pod's root file system, with /tmp, is read-only.
            - {name: PGWEIR_WORK_DIR, value: /controller/run}
