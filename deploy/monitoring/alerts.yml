# Alert rules for Prometheus. `make interop NAME=runbook` checks that each fires, and that a real cluster exports what it reads.
groups:
  - name: stormproof
    rules:
      - alert: NodeDown
        expr: up{job=~"stormproof.*"} == 0
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} does not answer. Start it, or check its certificate." }
      - alert: NodeNotReady
        expr: host_ready == 0
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} cannot work. For a member of the routing service, no majority is reachable." }
      - alert: NodeRestarts
        expr: changes(host_incarnation[15m]) > 3
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} starts again and again. Its log says why." }
      - alert: LeaderChanges
        expr: increase(rcs_elections_won_total[15m]) > 3
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is elected again and again. Check disks and network." }
      - alert: MemberBehind
        expr: max by (job) (rcs_applied) - on (job) group_right rcs_applied > 0 and changes(rcs_applied[2m]) == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is behind the other members and does not catch up." }
      - alert: SlowDisk
        expr: rate(host_fsync_seconds_sum[5m]) / rate(host_fsync_seconds_count[5m]) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} needs more than 0.1 s for a sync." }
      - alert: WritesFail
        expr: >-
          increase(rcs_write_errors_total[5m]) > 0
          or increase(edge_write_errors_total[5m]) > 0
          or increase(primary_write_errors_total[5m]) > 0
          or increase(bookie_write_errors_total[5m]) > 0
          or increase(boundary_write_errors_total[5m]) > 0
          or increase(purse_write_errors_total[5m]) > 0
          or increase(dss_store_errors_total[5m]) > 0
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} cannot write. Its disk is full or broken." }
      - alert: DataDamaged
        # Most damage is found at start, before the first scrape, so `increase` would miss it.
        expr: >-
          bookie_damaged_total > 0
          or dss_objects_damaged_total > 0
          or edge_damaged_total > 0
          or primary_damaged_total > 0
          or archive_damaged_total > 0
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has found damaged data. Run `stormproof cluster check` before you replace its disk." }
      - alert: SnapshotsLost
        expr: territory_under_replicated > 0 or increase(territory_snapshots_lost_total[1h]) > 0
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} found a snapshot lost. Keep it running until `stormproof cluster check` lets it go." }
      - alert: LogFull
        expr: rls_full_logs > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has a log whose list of ledgers is full. Trim the log." }
      - alert: LogUnderReplicated
        expr: rls_under_replicated_logs > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} sees records with too few copies. Take no bookie away; run `stormproof log copies`." }
      - alert: RoutingUnderReplicated
        expr: rcs_under_replicated > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} sees too few voters. Take no member away; run `stormproof cluster check`." }
      - alert: MessagesDropped
        expr: increase(net_events_total{kind=~"dropped_(mailbox|queue)|unsendable"}[5m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} drops messages ({{ $labels.kind }}). Its log says why." }
      - alert: RecordsPileUp
        expr: min_over_time(edge_records[10m]) > 0 and increase(edge_deliveries_total[10m]) == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} holds records and delivers none. Check the primary." }
      - alert: Overloaded
        expr: host_mailbox > 1000
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot keep up with its messages." }
      - alert: CertificateExpires
        expr: host_certificate_left_seconds < 30 * 86400
        labels: { severity: warning }
        annotations: { summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. Renew it, and restart the node." }
      - alert: CertificateExpiresSoon
        expr: host_certificate_left_seconds < 7 * 86400
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} can make no connection in {{ $value | humanizeDuration }}. Renew its certificate, and restart it." }
      - alert: ConnectionsRefused
        expr: increase(net_events_total{kind=~"end_(tls|forbidden|cluster|stranger)"}[5m]) > 10
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} sees wrong or expired certificates, another user, another cluster file, or an attack." }
