# src/manual/operating/alerts.md says what to do about each alert.
# A chart reads only its own files, so deploy/helm/files has a copy of deploy/prometheus/alerts.yaml.
groups:
  - name: varve-cluster
    rules:
      - alert: VarveNoController
        expr: max by (varve_cluster) (varve_quorum_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node leads the metadata of {{ $labels.varve_cluster }}."

      - alert: VarveFrequentElections
        expr: max by (varve_cluster) (changes(varve_quorum_epoch[15m])) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The voters of {{ $labels.varve_cluster }} elect again and again."

      # The other critical problems of `varve cluster health` have alerts of their own.
      - alert: VarvePartitionsBlocked
        expr: max by (varve_cluster, kind) (varve_cluster_problems{kind=~"partition-waiting|partition-stopped"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Partitions of {{ $labels.varve_cluster }} serve no client: {{ $labels.kind }}."

      # These four use the view of the active controller, as a node that is cut off has old metadata.
      - alert: VarveBrokerFenced
        expr: max by (varve_cluster) (varve_broker_fenced_brokers and on (varve_cluster, instance) varve_quorum_is_leader == 1) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers of {{ $labels.varve_cluster }} are out of service."

      - alert: VarvePartitionsOffline
        expr: max by (varve_cluster) (varve_broker_ailing_partitions{problem="offline"} and on (varve_cluster, instance) varve_quorum_is_leader == 1) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.varve_cluster }} have no leader."

      - alert: VarvePartitionsBelowMinimum
        expr: max by (varve_cluster) (varve_broker_ailing_partitions{problem="below-minimum"} and on (varve_cluster, instance) varve_quorum_is_leader == 1) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.varve_cluster }} have too few replicas in sync to take records."

      - alert: VarvePartitionsUnderReplicated
        expr: max by (varve_cluster) (varve_broker_ailing_partitions{problem="under-replicated"} and on (varve_cluster, instance) varve_quorum_is_leader == 1) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.varve_cluster }} lack a replica."

  - name: varve-nodes
    rules:
      - alert: VarveNodeDown
        expr: up{job="varve"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer."

      - alert: VarveNodeNotReady
        expr: varve_server_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs but does not serve."

      - alert: VarveEventLoopBlocked
        expr: max_over_time(nodejs_eventloop_lag_max_seconds{job="varve"}[3m]) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps standing still for {{ $value | humanizeDuration }}."

      - alert: VarveFileHandlesLow
        expr: process_open_fds{job="varve"} / process_max_fds > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file handles."

      - alert: VarveCertificateExpiring
        expr: varve_server_certificate_expiry_seconds - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The certificate in {{ $labels.settings }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."

      - alert: VarveAuthorityExpiring
        expr: varve_server_authority_expiry_seconds - time() < 28 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A certificate authority in {{ $labels.settings }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."

  - name: varve-disks
    rules:
      - alert: VarveMemoryLow
        expr: varve_state_held_bytes / varve_state_limit_bytes >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its {{ $labels.memory }} memory for state."

      - alert: VarveDiskLow
        expr: varve_log_disk_free_bytes / varve_log_disk_size_bytes < 0.15
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free."

      - alert: VarveDiskFull
        expr: varve_log_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses records, because its disk is full."

      - alert: VarveDiskStalled
        expr: varve_log_disk_stalled == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} does not answer."

      # increase() cannot see the first damage, with which the series begins.
      - alert: VarveCorruptBatches
        expr: increase(varve_log_corrupt_batches_total[60m]) > 0 or (varve_log_corrupt_batches_total > 0 unless varve_log_corrupt_batches_total offset 60m)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found damaged records on its disk."

      - alert: VarvePartitionDamaged
        expr: varve_log_damaged_partitions > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} damaged partitions on {{ $labels.instance }} are out of service."

  - name: varve-clients
    rules:
      - alert: VarveProduceSlow
        expr: histogram_quantile(0.99, rate(varve_broker_produce_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One in a hundred writes to {{ $labels.instance }} takes {{ $value | humanizeDuration }} or more."

      # NOT_LEADER_OR_FOLLOWER is part of every restart.
      - alert: VarveProduceErrors
        expr: rate(varve_broker_produce_errors_total{error!="NOT_LEADER_OR_FOLLOWER"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps refusing records with {{ $labels.error }}."

      - alert: VarveClientsRefused
        expr: rate(varve_peers_refused_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps refusing connections or calls."

      - alert: VarveGroupFallingBehind
        # A projection that stands still serves stale rows, however few events it lacks.
        expr: sum by (varve_cluster, group, topic) ((varve_group_lag > 1000 and delta(varve_group_lag[10m]) >= 0) or (varve_group_lag{group=~".+[.]projection"} > 0 and resets(varve_group_lag[10m]) == 0))
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value }} records behind in {{ $labels.topic }}, and does not catch up."

      - alert: VarveSchedulesLate
        expr: varve_schedule_overdue_seconds > 10 or increase(varve_schedule_records_total{outcome="postponed"}[10m]) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Scheduled records on {{ $labels.instance }} are due, and have not arrived."

  - name: varve-queues
    rules:
      - alert: VarveQueueFallingBehind
        expr: sum by (varve_cluster, queue) (varve_queue_unfinished_jobs{state="waiting"} > 1000 and delta(varve_queue_unfinished_jobs[10m]) >= 0) unless on (varve_cluster, queue) varve_queue_paused == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} jobs wait in queue {{ $labels.queue }}, and it does not catch up."

      - alert: VarveQueueJobOld
        expr: max by (varve_cluster, queue) (varve_queue_oldest_job_age_seconds) > 3600 unless on (varve_cluster, queue) varve_queue_paused == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The oldest job of queue {{ $labels.queue }} has waited {{ $value | humanizeDuration }}."

      - alert: VarveQueuePaused
        expr: max by (varve_cluster, queue) (varve_queue_oldest_job_age_seconds and varve_queue_paused == 1) > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} is paused, and its oldest job has waited {{ $value | humanizeDuration }}."

      - alert: VarveQueueSlow
        expr: histogram_quantile(0.5, sum by (varve_cluster, queue, le) (rate(varve_queue_accept_seconds_bucket[5m]))) > 20
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Half the jobs of queue {{ $labels.queue }} take over 20 s from send to accept."

      - alert: VarveQueueFailing
        expr: sum by (varve_cluster, queue) (rate(varve_queue_jobs_total{outcome="failed"}[5m])) > sum by (varve_cluster, queue) (rate(varve_queue_jobs_total{outcome="accepted"}[5m]))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Most attempts in queue {{ $labels.queue }} fail."

      - alert: VarveQueueDeadLetters
        expr: sum by (varve_cluster, queue) (increase(varve_queue_jobs_total{outcome="dead"}[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} has new dead letters."

      - alert: VarveQueueHeldUp
        expr: sum by (varve_cluster, queue) (varve_queue_held_up_partitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions of queue {{ $labels.queue }} make no progress."

      - alert: VarveQueueHoldsRetention
        expr: sum by (varve_cluster, queue) (varve_queue_retention_holding_partitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} keeps {{ $value }} partitions beyond their retention."

      - alert: VarveTransactionOverdue
        expr: varve_transaction_oldest_open_seconds > varve_transaction_max_timeout_seconds
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "A transaction on {{ $labels.instance }} has held readers back for {{ $value | humanizeDuration }}."

      - alert: VarveBackupTooOld
        # After an hour with ten backups or more, the limit is three of their intervals.
        expr: |
          time() - max by (varve_cluster) (varve_backup_last_timestamp_seconds != 0) > 26 * 3600
          or
          time() - max by (varve_cluster) (varve_backup_last_timestamp_seconds != 0) > 180
            > 3 * 3600 / max by (varve_cluster) (
              max_over_time(changes(varve_backup_last_timestamp_seconds[1h])[27h:5m]) >= 10
            )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The last complete backup is {{ $value | humanizeDuration }} old."

      - alert: VarveStandbyBehind
        expr: |
          time() - max by (varve_cluster) (varve_standby_applied_timestamp_seconds)
            > max by (varve_cluster) (varve_standby_max_age_seconds != 0)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ if gt $value 1e9 }}The standby has not yet applied its first backup.{{ else }}The last
            backup that the standby has applied is {{ $value | humanizeDuration }} old.{{ end }}

      - alert: VarveBucketBlocked
        expr: max by (varve_cluster) (varve_tier_blocked) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Nodes cannot reach the bucket of tiered storage, or the cluster does not own it."

      - alert: VarveUploadsBehind
        expr: varve_tier_upload_lag_seconds > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A segment on {{ $labels.instance }} has waited {{ $value | humanizeDuration }} for its upload."

      - alert: VarveTierWorkFailing
        expr: varve_tier_failing_partitions + varve_tier_overdue_erasures > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot upload, evict, erase or remove records of a tiered topic."

      - alert: VarveObjectsExpiring
        expr: min by (varve_cluster) (varve_tier_expiry_timestamp_seconds > 0)
        labels: { severity: critical }
        annotations:
          summary: "A lifecycle rule of the bucket deletes retained records on {{ $value | humanizeTimestamp }}."

      - alert: VarveObjectsDamaged
        expr: increase(varve_tier_damaged_reads_total[15m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has found an object in the bucket missing or damaged."

      - alert: VarveLoginsFailing
        expr: sum by (varve_cluster) (rate(varve_audit_events_total{event="login", ok="false"}[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Logins keep failing."

      - alert: VarveAuditLogIncomplete
        expr: increase(varve_audit_dropped_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The audit log of {{ $labels.instance }} has lost events."
