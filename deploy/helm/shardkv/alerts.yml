# Prometheus alert rules. Each cluster is one scrape job whose name starts with
# "shardkv". See docs/monitoring.md.
#
# A node's series end when it dies, and so would an alert that only compares them.
# The rules for outages therefore name what is expected, unless it is there.
groups:
  - name: shardkv
    rules:
      - alert: ShardkvNodeDown
        expr: up{job=~"shardkv.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Start the node, or replace its host.

      - alert: ShardkvClusterDown
        expr: |
          (max by (job) (0 * max_over_time(up{job=~"shardkv.*"}[1d])) unless on (job) up == 1)
          or absent_over_time(up{job=~"shardkv.*"}[1d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of the cluster answers"
          description: Start the nodes. If they run, check the scrape job and its targets.

      # Expected are the groups in the config, those with a replica on a live node, and
      # those last seen on a dead one. The last may have been retired, so they count
      # only while no node tells the config, or shards are moving.
      - alert: ShardkvNoLeader
        expr: |
          0 * (
            max by (job, group) (shardkv_group_in_config)
            or max by (job, group) (shardkv_raft_leader)
            or max by (job, group) (shardkv_group_replica_up)
            or (
              max by (job, group) (last_over_time(shardkv_raft_leader[1d]) and on (job, instance) up == 0)
              unless on (job) (shardkv_group_in_config unless on (job) shardkv_group_shards{state="pulling"} > 0)
            )
          ) unless on (job, group) shardkv_raft_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Raft group {{ $labels.group }} has no leader"
          description: Bring back a majority of its voters; shardkv status names them. Group 0 is the ctrler.

      - alert: ShardkvCommandsFail
        expr: sum by (job) (rate(shardkv_redis_error_replies_total{code=~"CLUSTERDOWN|TIMEOUT|TRYAGAIN"}[2m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Commands keep failing"
          description: Run shardkv status.

      - alert: ShardkvWritesRefused
        expr: max by (job, group) (shardkv_group_refuses_writes) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} refuses writes for lack of disk space"
          description: Free disk space, delete keys or add hosts.

      - alert: ShardkvReplicasDiffer
        expr: increase(shardkv_compare_differences_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Replicas of group {{ $labels.group }} differed"
          description: Run shardkv verify, and check the hardware of the replica that the log names.

      - alert: ShardkvReplicaDown
        expr: shardkv_group_replica_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replica of group {{ $labels.group }} on {{ $labels.instance }} is not open"
          description: The node's log gives the reason.

      # Service discovery drops a dead target, and ShardkvNodeDown with it.
      - alert: ShardkvVoterUnreachable
        expr: max by (job, group) (shardkv_raft_voters_unreachable) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A voter of Raft group {{ $labels.group }} does not answer"
          description: shardkv status names the node. Start it, or check the network to it.

      - alert: ShardkvReplicaLags
        expr: max by (job, group) (shardkv_raft_commit_index offset 2m) - on (job, group) group_right shardkv_raft_applied_index > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The replica of group {{ $labels.group }} on {{ $labels.instance }} is over two minutes behind"
          description: Check the node's disk and network.

      - alert: ShardkvFrequentElections
        expr: max by (job, group) (changes(shardkv_raft_term[15m])) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Raft group {{ $labels.group }} keeps electing leaders"
          description: Look for an overloaded host or packet loss.

      - alert: ShardkvMoveStalled
        expr: (sum by (job, group) (rate(shardkv_shard_pull_bytes_total[5m])) == 0) and max by (job, group) (shardkv_group_shards{state="pulling"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} waits for shards and receives nothing"
          description: shardkv migrations shows what it waits for.

      - alert: ShardkvPlanStuck
        expr: |
          max by (job) (shardkv_plan_steps{state="waiting"}) > 0
          unless max by (job) (shardkv_plan_steps{state="running"}) > 0
          unless sum by (job) (rate(shardkv_shard_pull_bytes_total[5m])) > 0
          or max by (job) (shardkv_plan_stuck_steps) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Replicas or shards should move, but a step of the plan is stuck"
          description: shardkv status says what each step waits for. If rebalancing is paused, run shardkv rebalance resume.

      - alert: ShardkvDiskLow
        expr: shardkv_disk_free_bytes / shardkv_disk_threshold_bytes < 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to refusing writes"
          description: Free disk space, delete keys or add hosts.

      - alert: ShardkvDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(shardkv_raft_store_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Log writes on {{ $labels.instance }} take over 250 ms"
          description: Check the disk and what else uses it.

      - alert: ShardkvDiskSlowerThanPeers
        expr: shardkv_disk_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gives up leading because its disk is slow"
          description: Check the disk and what else uses it. Writes will wait for it if another voter fails.

      - alert: ShardkvClockSkew
        expr: max by (job) (abs(shardkv_clock_offset_seconds)) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Clocks are over a second apart"
          description: Check time synchronization; shardkv status names the node.

      - alert: ShardkvClientsRejected
        expr: rate(shardkv_redis_connections_rejected_total[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is at its connection limit"
          description: Raise its limit on open files, or spread clients over more nodes.

      - alert: ShardkvCertificateExpires
        expr: |
          time() - shardkv_tls_certificate_notice_timestamp_seconds > 0
        labels: {severity: warning}
        annotations:
          summary: "The certificate or CA of {{ $labels.instance }} is near its end"
          description: Renew it with shardkv tls issue, and replace the files.

      - alert: ShardkvReloadFailed
        expr: shardkv_config_last_reload_successful == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused its new configuration and keeps the old one"
          description: shardkv status gives the reason. Correct it as status says before you restart the node.

      - alert: ShardkvBackupOld
        expr: (time() - max by (job) (shardkv_backup_last_success_timestamp_seconds)) / 3600 > 26
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last backup is over 26 hours old"
          description: Check the job that runs shardkv backup create or shardkv backup follow.

      # More than ten backups in an hour show that backup follow ran in the last day.
      - alert: ShardkvRestorePointOld
        expr: >-
          max by (job) (max_over_time(changes(shardkv_backup_last_success_timestamp_seconds[1h])[26h:10m])) > 10
          unless (time() - max by (job) (shardkv_backup_last_success_timestamp_seconds)) / 60 < 15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The newest restore point is over 15 minutes old"
          description: Check that shardkv backup follow runs, and read its warnings.

      - alert: ShardkvStandbyBehind
        expr: (time() - max by (job) (shardkv_standby_point_timestamp_seconds)) / 60 > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The standby has no point of the last 5 minutes"
          description: shardkv status at the standby says why it cannot go on.

      - alert: ShardkvFeedBehind
        expr: max by (job, feed) (shardkv_feed_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Events of feed {{ $labels.feed }} take over a minute to reach its stream"
          description: shardkv status names the feed and says why.

      # The counter goes with the leader of the stream's group, so increase() would miss an election.
      - alert: ShardkvFeedReset
        expr: max by (job, feed) (shardkv_feed_resets_total) > max by (job, feed) (shardkv_feed_resets_total offset 15m)
        labels: {severity: warning}
        annotations:
          summary: "Feed {{ $labels.feed }} has had a reset, so its readers start over"
          description: shardkv feed list names the stream, and its reset entries give the reason.
