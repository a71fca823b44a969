"""The Grafana dashboards of groups and the operator.

``python -m tools.dashboards.generate`` writes them as JSON into the chart. Each dashboard has a module:
``overview``, ``trading``, ``replication``, ``streams`` and ``operator``. The others are shared: ``panels`` has the
kinds of panels, ``queries`` builds PromQL, and ``layout`` places the rows.

Rules for queries:

- The labels are ``namespace``, ``pod`` and, for nodes, ``group``; see docs/platform/observability.md.
- All members of a *group* count the same commands, so their sum would be too large, and a member that replays its log
  after a restart counts faster than the group trades. Therefore metrics of a group come from its leader
  (``queries.of_leader``).
- Metrics of a single *member*, such as its requests, disk and connections, are shown by pod or summed.
- Counters are read with ``rate(..[$__rate_interval])``, and gauges that only grow with ``deriv``.
- The dashboards need no recording rules, so they also work when they are imported by hand.
"""
