# promtool test rules alerts_test.yml
#
# Each check lists all alerts that fire at its time, so it also shows that no other one does.
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: a node is killed, and later its copies count as missing
    interval: 15s
    input_series:
      - series: 'walle_peer_up{job="walle", instance="a", peer="n3"}'
        values: 1x3 0x60
      - series: 'walle_peer_silent{job="walle", instance="a", peer="n3"}'
        values: 0x64
      - series: 'walle_streams_underreplicated{job="walle", instance="a"}'
        values: 0x3 5x60
    promql_expr_test:
      - eval_time: 2m
        expr: &firing count by (alertname, instance, peer, stream, consumer) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 4m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleNodeDown", peer="n3"}', value: 1}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleNodeDown", peer="n3"}', value: 1}
          - {labels: '{alertname="WalleCopiesMissing"}', value: 1}

  - name: the name of one connected peer is stale for a minute, and that of another stays wrong
    interval: 15s
    input_series:
      - series: 'walle_peer_calls_failing{job="walle", instance="a", peer="n2"}'
        values: 0x3 1x3 0x20
      - series: 'walle_peer_calls_failing{job="walle", instance="a", peer="n3"}'
        values: 0x3 1x24
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples: []
      - eval_time: 4m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleCallsFail", instance="a", peer="n3"}', value: 1}

  - name: a standby of walle postgres lags, the backups fail, and then the primary dies
    interval: 1m
    input_series:
      - series: 'up{job="pg", instance="a"}'
        values: 1x65 0x10
      - series: 'walle_postgres_role{job="pg", instance="a", stream="shop", role="primary"}'
        values: 1x65 stale
      - series: 'walle_postgres_ready{job="pg", instance="a", stream="shop"}'
        values: 0x65 stale
      - series: 'walle_postgres_priority{job="pg", instance="a", stream="shop"}'
        values: 1x65 stale
      - series: 'walle_postgres_backup_age_seconds{job="pg", instance="a", stream="shop"}'
        values: 200000x65 stale
      - series: 'walle_postgres_backup_interval_seconds{job="pg", instance="a", stream="shop"}'
        values: 86400x65 stale
      - series: 'walle_postgres_warnings{job="pg", instance="a", stream="shop"}'
        values: 1x65 stale
      - series: 'walle_postgres_paused{job="pg", instance="a", stream="shop"}'
        values: 0x65 stale
      - series: 'walle_postgres_role{job="pg", instance="b", stream="shop", role="primary"}'
        values: 0x75
      - series: 'walle_postgres_ready{job="pg", instance="b", stream="shop"}'
        values: 0x15 1x60
      - series: 'walle_postgres_priority{job="pg", instance="b", stream="shop"}'
        values: 1x75
      - series: 'walle_postgres_lag_bytes{job="pg", instance="b", stream="shop"}'
        values: 2000000000x15 0x60
      - series: 'walle_postgres_ready{job="pg", instance="c", stream="shop"}'
        values: 0x75
      - series: 'walle_postgres_priority{job="pg", instance="c", stream="shop"}'
        values: 0x75
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples: []
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WallePostgresNotReady", instance="b", stream="shop"}', value: 1}
          - {labels: '{alertname="WallePostgresLag", instance="b", stream="shop"}', value: 1}
      - eval_time: 61m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WallePostgresBackupOld", instance="a", stream="shop"}', value: 1}
          - {labels: '{alertname="WallePostgresWarning", stream="shop"}', value: 1}
      - eval_time: 73m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WallePostgresNoPrimary", stream="shop"}', value: 1}
          - {labels: '{alertname="WallePostgresDown", instance="a"}', value: 1}

  - name: an outbox falls behind, its standby takes over and then exits too, and both targets are removed
    interval: 1m
    input_series:
      - series: 'up{job="outbox", instance="a"}'
        values: 1x10 0x19 stale
      - series: 'up{job="outbox", instance="b"}'
        values: 1x20 0x9 stale
      - series: 'walle_outbox_relaying{job="outbox", instance="a", stream="events"}'
        values: 1x10 stale
      - series: 'walle_outbox_relaying{job="outbox", instance="b", stream="events"}'
        values: 0x10 1x9 stale
      - series: 'walle_outbox_oldest_row_seconds{job="outbox", instance="b", stream="events"}'
        values: 0+60x10 0x9 stale
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleOutboxBehind", stream="events"}', value: 1}
      - eval_time: 19m
        expr: *firing
        exp_samples: []
      - eval_time: 24m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleOutboxStopped", stream="events"}', value: 1}
      - eval_time: 33m
        expr: *firing
        exp_samples: []

  - name: a node hangs
    interval: 15s
    input_series:
      - series: 'walle_peer_up{job="walle", instance="a", peer="n3"}'
        values: 1x3 0x20
      - series: 'walle_peer_silent{job="walle", instance="a", peer="n3"}'
        values: 0x3 1x20
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples: []
      - eval_time: 4m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleNodeHung", peer="n3"}', value: 1}

  - name: a node is cut off from one other, which alone sees no majority
    interval: 15s
    input_series:
      - series: 'walle_peer_up{job="walle", instance="a", peer="n3"}'
        values: 0x30
      - series: 'walle_peer_up{job="walle", instance="b", peer="n3"}'
        values: 1x30
      - series: 'walle_streams_unavailable{job="walle", instance="a"}'
        values: 3x30
      - series: 'walle_streams_unavailable{job="walle", instance="b"}'
        values: 0x30
    promql_expr_test:
      - eval_time: 4m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleLinkDown", instance="a", peer="n3"}', value: 1}

  - name: five nodes restart one after the other, 90 s each
    interval: 15s
    input_series:
      - series: 'walle_peer_up{job="walle", instance="a", peer="n2"}'
        values: 1x0 0x5 1x40
      - series: 'walle_peer_up{job="walle", instance="a", peer="n3"}'
        values: 1x6 0x5 1x34
      - series: 'walle_peer_up{job="walle", instance="a", peer="n4"}'
        values: 1x12 0x5 1x28
      - series: 'walle_peer_up{job="walle", instance="a", peer="n5"}'
        values: 1x18 0x5 1x22
      - series: 'walle_peer_up{job="walle", instance="a", peer="n6"}'
        values: 1x24 0x5 1x16
      - series: 'walle_streams_underreplicated{job="walle", instance="a"}'
        values: 0 4x29 0x15
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples: []
      - eval_time: 7m30s
        expr: *firing
        exp_samples: []

  - name: no node can be scraped
    interval: 15s
    input_series:
      - series: 'up{job="walle", instance="a"}'
        values: 0x30
      - series: 'up{job="walle", instance="b"}'
        values: 1x12 0x18
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleClusterUnreachable"}', value: 1}

  - name: the majority is lost, and appends fail
    interval: 15s
    input_series:
      - series: 'walle_streams_unavailable{job="walle", instance="a"}'
        values: 0x3 2x30
      - series: 'walle_appends_total{job="walle", instance="a", outcome="unknown"}'
        values: 0x3 1+1x30
      - series: 'walle_appends_total{job="walle", instance="b", outcome="rejected"}'
        values: 0+9x33
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleNoMajority"}', value: 1}
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleNoMajority"}', value: 1}
          - {labels: '{alertname="WalleAppendsFail", instance="a"}', value: 1}

  - name: a copy is missing although all nodes run
    interval: 15s
    input_series:
      - series: 'walle_peer_up{job="walle", instance="a", peer="n3"}'
        values: 1x30
      - series: 'walle_streams_underreplicated{job="walle", instance="a"}'
        values: 1x30
    promql_expr_test:
      - eval_time: 4m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleCopiesMissing"}', value: 1}

  - name: a disk hangs
    interval: 15s
    input_series:
      - series: 'walle_fsync_oldest_seconds{job="walle", instance="a"}'
        values: 0+15x10
      - series: 'walle_fsync_oldest_seconds{job="walle", instance="b"}'
        values: 0.3x10
    promql_expr_test:
      - eval_time: 30s
        expr: *firing
        exp_samples: []
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleDiskHung", instance="a"}', value: 1}

  - name: a disk and the appends are slow
    interval: 15s
    input_series:
      - series: 'walle_fsync_duration_seconds_bucket{job="walle", instance="a", le="0.064"}'
        values: 0+50x60
      - series: 'walle_fsync_duration_seconds_bucket{job="walle", instance="a", le="1.024"}'
        values: 0+100x60
      - series: 'walle_fsync_duration_seconds_bucket{job="walle", instance="a", le="+Inf"}'
        values: 0+100x60
      - series: 'walle_fsync_duration_seconds_bucket{job="walle", instance="b", le="0.064"}'
        values: 0+99x60
      - series: 'walle_fsync_duration_seconds_bucket{job="walle", instance="b", le="1.024"}'
        values: 0+100x60
      - series: 'walle_fsync_duration_seconds_bucket{job="walle", instance="b", le="+Inf"}'
        values: 0+100x60
      - series: 'walle_append_duration_seconds_bucket{job="walle", instance="a", le="0.064"}'
        values: 0+90x60
      - series: 'walle_append_duration_seconds_bucket{job="walle", instance="a", le="1.024"}'
        values: 0+100x60
      - series: 'walle_append_duration_seconds_bucket{job="walle", instance="a", le="+Inf"}'
        values: 0+100x60
    promql_expr_test:
      - eval_time: 4m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleDiskSlow", instance="a"}', value: 1}
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleDiskSlow", instance="a"}', value: 1}
          - {labels: '{alertname="WalleAppendsSlow", instance="a"}', value: 1}

  - name: one disk is full, and another is filling up
    interval: 15s
    input_series:
      - series: 'walle_disk_full{job="walle", instance="a"}'
        values: 1x130
      - series: 'walle_disk_free_bytes{job="walle", instance="a"}'
        values: 90x130
      - series: 'walle_disk_min_free_bytes{job="walle", instance="a"}'
        values: 100x130
      - series: 'walle_disk_free_bytes{job="walle", instance="b"}'
        values: 9000-10x130
      - series: 'walle_disk_min_free_bytes{job="walle", instance="b"}'
        values: 100x130
    promql_expr_test:
      - eval_time: 30s
        expr: *firing
        exp_samples: []
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleDiskFull", instance="a"}', value: 1}
      - eval_time: 32m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleDiskFull", instance="a"}', value: 1}
          - {labels: '{alertname="WalleDiskFills", instance="b"}', value: 1}

  - name: the scrub finds damage before the first scrape, and a replica is damaged later
    interval: 15s
    input_series:
      - series: 'walle_scrub_damaged_ranges_total{job="walle", instance="a"}'
        values: 2x260
      - series: 'walle_replicas{job="walle", instance="b", state="damaged"}'
        values: 0x8 1x252
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleDamage", instance="a"}', value: 1}
      - eval_time: 62m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleDamage", instance="b"}', value: 1}

  - name: a stream has no writer
    interval: 15s
    input_series:
      - series: 'walle_stream_has_writer{job="walle", instance="a", stream="s"}'
        values: 0x50
      - series: 'walle_stream_has_writer{job="walle", instance="b", stream="s"}'
        values: 1x24 0x26
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples: []
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleNoLeader", stream="s"}', value: 1}

  - name: writers replace each other
    interval: 15s
    input_series:
      - series: 'walle_stream_term{job="walle", instance="a", stream="s"}'
        values: 1+1x90
      - series: 'walle_claims_ended_total{job="walle", instance="a", reason="fenced"}'
        values: 0+1x90
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples: []
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleLeadersFlap", stream="s"}', value: 1}
          - {labels: '{alertname="WalleLeadersFlap"}', value: 1}

  - name: one consumer falls behind, and another catches up
    interval: 15s
    input_series:
      - series: 'walle_consumer_lag_entries{job="walle", instance="a", consumer="c", stream="s"}'
        values: 20000+10x130
      - series: 'walle_consumer_lag_entries{job="walle", instance="a", consumer="d", stream="s"}'
        values: 900000-10x130
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples: []
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleConsumerBehind", consumer="c", stream="s"}', value: 1}

  - name: one consumer is full, and another has lag only because of scheduled entries
    interval: 1m
    input_series:
      - series: 'walle_needs_attention{job="walle", instance="a", problem="consumer_full"}'
        values: 1x30
      - series: 'walle_consumer_lag_entries{job="walle", instance="a", consumer="d", stream="s"}'
        values: 2000+100x30
      - series: 'walle_consumer_scheduled_entries{job="walle", instance="a", consumer="d", stream="s"}'
        values: 1x30
    promql_expr_test:
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleConsumerFull"}', value: 1}

  - name: the workers of one consumer stop, and another has lag only because of a parked entry
    interval: 1m
    input_series:
      - series: 'walle_consumer_oldest_waiting_seconds{job="walle", instance="a", consumer="c", stream="s"}'
        values: 0+60x25 0x5
      - series: 'walle_consumer_oldest_waiting_seconds{job="walle", instance="a", consumer="d", stream="s"}'
        values: 2x30
      - series: 'walle_consumer_lag_entries{job="walle", instance="a", consumer="d", stream="s"}'
        values: 2000+100x25 0x5
      - series: 'walle_consumer_parked_entries{job="walle", instance="a", consumer="d", stream="s"}'
        values: 1x25 0x5
      - series: 'walle_needs_attention{job="walle", instance="a", problem="consumer_parked"}'
        values: 1x25 0x5
    promql_expr_test:
      - eval_time: 4m
        expr: *firing
        exp_samples: []
      - eval_time: 19m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleConsumerParked"}', value: 1}
      - eval_time: 22m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleConsumerParked"}', value: 1}
          - {labels: '{alertname="WalleConsumerWaiting", consumer="c", stream="s"}', value: 1}
      - eval_time: 28m
        expr: *firing
        exp_samples: []

  - name: sessions near the limit
    interval: 15s
    input_series:
      - series: 'walle_sessions{job="walle", instance="a", state="idle"}'
        values: 80x30
      - series: 'walle_sessions{job="walle", instance="a", state="active"}'
        values: 15x30
      - series: 'walle_sessions_limit{job="walle", instance="a"}'
        values: 100x30
    promql_expr_test:
      - eval_time: 4m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleSessionsNearLimit", instance="a"}', value: 1}

  - name: a certificate expires in 30 days and a minute
    interval: 15s
    input_series:
      - series: 'walle_certificate_expiry_timestamp_seconds{job="walle", instance="a"}'
        values: 2592060x10
    promql_expr_test:
      - eval_time: 30s
        expr: *firing
        exp_samples: []
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleCertificateExpires", instance="a"}', value: 1}

  - name: one node misses the backups, and then they stop
    interval: 1m
    input_series:
      - series: 'walle_backup_overdue{job="walle", instance="a"}'
        values: 1x20
      - series: 'walle_backup_overdue{job="walle", instance="b"}'
        values: 0x10 1x9
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples: []
      - eval_time: 17m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleBackupOverdue"}', value: 1}

  - name: an upgrade is left unfinished
    interval: 15s
    input_series:
      - series: 'walle_build_info{job="walle", instance="a", version="1"}'
        values: 1x490
      - series: 'walle_build_info{job="walle", instance="b", version="2"}'
        values: 1x490
    promql_expr_test:
      - eval_time: 1h
        expr: *firing
        exp_samples: []
      - eval_time: 121m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleVersionsDiffer"}', value: 1}

  - name: one clock differs from both others
    interval: 15s
    input_series:
      - series: 'walle_peer_clock_offset_seconds{job="walle", instance="a", peer="n2"}'
        values: -9x50
      - series: 'walle_peer_clock_offset_seconds{job="walle", instance="a", peer="n3"}'
        values: -9x50
      - series: 'walle_peer_clock_offset_seconds{job="walle", instance="b", peer="n1"}'
        values: 9x50
      - series: 'walle_peer_clock_offset_seconds{job="walle", instance="b", peer="n3"}'
        values: 0x50
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples: []
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleClocksDiffer", instance="a"}', value: 1}

  - name: one node stops following the catalog, and another trails it a little
    interval: 15s
    input_series:
      - series: 'walle_catalog_version{job="walle", instance="a"}'
        values: 5x50
      - series: 'walle_catalog_version{job="walle", instance="b"}'
        values: 9+1x50
      - series: 'walle_catalog_version{job="walle", instance="c"}'
        values: 8+1x50
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples: []
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleCatalogBehind", instance="a"}', value: 1}

  - name: claims stall for five minutes, and an append for a moment
    interval: 15s
    input_series:
      - series: 'walle_stalled_seconds{job="walle", instance="a", problem="claim_stalled"}'
        values: 15+15x4 0 105+15x14 0x20
      - series: 'walle_stalled_seconds{job="walle", instance="a", problem="append_stalled"}'
        values: 15 30 0x40
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleStalled"}', value: 1}
      - eval_time: 8m
        expr: *firing
        exp_samples: []

  - name: a partition of a service has no leader
    interval: 15s
    input_series:
      - series: 'walle_needs_attention{job="walle", instance="a", problem="service_leaderless"}'
        values: 3x20 0x20
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleServiceLeaderless"}', value: 1}
      - eval_time: 7m
        expr: *firing
        exp_samples: []

  - name: consumers and streams wait for a person, as only one node knows
    interval: 15s
    input_series:
      - series: 'walle_needs_attention{job="walle", instance="a", problem="consumer_lost"}'
        values: 2x260 0x20
      - series: 'walle_needs_attention{job="walle", instance="a", problem="consumer_unconfirmed"}'
        values: 2x260 0x20
      - series: 'walle_needs_attention{job="walle", instance="a", problem="consumer_holds"}'
        values: 2x260 0x20
      - series: 'walle_needs_attention{job="walle", instance="a", problem="restore_unfinished"}'
        values: 2x260 0x20
      - series: 'walle_needs_attention{job="walle", instance="a", problem="move_stuck"}'
        values: 2x260 0x20
      - series: 'walle_needs_attention{job="walle", instance="a", problem="void_copies"}'
        values: 2x260 0x20
      - series: 'walle_needs_attention{job="walle", instance="b", problem="consumer_lost"}'
        values: 0x280
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleConsumerLost"}', value: 1}
          - {labels: '{alertname="WalleConsumerUnconfirmed"}', value: 1}
          - {labels: '{alertname="WalleConsumerHolds"}', value: 1}
      - eval_time: 31m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleConsumerLost"}', value: 1}
          - {labels: '{alertname="WalleConsumerUnconfirmed"}', value: 1}
          - {labels: '{alertname="WalleConsumerHolds"}', value: 1}
          - {labels: '{alertname="WalleRestoreUnfinished"}', value: 1}
          - {labels: '{alertname="WalleMoveStuck"}', value: 1}
      - eval_time: 61m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleConsumerLost"}', value: 1}
          - {labels: '{alertname="WalleConsumerUnconfirmed"}', value: 1}
          - {labels: '{alertname="WalleConsumerHolds"}', value: 1}
          - {labels: '{alertname="WalleRestoreUnfinished"}', value: 1}
          - {labels: '{alertname="WalleMoveStuck"}', value: 1}
          - {labels: '{alertname="WalleVoidCopies"}', value: 1}
      - eval_time: 67m
        expr: *firing
        exp_samples: []

  - name: a jump of the clocks fires at once
    interval: 1m
    input_series:
      - series: 'walle_clock_jump_seconds{job="walle", instance="a"}'
        values: 0 -3600 0
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleClocksJumped"}', value: 1}
      - eval_time: 2m
        expr: *firing
        exp_samples: []

  - name: problems of the archive fire by their urgency, and end
    interval: 1m
    input_series:
      - series: 'walle_archive_problems{job="walle", instance="a", problem="archive_unreachable"}'
        values: 1x65 0x5
      - series: 'walle_archive_problems{job="walle", instance="a", problem="archive_damaged"}'
        values: 1x65 0x5
      - series: 'walle_archive_problems{job="walle", instance="a", problem="archive_disputed"}'
        values: 1x65 0x5
      - series: 'walle_archive_problems{job="walle", instance="a", problem="archive_foreign"}'
        values: 1x65 0x5
      - series: 'walle_archive_problems{job="walle", instance="a", problem="archive_behind"}'
        values: 1x65 0x5
      - series: 'walle_archive_problems{job="walle", instance="a", problem="archive_unswept"}'
        values: 1x65 0x5
      - series: 'walle_archive_problems{job="walle", instance="a", problem="archive_unconfirmed"}'
        values: 1x65 0x5
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleArchiveDamaged"}', value: 1}
          - {labels: '{alertname="WalleArchiveDisputed"}', value: 1}
          - {labels: '{alertname="WalleArchiveForeign"}', value: 1}
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleArchiveUnreachable"}', value: 1}
          - {labels: '{alertname="WalleArchiveDamaged"}', value: 1}
          - {labels: '{alertname="WalleArchiveDisputed"}', value: 1}
          - {labels: '{alertname="WalleArchiveForeign"}', value: 1}
          - {labels: '{alertname="WalleArchiveBehind"}', value: 1}
      - eval_time: 61m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleArchiveUnreachable"}', value: 1}
          - {labels: '{alertname="WalleArchiveDamaged"}', value: 1}
          - {labels: '{alertname="WalleArchiveDisputed"}', value: 1}
          - {labels: '{alertname="WalleArchiveForeign"}', value: 1}
          - {labels: '{alertname="WalleArchiveBehind"}', value: 1}
          - {labels: '{alertname="WalleArchiveUnswept"}', value: 1}
          - {labels: '{alertname="WalleArchiveUnconfirmed"}', value: 1}
      - eval_time: 67m
        expr: *firing
        exp_samples: []

  - name: a purge is late
    interval: 1m
    input_series:
      - series: 'walle_purge_late_nodes{job="walle", instance="a"}'
        values: 0x9 1x9 0x5
    promql_expr_test:
      - eval_time: 12m
        expr: *firing
        exp_samples: []
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WallePurgeLate"}', value: 1}
      - eval_time: 22m
        expr: *firing
        exp_samples: []

  - name: a role approaches its quota
    interval: 1m
    input_series:
      - series: 'walle_role_stored_bytes{job="walle", instance="a", role="shop"}'
        values: 80x9 95x9 50x5
      - series: 'walle_role_max_stored_bytes{job="walle", instance="a", role="shop"}'
        values: 100x25
      - series: 'walle_role_stored_bytes{job="walle", instance="a", role="unlimited"}'
        values: 1000x25
    promql_expr_test:
      - eval_time: 12m
        expr: *firing
        exp_samples: []
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WalleQuotaNearlyUsed"}', value: 1}
      - eval_time: 22m
        expr: *firing
        exp_samples: []
