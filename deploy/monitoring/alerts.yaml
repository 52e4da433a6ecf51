# Prometheus alert rules. docs/operate/troubleshooting.md lists each alert with its cause and remedy.
groups:
  - name: pinyon
    rules:
      - alert: PinyonNodeDown
        expr: up == 0 and on (job, instance) last_over_time(pinyon_links[1h])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding to scrapes."

      - alert: PinyonMemberUnreachable
        expr: pinyon_links{pinyon_state="down"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pinyon_node }} cannot reach a member. That member's keys can be missing or stale."

      - alert: PinyonMemberSlow
        expr: pinyon_links_slow > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pinyon_node }} has a slow link to a member. 'pinyon doctor' names the slow member."

      - alert: PinyonMembersDisagree
        expr: rate(pinyon_peer_ring_mismatches_total[2m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pinyon_node }} and other nodes use different member lists. Reads can be stale."

      - alert: PinyonRequestsFail
        expr: >-
          sum by (job, pinyon_node) (rate(pinyon_request_duration_seconds_count{pinyon_result=~
          "failed|owner_unreachable|timed_out|not_applied_in_time|ownership_conflict|no_such_group|invalid_reply|busy|outcome_unknown|update_refused"}[5m]))
          / sum by (job, pinyon_node) (rate(pinyon_request_duration_seconds_count[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.pinyon_node }} fail."

      - alert: PinyonLoadsFail
        expr: >-
          sum by (job, pinyon_group) (rate(pinyon_loads_errors_total[5m]))
          / sum by (job, pinyon_group) (rate(pinyon_loads_started_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the loads of {{ $labels.pinyon_group }} fail. Check its origin."

      # A full cache is normal. A cache is too small if callers ask for the entries that it has evicted.
      - alert: PinyonMemoryTooSmall
        expr: >-
          (sum by (job, pinyon_group) (rate(pinyon_reads_total{pinyon_result="evicted"}[5m])) > 0.5)
          / sum by (job, pinyon_group) (rate(pinyon_reads_total[5m])) > 0.05
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the reads of {{ $labels.pinyon_group }} miss an evicted entry."

      - alert: PinyonStaleValues
        expr: sum by (job, pinyon_group, pinyon_pattern) (increase(pinyon_audits_total{pinyon_result="stale"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Values of {{ $labels.pinyon_pattern }} in {{ $labels.pinyon_group }} differ from their origin."

      - alert: PinyonMigrationStuck
        expr: pinyon_migration_slots_migrating > 0 and rate(pinyon_migration_bytes_total[5m]) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pinyon_node }} has slots to migrate, but the migration is making no progress."

      # In the next two rules, the part after "or" finds a new node that lost entries before its first scrape.
      - alert: PinyonEntriesNotStored
        expr: >-
          increase(pinyon_replication_unstored_total[10m]) > 0
          or (pinyon_replication_unstored_total > 0
          unless last_over_time(pinyon_replication_unstored_total[1h] offset 10m))
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.pinyon_node }} had no space for replicated or migrated entries of {{ $labels.pinyon_group }}.
            Pause deployments, add memory, and write the missing keys again.

      - alert: PinyonNodeCutOff
        expr: pinyon_nodes_cut_off > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.pinyon_node }} is cut off from most of its cluster, and serves nothing.
            Repair its network, or replace the members that it has lost.

      - alert: PinyonEntriesDropped
        expr: >-
          increase(pinyon_migration_entries_dropped_total[10m]) > 0
          or (pinyon_migration_entries_dropped_total > 0
          unless last_over_time(pinyon_migration_entries_dropped_total[1h] offset 10m))
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.pinyon_node }} dropped entries after a member's outage.
            Write the missing keys again, unless a loader restores them.

      - alert: PinyonReplicasBehind
        expr: rate(pinyon_replication_skipped_total[2m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Replicas are missing writes from {{ $labels.pinyon_node }}. The writes are lost if that node fails."

      - alert: PinyonReplicasMissing
        expr: pinyon_replication_slots_under_replicated > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Slots of {{ $labels.pinyon_node }} have too few replicas. Another failure can lose entries."

      - alert: PinyonClocksDiffer
        expr: rate(pinyon_clocks_ahead_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A member's clock is more than a minute ahead of the clock of {{ $labels.pinyon_node }}."
