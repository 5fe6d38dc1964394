# Prometheus alert rules for Holdfast. Adjust the thresholds to your traffic and disks.
# Each region needs its own scrape job, with "holdfast" in the name. The chart's ServiceMonitor gives
# every release the same job, so the rules also tell regions apart by namespace and service.
# The last group follows the health checks. The others watch rates, latencies and thresholds.
groups:
  - name: holdfast-availability
    rules:
      - alert: HoldfastNodeDown
        expr: up{job=~".*holdfast.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook: "Start the node and read its log. If it runs, check the scrape's token and CA."
      # Service discovery removes the targets of deleted pods, and with them the metric "up".
      # So the second half finds a region that reported within the last day, and no longer does.
      - alert: HoldfastRegionDown
        expr: >-
          max by (job, namespace, service) (up{job=~".*holdfast.*"}) == 0
          or (count by (job, namespace, service) (count_over_time(holdfast_raft_has_leader[1d]))
          unless count by (job, namespace, service) (holdfast_raft_has_leader))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No node of the job {{ $labels.job }}{{ with $labels.namespace }} in {{ . }}/{{ $labels.service }}{{ end }} reports metrics."
          runbook: "Run `holdfast status` against that region. If it is down, start its nodes, or run `holdfast region failover` in its standby. If it is up, check the scrape's targets, token and CA."
      - alert: HoldfastMetricsAbsent
        expr: absent(holdfast_raft_has_leader)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No Holdfast node reports metrics."
          runbook: "Run `holdfast status`. If the region is up, check the scrape's targets, token and CA."
      - alert: HoldfastFrequentElections
        expr: changes(holdfast_raft_term[15m]) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has seen more than five elections in 15 minutes."
          runbook: "Look for restarts, a slow disk, a saturated CPU or packet loss between the nodes."
  - name: holdfast-requests
    rules:
      - alert: HoldfastServerErrors
        expr: >-
          sum by (job, instance) (rate(holdfast_requests_total{outcome=~"internal_error|no_leader|timed_out|outcome_unknown|overloaded|low_space|audit_unavailable|node_locked"}[5m]))
          / sum by (job, instance) (rate(holdfast_requests_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Over 5% of the requests to {{ $labels.instance }} fail on the server."
          runbook: "Group `holdfast_requests_total` by `outcome`, and run `holdfast doctor`."
      # Sites may be 300 ms apart, and a call to a follower may need two round trips. Choose each
      # threshold from the histogram's buckets (0.1, 0.25, 0.5, 1, 2.5), because Prometheus only
      # estimates a quantile between them. At a single site, 0.25 suits reads.
      - alert: HoldfastSlowReads
        expr: >-
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(holdfast_request_duration_seconds_bucket{operation=~"GetSecretValue|DescribeSecret"}[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of the reads on {{ $labels.instance }} take longer than 1 s."
          runbook: "Check the node's event loop lag, the audit log's disk and the latency to the leader."
      - alert: HoldfastSlowWrites
        expr: >-
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(holdfast_request_duration_seconds_bucket{operation=~"CreateSecret|PutSecretValue|UpdateSecret"}[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of the writes on {{ $labels.instance }} take longer than 1 s."
          runbook: "Check `holdfast_log_sync_seconds` on every voter, and the latency between them."
      - alert: HoldfastLimitHit
        expr: >-
          sum by (job, limit) (rate(holdfast_limits_hit_total{limit=~".*_rate|connections|connections_per_address"}[5m])) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Clients keep hitting the limit {{ $labels.limit }}."
          runbook: "Find the client in the audit log, and make it cache; or raise the limit."
  - name: holdfast-nodes
    rules:
      - alert: HoldfastSlowDisk
        expr: >-
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(holdfast_log_sync_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of the disk syncs on {{ $labels.instance }} take longer than 500 ms."
          runbook: "Move other workloads off the disk, or the data directory to a faster one."
      - alert: HoldfastAuditRecordsLost
        expr: >-
          increase(holdfast_audit_missed_total[15m])
          + increase(holdfast_audit_dropped_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has lost audit records, or its sink has dropped some."
          runbook: "Check the audit directory and the destination. The node's log says which records were dropped, and why."
      - alert: HoldfastCertificateExpiring
        expr: holdfast_certificate_expires_at_seconds - time() < 3 * 86400
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within three days."
          runbook: "Replace its files; no restart is needed. If Holdfast manages it, the node's log says why renewal fails."
  - name: holdfast-jobs
    rules:
      - alert: HoldfastNoBackups
        expr: >-
          count by (job, namespace, service) (holdfast_raft_has_leader)
          unless count by (job, namespace, service) (holdfast_backup_interval_seconds)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "No node of the job {{ $labels.job }}{{ with $labels.namespace }} in {{ . }}/{{ $labels.service }}{{ end }} takes scheduled backups."
          runbook: "Start every node with `--backup-to`. Silence this alert for a region that you back up with `holdfast backup create`."
      - alert: HoldfastBackupTooOld
        expr: holdfast_backup_age_seconds > 2 * holdfast_backup_interval_seconds
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "There is no verified backup from the last two intervals."
          runbook: "Take one with `holdfast backup create`, then read the cause in `holdfast status`."
      - alert: HoldfastWebhookEventsDropped
        expr: increase(holdfast_webhook_events_total{outcome="dropped"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Webhook events were dropped."
          runbook: "`holdfast webhook list` names the webhook. Repair its receiver, and let it read its secrets again."
  - name: holdfast-regions
    rules:
      - alert: HoldfastRegionLagging
        expr: holdfast_region_lag_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Replication to {{ $labels.region }} is over a minute behind, so a failover would leave writes behind."
          runbook: "Run `holdfast region status`, and check the connection between the region ports."
      - alert: HoldfastReplicaFailed
        expr: holdfast_region_failed_secrets > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} replicas in {{ $labels.region }} have failed."
          runbook: "`holdfast region status` names the secrets, and `holdfast secret show` the cause."
  # Generated by `npm run docs`, from here to the end: one rule for each check.
  - name: holdfast-health
    rules:
      - alert: HoldfastNoLeader
        expr: holdfast_health_findings{check="quorum",status="error"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader, and serves no requests."
          runbook: "Bring back a majority of the voters. If only this node is affected, check its peer port and certificate."
      - alert: HoldfastMemberUnreachable
        expr: holdfast_health_findings{check="members"} > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "There is no contact with member {{ $labels.member }}."
          runbook: "Restart the member or repair its network; replace it if its disk is lost."
      - alert: HoldfastSealed
        expr: holdfast_health_findings{check="seal"} > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.member }} is sealed."
          runbook: "Run `holdfast unseal` on the node, or repair the key source that its log names."
      - alert: HoldfastClockSkew
        expr: holdfast_health_findings{check="clocks"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A member's clock, or the region's stored time, is more than 10 s off."
          runbook: "Repair the time synchronization of the machine that `holdfast doctor` names."
      - alert: HoldfastDiskLow
        expr: holdfast_health_findings{check="disk"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.member }} is nearly full, so as the leader it rejects writes."
          runbook: "Enlarge the volume, or move other programs' files off it. If an audit archive or collector fails, repair it, and the node deletes the audit files that it kept for it. Delete nothing in the data directory."
      - alert: HoldfastCertificateExpired
        expr: holdfast_health_findings{check="certificates",status="error"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A certificate of {{ $labels.member }} has expired, or its files cannot be used."
          runbook: "Replace its files; no restart is needed."
      - alert: HoldfastVersionsDiffer
        expr: holdfast_health_findings{check="versions"} > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "The members run different releases, or `maxFeatureLevel` holds the region."
          runbook: "Finish the upgrade."
      - alert: HoldfastBackupFailing
        expr: holdfast_health_findings{check="backups",status="error"} > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Scheduled backups fail, or a member has none scheduled."
          runbook: "`holdfast status` has the cause. Check the destination's space and credentials."
      - alert: HoldfastOnHold
        expr: holdfast_health_findings{check="hold"} > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A recovered cluster is on hold, so it runs no rotations, backups or webhooks."
          runbook: "Make sure that the original cluster is stopped, then run `holdfast cluster resume`."
      - alert: HoldfastWouldNotStart
        expr: holdfast_health_findings{check="restart"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} would not start again."
          runbook: "Correct what `holdfast doctor` names, before the node is restarted."
      - alert: HoldfastWouldStaySealed
        expr: holdfast_health_findings{check="unsealing"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} would stay sealed after a restart."
          runbook: "Give the node the current unseal key, or repair its key program, as `holdfast doctor` says."
      - alert: HoldfastKeyBesideData
        expr: holdfast_health_findings{check="key-storage"} > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "A copy of the data directory of {{ $labels.member }} would reveal secrets."
          runbook: "Run `holdfast cluster move-keys` on its machine, as `holdfast doctor` says."
      - alert: HoldfastJobFailing
        expr: holdfast_health_findings{check="jobs"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A background job of {{ $labels.member }} fails or hangs."
          runbook: "`holdfast doctor` names the job, and the node's log shows where it failed."
      - alert: HoldfastAuditUnwritable
        expr: holdfast_health_findings{check="audit"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.member }} cannot write its audit log, so it returns no values."
          runbook: "Free space in the audit directory, or repair its permissions. The node's log has the cause."
      - alert: HoldfastAuditShippingBehind
        expr: holdfast_health_findings{check="audit-shipping"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Audit records of {{ $labels.member }} do not reach their collector or archive."
          runbook: "Repair the destination before the records fill the disk or exceed `audit.keptMiB`. The node's log has the cause."
      - alert: HoldfastExpiring
        expr: holdfast_health_findings{check="expiry"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Something of the kind {{ $labels.kind }} expires soon, or has expired."
          runbook: "Run `holdfast doctor`, which names each that you may see, with the command that renews it. Tokens need an administrator."
      - alert: HoldfastCaRotationUnfinished
        expr: holdfast_health_findings{check="ca-rotation"} > 0
        for: 7d
        labels: { severity: warning }
        annotations:
          summary: "A rotation of the region's CA is unfinished, so two CAs are trusted."
          runbook: "`holdfast cluster rotate-ca status` shows who is behind, and the next step."
      - alert: HoldfastRotationFailed
        expr: holdfast_health_findings{check="rotations",status="error"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The latest rotation of a secret failed."
          runbook: "Run `holdfast rotation list --failed`, fix the cause that `rotation show` names, then `rotation retry`."
      - alert: HoldfastRotationOverdue
        expr: holdfast_health_findings{check="deadlines"} > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A rotation is overdue."
          runbook: "Run `holdfast rotation list`, then `holdfast rotation check` on the overdue secrets."
      - alert: HoldfastLeasesFailing
        expr: holdfast_health_findings{check="leases"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A leased secret cannot create or revoke its logins."
          runbook: "`holdfast lease list` has the database's message. Revocation resumes once its cause is fixed."
      - alert: HoldfastWebhookFailing
        expr: holdfast_health_findings{check="webhooks"} > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "A webhook cannot deliver."
          runbook: "Run `holdfast webhook list`, then `webhook show` and `webhook test` on the failing one."
      - alert: HoldfastSyncFailing
        expr: holdfast_health_findings{check="syncs"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A sync does not keep its destination current."
          runbook: "`holdfast sync list` has the cause and the remedy."
      - alert: HoldfastAddressesUnverified
        expr: holdfast_health_findings{check="addresses"} > 0
        for: 7d
        labels: { severity: warning }
        annotations:
          summary: "An address may give rights to the wrong person."
          runbook: "Run `holdfast doctor`, which names the provider or the dispute, and the command that settles it."
      - alert: HoldfastKeyAtRisk
        expr: holdfast_health_findings{check="keys"} > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "A key that is in use is to be deleted, lacks a backup, or is not rotated."
          runbook: "`holdfast doctor` names the key, and says what to do."
      - alert: HoldfastStillExposed
        expr: holdfast_health_findings{check="exposure"} > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The region's former keys reveal values or credentials that it still has."
          runbook: "Change or delete each one that `holdfast cluster exposed` lists."
      - alert: HoldfastFollowUpOpen
        expr: holdfast_health_findings{check="follow-ups"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A restore, a failover or a theft has left something to do."
          runbook: "Run `holdfast doctor`, which names each follow-up with its remedy."
      - alert: HoldfastReplicationFailing
        expr: holdfast_health_findings{check="replication",status="error"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Replication to {{ $labels.region }} fails."
          runbook: "`holdfast region status` has the cause and the fix."
      - alert: HoldfastOrphansRetained
        expr: holdfast_health_findings{check="orphans"} > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.region }} retains writes that a failover or a restore replaced."
          runbook: "Run `holdfast region orphans list` there, then adopt or discard each."
      - alert: HoldfastRegionNotReady
        expr: holdfast_health_findings{check="failover"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A failover to {{ $labels.region }} would break something."
          runbook: "Run `holdfast region readiness`. Silence this alert for a region that is not a failover target."
      - alert: HoldfastStandbyIncomplete
        expr: holdfast_health_findings{check="standby"} > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.region }} has warnings of its own, or lacks something that this region has."
          runbook: "Run `holdfast region readiness`, and follow its warnings."
