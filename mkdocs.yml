# The documentation site. `make docs` builds it with Zensical; see tools/generators/site.py.
site_name: OrderBookGroup
site_description: A replicated limit order book
docs_dir: build/docs
site_dir: build/site

theme:
  font: false  # the site loads nothing from other hosts
  icon: {logo: lucide/chart-candlestick}
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.tabs, navigation.top, toc.follow]
  palette:
  - {media: "(prefers-color-scheme: light)", scheme: default, toggle: {icon: lucide/sun, name: Switch to dark mode}}
  - {media: "(prefers-color-scheme: dark)", scheme: slate, toggle: {icon: lucide/moon, name: Switch to light mode}}
extra_css: [assets/site.css]

plugins:
- offline
- search:
    separator: '[\s\-,:!=\[\]()"`/]+|\.(?!\d)'  # not at underscores, so that the name of a key finds that key
extra:
  polyfills: [assets/no-iframe-worker.js]  # without a script of such a name, `offline` loads one from a CDN

# Pages must also read well in the repository, so they use only the Markdown of GitHub.
markdown_extensions:
- tables
- pymdownx.highlight
- pymdownx.superfences
- toc:
    permalink: true
    toc_depth: 3
    slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}  # the anchors of GitHub

nav:
- Get started:
  - index.md
  - start/trade.md
  - start/kubernetes.md
  - start/library.md
- Traders:
  - trading/python.md
  - trading/backtest.md
  - trading/order-types.md
  - trading/clients.md
  - trading/fix.md
  - trading/http.md
  - trading/history.md
  - trading/page.md
  - trading/sandbox.md
- Venue operators:
  - venue/run.md
  - venue/kubernetes.md
  - venue/access.md
  - venue/money.md
  - venue/reports.md
  - venue/controls.md
- Platform engineers:
  - platform/install.md
  - platform/kubernetes.md
  - platform/capacity.md
  - platform/plugin.md
  - platform/machines.md
  - platform/compose.md
  - platform/security.md
  - platform/history.md
  - platform/gateway.md
  - platform/operations.md
  - platform/failures.md
  - platform/backups.md
  - platform/restore.md
  - platform/observability.md
  - platform/runbooks.md
- Library users:
  - library/collections.md
  - library/machines.md
  - library/upgrades.md
  - library/streams.md
  - library/network.md
  - library/operating.md
  - library/recovery.md
  - library/kubernetes.md
- Reference:
  - reference/index.md
  - Rules:
    - reference/matching.md
    - reference/transfers.md
    - reference/mailboxes.md
    - reference/archive.md
  - Python:
    - Client: reference/python.md
    - Commands and events: reference/book.md
    - raftgroup: reference/raftgroup.md
    - raftgroup.collections: reference/collections.md
  - Command line:
    - orderbook: reference/commands.md
    - kubectl orderbook: reference/kubectl.md
    - orderbook-operator: reference/operator.md
  - API:
    - HTTP: reference/http.md
    - reference/streams.md
    - reference/schemas.md
  - reference/configuration.md
  - reference/resource.md
  - reference/chart.md
  - reference/metrics.md
  - reference/alerts.md
  - reference/compatibility.md
- Design:
  - design/reliability.md
  - design/testing.md
  - design/isolation.md
  - design/performance.md
  - design/architecture.md
  - design/releasing.md
