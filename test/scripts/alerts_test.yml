# For "promtool test rules": ten healthy minutes, then every fault at once. Rules with arithmetic have their own tests.
rule_files: [../../etc/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'pgweir_node_primary{node="0"}', values: 1x9 0x10}
      - {series: 'pgweir_ready', values: 1x9 0x10}
      - {series: 'pgweir_node_up{node="0"}', values: 1x9 0x10}
      - {series: 'pgweir_primary_changes_total', values: 0x12 1x7}
      - {series: 'pgweir_node_replication_lag_seconds{node="0"}', values: 0x9 60x10}
      - {series: 'pgweir_pool_waiting_clients{database="app"}', values: 0x9 3x10}
      - {series: 'pgweir_pool_filling_statement_connections{database="app"}', values: _x10 16x9}
      - {series: 'pgweir_failover_blocked', values: 0x9 1x10}
      - {series: 'pgweir_node_not_following{node="1"}', values: 0x9 1x10}
      - {series: 'pgweir_inactive_slot_retained_bytes{instance="a",node="0",slot="old"}', values: 10x9 2000x10}
      - {series: 'pgweir_inactive_slot_warning_bytes{instance="a"}', values: 1000x20}
      - {series: 'pgweir_inactive_slot_retained_bytes{instance="b",node="0",slot="old"}', values: 2000x20}
      - {series: 'pgweir_inactive_slot_warning_bytes{instance="b"}', values: 0x20}
      - {series: 'pgweir_clients', values: 10x9 95x10}
      - {series: 'pgweir_max_clients', values: 100x20}
      - {series: 'pgweir_watchdog_quorum', values: 1x9 0x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 8m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="PgweirNoPrimary"}', value: 1}
          - {labels: '{alertname="PgweirNotReady"}', value: 1}
          - {labels: '{alertname="PgweirNodeDown"}', value: 1}
          - {labels: '{alertname="PgweirPrimaryChanged"}', value: 1}
          - {labels: '{alertname="PgweirFailoverBlocked"}', value: 1}
          - {labels: '{alertname="PgweirStandbyNotFollowing"}', value: 1}
          - {labels: '{alertname="PgweirReplicationLag"}', value: 1}
          - {labels: '{alertname="PgweirInactiveSlot"}', value: 1}
          - {labels: '{alertname="PgweirClientsWaiting"}', value: 1}
          - {labels: '{alertname="PgweirStatementFillsPool"}', value: 1}
          - {labels: '{alertname="PgweirClientLimit"}', value: 1}
          - {labels: '{alertname="PgweirNoQuorum"}', value: 1}
  - name: a second primary
    interval: 1m
    input_series:
      - {series: 'pgweir_node_second_primary{node="0"}', values: 0x9 1x10}
    alert_rule_test:
      - {alertname: PgweirSecondPrimary, eval_time: 8m, exp_alerts: []}
      - alertname: PgweirSecondPrimary
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, node: "0"}
            exp_annotations:
              summary: "Node 0 accepts writes, but is not the primary. Stop it, or run pgweir rejoin on its machine."
              manual: doc/troubleshooting.md#bring-the-old-primary-back
  - name: failed logins of all causes are added up
    interval: 1m
    input_series:
      - {series: 'pgweir_login_failures_total{cause="authentication"}', values: 0+6x30}
      - {series: 'pgweir_login_failures_total{cause="limit"}', values: 0x14 6+6x15}
    alert_rule_test:
      - {alertname: PgweirLoginFailures, eval_time: 14m, exp_alerts: []}
      - alertname: PgweirLoginFailures
        eval_time: 28m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "More than 10 logins a minute fail. The log has the reasons."
              manual: doc/troubleshooting.md#a-login-fails
  - name: connections that are closed twice a second, and one internal error
    interval: 1m
    input_series:
      - {series: 'pgweir_server_connections_closed_total{cause="lifetime"}', values: 0+120x30}
      - {series: 'pgweir_server_connections_closed_total{cause="evicted"}', values: 0+30x30}
      - {series: 'pgweir_server_connections_closed_total{cause="unexpected_data"}', values: 0x14 120+120x15}
      - {series: pgweir_internal_errors_total, values: 0x24 1x5}
    alert_rule_test:
      - {alertname: PgweirConnectionChurn, eval_time: 14m, exp_alerts: []}
      - {alertname: PgweirInternalError, eval_time: 14m, exp_alerts: []}
      - alertname: PgweirConnectionChurn
        eval_time: 28m
        exp_alerts:
          - exp_labels: {severity: warning, cause: unexpected_data}
            exp_annotations:
              summary: "Over one server connection a second is closed for unexpected_data. SHOW EVENTS explains the cause."
              manual: doc/reference/messages.md#closed-connections-and-retries
      - alertname: PgweirInternalError
        eval_time: 28m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "An internal check of pgweir has failed. Please report the line in the log."
              manual: doc/reference/problems.md#alerts
  - name: certificates that expire in 30 days and 10 minutes, and in 15 minutes
    interval: 1m
    input_series:
      - {series: 'pgweir_certificate_expiry_timestamp_seconds{file="a.crt"}', values: 2592600x30}
      - {series: 'pgweir_certificate_expiry_timestamp_seconds{file="b.crt"}', values: 900x30}
    alert_rule_test:
      - {alertname: PgweirCertificateExpiresSoon, eval_time: 4m, exp_alerts: []}
      - alertname: PgweirCertificateExpiresSoon
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, file: a.crt}
            exp_annotations:
              summary: "A certificate in a.crt expires in 29d 23h 50m 0s."
              manual: doc/reference/problems.md#critical-problems
      - {alertname: PgweirCertificateExpired, eval_time: 14m, exp_alerts: []}
      - alertname: PgweirCertificateExpired
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, file: b.crt}
            exp_annotations:
              summary: "A certificate in b.crt has expired."
              manual: doc/reference/problems.md#critical-problems
  - name: a busy node becomes slow and fails, and so does one that is nearly idle
    interval: 1m
    input_series:
      - {series: 'pgweir_node_latency_seconds_bucket{node="0",le="1"}', values: 0+600x9 5900+500x20}
      - {series: 'pgweir_node_latency_seconds_bucket{node="0",le="2.5"}', values: 0+600x30}
      - {series: 'pgweir_node_latency_seconds_bucket{node="0",le="+Inf"}', values: 0+600x30}
      - {series: 'pgweir_node_latency_seconds_count{node="0"}', values: 0+600x30}
      - {series: 'pgweir_node_errors_total{node="0",severity="error"}', values: 0+6x9 204+150x20}
      - {series: 'pgweir_node_latency_seconds_bucket{node="1",le="1"}', values: 0x30}
      - {series: 'pgweir_node_latency_seconds_bucket{node="1",le="2.5"}', values: 0+5x30}
      - {series: 'pgweir_node_latency_seconds_bucket{node="1",le="+Inf"}', values: 0+5x30}
      - {series: 'pgweir_node_latency_seconds_count{node="1"}', values: 0+5x30}
      - {series: 'pgweir_node_errors_total{node="1",severity="error"}', values: 0+5x30}
    alert_rule_test:
      - {alertname: PgweirNodeSlow, eval_time: 9m, exp_alerts: []}
      - alertname: PgweirNodeSlow
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, node: "0"}
            exp_annotations:
              summary: "Over 1% of the queries on node 0 take more than 1 s."
              manual: doc/reference/problems.md#warnings
      - {alertname: PgweirNodeErrors, eval_time: 9m, exp_alerts: []}
      - alertname: PgweirNodeErrors
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, node: "0"}
            exp_annotations:
              summary: "25% of the queries on node 0 fail."
              manual: doc/reference/problems.md#warnings
  - name: an unfinished upgrade
    interval: 1m
    input_series:
      - {series: 'pgweir_build_info{job="a",instance="1",version="1.0.0"}', values: 1x70}
      - {series: 'pgweir_build_info{job="a",instance="2",version="1.1.0"}', values: 1x70}
      - {series: 'pgweir_build_info{job="b",instance="3",version="1.0.0"}', values: 1x70}
      - {series: 'pgweir_build_info{job="b",instance="4",version="1.0.0"}', values: 1x70}
    alert_rule_test:
      - {alertname: PgweirMixedVersions, eval_time: 50m, exp_alerts: []}
      - alertname: PgweirMixedVersions
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, job: a}
            exp_annotations:
              summary: "The proxies of job a run different versions. Finish the upgrade."
              manual: doc/reference/stability.md#mixed-releases
  - name: each warning begins after 2 minutes
    interval: 1m
    input_series:
      - {series: 'pgweir_warning{code="no_vip_holder"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="etcd_full"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="disk_full"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="disk_low"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="node_lists_differ"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="restart_pending"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="file_refused"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="vip_unusable"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="defaults_differ"}', values: 0 0 1x30}
      - {series: 'pgweir_warning{code="writes_without_vip"}', values: 0 0 1x30}
    alert_rule_test:
      - {alertname: PgweirNoVipHolder, eval_time: 1m, exp_alerts: []}
      - alertname: PgweirNoVipHolder
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, code: no_vip_holder}
            exp_annotations:
              summary: "No member holds the virtual IP."
              manual: doc/reference/problems.md#machine-and-configuration
      - {alertname: PgweirEtcdFull, eval_time: 1m, exp_alerts: []}
      - alertname: PgweirEtcdFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, code: etcd_full}
            exp_annotations:
              summary: "etcd has reached its space quota, so a failed primary would not be replaced."
              manual: doc/reference/problems.md#machine-and-configuration
      - {alertname: PgweirDiskFull, eval_time: 1m, exp_alerts: []}
      - alertname: PgweirDiskFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, code: disk_full}
            exp_annotations:
              summary: "The disk with pgweir's state is full. SHOW WARNINGS names the directory."
              manual: doc/reference/problems.md#machine-and-configuration
      - {alertname: PgweirDiskLow, eval_time: 1m, exp_alerts: []}
      - alertname: PgweirDiskLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, code: disk_low}
            exp_annotations:
              summary: "The disk with pgweir's state is nearly full. SHOW WARNINGS names the directory."
              manual: doc/reference/problems.md#machine-and-configuration
      - {alertname: PgweirNodeListsDiffer, eval_time: 1m, exp_alerts: []}
      - alertname: PgweirNodeListsDiffer
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, code: node_lists_differ}
            exp_annotations:
              summary: "The members have different nodes. SHOW WARNINGS has the difference."
              manual: doc/reference/problems.md#machine-and-configuration
      - alertname: PgweirFileRefused
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, code: file_refused}
            exp_annotations:
              summary: "A changed certificate or password file is not in use. SHOW WARNINGS has the cause."
              manual: doc/reference/problems.md#machine-and-configuration
      - alertname: PgweirVipUnusable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, code: vip_unusable}
            exp_annotations:
              summary: "A member cannot take the virtual IP. SHOW WARNINGS has the cause."
              manual: doc/reference/problems.md#machine-and-configuration
      - alertname: PgweirWritesWithoutVip
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, code: writes_without_vip}
            exp_annotations:
              summary: "A member without the virtual IP has served a write, which reads through the holder can miss."
              manual: doc/reference/problems.md#machine-and-configuration
      - alertname: PgweirServerDefaultsDiffer
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, code: defaults_differ}
            exp_annotations:
              summary: "A standby has another default than the primary. SHOW WARNINGS names the parameter."
              manual: doc/reference/problems.md#machine-and-configuration
      - {alertname: PgweirRestartPending, eval_time: 1m, exp_alerts: []}
      - alertname: PgweirRestartPending
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, code: restart_pending}
            exp_annotations:
              summary: "A changed parameter needs a restart. SHOW WARNINGS names it."
              manual: doc/reference/problems.md#machine-and-configuration
  - interval: 1m
    input_series:
      - {series: 'pgweir_warning{code="primary_is_standby"}', values: 1x20}
      - {series: 'pgweir_warning{code="paused"}', values: 1x20}
      - {series: 'pgweir_warning{code="no_primary"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PgweirCritical",code="primary_is_standby"}', value: 1}
          - {labels: '{alertname="PgweirWarning",code="paused"}', value: 1}
  - name: a dead proxy
    interval: 1m
    input_series:
      - {series: 'up{job="pgweir",instance="never seen"}', values: _x10 0x9}
      - {series: 'up{job="proxies",instance="stopped"}', values: 1x9 0x10}
      - {series: 'pgweir_ready{job="proxies",instance="stopped"}', values: 1x9 stale}
      - {series: 'up{job="proxies",instance="removed"}', values: 1x9 stale}
      - {series: 'pgweir_ready{job="proxies",instance="removed"}', values: 1x9 stale}
      - {series: 'up{job="pods",instance="deleted"}', values: 1x9 stale}
      - {series: 'pgweir_ready{job="pods",instance="deleted"}', values: 1x9 stale}
      - {series: 'up{job="another program",instance="stopped"}', values: 0x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 8m, exp_samples: []}
      - expr: count by (job, instance) (ALERTS{alertname="PgweirDown",alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{job="pgweir",instance="never seen"}', value: 1}
          - {labels: '{job="proxies",instance="stopped"}', value: 1}
          - {labels: '{job="pods"}', value: 1}
  - name: a standby that is delayed on purpose
    interval: 1m
    input_series:
      - {series: 'pgweir_node_apply_delay_seconds{node="1"}', values: 3600x30}
      - {series: 'pgweir_node_replication_lag_seconds{node="1"}', values: 3601x14 3700x15}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 13m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: '{alertname="PgweirReplicationLag"}', value: 1}]
