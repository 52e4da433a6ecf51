# For "promtool test rules": every alert fires for the job "ill", and none for the job "well".
rule_files: [../../../deploy/monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="ill"}', values: 1 0x30}
      - {series: 'up{job="well"}', values: 1x30}
      - {series: 'pinyon_links{job="ill",pinyon_state="down"}', values: 1x30}
      - {series: 'pinyon_links{job="well",pinyon_state="down"}', values: 0x30}
      - {series: 'pinyon_nodes_cut_off{job="ill"}', values: 1x30}
      - {series: 'pinyon_nodes_cut_off{job="well"}', values: 0x30}
      - {series: 'pinyon_links_slow{job="ill"}', values: 1x30}
      - {series: 'pinyon_links_slow{job="well"}', values: 0x23 1x6}
      - {series: 'pinyon_peer_ring_mismatches_total{job="ill"}', values: 0+5x30}
      - {series: 'pinyon_peer_ring_mismatches_total{job="well"}', values: 5x30}
      - {series: 'pinyon_request_duration_seconds_count{job="ill",pinyon_result="timed_out"}', values: 0+20x30}
      - {series: 'pinyon_request_duration_seconds_count{job="well",pinyon_result="timed_out"}', values: 0+5x30}
      - {series: 'pinyon_request_duration_seconds_count{job="ill",pinyon_result="not_found"}', values: 0+1000x30}
      - {series: 'pinyon_request_duration_seconds_count{job="well",pinyon_result="not_found"}', values: 0+1000x30}
      - {series: 'pinyon_loads_errors_total{job="ill"}', values: 0+10x30}
      - {series: 'pinyon_loads_errors_total{job="well"}', values: 0+1x30}
      - {series: 'pinyon_loads_started_total{job="ill"}', values: 0+100x30}
      - {series: 'pinyon_loads_started_total{job="well"}', values: 0+100x30}
      - {series: 'pinyon_reads_total{job="ill",pinyon_result="evicted"}', values: 0+100x30}
      - {series: 'pinyon_reads_total{job="well",pinyon_result="evicted"}', values: 0+40x30}
      - {series: 'pinyon_reads_total{job="ill",pinyon_result="hit"}', values: 0+1000x30}
      - {series: 'pinyon_reads_total{job="well",pinyon_result="hit"}', values: 0+1000x30}
      - {series: 'pinyon_audits_total{job="ill",pinyon_result="stale"}', values: 0+1x30}
      - {series: 'pinyon_audits_total{job="well",pinyon_result="stale"}', values: 3x30}
      - {series: 'pinyon_audits_total{job="well",pinyon_result="fresh"}', values: 0+100x30}
      - {series: 'pinyon_migration_slots_migrating{job="ill"}', values: 9x30}
      - {series: 'pinyon_migration_slots_migrating{job="well"}', values: 9x30}
      - {series: 'pinyon_migration_bytes_total{job="ill"}', values: 7x30}
      - {series: 'pinyon_migration_bytes_total{job="well"}', values: 0+7x30}
      - {series: 'pinyon_replication_skipped_total{job="ill"}', values: 0+1x30}
      - {series: 'pinyon_replication_skipped_total{job="well"}', values: 3x30}
      - {series: 'pinyon_replication_slots_under_replicated{job="ill"}', values: 9x30}
      - {series: 'pinyon_replication_slots_under_replicated{job="well"}', values: 0x23 9x6}
      - {series: 'pinyon_clocks_ahead_total{job="ill"}', values: 0+1x30}
      - {series: 'pinyon_clocks_ahead_total{job="well"}', values: 3x30}
      - {series: 'pinyon_replication_unstored_total{job="ill"}', values: 0x20 9x9}
      - {series: 'pinyon_replication_unstored_total{job="ill",instance="new"}', values: _x20 9x9}
      - {series: 'pinyon_replication_unstored_total{job="well"}', values: 0x5 9x24}
      - {series: 'pinyon_migration_entries_dropped_total{job="ill"}', values: 0x20 9x9}
      - {series: 'pinyon_migration_entries_dropped_total{job="ill",instance="new"}', values: _x20 9x9}
      - {series: 'pinyon_migration_entries_dropped_total{job="well"}', values: 0x5 9x24}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{job="ill"}', value: 17}
