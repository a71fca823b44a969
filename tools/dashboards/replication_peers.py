"""The lower part of the dashboard Replication: connections between members, and processes."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards.panel import above
from tools.dashboards.panels import graph
from tools.dashboards.queries import BY_POD, Query, greatest, of_member, quantile, rate, total

_BY_PEER = BY_POD + " - {{peer}}"


def peers() -> list[dashboard.Panel]:
    def by_peer(metric: str) -> str:
        return total("namespace, pod, peer", rate(of_member(metric)))

    def by_pod(metric: str) -> str:
        return total("namespace, pod", rate(of_member(metric)))

    queue = greatest("namespace, pod, peer", of_member("orderbook_peer_queue_bytes"))
    ended = total("namespace, pod, reason", rate(of_member("orderbook_peer_connections_ended_total")))
    return [
        graph(
            "Traffic between members",
            "Bps",
            "Mostly from the leader to the others.",
            Query(by_peer("orderbook_peer_bytes_out_total"), _BY_PEER + " out"),
            Query(by_peer("orderbook_peer_bytes_in_total"), _BY_PEER + " in"),
        ),
        graph(
            "Frames between members",
            "count:frames/s",
            "Includes at least ten heartbeats per second and peer.",
            Query(by_peer("orderbook_peer_frames_out_total"), _BY_PEER + " out"),
            Query(by_peer("orderbook_peer_frames_in_total"), _BY_PEER + " in"),
        ),
        graph(
            "Send queue by peer",
            "bytes",
            "At 64 MiB frames are dropped, and Raft sends the data again.",
            Query(queue, _BY_PEER),
            limits=above(16 << 20, 48 << 20),
        ),
        graph(
            "Lost frames",
            "count:frames/s",
            "Dropped: the queue was full. Refused: for another group or member. Malformed: another version, or damaged "
            "data.",
            Query(by_peer("orderbook_peer_frames_dropped_total"), _BY_PEER + " dropped"),
            Query(by_peer("orderbook_peer_frames_refused_total"), _BY_PEER + " refused"),
            Query(by_pod("orderbook_frames_refused_total"), BY_POD + " refused by the group"),
            Query(by_pod("orderbook_frames_malformed_total"), BY_POD + " malformed"),
            limits=above(1),
        ),
        graph(
            "Connected peers",
            "count:peers",
            "Should be the number of other members.",
            Query(greatest("namespace, pod", of_member("orderbook_peers_connected")), BY_POD),
        ),
        graph(
            "New and closed connections",
            "count:connections/s",
            "By reason. A steady rate means a problem with the network or the certificates.",
            Query(by_pod("orderbook_peer_connections_total"), BY_POD + " opened"),
            Query(f"{ended} > 0", BY_POD + " {{reason}}"),
            Query(by_pod("orderbook_peer_wrong_keys_total"), BY_POD + " wrong key"),
        ),
    ]


def processes() -> list[dashboard.Panel]:
    late = quantile(0.99, of_member("orderbook_loop_lag_seconds_bucket"), "namespace, pod")
    files = greatest("namespace, pod", f"{of_member('process_open_fds')} / {of_member('process_max_fds')}")
    version = total("namespace, version", of_member("orderbook_build_info"))
    return [
        graph(
            "Event loop lag",
            "s",
            "Delay of scheduled work (99th percentile), and longest blockage in the last 15 to 30 s. A leader that is "
            "blocked for an election timeout is replaced. If its own part is far smaller, the pod lacks processors.",
            Query(late, BY_POD + " late"),
            Query(greatest("namespace, pod", of_member("orderbook_loop_stall_seconds")), BY_POD + " blocked"),
            Query(greatest("namespace, pod", of_member("orderbook_loop_own_stall_seconds")), BY_POD + " own part"),
            limits=above(0.05, 0.25),
        ),
        graph(
            "CPU",
            "count:cores",
            "Matching and consensus share one thread, so a node uses little more than one core.",
            Query(total("namespace, pod", rate(of_member("process_cpu_seconds_total"))), BY_POD),
            limits=above(0.8, 0.95),
        ),
        graph(
            "Memory",
            "bytes",
            "Resident memory of each node.",
            Query(greatest("namespace, pod", of_member("process_resident_memory_bytes")), BY_POD),
        ),
        graph(
            "Open files",
            "percentunit",
            "Used share of the limit for open files and connections.",
            Query(files, BY_POD),
            limits=above(0.7, 0.9),
        ),
        graph(
            "Uptime",
            "s",
            "Returns to 0 when the process restarts.",
            Query(f"time() - {greatest('namespace, pod', of_member('process_start_time_seconds'))}", BY_POD),
        ),
        graph(
            "Versions",
            "count:members",
            "Members by version. Two versions at once mean a rolling update, or one that was stopped.",
            Query(version, "{{namespace}} {{version}}"),
            stacked=True,
        ),
    ]
