# Unit tests of alerts.yml: promtool test rules deploy/prometheus/alerts.test.yml
# Each check lists all alerts that fire, with their number. So it also fails if another one does.
rule_files:
  - alerts.yml
evaluation_interval: 1m

tests:
  - name: A busy, healthy cluster has no alert
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_replica_state{pbft_state="Normal"}', values: 1x150 }
      - { series: 'pbft_replica_ready', values: 1x150 }
      - { series: 'pbft_fault_tolerance', values: 1x150 }
      - { series: 'pbft_peer_available', values: 1x150 }
      - { series: 'pbft_clock_offset_seconds', values: -4x150 }
      - { series: 'pbft_agreed_time_offset_seconds', values: 29x150 }
      - { series: 'pbft_suspicions_total{pbft_cause="TermEnded"}', values: 0+12x150 }
      - { series: 'pbft_suspicions_total{pbft_cause="PrimaryResigned"}', values: 0+1x150 }
      - { series: 'pbft_envelopes_rejected_total', values: 0+60x150 }
      - { series: 'pbft_journal_flush_duration_seconds_bucket{le="0.05"}', values: 0+1000x150 }
      - { series: 'pbft_journal_flush_duration_seconds_bucket{le="+Inf"}', values: 0+1000x150 }
      - { series: 'pbft_journal_flush_wait_seconds', values: 1x150 }
      - { series: 'pbft_journal_disk_available_bytes', values: 20x150 }
      - { series: 'pbft_journal_disk_capacity_bytes', values: 100x150 }
      - { series: 'pbft_state_size_bytes', values: 79x150 }
      - { series: 'pbft_state_quota_bytes', values: 100x150 }
      - { series: 'pbft_state_repairs', values: 0x150 }
      - { series: 'pbft_link_dials_total{pbft_outcome="Opened"}', values: 1x150 }
      - { series: 'pbft_link_dials_total{pbft_outcome="Failed"}', values: 3x150 }
      - { series: 'pbft_link_queue_bytes', values: 100000x150 }
    promql_expr_test:
      - eval_time: 2h
        expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: []

  - name: One silo goes down, then all, then their targets vanish
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft", instance="a"}', values: 1 0x9 stale }
      - { series: 'up{job="orleanspbft", instance="b"}', values: 1x4 0x5 stale }
      - { series: 'up{job="node"}', values: 0x20 }
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftSiloDown"}', value: 1 }
      - eval_time: 7m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftSiloDown"}', value: 2 }
          - { labels: '{alertname="PbftAllSilosDown"}', value: 1 }
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftAllSilosDown"}', value: 1 }

  - name: A silo may be inactive for a moment between epochs
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_replica_state{pbft_state="Inactive", instance="a:9464", pbft_member="alice"}', values: 1 stale _ _ 1x10 }
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 7m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftSiloInactive"}', value: 1 }
    alert_rule_test:
      - eval_time: 7m
        alertname: PbftSiloInactive
        exp_alerts:
          - exp_labels: { severity: warning, instance: "a:9464", pbft_member: alice, pbft_state: Inactive }
            exp_annotations:
              summary: The silo of alice at a:9464 runs no replica.
              remedy: Log entry 1302 and "pbft status" say why, and what to do.

  - name: A replica that is cut off does not speak for the cluster, until the others lose their quorum too
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_fault_tolerance{instance="a"}', values: -2x20 }
      - { series: 'pbft_fault_tolerance{instance="b"}', values: 0x9 -1x10 }
      - { series: 'pbft_replica_ready{instance="a"}', values: 0x20 }
      - { series: 'pbft_replica_ready{instance="b"}', values: 1x9 0x10 }
      - { series: 'pbft_peer_available{instance="a", pbft_peer="2"}', values: 0x20 }
      - { series: 'pbft_peer_available{instance="b", pbft_peer="2"}', values: 1x9 0x10 }
      - { series: 'pbft_peer_available{instance="b", pbft_peer="0"}', values: 0x20 }
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftReplicaNotReady"}', value: 1 }
          - { labels: '{alertname="PbftReplicaUnavailable"}', value: 1 }
          - { labels: '{alertname="PbftNoFaultTolerance"}', value: 1 }
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftReplicaNotReady"}', value: 2 }
          - { labels: '{alertname="PbftReplicaUnavailable"}', value: 2 }
          - { labels: '{alertname="PbftNoQuorum"}', value: 1 }

  - name: A healthy cluster does not hide another one
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_fault_tolerance{pbft_cluster="one"}', values: 1x5 }
      - { series: 'pbft_fault_tolerance{pbft_cluster="two"}', values: -1x5 }
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftNoQuorum"}', value: 1 }

  - name: A quorum executes nothing
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_fault_tolerance', values: 1x5 }
      - { series: 'pbft_replica_ready', values: 0x5 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftReplicaNotReady"}', value: 1 }
          - { labels: '{alertname="PbftNoReplicaReady"}', value: 1 }

  - name: Bad states fire at once, and a divergence is remembered for an hour
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_replica_state{pbft_state="Halted"}', values: 1 stale }
      - { series: 'pbft_replica_state{pbft_state="Diverged"}', values: 1 stale }
      - { series: 'pbft_replica_state{pbft_state="OutOfSpace"}', values: 1 stale }
    promql_expr_test:
      - eval_time: 0m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftReplicaHalted"}', value: 1 }
          - { labels: '{alertname="PbftReplicaDiverged"}', value: 1 }
          - { labels: '{alertname="PbftDiskFull"}', value: 1 }
      - eval_time: 50m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftReplicaDiverged"}', value: 1 }
      - eval_time: 70m
        expr: *firing
        exp_samples: []

  - name: A divergence between two scrapes fires for an hour, and one that is also scraped fires once
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_divergences_total', values: 0x4 1x94 2x50 }
      - { series: 'pbft_replica_state{pbft_state="Diverged"}', values: _x100 1 stale }
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples: &diverged
          - { labels: '{alertname="PbftReplicaDiverged"}', value: 1 }
      - eval_time: 70m
        expr: *firing
        exp_samples: []
      - eval_time: 102m
        expr: *firing
        exp_samples: *diverged

  - name: The first event of a counter fires for an hour, and so does a later one
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_accusations_total', values: 0x4 1x94 2x50 }
      - { series: 'pbft_client_receiver_failures_total', values: 0x4 1x94 2x50 }
    promql_expr_test:
      - eval_time: 4m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftAccusation"}', value: 1 }
          - { labels: '{alertname="PbftClientReceiverFailing"}', value: 1 }
      - eval_time: 80m
        expr: *firing
        exp_samples: []
      - eval_time: 110m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftAccusation"}', value: 1 }
          - { labels: '{alertname="PbftClientReceiverFailing"}', value: 1 }

  - name: One failed primary is no alert, but a series of them is
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_suspicions_total{pbft_cause="PrimaryGone"}', values: 0 1x59 2+1x60 }
    promql_expr_test:
      - eval_time: 35m
        expr: *firing
        exp_samples: []
      - eval_time: 100m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftPrimariesFailing"}', value: 1 }

  - name: Clocks are off in both directions, and agreed time is ahead of one and then of all
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_clock_offset_seconds{instance="a"}', values: 6x20 }
      - { series: 'pbft_clock_offset_seconds{instance="b"}', values: -6x20 }
      - { series: 'pbft_agreed_time_offset_seconds{instance="a"}', values: 0x9 3600x10 }
      - { series: 'pbft_agreed_time_offset_seconds{instance="b"}', values: 3600x20 }
    promql_expr_test:
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftClockOffset"}', value: 2 }
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftClockOffset"}', value: 2 }
          - { labels: '{alertname="PbftAgreedTimeAhead"}', value: 1 }

  - name: A disk is slow, and another one hangs
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_journal_flush_duration_seconds_bucket{le="0.1"}', values: 0+95x20 }
      - { series: 'pbft_journal_flush_duration_seconds_bucket{le="0.5"}', values: 0+100x20 }
      - { series: 'pbft_journal_flush_duration_seconds_bucket{le="+Inf"}', values: 0+100x20 }
      - { series: 'pbft_journal_flush_wait_seconds', values: 0+60x20 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftDiskHung"}', value: 1 }
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftDiskHung"}', value: 1 }
          - { labels: '{alertname="PbftDiskSlow"}', value: 1 }

  - name: One disk is nearly full, and another one fills quickly
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_journal_disk_available_bytes{instance="a"}', values: 90x70 }
      - { series: 'pbft_journal_disk_capacity_bytes{instance="a"}', values: 1000x70 }
      - { series: 'pbft_journal_disk_available_bytes{instance="b"}', values: 600-5x70 }
      - { series: 'pbft_journal_disk_capacity_bytes{instance="b"}', values: 1000x70 }
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftDiskFillingUp"}', value: 1 }
      - eval_time: 60m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftDiskFillingUp"}', value: 2 }

  - name: The state nears its quota, reaches it, and gets a larger one
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_state_size_bytes{instance="a"}', values: 80x9 100x19 }
      - { series: 'pbft_state_size_bytes{instance="behind"}', values: 0x29 }
      - { series: 'pbft_state_quota_bytes{instance="a"}', values: 100x19 200x9 }
      - { series: 'pbft_state_quota_bytes{instance="behind"}', values: 100x29 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: []
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftStateNearQuota"}', value: 1 }
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftStateFull"}', value: 1 }
      - eval_time: 28m
        expr: *firing
        exp_samples: []

  - name: One member grows quickly, and is named long before it reaches its share
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_state_member_size_bytes{instance="a", pbft_member="a", pbft_member_name="bank"}', values: 0x10 0+2x10 }
      - { series: 'pbft_state_member_size_bytes{instance="a", pbft_member="a", pbft_member_name="shop"}', values: 70x21 }
      - { series: 'pbft_state_member_quota_bytes{instance="a", pbft_member="a"}', values: 100x21 }
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples: []
      - eval_time: 21m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftMemberNearQuota"}', value: 1 }

  - name: Call ids would outgrow the quota, until their retention is lowered
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_state_size_bytes{instance="a"}', values: 30x29 }
      - { series: 'pbft_state_quota_bytes{instance="a"}', values: 100x29 }
      - { series: 'pbft_call_ids_size_bytes{instance="a"}', values: 10x29 }
      - { series: 'pbft_call_ids_forecast_bytes{instance="a"}', values: 80x19 79x9 }
    promql_expr_test:
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftCallIdsOutgrowQuota"}', value: 1 }
      - eval_time: 25m
        expr: *firing
        exp_samples: []

  - name: One replica finds damage to its state
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_state_repairs{instance="a"}', values: 0x4 1x10 }
      - { series: 'pbft_state_repairs{instance="b"}', values: 0x15 }
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftStateDamaged"}', value: 1 }

  - name: Requests are refused, and messages rejected
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_requests_refused_total', values: 0+1x20 }
      - { series: 'pbft_envelopes_rejected_total', values: 0+1000x20 }
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples: []
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftOverloaded"}', value: 1 }
          - { labels: '{alertname="PbftEnvelopesRejected"}', value: 1 }

  - name: A grain call is not agreed, and another much later
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_call_problems_total{pbft_problem="not-agreed"}', values: 0x9 1x100 2x30 }
    promql_expr_test:
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftGrainCallsDiffer"}', value: 1 }
      - eval_time: 90m
        expr: *firing
        exp_samples: []
      - eval_time: 115m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftGrainCallsDiffer"}', value: 1 }

  - name: Scheduled work and the outbox are stuck at one cluster, and briefly late at another
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_scheduled_age_seconds{instance="a"}', values: 0+60x20 }
      - { series: 'pbft_scheduled_age_seconds{instance="b"}', values: 0x6 60+60x3 0x10 }
      - { series: 'pbft_outbox_age_seconds{instance="a"}', values: 0+60x20 }
      - { series: 'pbft_outbox_age_seconds{instance="b"}', values: 59x20 }
      - { series: 'pbft_scheduled_failed{instance="a"}', values: 0 2x19 }
      - { series: 'pbft_scheduled_failed{instance="b"}', values: 0x20 }
      - { series: 'pbft_scheduled_gaps{instance="b"}', values: 0 1x19 }
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples: []
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftScheduledWorkLate"}', value: 1 }
          - { labels: '{alertname="PbftOutboxLate"}', value: 1 }
          - { labels: '{alertname="PbftWorkFailed"}', value: 2 }

  - name: Links are down, flap, queue and drop
    interval: 1m
    input_series:
      - { series: 'up{job="orleanspbft"}', values: 1x150 }
      - { series: 'pbft_link_dials_total{pbft_peer="1", pbft_outcome="Failed"}', values: 0+12x20 }
      - { series: 'pbft_link_envelopes_dropped_total{pbft_peer="1"}', values: 0+100x20 }
      - { series: 'pbft_link_dials_total{pbft_peer="2", pbft_outcome="Opened"}', values: 1+1x20 }
      - { series: 'pbft_link_queue_bytes{pbft_peer="3"}', values: 9000000x20 }
      - { series: 'pbft_link_envelopes_dropped_total{pbft_peer="4"}', values: 0+100x20 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: []
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="PbftLinkDown"}', value: 1 }
          - { labels: '{alertname="PbftLinkFlapping"}', value: 1 }
          - { labels: '{alertname="PbftLinkCongested"}', value: 2 }
