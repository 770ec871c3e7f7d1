# Alert rules for Prometheus. docs/guides/health.md#prometheus explains how to use them.
# The comment below the name of each alert becomes its line in docs/reference/diagnosis.md.
# After a change: promtool test rules deploy/prometheus/alerts.test.yml
groups:
  - name: orleanspbft-availability
    rules:
      - alert: PbftSiloDown
        # When a silo does not answer.
        expr: up{job=~".*orleanspbft.*"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The silo at {{ $labels.instance }} is down, or Prometheus cannot reach it.
          remedy: If it has ended, start it, and read in its log why. If it runs, check Pbft:Monitoring:Urls and the network.

      # Then no other alert can fire. "absent" is for targets that service discovery has dropped.
      - alert: PbftAllSilosDown
        # When no silo answers.
        expr: max by (job) (up{job=~".*orleanspbft.*"}) == 0 or absent(up{job=~".*orleanspbft.*"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Prometheus reaches no silo, so it cannot tell whether the cluster works.
          remedy: Check whether the silos run. If so, check the network, and that the name of their job contains "orleanspbft".

      - alert: PbftSiloInactive
        # When a silo runs no replica.
        expr: pbft_replica_state{pbft_state="Inactive"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The silo of {{ $labels.pbft_member }} at {{ $labels.instance }} runs no replica.
          remedy: Log entry 1302 and "pbft status" say why, and what to do.

      - alert: PbftReplicaNotReady
        # When a replica is not ready.
        expr: pbft_replica_ready == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} is not ready.
          remedy: Run "pbft doctor".

      # A cluster can have a quorum and still execute nothing.
      - alert: PbftNoReplicaReady
        # When no scraped replica is ready, despite a quorum.
        expr: |
          max by (job, pbft_cluster) (pbft_replica_ready) == 0
          unless max by (job, pbft_cluster) (pbft_fault_tolerance) < 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.pbft_cluster }} has a quorum, but no scraped replica is ready.
          remedy: Run "pbft doctor". Look for view changes that do not end, and for slow disks.

      # This also finds the replicas of other organisations, which you may not scrape.
      - alert: PbftReplicaUnavailable
        # When a peer is unavailable.
        expr: max by (job, pbft_cluster, pbft_peer) (pbft_peer_available) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Replica {{ $labels.pbft_peer }} of cluster {{ $labels.pbft_cluster }} is down, cut off or far behind.
          remedy: '"pbft status" names its member. Ask that organisation to run "pbft doctor".'

      # "max", because a replica that is cut off sees no others. Its own alerts say so.
      - alert: PbftNoFaultTolerance
        # When one more failure would stop the cluster.
        expr: max by (job, pbft_cluster) (pbft_fault_tolerance) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: As far as the scraped replicas see, cluster {{ $labels.pbft_cluster }} stops if one more replica fails.
          remedy: Stop no silo. "pbft doctor" names the replicas that are missing.

      - alert: PbftNoQuorum
        # When no scraped replica reaches a quorum.
        expr: max by (job, pbft_cluster) (pbft_fault_tolerance) < 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No scraped replica of cluster {{ $labels.pbft_cluster }} reaches a quorum. The cluster is down, or works without these replicas.
          remedy: Run "pbft doctor", and ask the other members what they see. Start the silos that are down, or repair the network. The replicas then continue by themselves.

  - name: orleanspbft-faults
    rules:
      - alert: PbftReplicaHalted
        # When a replica has halted.
        expr: pbft_replica_state{pbft_state="Halted"} == 1
        labels:
          severity: critical
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} has halted.
          remedy: Its log says why. Repair that, and restart the silo. 'pbft docs storage' explains the errors of journals.

      # The replica repairs its state by itself, but the cause remains. Only the counter shows a repair between two scrapes.
      - alert: PbftReplicaDiverged
        # When in the last hour, a replica's state was wrong.
        expr: |
          increase(pbft_divergences_total[1h]) > 0
          or ignoring (pbft_state) max_over_time(pbft_replica_state{pbft_state=~"Diverged|Split"}[1h]) == 1
        labels:
          severity: critical
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} computed another state than the quorum, within the last hour.
          remedy: '"pbft doctor" says how to continue. Test the memory of that machine.'

      - alert: PbftAccusation
        # When there is evidence against a peer.
        expr: increase(pbft_accusations_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} has evidence that a peer is faulty ({{ $labels.pbft_evidence }}).
          remedy: The evidence in /v1/replicas/{id} names the peer. Replace its keys, or the member (see 'pbft docs members').

      # Views change all the time under load, and a silo resigns when it is shut down. Neither is a fault.
      - alert: PbftPrimariesFailing
        # When primaries are suspected repeatedly.
        expr: |
          sum by (job, pbft_cluster) (rate(pbft_suspicions_total{pbft_cause!~"TermEnded|PrimaryResigned"}[10m])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Primaries of cluster {{ $labels.pbft_cluster }} keep failing.
          remedy: Look at the causes of view changes and at the phases of each replica, in Grafana. A replica is down, faulty or too slow.

      - alert: PbftEnvelopesRejected
        # When over 10 messages a second are rejected.
        expr: rate(pbft_envelopes_rejected_total[5m]) > 10
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} rejects many messages ({{ $labels.pbft_reason }}).
          remedy: NoRoom means overload. Other reasons mean garbage or forgeries, and 'pbft docs errors' explains each.

      - alert: PbftClientReceiverFailing
        # When a client in the silo throws an exception while handling a message.
        expr: increase(pbft_client_receiver_failures_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: A client in {{ $labels.instance }} threw an exception while it handled a message.
          remedy: This is a defect. The exception is inside the PbftTimeoutException of the client's calls.

  - name: orleanspbft-clocks
    rules:
      # Beyond MaxTimestampSkew, 30 s by default, the replica no longer votes.
      - alert: PbftClockOffset
        # When a clock is off by more than 5 s.
        expr: abs(pbft_clock_offset_seconds) > 5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off.
          remedy: Synchronize it with NTP.

      - alert: PbftAgreedTimeAhead
        # When the agreed time is over 30 s ahead.
        expr: min by (job, pbft_cluster) (pbft_agreed_time_offset_seconds) > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The agreed time of cluster {{ $labels.pbft_cluster }} is {{ $value | humanizeDuration }} ahead.
          remedy: Clocks were ahead and have been set back, or they are behind now. Check them. Time stands still for grains until the clocks catch up.

  - name: orleanspbft-disks
    rules:
      - alert: PbftDiskSlow
        # When 1 % of flushes take over 100 ms.
        expr: histogram_quantile(0.99, rate(pbft_journal_flush_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of replica {{ $labels.pbft_replica }} at {{ $labels.instance }} takes up to {{ $value | humanizeDuration }} to flush.
          remedy: Every vote waits for it. Give the journal a faster disk, or one of its own.

      # The histogram has only flushes that have ended.
      - alert: PbftDiskHung
        # When a flush has lasted 5 s.
        expr: pbft_journal_flush_wait_seconds > 5
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: The disk of replica {{ $labels.pbft_replica }} at {{ $labels.instance }} has not finished a flush for {{ $value | humanizeDuration }}.
          remedy: The replica cannot vote. Check the disk and the kernel's log.

      - alert: PbftDiskFillingUp
        # When the disk is 90 % full, or filling fast.
        expr: |
          pbft_journal_disk_available_bytes / pbft_journal_disk_capacity_bytes < 0.1
          or (
            pbft_journal_disk_available_bytes / pbft_journal_disk_capacity_bytes < 0.4
            and predict_linear(pbft_journal_disk_available_bytes[1h], 4 * 3600) < 0
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The disk of replica {{ $labels.pbft_replica }} at {{ $labels.instance }} is filling up. {{ $value | humanizePercentage }} are left.
          remedy: Enlarge it, or delete other files. Never delete files of the journal.

      - alert: PbftDiskFull
        # When no disk space is left for a journal.
        expr: pbft_replica_state{pbft_state="OutOfSpace"} == 1
        labels:
          severity: critical
        annotations:
          summary: The disk of replica {{ $labels.pbft_replica }} at {{ $labels.instance }} is full, so it does not vote.
          remedy: Enlarge it, or delete other files. Never delete files of the journal. The replica then continues by itself.

  - name: orleanspbft-state
    rules:
      # "max", because a replica that is behind has an older size.
      - alert: PbftStateNearQuota
        # When 80 % of the quota is used.
        expr: max by (job, pbft_cluster) (pbft_state_size_bytes / pbft_state_quota_bytes) >= 0.8 < 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The state of cluster {{ $labels.pbft_cluster }} takes {{ $value | humanizePercentage }} of its quota.
          remedy: Delete keys, or call a grain method with [AllowWhenFull] that frees space. Or make sure that each disk has room, and raise MaxStateMiB (see 'pbft docs storage').

      - alert: PbftMemberNearQuota
        # When at its recent rate, a member will have used 80 % of its share within an hour.
        expr: max by (job, pbft_cluster, pbft_member_name) (predict_linear(pbft_state_member_size_bytes[10m], 3600) / ignoring (pbft_member_name) group_left pbft_state_member_quota_bytes) >= 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: At its recent rate, member {{ $labels.pbft_member_name }} of cluster {{ $labels.pbft_cluster }} will have used 80 % of its share of the quota within an hour.
          remedy: That member can revoke the key that grows, and call a grain method with [AllowWhenFull] that frees space. Or make sure that each disk has room, and raise MaxStateMiB or MaxMemberMiB (see 'pbft docs storage').

      - alert: PbftCallIdsOutgrowQuota
        # When at their recent rate, call ids will fill the quota.
        expr: max by (job, pbft_cluster) (((pbft_call_ids_forecast_bytes - pbft_call_ids_size_bytes > 0) + pbft_state_size_bytes) / pbft_state_quota_bytes) >= 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: At their recent rate, call ids will fill the quota of cluster {{ $labels.pbft_cluster }}.
          remedy: Lower CallIdRetentionSeconds now, because stored ids keep their expiry. Or make sure that each disk has room, and raise MaxStateMiB (see 'pbft docs sizing').

      - alert: PbftStateFull
        # When the quota is reached.
        expr: max by (job, pbft_cluster) (pbft_state_size_bytes / pbft_state_quota_bytes) >= 1
        labels:
          severity: critical
        annotations:
          summary: The state of cluster {{ $labels.pbft_cluster }} has reached its quota, so most writes are refused.
          remedy: Delete keys, or call a grain method with [AllowWhenFull] that frees space. Or make sure that each disk has room, and raise MaxStateMiB (see 'pbft docs storage').

      # The replica repairs its state by itself, but the cause remains. So this lasts until a restart or the next epoch.
      - alert: PbftStateDamaged
        # When a replica has found damage to its state.
        expr: pbft_state_repairs > 0
        labels:
          severity: warning
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} has found damage to its state.
          remedy: '"pbft doctor" says whether the repair has ended. Check the disk and the memory of that machine.'

  - name: orleanspbft-traffic
    rules:
      - alert: PbftOverloaded
        # When requests are refused as busy.
        expr: rate(pbft_requests_refused_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} refuses requests as busy.
          remedy: Read 'pbft docs health overload'.

      - alert: PbftGrainCallsDiffer
        # When in the last hour, the replicas did not all compute the same outcome for a grain call.
        expr: increase(pbft_call_problems_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: Replica {{ $labels.pbft_replica }} at {{ $labels.instance }} reports a grain call as {{ $labels.pbft_problem }}.
          remedy: '"pbft doctor --endpoint" at that silo names the grain and the method, and shows what differed.'

      - alert: PbftScheduledWorkLate
        # When for 5 minutes, the oldest scheduled work has been more than a minute late.
        expr: pbft_scheduled_age_seconds > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Scheduled work has waited for {{ $value | humanizeDuration }}, says {{ $labels.instance }}.
          remedy: '"pbft doctor" names the method. Read "pbft docs health waiting-work".'

      - alert: PbftWorkFailed
        # When for 5 minutes, failed work or the gap of a subscription has been stored.
        expr: pbft_scheduled_failed > 0 or pbft_scheduled_gaps > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: One-way calls or stream items have failed, says {{ $labels.instance }}.
          remedy: '"pbft grains failed list" shows them. Read "pbft docs health failed-work".'

      - alert: PbftOutboxLate
        # When for 5 minutes, the oldest outbox request has been more than a minute old.
        expr: pbft_outbox_age_seconds > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A request of the outbox has waited for {{ $value | humanizeDuration }}, says {{ $labels.instance }}.
          remedy: '"pbft doctor" names the member, whose operator sees the cause with "pbft grains outbox list".'

      - alert: PbftLinkDown
        # When a silo cannot connect to a peer.
        expr: rate(pbft_link_dials_total{pbft_outcome="Failed"}[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot connect to replica {{ $labels.pbft_peer }}.'
          remedy: '"pbft doctor" says why. Check that peer, its address and the firewalls.'

      - alert: PbftLinkFlapping
        # When a link reconnects over 10 times an hour.
        expr: increase(pbft_link_dials_total{pbft_outcome="Opened"}[1h]) > 10
        labels:
          severity: warning
        annotations:
          summary: The link from {{ $labels.instance }} to replica {{ $labels.pbft_peer }} breaks again and again.
          remedy: Check the network, and whether that peer restarts or runs twice (log entry 3208).

      # A link that is down also drops messages, and has an alert of its own.
      - alert: PbftLinkCongested
        # When messages for a peer pile up or are dropped.
        expr: |
          (pbft_link_queue_bytes > 8e6 or rate(pbft_link_envelopes_dropped_total[2m]) > 0)
          unless ignoring (pbft_outcome) rate(pbft_link_dials_total{pbft_outcome="Failed"}[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The link from {{ $labels.instance }} to replica {{ $labels.pbft_peer }} is too slow for its traffic.
          remedy: Check the bandwidth to that peer, and its load.
