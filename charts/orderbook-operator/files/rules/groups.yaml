# Recording rules and alerts for groups. The chart creates a PrometheusRule from this file. You can also load it with
# `rule_files`. The targets need the labels job="orderbook", namespace, group and pod; see docs/platform/observability.md.
groups:

- name: orderbook-levels
  rules:
  # Rejected share of all commands. All members count the same commands, so the maximum is used.
  - record: namespace_group:orderbook_rejections:ratio_rate5m
    expr: |
      max by (namespace, group) (
        sum by (namespace, group, pod) (rate(orderbook_rejections_total[5m]))
        / (
          sum by (namespace, group, pod) (rate(orderbook_rejections_total[5m]))
          + sum by (namespace, group, pod) (rate(orderbook_orders_total{outcome=~"accepted|cancelled|amended"}[5m]))
        )
      )
  - record: namespace_group_pod:orderbook_fsync_seconds:p99_rate5m
    expr: |
      histogram_quantile(0.99, sum by (namespace, group, pod, le) (rate(orderbook_fsync_seconds_bucket[5m])))

- name: orderbook-replication
  rules:
  # A standby, and a group that is being restored, have no members yet. Without any pod, a group has no target. It then
  # differs from a deleted group only in that the operator counts a group as unavailable.
  - alert: OrderBookNoQuorum
    expr: |
      (
        sum by (namespace, group) (orderbook_phase{phase=~"member|restoring"})
        or 0 * sum by (namespace, group) (up{job="orderbook"})
        or 0 * sum by (namespace, group) (last_over_time(up{job="orderbook"}[1h]))
          and on () orderbook_operator_groups{phase="Unavailable"} > 0
      )
      < floor((
        max by (namespace, group) (orderbook_raft_voters)
        or count by (namespace, group) (up{job="orderbook"})
        or count by (namespace, group) (last_over_time(up{job="orderbook"}[1h]))
      ) / 2) + 1
      unless on (namespace, group) (orderbook_bootstrap_standby unless on (namespace, group) orderbook_raft_voters)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} has no quorum."
      description: "Only {{ $value }} members are running. No order is accepted until a majority of the voters is running."
      runbook_url: docs/platform/runbooks.md#orderbooknoquorum
  - alert: OrderBookNoLeader
    expr: max by (namespace, group) (orderbook_raft_has_leader) == 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} has no leader."
      description: Orders are rejected. An election normally takes about a second; this one has lasted for 30 s.
      runbook_url: docs/platform/runbooks.md#orderbooknoleader
  - alert: OrderBookMemberDown
    expr: max by (namespace, group, member) (orderbook_raft_active) == 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.member }} of {{ $labels.namespace }}/{{ $labels.group }} is down."
      description: The leader has had no answer from this member for 2 minutes. In a group of three, the loss of another member stops the group.
      runbook_url: docs/platform/runbooks.md#orderbookmemberdown
  - alert: OrderBookNameConflict
    expr: max by (namespace, group, member) (orderbook_name_conflicts) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: Two processes use the name {{ $labels.member }} in {{ $labels.namespace }}/{{ $labels.group }}.
      description: The first one stays a member, and the other one is excluded. Stop the one that should not run.
      runbook_url: docs/platform/runbooks.md#orderbooknameconflict
  - alert: OrderBookMemberOutdated
    expr: max by (namespace, group, pod) (orderbook_phase{phase="outdated"}) == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The data of {{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} is out of date.
      description: The volume is an old copy, so the member does not vote. The group has no leader that could replace it, and may accept no orders.
      runbook_url: docs/platform/runbooks.md#orderbookmemberoutdated
  - alert: OrderBookMemberLagging
    expr: |
      max by (namespace, group, member) (orderbook_raft_lag_entries) > 5000
      and max by (namespace, group, member) (orderbook_raft_active) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.member }} of {{ $labels.namespace }}/{{ $labels.group }} is far behind its leader."
      description: It is connected, but has been missing more than 5,000 entries for 5 minutes (now {{ $value }}).
      runbook_url: docs/platform/runbooks.md#orderbookmemberlagging
  - alert: OrderBookElectionStorm
    expr: max by (namespace, group) (increase(orderbook_raft_leader_changes_total[15m])) > 8
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} changes its leader too often."
      description: "{{ $value | humanize }} changes in 15 minutes. An election counts twice: no leader, then a new one."
      runbook_url: docs/platform/runbooks.md#orderbookelectionstorm
  - alert: OrderBookLogTimeAhead
    expr: max by (namespace, group) (orderbook_log_time_ahead_seconds) > 5
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: Log time of {{ $labels.namespace }}/{{ $labels.group }} is ahead of the members' clocks.
      description: Log time stands still for {{ $value | humanizeDuration }}. Until then no order expires.
      runbook_url: docs/platform/runbooks.md#orderbooklogtimeahead
  - alert: OrderBookLoopHeldUp
    expr: orderbook_loop_stall_seconds > 0.4
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "The event loop of {{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} is blocked repeatedly."
      description: It was blocked for {{ $value | humanizeDuration }}. A leader that is blocked for 0.5 s is replaced.
      runbook_url: docs/platform/runbooks.md#orderbookloopheldup
  - alert: OrderBookStateDiverged
    expr: |
      max by (namespace, group, pod) (orderbook_phase{phase=~"quarantined|halted"}) == 1
      or sum by (namespace, group, pod) (increase(orderbook_consistency_check_results_total{agreed="false"}[1h])) > 0
    labels: {severity: critical}
    annotations:
      summary: The state of {{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} differs from the other members.
      description: The member no longer answers or votes. The cause is a bug, defective memory, or two incompatible releases.
      runbook_url: docs/platform/runbooks.md#orderbookstatediverged

- name: orderbook-disk
  rules:
  - alert: OrderBookLogFsyncSlow
    expr: namespace_group_pod:orderbook_fsync_seconds:p99_rate5m > 0.1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The disk of {{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} is slow.
      description: One write in a hundred has taken {{ $value | humanizeDuration }} or more for 10 minutes.
      runbook_url: docs/platform/runbooks.md#orderbooklogfsyncslow
  - alert: OrderBookDiskStalled
    expr: max_over_time(orderbook_disk_stalled[2m]) == 1
    labels: {severity: critical}
    annotations:
      summary: The disk of {{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} does not respond.
      description: A leader hands its role over while its disk does not respond. A follower does not count for the quorum.
      runbook_url: docs/platform/runbooks.md#orderbookdiskstalled
  - alert: OrderBookDiskFilling
    expr: |
      predict_linear(orderbook_disk_free_bytes[2h], 8 * 3600) < 0
      and orderbook_disk_free_bytes offset 1h
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The disk of {{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} will be full within 8 hours.
      description: This is the trend of the last two hours. A member with a full disk cannot lead the group.
      runbook_url: docs/platform/runbooks.md#orderbookdiskfilling
  - alert: OrderBookDiskFull
    expr: orderbook_disk_full == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} cannot write new files: {{ $labels.reason }}."
      description: The member continues as a follower in its reserved space. If a majority is affected, no order is accepted.
      runbook_url: docs/platform/runbooks.md#orderbookdiskfull
  - alert: OrderBookSnapshotFailing
    expr: increase(orderbook_snapshots_total{result="failed"}[30m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.pod }} of {{ $labels.namespace }}/{{ $labels.group }} failed to write or transfer a snapshot."
      description: Without snapshots the log grows, and members that are far behind cannot catch up.
      runbook_url: docs/platform/runbooks.md#orderbooksnapshotfailing

- name: orderbook-history
  rules:
  # The last sample stands in for a history that has no pod, or does not answer.
  - alert: OrderBookHistoryBehind
    expr: |
      (
        max by (namespace, group) (orderbook_history_index)
        or max by (namespace, group) (last_over_time(orderbook_history_index[1h]))
      )
      < max by (namespace, group) (orderbook_raft_applied_index offset 1m)
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: The history of {{ $labels.namespace }}/{{ $labels.group }} is behind.
      description: It lacks entries that are older than a minute. Past trades, orders and candles are outdated.
      runbook_url: docs/platform/runbooks.md#orderbookhistorybehind
  # A gap usually follows an outage of the history, so there may be no recent sample to compare with.
  - alert: OrderBookHistoryGap
    expr: |
      max by (namespace, group) (orderbook_history_gaps) > 0
      unless max by (namespace, group) (orderbook_history_gaps)
      <= max by (namespace, group) (max_over_time(orderbook_history_gaps[1d] offset 1h))
    labels: {severity: warning}
    annotations:
      summary: The history of {{ $labels.namespace }}/{{ $labels.group }} has a new gap.
      description: Some entries were neither on a node nor in an archive. Their trades and orders are missing.
      runbook_url: docs/platform/runbooks.md#orderbookhistorygap
  # Retention frees a whole day at once, so the trend is the change since the same time of the day before. On the first
  # day, it is the change since the start.
  - alert: OrderBookHistoryVolumeFilling
    expr: |
      min by (namespace, group) (orderbook_history_free_bytes) < 4 * (
        (
          min by (namespace, group) (orderbook_history_free_bytes offset 1d)
          or max by (namespace, group) (max_over_time(orderbook_history_free_bytes[1d]))
        )
        - min by (namespace, group) (orderbook_history_free_bytes)
      )
      or min by (namespace, group) (orderbook_history_free_bytes) < 100e6
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: The volume of the history of {{ $labels.namespace }}/{{ $labels.group }} will be full within 4 days.
      description: It has {{ $value | humanize1024 }}B left. With a full volume, the history stores no new trades or orders.
      runbook_url: docs/platform/runbooks.md#orderbookhistoryvolumefilling
  - alert: OrderBookGatewayFileInvalid
    expr: max by (namespace, group, file) (orderbook_gateway_invalid_file) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: The gateway of {{ $labels.namespace }}/{{ $labels.group }} has rejected a file.
      description: "{{ $labels.file }} is invalid or unreadable. If it has the API keys, some or all of them do not work."
      runbook_url: docs/platform/runbooks.md#orderbookgatewayfileinvalid
- name: orderbook-fix
  rules:
  # Without any pod, the gateway has no target. The mailboxes then show that the group has FIX sessions.
  - alert: OrderBookFixDown
    expr: |
      (
        sum by (namespace, group) (orderbook_fix_connected)
        or 0 * sum by (namespace, group) (up{job="orderbook-fix"})
        or 0 * sum by (namespace, group) (orderbook_mailboxes > 0 and orderbook_raft_voters)
      ) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The FIX gateway of {{ $labels.namespace }}/{{ $labels.group }} is down.
      description: No pod of the gateway runs and reaches a leader. FIX clients cannot log on, trade or cancel.
      runbook_url: docs/platform/runbooks.md#orderbookfixdown
  - alert: OrderBookFixLogonsRefused
    expr: sum by (namespace, group, reason) (increase(orderbook_fix_refused_logons_total[5m])) >= 4
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The FIX gateway of {{ $labels.namespace }}/{{ $labels.group }} keeps refusing Logons.
      description: The reason is {{ $labels.reason }}. The client sees only a closed connection.
      runbook_url: docs/platform/runbooks.md#orderbookfixlogonsrefused
  - alert: OrderBookMailboxOverflow
    expr: max by (namespace, group) (increase(orderbook_mailbox_unsent_items_dropped_total[15m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} drops messages that a FIX client has not received."
      description: The mailboxes have used up their memory. Usually a client has been logged out for a long time.
      runbook_url: docs/platform/runbooks.md#orderbookmailboxoverflow
  # Clients log on to a new pod at once, so the first sample of its counter can already be above 0.
  - alert: OrderBookFixMessagesDropped
    expr: |
      sum by (namespace, group) (
        (orderbook_fix_dropped_messages_total unless last_over_time(orderbook_fix_dropped_messages_total[1h] offset 1h))
        or increase(orderbook_fix_dropped_messages_total[1h])
      ) > 0
    labels: {severity: critical}
    annotations:
      summary: A FIX client of {{ $labels.namespace }}/{{ $labels.group }} has missed messages.
      description: They were dropped from its mailbox before it asked for them. It may have wrong orders and positions.
      runbook_url: docs/platform/runbooks.md#orderbookfixmessagesdropped
- name: orderbook-archive
  rules:
  # A member without a leader sees neither new entries nor the progress of the archive. A fence ends the archive.
  - alert: OrderBookArchiveBehind
    expr: |
      min by (namespace, group) (orderbook_archive_lag_seconds and orderbook_raft_has_leader == 1)
      > 2 * max by (namespace, group) (orderbook_archive_interval_seconds) + 30
      unless on (namespace, group) orderbook_archive_fenced == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: The archive of {{ $labels.namespace }}/{{ $labels.group }} is behind.
      description: The orders of the last {{ $value | humanizeDuration }} exist only on the volumes of the group.
      runbook_url: docs/platform/runbooks.md#orderbookarchivebehind
  - alert: OrderBookArchiveBehind
    expr: |
      min by (namespace, group) (orderbook_archive_keep_ratio and orderbook_raft_has_leader == 1) > 0.5
      unless on (namespace, group) orderbook_archive_fenced == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The archive of {{ $labels.namespace }}/{{ $labels.group }} is about to get a gap.
      description: Unarchived entries use {{ $value | humanizePercentage }} of their space. At 100 % they are dropped.
      runbook_url: docs/platform/runbooks.md#orderbookarchivebehind
  - alert: OrderBookArchiveGap
    expr: |
      max by (namespace, group) (orderbook_archive_gaps)
      > min_over_time((max by (namespace, group) (orderbook_archive_gaps))[1h:5s])
    labels: {severity: warning}
    annotations:
      summary: The archive of {{ $labels.namespace }}/{{ $labels.group }} has a new gap.
      description: Some entries were dropped before they were archived. States before and after them can be restored.
      runbook_url: docs/platform/runbooks.md#orderbookarchivegap
  # The counter is replicated, and a member that restarts counts up to it again. So increase() would be wrong.
  - alert: OrderBookArchiveHole
    expr: |
      max by (namespace, group) (orderbook_archive_holes_total)
      > min_over_time((max by (namespace, group) (orderbook_archive_holes_total))[1h:5s])
    labels: {severity: warning}
    annotations:
      summary: Objects in the archive of {{ $labels.namespace }}/{{ $labels.group }} are missing or damaged.
      description: The group begins a new chain, so that its newest state can be restored again. Earlier states may be lost.
      runbook_url: docs/platform/runbooks.md#orderbookarchivehole
  - alert: OrderBookArchiveSkipped
    expr: |
      max by (namespace, group) (orderbook_bootstrap_skipped) > 0
      unless max by (namespace, group) (orderbook_bootstrap_skipped)
      <= max by (namespace, group) (max_over_time(orderbook_bootstrap_skipped[1d] offset 1h))
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} skipped a part of the archive that it reads."
      description: The standby or restore passed damaged or missing objects, or a branch that is not signed.
      runbook_url: docs/platform/runbooks.md#orderbookarchiveskipped
  - alert: OrderBookStandbyBehind
    expr: max by (namespace, group, pod) (orderbook_bootstrap_stale_seconds and orderbook_bootstrap_standby == 1) > 60
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The standby {{ $labels.pod }} of {{ $labels.namespace }}/{{ $labels.group }} does not keep up with the archive.
      description: It last had all archived entries {{ $value | humanizeDuration }} ago. Its reads are outdated.
      runbook_url: docs/platform/runbooks.md#orderbookstandbybehind

- name: orderbook-money
  rules:
  # Only members have orderbook_raft_voters. A standby has the state of another group.
  - alert: OrderBookAwaitsResume
    expr: max by (namespace, group) (orderbook_awaits_resume and orderbook_raft_voters) == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} awaits its resume after a takeover."
      description: It accepts no orders and pays nothing out until the transfers are reconciled and an administrator resumes it.
      runbook_url: docs/platform/runbooks.md#orderbookawaitsresume
  - alert: OrderBookFenced
    expr: max by (namespace, group) (orderbook_archive_fenced) == 1
    labels: {severity: critical}
    annotations:
      summary: The archive of {{ $labels.namespace }}/{{ $labels.group }} continues without this group.
      description: The group rejects all commands. If a successor has taken over, use the successor. If the volumes were restored, restore a new group from the archive.
      runbook_url: docs/platform/runbooks.md#orderbookfenced
  - alert: OrderBookDemoted
    expr: max by (namespace, group) (orderbook_demoted) == 1 unless on (namespace, group) orderbook_archive_fenced == 1
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} is demoted, but no standby has taken over."
      description: The group has rejected all commands for 5 minutes.
      runbook_url: docs/platform/runbooks.md#orderbookdemoted
  - alert: OrderBookWithdrawalWaiting
    expr: |
      time() - max by (namespace, group) (
        orderbook_oldest_withdrawal_timestamp_seconds > 0 and orderbook_raft_voters
      ) > 3600
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A withdrawal from {{ $labels.namespace }}/{{ $labels.group }} has been open for more than an hour.
      description: It was requested {{ $value | humanizeDuration }} ago. The wallet has stopped, or the request needs a review.
      runbook_url: docs/platform/runbooks.md#orderbookwithdrawalwaiting
  # While the share of references has room, the horizon is where the setting reference_days puts it.
  - alert: OrderBookTransferHorizonClose
    expr: |
      time() - max by (namespace, group) (orderbook_transfer_horizon_timestamp_seconds) < 7 * 86400
      and max by (namespace, group) (orderbook_transfer_references / orderbook_max_transfer_references) > 0.9
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} remembers transfers for less than a week."
      description: A transfer whose payment is older than {{ $value | humanizeDuration }} is rejected as transfer_too_old.
      runbook_url: docs/platform/runbooks.md#orderbooktransferhorizonclose

- name: orderbook-clients
  rules:
  - alert: OrderBookVersionPending
    expr: max by (namespace, group) (orderbook_machine_version_pending) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} will soon activate new matching rules."
      description: After that, the previous release cannot run this group any more.
      runbook_url: docs/platform/runbooks.md#orderbookversionpending
  - alert: OrderBookFilling
    expr: max by (namespace, group) (orderbook_book_bytes / orderbook_book_max_bytes) > 0.6
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The order book of {{ $labels.namespace }}/{{ $labels.group }} is filling.
      description: "Open orders use {{ $value | humanizePercentage }} of their memory. Towards 75 %, the largest traders are rejected."
      runbook_url: docs/platform/runbooks.md#orderbookfilling
  - alert: OrderBookRejectionsSpike
    expr: |
      namespace_group:orderbook_rejections:ratio_rate5m > 0.3
      and max by (namespace, group) (sum by (namespace, group, pod) (rate(orderbook_rejections_total[5m]))) > 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.group }} rejects {{ $value | humanizePercentage }} of all commands."
      description: This has lasted for 5 minutes. The metric orderbook_rejections_total shows the reasons.
      runbook_url: docs/platform/runbooks.md#orderbookrejectionsspike
  - alert: OrderBookConsumerBehind
    expr: max by (namespace, group, pod, feed) (orderbook_stream_lag_entries) > 50000
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: A consumer of the {{ $labels.feed }} feed at {{ $labels.pod }} ({{ $labels.namespace }}) is far behind.
      description: It is {{ $value }} entries behind. By default, a node disconnects consumers that are more than 200,000 entries behind.
      runbook_url: docs/platform/runbooks.md#orderbookconsumerbehind
  - alert: OrderBookConsumersCutOff
    expr: increase(orderbook_stream_slow_consumers_total[10m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.pod }} of {{ $labels.namespace }}/{{ $labels.group }} disconnected slow consumers."
      description: "{{ $value | humanize }} in 10 minutes. They can resume where they stopped, or see a gap if the events are gone."
      runbook_url: docs/platform/runbooks.md#orderbookconsumerscutoff
  - alert: OrderBookCertificateEnding
    expr: orderbook_certificate_expiry_timestamp_seconds - time() < 14 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: A certificate of {{ $labels.pod }} in {{ $labels.namespace }}/{{ $labels.group }} expires soon.
      description: The certificate for {{ $labels.certificate }} expires in {{ $value | humanizeDuration }} and was not renewed.
      runbook_url: docs/platform/runbooks.md#orderbookcertificateending

# Service level objectives for batches of orders, over 30 days:
# - latency: 99 % of the answers take at most 100 ms;
# - availability: 99.9 % of the requests get an answer. A rejection is an answer.
# An alert fires if the error budget would be used up within 2, 5, 10 or 30 days (burn rates 14.4, 6, 3 and 1). Each
# condition uses a long window and a short one, so that the alert ends soon after the problem.
- name: orderbook-service-levels
  rules:
  - record: namespace_group:orderbook_order_slow:ratio_rate5m
    expr: |
      1 - sum by (namespace, group) (rate(orderbook_order_seconds_bucket{le="0.1"}[5m]))
      / sum by (namespace, group) (rate(orderbook_order_seconds_count[5m]))
  - record: namespace_group:orderbook_order_slow:ratio_rate30m
    expr: |
      1 - sum by (namespace, group) (rate(orderbook_order_seconds_bucket{le="0.1"}[30m]))
      / sum by (namespace, group) (rate(orderbook_order_seconds_count[30m]))
  - record: namespace_group:orderbook_order_slow:ratio_rate1h
    expr: |
      1 - sum by (namespace, group) (rate(orderbook_order_seconds_bucket{le="0.1"}[1h]))
      / sum by (namespace, group) (rate(orderbook_order_seconds_count[1h]))
  - record: namespace_group:orderbook_order_slow:ratio_rate2h
    expr: |
      1 - sum by (namespace, group) (rate(orderbook_order_seconds_bucket{le="0.1"}[2h]))
      / sum by (namespace, group) (rate(orderbook_order_seconds_count[2h]))
  - record: namespace_group:orderbook_order_slow:ratio_rate6h
    expr: |
      1 - sum by (namespace, group) (rate(orderbook_order_seconds_bucket{le="0.1"}[6h]))
      / sum by (namespace, group) (rate(orderbook_order_seconds_count[6h]))
  - record: namespace_group:orderbook_order_slow:ratio_rate1d
    expr: |
      1 - sum by (namespace, group) (rate(orderbook_order_seconds_bucket{le="0.1"}[1d]))
      / sum by (namespace, group) (rate(orderbook_order_seconds_count[1d]))
  - record: namespace_group:orderbook_order_slow:ratio_rate3d
    expr: |
      1 - sum by (namespace, group) (rate(orderbook_order_seconds_bucket{le="0.1"}[3d]))
      / sum by (namespace, group) (rate(orderbook_order_seconds_count[3d]))
  - record: namespace_group:orderbook_proposal_errors:ratio_rate5m
    expr: |
      sum by (namespace, group) (rate(orderbook_proposals_ended_total{outcome!="answered"}[5m]))
      / sum by (namespace, group) (rate(orderbook_proposals_ended_total[5m]))
  - record: namespace_group:orderbook_proposal_errors:ratio_rate30m
    expr: |
      sum by (namespace, group) (rate(orderbook_proposals_ended_total{outcome!="answered"}[30m]))
      / sum by (namespace, group) (rate(orderbook_proposals_ended_total[30m]))
  - record: namespace_group:orderbook_proposal_errors:ratio_rate1h
    expr: |
      sum by (namespace, group) (rate(orderbook_proposals_ended_total{outcome!="answered"}[1h]))
      / sum by (namespace, group) (rate(orderbook_proposals_ended_total[1h]))
  - record: namespace_group:orderbook_proposal_errors:ratio_rate2h
    expr: |
      sum by (namespace, group) (rate(orderbook_proposals_ended_total{outcome!="answered"}[2h]))
      / sum by (namespace, group) (rate(orderbook_proposals_ended_total[2h]))
  - record: namespace_group:orderbook_proposal_errors:ratio_rate6h
    expr: |
      sum by (namespace, group) (rate(orderbook_proposals_ended_total{outcome!="answered"}[6h]))
      / sum by (namespace, group) (rate(orderbook_proposals_ended_total[6h]))
  - record: namespace_group:orderbook_proposal_errors:ratio_rate1d
    expr: |
      sum by (namespace, group) (rate(orderbook_proposals_ended_total{outcome!="answered"}[1d]))
      / sum by (namespace, group) (rate(orderbook_proposals_ended_total[1d]))
  - record: namespace_group:orderbook_proposal_errors:ratio_rate3d
    expr: |
      sum by (namespace, group) (rate(orderbook_proposals_ended_total{outcome!="answered"}[3d]))
      / sum by (namespace, group) (rate(orderbook_proposals_ended_total[3d]))
  - alert: OrderBookLatencyBudgetBurns
    expr: |
      (namespace_group:orderbook_order_slow:ratio_rate1h > 14.4 * 0.01 and namespace_group:orderbook_order_slow:ratio_rate5m > 14.4 * 0.01)
      or
      (namespace_group:orderbook_order_slow:ratio_rate6h > 6 * 0.01 and namespace_group:orderbook_order_slow:ratio_rate30m > 6 * 0.01)
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Too many orders in {{ $labels.namespace }}/{{ $labels.group }} take longer than 100 ms.
      description: "{{ $value | humanizePercentage }} of the batches take longer. The objective is 1 % over 30 days."
      runbook_url: docs/platform/runbooks.md#orderbooklatencybudgetburns
  - alert: OrderBookLatencyBudgetBurns
    expr: |
      (namespace_group:orderbook_order_slow:ratio_rate1d > 3 * 0.01 and namespace_group:orderbook_order_slow:ratio_rate2h > 3 * 0.01)
      or
      (namespace_group:orderbook_order_slow:ratio_rate3d > 1 * 0.01 and namespace_group:orderbook_order_slow:ratio_rate6h > 1 * 0.01)
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Too many orders in {{ $labels.namespace }}/{{ $labels.group }} take longer than 100 ms.
      description: "{{ $value | humanizePercentage }} of the batches take longer. The objective is 1 % over 30 days."
      runbook_url: docs/platform/runbooks.md#orderbooklatencybudgetburns
  - alert: OrderBookAvailabilityBudgetBurns
    expr: |
      (namespace_group:orderbook_proposal_errors:ratio_rate1h > 14.4 * 0.001 and namespace_group:orderbook_proposal_errors:ratio_rate5m > 14.4 * 0.001)
      or
      (namespace_group:orderbook_proposal_errors:ratio_rate6h > 6 * 0.001 and namespace_group:orderbook_proposal_errors:ratio_rate30m > 6 * 0.001)
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Too many requests to {{ $labels.namespace }}/{{ $labels.group }} end without an answer.
      description: "{{ $value | humanizePercentage }} of the requests. The objective is 0.1 % over 30 days."
      runbook_url: docs/platform/runbooks.md#orderbookavailabilitybudgetburns
  - alert: OrderBookAvailabilityBudgetBurns
    expr: |
      (namespace_group:orderbook_proposal_errors:ratio_rate1d > 3 * 0.001 and namespace_group:orderbook_proposal_errors:ratio_rate2h > 3 * 0.001)
      or
      (namespace_group:orderbook_proposal_errors:ratio_rate3d > 1 * 0.001 and namespace_group:orderbook_proposal_errors:ratio_rate6h > 1 * 0.001)
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Too many requests to {{ $labels.namespace }}/{{ $labels.group }} end without an answer.
      description: "{{ $value | humanizePercentage }} of the requests. The objective is 0.1 % over 30 days."
      runbook_url: docs/platform/runbooks.md#orderbookavailabilitybudgetburns
