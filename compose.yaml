# A venue on one machine: three nodes, the history, two gateways, Prometheus and Grafana. See docs/platform/compose.md.
# Every client is an administrator, so all ports are published only on 127.0.0.1. Needs Docker Compose 2.23.1 or newer.
name: orderbook

x-orderbook: &orderbook
  image: ${IMAGE:-orderbook:dev}
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]

x-node-settings: &node-settings
  ORDERBOOK_KEY: not-a-secret
  ORDERBOOK_AUTH__MODE: none
  ORDERBOOK_ACCOUNTS: spot
  ORDERBOOK_ASSETS: USDC:6
  ORDERBOOK_PAIRS: ETH/USDC:tick=0.01:lot=0.001:maker_fee=0.08%:taker_fee=0.1%
  ORDERBOOK_DISCOVERY__ADDRESSES: node-1:7400,node-2:7400,node-3:7400
  ORDERBOOK_HISTORY__URL: http://history:7480
  ORDERBOOK_PAGE__NODES: http://127.0.0.1:8443,http://127.0.0.1:8444,http://127.0.0.1:8445

x-addon: &addon
  <<: *orderbook
  environment:
    ORDERBOOK_NODES: node-1:8443,node-2:8443,node-3:8443
    ORDERBOOK_GATEWAY_KEYS: /data/keys.jsonl
  depends_on: [node-1, node-2, node-3]

services:
  node-1:
    <<: *orderbook
    command: node --name node-1
    environment: {<<: *node-settings, ORDERBOOK_ADVERTISE: "node-1:7400"}
    volumes: ["node-1:/data"]
    ports: ["127.0.0.1:8443:8443"]
  node-2:
    <<: *orderbook
    command: node --name node-2
    environment: {<<: *node-settings, ORDERBOOK_ADVERTISE: "node-2:7400"}
    volumes: ["node-2:/data"]
    ports: ["127.0.0.1:8444:8443"]
  node-3:
    <<: *orderbook
    command: node --name node-3
    environment: {<<: *node-settings, ORDERBOOK_ADVERTISE: "node-3:7400"}
    volumes: ["node-3:/data"]
    ports: ["127.0.0.1:8445:8443"]

  # The health check of the image uses port 9464.
  history:
    <<: *addon
    command: history --database /data/history.sqlite --host 0.0.0.0 --probe-port 9464
    volumes: ["history:/data"]
  gateway:
    <<: *addon
    entrypoint: [sh, -c]
    command: ["touch /data/keys.jsonl && exec orderbook gateway spot-api --host 0.0.0.0 --probe-port 9464"]
    volumes: ["gateway:/data"]
    ports: ["127.0.0.1:8480:8480"]
  fix:
    <<: *addon
    entrypoint: [sh, -c]
    command: ["touch /data/keys.jsonl && exec orderbook gateway fix --host 0.0.0.0 --probe-port 9464"]
    volumes: ["gateway:/data"]
    ports: ["127.0.0.1:9878:9878"]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    command: --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/prometheus --web.listen-address=0.0.0.0:9090
    configs: [{source: prometheus, target: /etc/prometheus/prometheus.yml}]
    volumes: ["prometheus:/prometheus", "./charts/orderbook-operator/files/rules:/rules:ro"]
    ports: ["127.0.0.1:9090:9090"]
  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    env_file: k8s/monitoring/config/grafana.env
    volumes:
    - ./k8s/monitoring/config/datasources.yaml:/etc/grafana/provisioning/datasources/datasources.yaml:ro
    - ./k8s/monitoring/config/providers.yaml:/etc/grafana/provisioning/dashboards/providers.yaml:ro
    - ./charts/orderbook-operator/files/dashboards:/dashboards:ro
    ports: ["127.0.0.1:3000:3000"]

# The rules, the dashboards and the settings of Grafana are those of k8s/monitoring. Only the targets differ.
configs:
  prometheus:
    content: |
      global: {scrape_interval: 5s, evaluation_interval: 15s}
      rule_files: [/rules/groups.yaml]
      scrape_configs:
      - job_name: orderbook
        static_configs:
        - {targets: ["node-1:9464"], labels: {namespace: compose, group: venue, pod: node-1}}
        - {targets: ["node-2:9464"], labels: {namespace: compose, group: venue, pod: node-2}}
        - {targets: ["node-3:9464"], labels: {namespace: compose, group: venue, pod: node-3}}
      - job_name: orderbook-history
        static_configs: [{targets: ["history:9464"], labels: {namespace: compose, group: venue, pod: history}}]
      - job_name: orderbook-gateway
        static_configs: [{targets: ["gateway:9464"], labels: {namespace: compose, group: venue, pod: gateway}}]
      - job_name: orderbook-fix
        static_configs: [{targets: ["fix:9464"], labels: {namespace: compose, group: venue, pod: fix}}]

volumes: {node-1: {}, node-2: {}, node-3: {}, history: {}, gateway: {}, prometheus: {}}
