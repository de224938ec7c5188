# Alert rules for WALLE. Scrape each cluster in a job of its own whose name contains "walle", at least every 30 s.
# docs/operations/alerts.md explains the rules. The delays let a rolling restart pass if each node is back within two
# minutes.
groups:
  - name: walle-nodes
    rules:
      - alert: WalleNodeDown
        expr: |
          max by (job, peer) (walle_peer_up) == 0
            unless max by (job, peer) (min_over_time(walle_peer_silent[1m])) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.peer }} is down.
          description: >-
            Its machine refuses connections, or another node has its address. Start it; its log says why it stopped.
            If its data is lost, replace the node (docs/operations/nodes.md). Stop no other node meanwhile.

      - alert: WalleNodeHung
        expr: |
          max by (job, peer) (walle_peer_up) == 0
            and max by (job, peer) (min_over_time(walle_peer_silent[1m])) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.peer }} hangs or is cut off.
          description: >-
            It neither answers nor refuses connections. Check whether its machine is on, reachable and not swapping.
            If the process is frozen, kill it and start it again. Stop no other node meanwhile.

      - alert: WalleLinkDown
        expr: walle_peer_up == 0 and on (job, peer) max by (job, peer) (walle_peer_up) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach node {{ $labels.peer }}, although other nodes can."
          description: >-
            Check the network and the firewall between the two, and their certificates. Their logs say why
            connecting fails.

      - alert: WalleCallsFail
        expr: walle_peer_calls_failing == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is connected to node {{ $labels.peer }}, but cannot call it."
          description: >-
            Statements that need both nodes may fail. Run walle status on that instance: it says what answers at
            the peer's address. Check the peer's --advertise, DNS and the firewall.

      - alert: WalleClusterUnreachable
        expr: max by (job) (up{job=~".*walle.*"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} can be scraped.
          description: >-
            Run walle status. If no host answers, start the nodes. If the cluster is well, check --http and the
            credentials of the scrape: no other alert can fire until it works.

      - alert: WalleCatalogBehind
        expr: walle_catalog_version < on (job) group_left max by (job) (walle_catalog_version offset 5m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not follow the catalog."
          description: >-
            It misses new streams and changes of privileges. Check its disk and its connections with walle status,
            read its log, and restart it if they show nothing.

      - alert: WalleVersionsDiffer
        expr: count by (job) (count by (job, version) (walle_build_info)) > 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: The nodes of {{ $labels.job }} run different versions.
          description: >-
            New features stay off until all nodes are upgraded. Find the others with walle node list, and finish
            the upgrade (docs/operations/upgrade.md).

      - alert: WalleClocksJumped
        expr: max by (job) (abs(walle_clock_jump_seconds)) > 0
        labels: {severity: warning}
        annotations:
          summary: The clocks of most nodes have jumped.
          description: >-
            If the new time is wrong, correct it or stop the nodes within ten minutes. After that, retention deletes
            by the new time (docs/operations/clocks.md).

      - alert: WalleClocksDiffer
        expr: |
          min by (job, instance) (abs(walle_peer_clock_offset_seconds)) > 5
            or max by (job, instance) (abs(walle_clock_correction_seconds)) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} differs from the others.
          description: >-
            Check NTP on that machine. Leases do not depend on the time of day, but appended_at, retention and
            certificates do.

      - alert: WalleBackupOverdue
        # A node that is cut off has missed the latest backups, so all nodes must agree.
        expr: min by (job) (walle_backup_overdue) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no complete backup within max_backup_age."
          description: >-
            Run walle backup, and check its schedule. If you back up less often or not at all, change
            max_backup_age (docs/operations/backup.md).

      - alert: WalleCertificateExpires
        expr: walle_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }}, or its CA's, expires within 30 days.
          description: >-
            Renew it with walle cert --renew (docs/operations/certificates.md). The node reloads it without a
            restart. Once it has expired, neither clients nor other nodes can connect.

      - alert: WalleSessionsNearLimit
        expr: sum by (job, instance) (walle_sessions) > 0.9 * max by (job, instance) (walle_sessions_limit)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90% of its connections."
          description: >-
            Find the client in walle.sessions. Close idle sessions, put a pool in front, or restart the node with a
            larger --max-connections.

  - name: walle-outbox
    rules:
      # A relay that has exited has no metrics. It counts for as long as it is a target, up to a week.
      - alert: WalleOutboxStopped
        expr: |
          max by (job, stream) (last_over_time(walle_outbox_relaying[1w]) and on (job, instance) up)
            unless on (job, stream) walle_outbox_relaying == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No relay moves rows into stream {{ $labels.stream }}.
          description: The logs of walle outbox say why. The rows wait in their table (docs/guide/outbox.md).

      - alert: WalleOutboxBehind
        expr: max by (job, stream) (walle_outbox_oldest_row_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Rows wait for more than a minute before they reach stream {{ $labels.stream }}.
          description: End long transactions in PostgreSQL, and check its load (docs/guide/outbox.md).

  - name: walle-postgres
    rules:
      - alert: WallePostgresNoPrimary
        expr: max by (job, stream) (walle_postgres_role{role="primary"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Database {{ $labels.stream }} has no primary.
          description: walle postgres list says why no standby takes over (docs/operations/postgres.md#when-postgresql-fails).

      - alert: WallePostgresDown
        expr: up == 0 and on (job, instance) last_over_time(walle_postgres_priority[1d])
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: walle postgres on {{ $labels.instance }} does not answer.
          description: Start it; its log says why it stopped (docs/operations/postgres.md#when-postgresql-fails).

      - alert: WallePostgresNotReady
        expr: |
          walle_postgres_ready == 0 and walle_postgres_priority > 0
            unless ignoring (role) walle_postgres_role{role="primary"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The standby on {{ $labels.instance }} could not take over.
          description: walle postgres list gives the reason (docs/operations/postgres.md).

      - alert: WallePostgresLag
        expr: walle_postgres_lag_bytes > 2^30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The standby on {{ $labels.instance }} lags by more than 1 GiB.
          description: Check its disk, its link to WALLE, and queries that block its replay.

      - alert: WallePostgresBackupOld
        expr: |
          walle_postgres_backup_age_seconds > 1.5 * walle_postgres_backup_interval_seconds
            and ignoring (role) walle_postgres_role{role="primary"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The base backup of {{ $labels.stream }} is overdue, so its WAL piles up.
          description: walle postgres list gives the reason (docs/operations/postgres.md#back-up-and-restore).

      - alert: WallePostgresWarning
        expr: max by (job, stream) (walle_postgres_warnings + walle_postgres_paused) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Database {{ $labels.stream }} has warnings, differing settings, or paused failovers.
          description: walle postgres list names them (docs/operations/postgres.md#maintenance).

  - name: walle-disks
    rules:
      - alert: WalleDiskHung
        expr: walle_fsync_oldest_seconds > 10
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} hangs.
          description: >-
            The node acknowledges nothing until its sync returns. Check dmesg, iostat and the status of the volume.
            If the disk does not recover, restart the machine or replace the node (docs/operations/nodes.md).

      - alert: WalleDiskSlow
        expr: histogram_quantile(0.9, sum by (job, instance, le) (rate(walle_fsync_duration_seconds_bucket[2m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} is slow.
          description: >-
            One sync in ten takes more than 100 ms. Appends slow down as soon as a majority needs this node. Look
            for other load, throttling and errors with iostat -x and dmesg.

      - alert: WalleDiskFull
        expr: walle_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is full.
          description: >-
            The node takes no new entries. TRIM or DROP streams, delete other files, or enlarge the disk
            (docs/operations/disk-full.md). Do not trim a database's log. It resumes without a restart.

      - alert: WalleDiskFills
        expr: |
          (
            walle_disk_free_bytes < 2 * walle_disk_min_free_bytes
              or predict_linear(walle_disk_free_bytes[1h], 4 * 3600) < walle_disk_min_free_bytes
          ) unless walle_disk_full == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full, or will be within four hours.
          description: >-
            Find the largest streams by bytes in walle.replicas. Give them a retention, TRIM them, or enlarge the
            disk. Leave a service's log to the service, which trims it after a snapshot (docs/operations/disk-full.md).

      - alert: WalleQuotaNearlyUsed
        expr: max by (job, role) (walle_role_stored_bytes / walle_role_max_stored_bytes) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Role {{ $labels.role }} stores over 90% of its max_stored_bytes, at which its appends fail.
          description: >-
            Set a retention, trim a stream that is no service's log, drop an index, or raise the quota (docs/sql/roles.md).

      - alert: WalleDamage
        expr: |
          max by (job, instance) (
            walle_replicas{state="damaged"} > 0
              or (walle_scrub_damaged_ranges_total > 0
                unless walle_scrub_damaged_ranges_total == walle_scrub_damaged_ranges_total offset 1h)
          )
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found damaged data on its disk."
          description: >-
            Entries are repaired from other copies, but a damaged replica must be moved. See the columns damage and
            damaged of walle.replicas, and docs/operations/damage.md. Replace the disk if it happens again.

  - name: walle-streams
    rules:
      # The minimum, because a node that is cut off sees no majority although the others have one.
      - alert: WalleNoMajority
        expr: min by (job) (walle_streams_unavailable) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Streams of {{ $labels.job }} have lost their majority, and take no appends.
          description: >-
            walle status names the streams, and the nodes or disks that have failed. Bring those back, and nothing is
            lost. Only if they are gone for good, follow docs/operations/recovery.md.

      # Not while a peer has only just gone, or a long rolling restart would count as one long lack.
      - alert: WalleCopiesMissing
        expr: |
          max by (job) (
            walle_streams_underreplicated > 0
              unless on (job, instance) (walle_peer_up == 0 and max_over_time(walle_peer_up[3m]) == 1)
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Streams of {{ $labels.job }} have fewer complete copies than they should.
          description: >-
            walle status says which node lacks them. Start a node that is down, add one in place of a node that was
            dropped, or wait for one that is catching up. Stop no other node until walle status --wait returns.

      # Over a minute, because a client may be between two attempts at the moment of a scrape.
      - alert: WalleStalled
        expr: max by (job, problem) (max_over_time(walle_stalled_seconds[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Work of {{ $labels.job }} does not advance ({{ $labels.problem }}).
          description: >-
            walle status names the streams and the node, and gives the next step. Stop no node meanwhile.

      - alert: WalleAppendsFail
        expr: |
          sum by (job, instance) (rate(walle_appends_total{outcome=~"unknown|unavailable|disk_full"}[1m]))
            > 0.01 * sum by (job, instance) (rate(walle_appends_total[1m]))
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: More than 1% of the appends through {{ $labels.instance }} fail.
          description: >-
            They time out, or find no majority or no space. Run walle status. If the cluster is well, look at this
            node's connections and at the clients' append_timeout.

      - alert: WalleAppendsSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(walle_append_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than 1% of the appends through {{ $labels.instance }} take over 500 ms.
          description: >-
            On the dashboard, compare the nodes' sync times, write stalls and round trips. If the bytes in flight stay
            at their limit, clients send more than the disks or the network can take.

      - alert: WalleNoLeader
        expr: max by (job, stream) (walle_stream_has_writer) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Stream {{ $labels.stream }} has no writer.
          description: >-
            Check that the application runs, and read its log for failed claims. Silence this alert for streams
            that are written only now and then.

      - alert: WalleLeadersFlap
        expr: |
          max by (job, stream) (changes(walle_stream_term[10m])) > 5
            or sum by (job) (increase(walle_claims_ended_total{reason="fenced"}[10m])) > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Writers of {{ or $labels.stream $labels.job }} keep replacing each other.
          description: >-
            Watch walle.writers. Look for an application that crashes in a loop, two that both claim with FORCE, or
            a lease that is shorter than the application's pauses.

      - alert: WalleConsumerBehind
        expr: |
          min by (job, stream, consumer) (walle_consumer_lag_entries) > 1000
            unless max by (job, stream, consumer) (deriv(walle_consumer_lag_entries[10m])) < 0
            unless max by (job, stream, consumer) (walle_consumer_parked_entries) > 0
            unless max by (job, stream, consumer) (walle_consumer_scheduled_entries) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Consumer {{ $labels.consumer }} is behind stream {{ $labels.stream }}, and is not catching up.
          description: >-
            walle.consumers shows whether it has a reader. Start the reader, or find out why it is slow, before the
            stream's retention trims its entries or its hold fills the disks.

      - alert: WalleConsumerWaiting
        expr: min by (job, stream, consumer) (walle_consumer_oldest_waiting_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An entry has waited more than 15 minutes for the workers of consumer {{ $labels.consumer }}.
          description: >-
            walle consumer show tells which worker has it. Start more workers, or stop one that hangs.

  - name: walle-attention
    rules:
      - alert: WalleConsumerParked
        expr: max by (job) (walle_needs_attention{problem="consumer_parked"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Entries of a consumer have failed in all their attempts.
          description: >-
            walle status names the consumer, and walle consumer show lists the errors. Fix the cause and run
            walle consumer retry, or give the entries up with walle consumer skip.

      - alert: WalleConsumerFull
        expr: max by (job) (walle_needs_attention{problem="consumer_full"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A consumer delivers no new entries, because too many are delayed or parked.
          description: >-
            walle status names it. Fix what makes them fail, and run RETRY CONSUMER … DELAYED ALL or PARKED ALL.

      - alert: WalleServiceLeaderless
        expr: max by (job) (walle_needs_attention{problem="service_leaderless"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A stream of a service has no leader, although the service has not been stopped.
          description: >-
            walle status names it, and walle.claims shows who led last. Start the service, or read its log
            (docs/troubleshooting.md#questions-about-a-service).

      - alert: WalleConsumerLost
        expr: max by (job) (walle_needs_attention{problem="consumer_lost"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A consumer or a replication slot has lost entries, and cannot be read.
          description: >-
            walle status names it. To go on without the entries, run ALTER CONSUMER … RESTART, or create the subscription
            again; with workers, run SKIP CONSUMER … TRIMMED. Drop a consumer that is no longer used.

      - alert: WalleConsumerUnconfirmed
        expr: max by (job) (walle_needs_attention{problem="consumer_unconfirmed"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A consumer cannot be read until its position is confirmed.
          description: >-
            walle status names it. Check its position, and run ALTER CONSUMER … RESTART FROM, or with workers CONFIRM
            (docs/operations/recovery.md#confirm-consumers).

      - alert: WalleConsumerHolds
        expr: max by (job) (walle_needs_attention{problem="consumer_holds"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Entries are past their retention, which waits for a consumer or a replication slot.
          description: >-
            walle status names it. Start its reader or subscriber. To give its entries up, run
            ALTER CONSUMER … SET (hold = false).

      - alert: WalleRestoreUnfinished
        expr: max by (job) (walle_needs_attention{problem="restore_unfinished"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A restored stream still lacks its consumers, so their readers cannot start.
          description: >-
            walle status names the stream. Run walle restore again.

      - alert: WalleMoveStuck
        expr: max by (job) (walle_needs_attention{problem="move_stuck"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Replicas should move, but there is no node for them.
          description: >-
            walle.changes has the details. Add a node, reduce the replicas, or cancel the drain or the change.

      - alert: WalleVoidCopies
        expr: max by (job) (walle_needs_attention{problem="void_copies"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A node keeps copies that may have entries which a recovery has lost.
          description: >-
            walle.replicas lists them. Rescue the entries that you need, and discard the copies
            (docs/operations/copies.md).

      - alert: WallePurgeLate
        expr: max by (job) (walle_purge_late_nodes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Deleted data stays on a node for longer than twice purge_interval.
          description: >-
            walle.purges shows what holds the node's purge back, and what to do (docs/guide/erase.md).

      - alert: WalleArchiveUnreachable
        expr: max by (job) (walle_archive_problems{problem="archive_unreachable"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A node cannot reach the archive, so reads of archived entries fail.
          description: >-
            walle status gives the cause. Check the store, and the node's credentials or mount
            (docs/operations/archive-faults.md).

      - alert: WalleArchiveDamaged
        expr: max by (job) (walle_archive_problems{problem="archive_damaged"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: An object of the archive is missing or damaged.
          description: >-
            walle status names it. Remove any lifecycle rule that expires objects, and put the object back
            (docs/operations/archive-faults.md).

      - alert: WalleArchiveDisputed
        expr: max by (job) (walle_archive_problems{problem="archive_disputed"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A copy of the cluster uses the same archive, so no object is deleted.
          description: >-
            Run ADOPT ARCHIVE FORCE in the cluster that is to keep it, or move the archive
            (docs/operations/archive-faults.md).

      - alert: WalleArchiveForeign
        expr: max by (job) (walle_archive_problems{problem="archive_foreign"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The cluster may be a copy, so it only reads the archive, and no entry leaves the nodes.
          description: >-
            If it replaces the original for good, run ADOPT ARCHIVE. Otherwise move its archive
            (docs/operations/archive.md).

      - alert: WalleArchiveUnconfirmed
        expr: max by (job) (walle_archive_problems{problem="archive_unconfirmed"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: All nodes were rebooted or moved at once, so no object is deleted from the archive.
          description: >-
            If the cluster is the original and not a clone, run ADOPT ARCHIVE (docs/operations/archive.md).

      - alert: WalleArchiveBehind
        expr: max by (job) (walle_archive_problems{problem="archive_behind"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Archiving is behind, so streams outgrow their local limits.
          description: >-
            walle status gives the streams and the cause. Remove it before the disks fill up
            (docs/operations/archive-faults.md).

      - alert: WalleArchiveUnswept
        expr: max by (job) (walle_archive_problems{problem="archive_unswept"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Objects of trimmed entries and dropped streams cannot be deleted.
          description: >-
            walle status gives the cause. Check that the nodes may write and delete objects
            (docs/operations/archive-faults.md).
