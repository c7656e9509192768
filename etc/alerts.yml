# Prometheus alert rules for pgweir. List this file under rule_files.
# SHOW WARNINGS names the cause of an alert, and the page in its "manual" annotation says what to do.
groups:
  - name: pgweir
    rules:
      - alert: PgweirDown
        # The second term is for jobs with another name. The third is for a job whose targets are all gone.
        expr: >-
          up{job="pgweir"} == 0
          or (up == 0 and on (job, instance) last_over_time(pgweir_ready[1d]))
          or (count by (job) (last_over_time(pgweir_ready[1h])) unless on (job) pgweir_ready unless on (job) up)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape pgweir, so it may be down. No other alert can fire for it."
          manual: doc/monitoring.md#prometheus-and-grafana
      - alert: PgweirNoPrimary
        expr: sum without (node) (pgweir_node_primary) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "pgweir has no primary, so writes fail."
          manual: doc/troubleshooting.md#there-is-no-primary
      - alert: PgweirNotReady
        expr: pgweir_ready == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "pgweir cannot serve clients."
          manual: doc/reference/problems.md#critical-problems
      - alert: PgweirNodeDown
        expr: pgweir_node_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is down or detached."
          manual: doc/troubleshooting.md#a-node-stays-down
      - alert: PgweirPrimaryChanged
        expr: increase(pgweir_primary_changes_total[10m]) > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "Another node has become the primary."
          manual: doc/troubleshooting.md#bring-the-old-primary-back
      - alert: PgweirFailoverBlocked
        expr: pgweir_failover_blocked == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A failed primary would not be replaced. SHOW POOL_FAILOVER has the reason."
          manual: doc/failover.md#when-nothing-is-promoted
      - alert: PgweirCommitsBlocked
        expr: pgweir_commits_blocked == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Commits wait for a synchronous standby. Start or rejoin one; SHOW POOL_FAILOVER has the other remedy."
          manual: doc/troubleshooting.md#commits-are-blocked
      - alert: PgweirCommitsLost
        expr: pgweir_commits_lost == 1
        labels: {severity: critical}
        annotations:
          summary: "A promotion has lost acknowledged commits. The old primary still has them; see SHOW POOL_FAILOVER."
          manual: doc/troubleshooting.md#commits-are-lost
      - alert: PgweirStandbyNotFollowing
        expr: pgweir_node_not_following == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} does not follow the primary and gets no reads."
          manual: doc/reference/problems.md#warnings
      - alert: PgweirReplicationLag
        expr: >-
          (pgweir_node_replication_lag_seconds - pgweir_node_apply_delay_seconds
          or pgweir_node_replication_lag_seconds) > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} lags by more than 30 seconds."
          manual: doc/splitting.md#replication-lag
      - alert: PgweirInactiveSlot
        expr: pgweir_inactive_slot_retained_bytes >= ignoring (node, slot) group_left () (pgweir_inactive_slot_warning_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The inactive replication slot {{ $labels.slot }} on node {{ $labels.node }} retains {{ $value | humanize1024 }}B of WAL."
          manual: doc/reference/problems.md#warnings
      - alert: PgweirClientsWaiting
        expr: pgweir_pool_waiting_clients > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Clients of {{ $labels.database }} wait for server connections."
          manual: doc/troubleshooting.md#clients-wait
      - alert: PgweirLockQueue
        expr: pgweir_warning{code="lock_queue"} == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Sessions wait for a lock. SHOW WARNINGS names its holder."
          manual: doc/reference/pooling.md#lock-queues
      - alert: PgweirStatementFillsPool
        expr: pgweir_pool_filling_statement_connections > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Statement {{ $labels.fingerprint }} holds {{ $value }} server connections of {{ $labels.database }}. SHOW ACTIVITY lists its calls, and LIMIT STATEMENT {{ $labels.fingerprint }} TO 2 caps it."
          manual: doc/troubleshooting.md#a-statement-fills-a-pool
      - alert: PgweirClientLimit
        expr: pgweir_clients > 0.9 * (pgweir_max_clients > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Over 90% of max_client_conn is in use."
          manual: doc/reference/problems.md#warnings
      - alert: PgweirNoQuorum
        expr: pgweir_watchdog_quorum == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "This member cannot reach the majority of etcd."
          manual: doc/reference/problems.md#warnings
      - alert: PgweirSecondPrimary
        expr: pgweir_node_second_primary == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} accepts writes, but is not the primary. Stop it, or run pgweir rejoin on its machine."
          manual: doc/troubleshooting.md#bring-the-old-primary-back
      - alert: PgweirLoginFailures
        expr: sum without (cause) (rate(pgweir_login_failures_total[5m])) * 60 > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "More than 10 logins a minute fail. The log has the reasons."
          manual: doc/troubleshooting.md#a-login-fails
      # A warm pool closes connections only for their age. Each other close costs a server login.
      - alert: PgweirConnectionChurn
        expr: >
          rate(pgweir_server_connections_closed_total{cause!~"idle_timeout|lifetime|service|shutdown|not_pooled"}[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Over one server connection a second is closed for {{ $labels.cause }}. SHOW EVENTS explains the cause."
          manual: doc/reference/messages.md#closed-connections-and-retries
      - alert: PgweirInternalError
        expr: increase(pgweir_internal_errors_total[10m]) > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "An internal check of pgweir has failed. Please report the line in the log."
          manual: doc/reference/problems.md#alerts
      - alert: PgweirCertificateExpiresSoon
        expr: 0 < pgweir_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate in {{ $labels.file }} expires in {{ $value | humanizeDuration }}."
          manual: doc/reference/problems.md#critical-problems
      - alert: PgweirCertificateExpired
        expr: pgweir_certificate_expiry_timestamp_seconds <= time()
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "A certificate in {{ $labels.file }} has expired."
          manual: doc/reference/problems.md#critical-problems
      # The next two ignore a node with less than one query a second.
      - alert: PgweirNodeSlow
        expr: >
          histogram_quantile(0.99, rate(pgweir_node_latency_seconds_bucket[5m])) > 1
          and rate(pgweir_node_latency_seconds_count[5m]) >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Over 1% of the queries on node {{ $labels.node }} take more than 1 s."
          manual: doc/reference/problems.md#warnings
      - alert: PgweirNodeErrors
        expr: >
          sum without (severity) (rate(pgweir_node_errors_total[5m]))
          / (rate(pgweir_node_latency_seconds_count[5m]) >= 1) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the queries on node {{ $labels.node }} fail."
          manual: doc/reference/problems.md#warnings
      - alert: PgweirMixedVersions
        expr: count by (job) (count by (job, version) (pgweir_build_info)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The proxies of job {{ $labels.job }} run different versions. Finish the upgrade."
          manual: doc/reference/stability.md#mixed-releases
      - alert: PgweirNoVipHolder
        expr: pgweir_warning{code="no_vip_holder"} == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "No member holds the virtual IP."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirEtcdFull
        expr: pgweir_warning{code="etcd_full"} == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "etcd has reached its space quota, so a failed primary would not be replaced."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirDiskFull
        expr: pgweir_warning{code="disk_full"} == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "The disk with pgweir's state is full. SHOW WARNINGS names the directory."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirDiskLow
        expr: pgweir_warning{code="disk_low"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk with pgweir's state is nearly full. SHOW WARNINGS names the directory."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirNodeListsDiffer
        expr: pgweir_warning{code="node_lists_differ"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The members have different nodes. SHOW WARNINGS has the difference."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirServerDefaultsDiffer
        expr: pgweir_warning{code="defaults_differ"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A standby has another default than the primary. SHOW WARNINGS names the parameter."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirFileRefused
        expr: pgweir_warning{code="file_refused"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A changed certificate or password file is not in use. SHOW WARNINGS has the cause."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirVipUnusable
        expr: pgweir_warning{code="vip_unusable"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member cannot take the virtual IP. SHOW WARNINGS has the cause."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirWritesWithoutVip
        expr: pgweir_warning{code="writes_without_vip"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A member without the virtual IP has served a write, which reads through the holder can miss."
          manual: doc/reference/problems.md#machine-and-configuration
      - alert: PgweirPatroniSilent
        expr: pgweir_warning{code="patroni_silent"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Patroni's API gives no valid reply, so pgweir may not follow its next failover. SHOW WARNINGS has the cause."
          manual: doc/patroni.md#when-the-api-is-silent
      - alert: PgweirRestartPending
        expr: pgweir_warning{code="restart_pending"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A changed parameter needs a restart. SHOW WARNINGS names it."
          manual: doc/reference/problems.md#machine-and-configuration
      # The codes that have no rule of their own.
      - alert: PgweirCritical
        expr: pgweir_warning{code=~"member_disk_full|primary_is_standby|primary_read_only|synchronous_mode"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "pgweir reports {{ $labels.code }}. SHOW WARNINGS has the cause and the remedy."
          manual: doc/troubleshooting.md#first-steps
      - alert: PgweirWarning
        expr: pgweir_warning{code=~"auto_promote_unset|budget_disconnected|check_login_fails|check_query_fails|database_disabled|descriptor_limit|failover_paused|failover_risk|logical_slot|member_absent|member_disk_low|node_avoided|node_full|paused|replay_blocked|standby_refuses_login|standby_unlisted|statement_limited|work_dir_unwritable"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "pgweir reports {{ $labels.code }}. SHOW WARNINGS has the cause and the remedy."
          manual: doc/troubleshooting.md#first-steps
