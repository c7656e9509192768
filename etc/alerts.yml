# Prometheus alert rules for pgweir. List this file under rule_files.
groups:
  - name: pgweir
    rules:
      - alert: PgweirNoPrimary
        expr: sum without (node) (pgweir_node_primary) == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "pgweir has no primary, so writes fail."}
      - alert: PgweirNotReady
        expr: pgweir_ready == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "pgweir cannot serve clients."}
      - alert: PgweirNodeDown
        expr: pgweir_node_up == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.node }} is down or detached."}
      - alert: PgweirPrimaryChanged
        expr: increase(pgweir_primary_changes_total[10m]) > 0
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "Another node has become the primary."}
      - alert: PgweirFailoverBlocked
        expr: pgweir_failover_blocked == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A failed primary would not be replaced. SHOW POOL_FAILOVER has the reason."}
      - alert: PgweirStandbyNotFollowing
        expr: pgweir_node_not_following == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.node }} does not follow the primary and gets no reads."}
      - alert: PgweirReplicationLag
        expr: pgweir_node_replication_lag_seconds > 30
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.node }} lags by more than 30 seconds."}
      - alert: PgweirInactiveSlot
        expr: pgweir_inactive_slot_retained_bytes >= ignoring (node, slot) group_left () (pgweir_inactive_slot_warning_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The inactive replication slot {{ $labels.slot }} on node {{ $labels.node }} retains {{ $value | humanize1024 }}B of WAL."}
      - alert: PgweirClientsWaiting
        expr: pgweir_pool_waiting_clients > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Clients of {{ $labels.database }} wait for server connections."}
      - alert: PgweirClientLimit
        expr: pgweir_clients > 0.9 * (pgweir_max_clients > 0)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Over 90% of max_client_conn is in use."}
      - alert: PgweirNoQuorum
        expr: pgweir_watchdog_quorum == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "This member cannot reach the majority of etcd."}
