# For promtool test rules. The series are healthy for 20 minutes, then every alert has its cause.
rule_files: [../../../../deploy/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1+0x20 0+0x60
      - series: shardkv_raft_leader{job="shardkv",instance="a",group="1"}
        values: 1+0x20 0+0x60
      - series: shardkv_redis_error_replies_total{job="shardkv",instance="a",code="TIMEOUT"}
        values: 0+0x20 0+5x60
      - series: shardkv_group_refuses_writes{job="shardkv",instance="a",group="1"}
        values: 0+0x20 1+0x60
      - series: shardkv_compare_differences_total{job="shardkv",instance="a",group="1"}
        values: 0+0x20 1+0x60
      - series: shardkv_group_replica_up{job="shardkv",instance="a",group="1"}
        values: 1+0x20 0+0x60
      - series: shardkv_raft_commit_index{job="shardkv",instance="a",group="1"}
        values: 0+100x80
      - series: shardkv_raft_applied_index{job="shardkv",instance="a",group="1"}
        values: 0+100x20 2000+0x60
      - series: shardkv_raft_term{job="shardkv",instance="a",group="1"}
        values: 0+0x20 0+1x60
      - series: shardkv_shard_pull_bytes_total{job="shardkv",instance="a",group="1"}
        values: 0+100x20 2000+0x60
      - series: shardkv_group_shards{job="shardkv",instance="a",group="1",state="pulling"}
        values: 2+0x20 2+0x60
      - series: shardkv_disk_free_bytes{job="shardkv",instance="a"}
        values: 900+0x20 150+0x60
      - series: shardkv_disk_slow{job="shardkv",instance="a"}
        values: 0+0x20 1+0x60
      - series: shardkv_disk_threshold_bytes{job="shardkv",instance="a"}
        values: 100+0x20 100+0x60
      - series: shardkv_raft_store_seconds_bucket{job="shardkv",instance="a",le="0.1"}
        values: 0+10x20 200+0x60
      - series: shardkv_raft_store_seconds_bucket{job="shardkv",instance="a",le="1"}
        values: 0+10x80
      - series: shardkv_raft_store_seconds_bucket{job="shardkv",instance="a",le="+Inf"}
        values: 0+10x80
      - series: shardkv_clock_offset_seconds{job="shardkv",instance="a"}
        values: 0+0x20 -3+0x60
      - series: shardkv_redis_connections_rejected_total{job="shardkv",instance="a"}
        values: 0+0x20 0+3x60
      - series: shardkv_tls_certificate_notice_timestamp_seconds{job="shardkv",instance="a"}
        values: 1800+0x20 1800+0x60
      - series: shardkv_raft_voters_unreachable{job="shardkv",instance="a",group="1"}
        values: 0+0x20 1+0x60
      - series: shardkv_config_last_reload_successful{job="shardkv",instance="a"}
        values: 1+0x20 0+0x60
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="ShardkvNodeDown"}', value: 1}
          - {labels: '{alertname="ShardkvNoLeader"}', value: 1}
          - {labels: '{alertname="ShardkvCommandsFail"}', value: 1}
          - {labels: '{alertname="ShardkvWritesRefused"}', value: 1}
          - {labels: '{alertname="ShardkvReplicasDiffer"}', value: 1}
          - {labels: '{alertname="ShardkvReplicaDown"}', value: 1}
          - {labels: '{alertname="ShardkvReplicaLags"}', value: 1}
          - {labels: '{alertname="ShardkvFrequentElections"}', value: 1}
          - {labels: '{alertname="ShardkvMoveStalled"}', value: 1}
          - {labels: '{alertname="ShardkvDiskLow"}', value: 1}
          - {labels: '{alertname="ShardkvDiskSlow"}', value: 1}
          - {labels: '{alertname="ShardkvDiskSlowerThanPeers"}', value: 1}
          - {labels: '{alertname="ShardkvClockSkew"}', value: 1}
          - {labels: '{alertname="ShardkvClientsRejected"}', value: 1}
          - {labels: '{alertname="ShardkvCertificateExpires"}', value: 1}
          - {labels: '{alertname="ShardkvClusterDown"}', value: 1}
          - {labels: '{alertname="ShardkvVoterUnreachable"}', value: 1}
          - {labels: '{alertname="ShardkvReloadFailed"}', value: 1}

  - name: the last node dies, and its series end
    interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1x10 0x300
      - series: up{job="shardkv",instance="b"}
        values: 1x20 0x290
      - series: shardkv_raft_leader{job="shardkv",instance="a",group="1"}
        values: 1x10 stale
      - series: shardkv_raft_leader{job="shardkv",instance="b",group="1"}
        values: 0x20 stale
      - series: shardkv_group_in_config{job="shardkv",instance="b",group="1"}
        values: 1x20 stale
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ShardkvNodeDown"}', value: 1}
          - {labels: '{alertname="ShardkvNoLeader",group="1"}', value: 1}
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ShardkvNodeDown"}', value: 1}
          - {labels: '{alertname="ShardkvNoLeader",group="1"}', value: 1}
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 5h
        exp_samples:
          - {labels: '{alertname="ShardkvNodeDown"}', value: 2}
          - {labels: '{alertname="ShardkvNoLeader",group="1"}', value: 1}
          - {labels: '{alertname="ShardkvClusterDown"}', value: 1}

  - name: service discovery drops every node of a group
    interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1x60
      - series: up{job="shardkv",instance="b"}
        values: 1x10 stale
      - series: shardkv_group_in_config{job="shardkv",instance="a",group="2"}
        values: 1x60
      - series: shardkv_raft_leader{job="shardkv",instance="b",group="2"}
        values: 1x10 stale
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="ShardkvNoLeader",group="2"}', value: 1}

  - name: service discovery drops every node
    interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1x10 stale
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="ShardkvClusterDown"}', value: 1}
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="ShardkvClusterDown"}', value: 1}

  - name: no replica of a group opens
    interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1x60
      - series: shardkv_raft_leader{job="shardkv",instance="a",group="1"}
        values: 1x10 stale
      - series: shardkv_group_replica_up{job="shardkv",instance="a",group="1"}
        values: 1x10 0x50
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="ShardkvNoLeader",group="1"}', value: 1}
          - {labels: '{alertname="ShardkvReplicaDown",group="1"}', value: 1}

  - name: a group that has left is dead, and needed only while shards move
    interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1x60
      - series: up{job="shardkv",instance="b"}
        values: 1x10 0x50
      - series: shardkv_group_in_config{job="shardkv",instance="a",group="1"}
        values: 1x60
      - series: shardkv_raft_leader{job="shardkv",instance="a",group="1"}
        values: 1x60
      - series: shardkv_raft_leader{job="shardkv",instance="b",group="2"}
        values: 1x10 stale
      - series: shardkv_group_shards{job="shardkv",instance="a",group="1",state="pulling"}
        values: 1x30 0x30
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ShardkvNodeDown"}', value: 1}
          - {labels: '{alertname="ShardkvNoLeader",group="2"}', value: 1}
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="ShardkvNodeDown"}', value: 1}

  - name: the leader of a group with a short disk changes
    interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1x20
      - series: shardkv_group_refuses_writes{job="shardkv",instance="a",group="1"}
        values: 1x10 0x10
      - series: shardkv_group_refuses_writes{job="shardkv",instance="b",group="1"}
        values: 0x10 1x10
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="ShardkvWritesRefused",group="1"}', value: 1}

  - name: a short-lived certificate
    interval: 1m
    input_series:
      - series: up{job="shardkv",instance="a"}
        values: 1x60
      - series: shardkv_tls_certificate_expiry_timestamp_seconds{job="shardkv",instance="a"}
        values: 7200x60
      - series: shardkv_tls_certificate_notice_timestamp_seconds{job="shardkv",instance="a"}
        values: 1800x60
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="ShardkvCertificateExpires"}', value: 1}

  - name: backups stop, and one node has missed the last one
    interval: 1m
    input_series:
      - series: shardkv_backup_last_success_timestamp_seconds{job="shardkv",instance="a"}
        values: 0x1700
      - series: shardkv_backup_last_success_timestamp_seconds{job="shardkv",instance="b"}
        values: 0x59 3600x1640
    promql_expr_test:
      - expr: ALERTS{alertname="ShardkvBackupOld"}
        eval_time: 26h30m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="ShardkvBackupOld",alertstate="firing"})
        eval_time: 27h30m
        exp_samples:
          - {labels: '{alertname="ShardkvBackupOld"}', value: 1}

  - name: restore points stop after an hour, beside a cluster with rare backups
    interval: 1m
    input_series:
      - series: shardkv_backup_last_success_timestamp_seconds{job="shardkv",instance="a"}
        values: 0+60x60 3600x240
      - series: shardkv_backup_last_success_timestamp_seconds{job="rare",instance="b"}
        values: 0x59 3600x240
    promql_expr_test:
      - expr: ALERTS{alertname="ShardkvRestorePointOld"}
        eval_time: 70m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="ShardkvRestorePointOld",alertstate="firing"})
        eval_time: 81m
        exp_samples:
          - {labels: '{alertname="ShardkvRestorePointOld"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertname="ShardkvRestorePointOld",alertstate="firing"})
        eval_time: 4h
        exp_samples:
          - {labels: '{alertname="ShardkvRestorePointOld"}', value: 1}

  - name: a standby stops applying points after half an hour
    interval: 1m
    input_series:
      - series: shardkv_standby_point_timestamp_seconds{job="shardkv",instance="a"}
        values: 0+60x30 1800x30
    promql_expr_test:
      - expr: ALERTS{alertname="ShardkvStandbyBehind"}
        eval_time: 34m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="ShardkvStandbyBehind",alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="ShardkvStandbyBehind"}', value: 1}

  - name: one step is stuck while another runs
    interval: 1m
    input_series:
      - series: shardkv_plan_steps{job="shardkv",instance="a",state="running"}
        values: 1x40
      - series: shardkv_plan_stuck_steps{job="shardkv",instance="a"}
        values: 1x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="ShardkvPlanStuck",alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="ShardkvPlanStuck"}', value: 1}

  - name: a plan waits for a replica, then for shards, then for nothing that moves
    interval: 1m
    input_series:
      - series: shardkv_plan_steps{job="shardkv",instance="a",state="waiting"}
        values: 2x130
      - series: shardkv_plan_steps{job="shardkv",instance="a",state="running"}
        values: 1x40 0x89
      - series: shardkv_shard_pull_bytes_total{job="shardkv",instance="b",group="1001"}
        values: 0x40 1000+1000x39 40000x49
    promql_expr_test:
      - expr: ALERTS{alertname="ShardkvPlanStuck",alertstate="firing"}
        eval_time: 39m
        exp_samples: []
      - expr: ALERTS{alertname="ShardkvPlanStuck",alertstate="firing"}
        eval_time: 80m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="ShardkvPlanStuck",alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="ShardkvPlanStuck"}', value: 1}

  - name: a feed falls behind, and has a reset as its leader changes
    interval: 1m
    input_series:
      - series: shardkv_feed_lag_seconds{job="shardkv",instance="a",feed="7"}
        values: 0x20 70+60x19
      - series: shardkv_feed_resets_total{job="shardkv",instance="a",feed="7"}
        values: 2x20 stale
      - series: shardkv_feed_resets_total{job="shardkv",instance="b",feed="7"}
        values: _x21 3x19
    promql_expr_test:
      - expr: ALERTS{alertname=~"ShardkvFeed.*",alertstate="firing"}
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname=~"ShardkvFeed.*",alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ShardkvFeedBehind"}', value: 1}
          - {labels: '{alertname="ShardkvFeedReset"}', value: 1}
