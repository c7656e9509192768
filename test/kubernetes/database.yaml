# Patroni with a leader and two standbys. The pods run the programs of the node, so they need no image of their own.
apiVersion: v1
kind: ServiceAccount
metadata: {name: patroni}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: patroni}
rules:
  - {apiGroups: [""], resources: [configmaps, pods], verbs: [create, delete, get, list, patch, update, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: patroni}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: patroni}
subjects: [{kind: ServiceAccount, name: patroni}]
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {application: patroni}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: Service
metadata: {name: db-pods}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {application: patroni}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: Service
metadata: {name: db-rw}
spec: {selector: {application: patroni, role: primary}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: Service
metadata: {name: db-ro}
spec: {selector: {application: patroni, role: replica}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: patroni}
data:
  patroni.yaml: |
    scope: db
    kubernetes: {namespace: default, labels: {application: patroni}}
    watchdog: {mode: "off"}
    restapi: {listen: "0.0.0.0:8008"}
    bootstrap:
      post_init: psql -v ON_ERROR_STOP=1 -f /etc/patroni/objects.sql
      initdb: [no-sync]
      dcs: {ttl: 20, loop_wait: 2, retry_timeout: 9}
    postgresql:
      listen: 0.0.0.0:5432
      bin_dir: /usr/lib/postgresql/17/bin
      data_dir: /tmp/data
      custom_conf: /tmp/server.conf
      pgpass: /tmp/pgpass
      basebackup: [{checkpoint: fast}]
      authentication:
        superuser: {username: postgres, password: super-secret}
        replication: {username: standby, password: standby-secret}
      pg_hba:
        - local all all trust
        - host all all all scram-sha-256
        - host replication standby all scram-sha-256
      parameters:
        unix_socket_directories: /tmp
        shared_buffers: 32MB
        ssl: "on"
        ssl_cert_file: /etc/tls/tls.crt
        ssl_key_file: /etc/tls/tls.key
  passwd: "postgres:x:999:999::/tmp:/bin/sh\n"
  objects.sql: |
    CREATE ROLE pgweir LOGIN PASSWORD 'check-secret' IN ROLE pg_monitor;
    CREATE ROLE app LOGIN PASSWORD 'app-secret';
    CREATE ROLE reports LOGIN PASSWORD 'first-secret';
    CREATE DATABASE app OWNER app;
    \c app
    SET ROLE app;
    CREATE TABLE items (id text);
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {application: patroni}}
  template:
    metadata:
      labels: {application: patroni, cluster-name: db}
    spec:
      serviceAccountName: patroni
      terminationGracePeriodSeconds: 2 # a stopped Patroni ignores SIGTERM
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      containers:
        - name: patroni
          image: localhost/base:test
          imagePullPolicy: Never
          # Clients identify a server by test.server, because pgweir sends inet_server_addr() to the primary.
          command:
            - sh
            - -ec
            - |
              echo "test.server = '$PATRONI_KUBERNETES_POD_IP'" >/tmp/server.conf
              exec patroni /etc/patroni/patroni.yaml
          env:
            - {name: PATH, value: "/usr/lib/postgresql/17/bin:/usr/bin"}
            - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PATRONI_KUBERNETES_POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):5432"}
            - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):8008"}
          volumeMounts:
            - {name: usr, mountPath: /usr, readOnly: true}
            - {name: config, mountPath: /etc/patroni}
            - {name: config, mountPath: /etc/passwd, subPath: passwd}
            - {name: tls, mountPath: /etc/tls}
            - {name: data, mountPath: /tmp}
      volumes:
        - {name: usr, hostPath: {path: /usr}}
        - {name: config, configMap: {name: patroni}}
        - {name: tls, secret: {secretName: db-tls, defaultMode: 288}} # 0440
        - {name: data, emptyDir: {}}
