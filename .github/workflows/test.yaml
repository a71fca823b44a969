# This workflow has never run: it was written without access to GitHub, and only actionlint has checked it.
name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    steps:
    - uses: actions/checkout@v5
    - uses: mamba-org/setup-micromamba@v2
    - run: make tools check-deployment check docs

  tiers:
    strategy:
      fail-fast: false
      matrix:
        include:
        - {os: ubuntu-24.04, python: "3.11"}
        - {os: ubuntu-24.04-arm, python: "3.14"}
        - {os: macos-15, python: "3.13"}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v5
    - uses: actions/setup-python@v6
      with:
        python-version: ${{ matrix.python }}
    - if: runner.os == 'Linux'
      run: sudo apt-get update && sudo apt-get install -y --no-install-recommends prometheus postgresql pgbouncer
    - run: make test-all

  # Nodes don't run on Windows, so the group runs in WSL. Windows has no make.
  client:
    runs-on: windows-2025
    timeout-minutes: 30
    steps:
    - uses: actions/checkout@v5
    - uses: actions/setup-python@v6
      with:
        python-version: "3.13"
    - uses: Vampire/setup-wsl@v6
      with:
        distribution: Ubuntu-24.04
        additional-packages: make python3-venv
    - run: pip install .
    - shell: wsl-bash {0}
      run: make /tmp/venv/installed VENV=/tmp/venv
    - run: |
        Start-Process wsl -ArgumentList '/tmp/venv/bin/orderbook local --dir /tmp/group --auth none --pair ETH/USDC'
        python tests/tools/trade.py 127.0.0.1:8443

  cluster:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
    - uses: actions/checkout@v5
    - uses: helm/kind-action@v1
      with: {install_only: true}
    - run: make kind
    - run: make kind-delete
    # The tests install operators of their own, so they get an empty cluster.
    - run: kind create cluster --config kind-config.yaml && kind load docker-image --name orderbook orderbook:dev
    - run: make test-cluster CONTEXT=kind-orderbook
