# For `promtool test rules`: a cluster that is well for twenty minutes, and then has every problem.
rule_files: [../../../deploy/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="stormproof"}', values: 1+0x20 0+0x20 }
      - { series: 'host_ready', values: 1+0x20 0+0x20 }
      - { series: 'host_incarnation', values: 1+0x20 2+1x20 }
      - { series: 'rcs_elections_won_total', values: 1+0x20 2+1x20 }
      - { series: 'bookie_write_errors_total', values: 0+0x20 1+1x20 }
      - { series: 'bookie_damaged_total', values: _x21 1+0x20 } # found at start, so never scraped as 0
      - { series: 'rcs_under_replicated', values: 0+0x20 1+0x20 }
      - { series: 'net_events_total{kind="unsendable"}', values: 0+0x20 1+1x20 }
      - { series: 'territory_snapshots_lost_total', values: 0+0x20 1+0x20 }
      - { series: 'rls_full_logs', values: 0+0x20 1+0x20 }
      - { series: 'rls_under_replicated_logs', values: 0+0x20 1+0x20 }
      - { series: 'host_certificate_left_seconds', values: 2700000+0x20 500000+0x20 }
      - { series: 'host_mailbox', values: 5+0x20 2000+0x20 }
      - { series: 'net_events_total{kind="end_tls"}', values: 0+0x20 9+9x20 }
      - { series: 'rcs_applied{instance="a"}', values: 0+1x41 }
      - { series: 'rcs_applied{instance="b"}', values: 0+1x20 20+0x20 }
      - { series: 'host_fsync_seconds_count', values: 0+100x41 }
      - { series: 'host_fsync_seconds_sum', values: 0+1x20 50+30x20 }
      - { series: 'edge_records', values: 5+0x41 }
      - { series: 'edge_deliveries_total', values: 0+1x20 20+0x20 }
    promql_expr_test:
      - { eval_time: 20m, expr: 'max_over_time(ALERTS{alertstate="firing"}[20m])', exp_samples: [] }
      - eval_time: 40m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="NodeDown"}', value: 1 }
          - { labels: '{alertname="NodeNotReady"}', value: 1 }
          - { labels: '{alertname="NodeRestarts"}', value: 1 }
          - { labels: '{alertname="LeaderChanges"}', value: 1 }
          - { labels: '{alertname="MemberBehind"}', value: 1 }
          - { labels: '{alertname="SlowDisk"}', value: 1 }
          - { labels: '{alertname="WritesFail"}', value: 1 }
          - { labels: '{alertname="DataDamaged"}', value: 1 }
          - { labels: '{alertname="SnapshotsLost"}', value: 1 }
          - { labels: '{alertname="LogFull"}', value: 1 }
          - { labels: '{alertname="LogUnderReplicated"}', value: 1 }
          - { labels: '{alertname="RoutingUnderReplicated"}', value: 1 }
          - { labels: '{alertname="MessagesDropped"}', value: 1 }
          - { labels: '{alertname="RecordsPileUp"}', value: 1 }
          - { labels: '{alertname="Overloaded"}', value: 1 }
          - { labels: '{alertname="CertificateExpires"}', value: 1 }
          - { labels: '{alertname="CertificateExpiresSoon"}', value: 1 }
          - { labels: '{alertname="ConnectionsRefused"}', value: 1 }
