# Alert rules for Prometheus. Give each cluster a job of its own, with a name that begins with "holdfast".
# Each description has the first steps. For links that open on a pager, publish the manual's site, and put its address in place of SITE:
#   sed -i '/^ *runbook_url/s|file:.*/\(docs/.*\)\.md|SITE/\1.html|' alerts.yml
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader
        expr: max by (job) (holdfast_role{role="leader"} unless on (job, instance) holdfast_standby == 1) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster {{ $labels.job }} has no leader.
          description: Run holdfastctl status, start the voters that are down, and check their peer ports. Do not empty a data directory. See "No leader" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#no-leader

      - alert: HoldfastMajorityDown
        expr: avg by (job) (up{job=~"holdfast.*"}) <= 0.5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: At least half of the nodes of {{ $labels.job }} do not answer.
          description: Run holdfastctl status, start the voters that are down, and check their peer ports. Do not empty a data directory. See "No leader" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#no-leader

      - alert: HoldfastNodeDown
        expr: up{job=~"holdfast.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} does not answer.
          description: Read journalctl -u holdfast -p warning on that node. If it runs, ask it for /readyz?verbose. See "A node is down or behind" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-node-is-down-or-behind

      - alert: HoldfastNodeBehind
        expr: >-
          holdfast_applied_index < on (job) group_left max by (job) (holdfast_commit_index offset 1m)
          unless holdfast_standby == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} is more than a minute behind.
          description: Read journalctl -u holdfast -p warning on that node. If it runs, ask it for /readyz?verbose. See "A node is down or behind" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-node-is-down-or-behind

      - alert: HoldfastFrequentElections
        expr: sum by (job) (increase(holdfast_elections_won_total[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: The leader of {{ $labels.job }} keeps changing.
          description: The network or CPU is probably too slow for the election timeout. Run holdfastctl doctor, and raise [raft] election on all nodes while you investigate. See "No leader" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#no-leader

      - alert: HoldfastWorkerDied
        expr: increase(holdfast_worker_restarts_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: A worker of {{ $labels.instance }} has died.
          description: Read journalctl -u holdfast -p warning on that node. If it runs, ask it for /readyz?verbose. See "A node is down or behind" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-node-is-down-or-behind

      - alert: HoldfastDiskFull
        expr: holdfast_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The node {{ $labels.instance }} takes no writes, because its disk is full.
          description: Delete keys, remove files outside the data directory, or grow the filesystem. holdfastctl du shows what takes the space. See "Disk full" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#disk-full

      - alert: HoldfastDiskFilling
        expr: >-
          predict_linear((holdfast_free_bytes > 0)[1h:1m], 4 * 3600)
          < holdfast_free_mark_bytes * 4 / 3
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within four hours.
          description: Delete keys, remove files outside the data directory, or grow the filesystem. holdfastctl du shows what takes the space. See "Disk full" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#disk-full

      - alert: HoldfastQuotaAlarm
        expr: max by (job) (holdfast_quota_alarm) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster {{ $labels.job }} takes no writes that add bytes, because the alarm NOSPACE is on.
          description: Run holdfastctl quota list and holdfastctl du. Then delete keys, or raise the limit. See "A quota is used up" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-quota-is-used-up

      - alert: HoldfastQuotaNearlyUsed
        expr: max by (job, quota, prefix) (holdfast_quota_used_ratio) >= 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The quota {{ $labels.quota }} {{ $labels.prefix }} of {{ $labels.job }} is {{ $value | humanizePercentage }} used.
          description: Run holdfastctl quota list and holdfastctl du. Then delete keys, or raise the limit. See "A quota is used up" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-quota-is-used-up

      - alert: HoldfastSlowDisk
        expr: histogram_quantile(0.99, rate(holdfast_log_sync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Syncs take more than 250 ms on {{ $labels.instance }}.
          description: Look for "a request was slow" in the log of that node, which says where the time went. See "Slow requests" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#slow-requests

      - alert: HoldfastSlowRequests
        expr: >-
          sum by (job, instance) (rate(holdfast_http_slow_requests_total[5m]))
          / sum by (job, instance) (rate(holdfast_http_requests_total[5m])) > 0.01
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 1% of the requests to {{ $labels.instance }} are slow.
          description: Look for "a request was slow" in the log of that node, which says where the time went. See "Slow requests" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#slow-requests

      - alert: HoldfastRequestsFail
        expr: >-
          sum by (job, instance) (rate(holdfast_http_requests_total{code=~"5..", route!~"/leader|/readyz|/health"}[5m]))
          / sum by (job, instance) (rate(holdfast_http_requests_total{route!~"/leader|/readyz|/health"}[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 5% of the requests to {{ $labels.instance }} fail.
          description: Ask that node for /readyz?verbose. If it is ready, holdfastctl top shows who causes the load. See "Requests fail" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#requests-fail

      - alert: HoldfastExpiryLate
        expr: holdfast_expiry_lag_seconds > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Leases and keys end late on {{ $labels.instance }}.
          description: Look for "a request was slow" in the log of that node, which says where the time went. See "Slow requests" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#slow-requests

      - alert: HoldfastStateDamaged
        expr: increase(holdfast_scrub_failures_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} has lost or changed a write.
          description: Run holdfastctl doctor, which names the case, and keep the logs of the nodes. See "A node is not trusted" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-node-is-not-trusted

      - alert: HoldfastQuarantined
        expr: holdfast_quarantined == 1
        labels:
          severity: warning
        annotations:
          summary: The state of {{ $labels.instance }} is not trusted.
          description: Run holdfastctl doctor, which names the case, and keep the logs of the nodes. See "A node is not trusted" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-node-is-not-trusted

      - alert: HoldfastStatesDisputed
        expr: max by (job) (holdfast_disputed_index) > 0
        labels:
          severity: critical
        annotations:
          summary: The cluster {{ $labels.job }} takes no writes, because its states differ.
          description: Run holdfastctl doctor, which names the case, and keep the logs of the nodes. See "A node is not trusted" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-node-is-not-trusted

      - alert: HoldfastMessagesRefused
        expr: increase(holdfast_peer_refused_messages_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: A broken or hostile node talks to {{ $labels.instance }}.
          description: Run holdfastctl doctor, which names the case, and keep the logs of the nodes. See "A node is not trusted" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#a-node-is-not-trusted

      - alert: HoldfastCertificateExpires
        expr: (holdfast_certificate_expiry_time_seconds > 0) - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within 14 days.
          description: Run holdfastctl doctor to see which certificate it is, and renew it. Clients must trust a new CA before a node uses it. See "Rotate secrets" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#rotate-secrets

      - alert: HoldfastIssuerKeysFail
        expr: holdfast_issuers_failing > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} cannot fetch the keys of a JWT issuer.
          description: Read journalctl -u holdfast -g 'keys of issuer' on that node. See "An issuer fails" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#an-issuer-fails

      - alert: HoldfastAuditLinesLost
        expr: increase(holdfast_audit_lines_lost_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: The audit log of {{ $labels.instance }} is incomplete.
          description: Read the reason in the log of that node. Free space or restart the reader, and reload the node. See "Audit lines are lost" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#audit-lines-are-lost

      - alert: HoldfastBackupEnded
        expr: max by (job) (holdfast_backup_missing) == 1
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: The cluster {{ $labels.job }} had a backup, but no running member is configured to make it.
          description: Set the [backup] options again, or run holdfastctl backup --dismiss. See "The backup has ended" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-backup-has-ended

      - alert: HoldfastBackupOld
        expr: time() - max by (job) (holdfast_backup_last_time_seconds) > 2 * max by (job) (holdfast_backup_interval_seconds > 0)
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: No running node of {{ $labels.job }} has a backup of the last two periods.
          description: Take a backup by hand, and read journalctl -u holdfast -g 'scheduled backup' on each node. See "Backups fail" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#backups-fail

      - alert: HoldfastBackupFails
        expr: increase(holdfast_backup_failures_total[2h]) > 0 unless increase(holdfast_backups_total[2h]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Scheduled backups fail on {{ $labels.instance }}.
          description: Take a backup by hand, and read journalctl -u holdfast -g 'scheduled backup' on each node. See "Backups fail" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#backups-fail

      - alert: HoldfastContinuousBackupOld
        expr: max by (job) (holdfast_backup_point_age_seconds) > 120
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The newest writes of {{ $labels.job }} cannot be restored from its target.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags

      - alert: HoldfastContinuousBackupGap
        expr: increase(holdfast_backup_gaps_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: Some past revisions of {{ $labels.job }} have not reached its target.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags

      - alert: HoldfastContinuousBackupFails
        expr: increase(holdfast_backup_shipping_failures_total[15m]) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The target keeps refusing some requests of {{ $labels.instance }}.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags

      - alert: HoldfastContinuousBackupNeedsCare
        expr: holdfast_backup_credentials_failing == 1 or holdfast_backup_rival == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} has no keys for its target, or a copy of its disks ships there too.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags

      - alert: HoldfastContinuousBackupSplit
        expr: holdfast_backup_target_differs == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} does not see the target to which its cluster ships.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags

      - alert: HoldfastContinuousBackupUnencrypted
        expr: holdfast_backup_unencrypted == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.instance }} ships plain files to an encrypted target.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags

      - alert: HoldfastStandbyHeartbeatOverdue
        expr: holdfast_standby_heartbeat_overdue == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The standby {{ $labels.instance }} sees no life of its primary on its target.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags

      - alert: HoldfastStandbyLags
        expr: holdfast_standby_lag_seconds > 120
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The standby {{ $labels.instance }} does not follow its target.
          description: Read journalctl -u holdfast -g 'continuous backup|standby' on each node. Fix the cause, and reload the node. See "The continuous backup lags" in man holdfast-cluster.
          runbook_url: file:///usr/share/doc/holdfast/docs/operate/RUNBOOKS.md#the-continuous-backup-lags
