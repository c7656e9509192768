# For "promtool test rules": ten healthy minutes, then every fault at once.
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
          - {labels: '{alertname="PgweirClientLimit"}', value: 1}
          - {labels: '{alertname="PgweirNoQuorum"}', value: 1}
