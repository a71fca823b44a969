# Targets for users and developers. The first target that needs the virtual environment creates it.

PYTHON ?= python3
VENV ?= .venv
RECORDED_FLOW ?= ../shared/data
LOCAL_CLUSTER ?= ../shared/cluster/cluster

OPERATOR_NAMESPACE ?= orderbook-system

SEEDS ?= 1000
FIRST ?= 0
MINUTES ?= 10

IMAGE ?= orderbook:dev
LOCK_OPTIONS := --universal --python-version 3.11 --generate-hashes --no-emit-index-url --no-emit-find-links --no-header --quiet

DETERMINISTIC := tests/unit/raft tests/unit/book tests/property tests/unit/groups/test_state.py

# These tests need helm, so they run with the cluster tests.
CHART_TESTS := tests/unit/dashboards/test_chart.py tests/unit/operator/test_chart_smoke_test.py tests/observability/test_chart.py

# Trading programs that test the gateway. Their dependencies conflict, so each gets a virtual environment of its own.
CLIENTS := ccxt python-binance freqtrade nautilus-trader

# Parallel test workers: one more than the number of cores, because many tests wait for processes and disks.
WORKERS ?= $(shell expr $$(getconf _NPROCESSORS_ONLN) + 1)

BIN := $(VENV)/bin
unexport PYTHONDONTWRITEBYTECODE  # otherwise every subprocess of the tests recompiles all modules
export RECORDED_FLOW LOCAL_CLUSTER IMAGE

.PHONY: demo test test-node test-cluster test-clients test-long new-examples simulate simulate-coverage check format generate dashboards pictures bench build image install-operator kind lock clean

## Run three durable nodes, two traders and an observer, then kill the leader.
demo: build
	$(BIN)/orderbook demo

## Run all tests that this machine supports, and list the skipped ones. Deterministic code is tested with two hash seeds.
## Cluster tests run sequentially; they need KUBECONFIG and an IMAGE that the cluster nodes have.
test: test-node test-cluster

test-node: build $(VENV)/clients/ccxt/installed
	PYTHONHASHSEED=1 $(BIN)/pytest -n $(WORKERS) --dist worksteal -m "not long" --ignore tests/cluster tests
	PYTHONHASHSEED=2 $(BIN)/pytest -n $(WORKERS) --dist worksteal -m "not long" -q $(DETERMINISTIC)

test-cluster: build
	$(BIN)/pytest -m "not long" tests/cluster $(CHART_TESTS)

## Run all cluster tests, including the slow variants of scaling, rolling updates and failures.
## Before them, run the slow tests of the archive.
test-long: build
	$(BIN)/pytest -m long --ignore tests/cluster --ignore tests/clients tests
	$(BIN)/pytest tests/cluster

## Let ccxt, python-binance, freqtrade and NautilusTrader trade through gateways. `make test` includes only ccxt.
test-clients: build $(CLIENTS:%=$(VENV)/clients/%/installed)
	$(BIN)/pytest -rsP tests/clients

## Run property tests with random examples until one fails or MINUTES have passed. `make test` uses fixed examples.
new-examples: build
	timeout $(MINUTES)m sh -c 'while $(BIN)/pytest -q -x -n $(WORKERS) --dist worksteal -m hypothesis \
	  --hypothesis-profile "new examples" tests/unit tests/property tests/fuzz; do :; done'; test $$? -eq 124

## Run SEEDS fault simulations on all cores, starting at seed FIRST if set. Print minimised failures and a summary.
simulate: build
	PYTHONPATH=node:tests $(BIN)/python -m simulation --seeds $(FIRST)-$$(($(FIRST) + $(SEEDS) - 1))

## Report the line and branch coverage of SEEDS simulations.
simulate-coverage: build
	PYTHONPATH=node:tests $(BIN)/python -m simulation --coverage --seeds $(FIRST)-$$(($(FIRST) + $(SEEDS) - 1))

## Check formatting, lint and types.
check: $(VENV)/installed
	$(BIN)/ruff format --check node operator dashboards tests hatch_build.py
	$(BIN)/ruff check node operator dashboards tests hatch_build.py
	$(BIN)/mypy

format: $(VENV)/installed
	$(BIN)/ruff format node operator dashboards tests hatch_build.py
	$(BIN)/ruff check --fix node operator dashboards tests hatch_build.py

## Generate the CRD from the models, the tables of docs/observability.md from the metrics and alerts, and the plain
## manifests from the chart (needs helm).
generate: $(VENV)/installed
	$(BIN)/python -m orderbook_operator.generate
	$(BIN)/python -m orderbook_operator.metric_tables
	helm template orderbook-operator charts/orderbook-operator --namespace orderbook-system --kube-version 1.34.0 \
	  --no-hooks --set crds.install=false > $(VENV)/operator.yaml
	mv $(VENV)/operator.yaml k8s/operator.yaml

## Generate the chart's Grafana dashboards.
dashboards: $(VENV)/installed
	PYTHONPATH=dashboards $(BIN)/python -m orderbook_dashboards.generate

## Create the README's pictures from real runs.
pictures: build
	PYTHONPATH=node:tests $(BIN)/python -m terminal.picture docs/images/watch.svg
	PYTHONPATH=node:tests $(BIN)/python -m browser.pictures docs/images/page.png

bench: build
	$(BIN)/orderbook bench

## Compile the matching engine in place if a C compiler is available. Otherwise it runs as plain Python.
## Download the web page's chart library if npm is available. Otherwise the page has no candles.
build: $(VENV)/installed
	$(BIN)/python hatch_build.py

$(VENV)/installed: pyproject.toml requirements-dev.lock
	@$(PYTHON) -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || \
	  { echo "$(PYTHON) is not Python 3.11 or newer with venv (on Debian: apt install python3-venv)"; exit 1; }
	$(PYTHON) -m venv $(VENV)
	$(BIN)/pip install --quiet --require-hashes -r requirements-dev.lock
	$(BIN)/pip install --quiet --no-deps --no-build-isolation -e .
	touch $@

$(VENV)/clients/%/installed: tests/clients/requirements/%.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --no-deps -r $<
	touch $@

## Build the image of node and operator with `docker`.
image:
	docker build -t $(IMAGE) .

## Install the operator in kubectl's current cluster. The cluster nodes must have IMAGE or be able to pull it.
install-operator:
	helm upgrade --install orderbook-operator charts/orderbook-operator --namespace $(OPERATOR_NAMESPACE) --create-namespace \
	  --set-string image.repository="$${IMAGE%:*}",image.tag="$${IMAGE##*:}" \
	  $(HELM_OPTIONS) --wait --timeout 5m

## Create a kind cluster with the operator. Then run `kubectl apply -f k8s/orderbook.yaml`.
kind: image
	kind create cluster --config kind-config.yaml
	kind load docker-image --name orderbook $(IMAGE)
	$(MAKE) install-operator

## Regenerate the lock files from pyproject.toml (needs uv).
lock:
	uv pip compile pyproject.toml $(LOCK_OPTIONS) --extra operator --extra tracing --extra postgresql --extra parquet --extra dev -o requirements-dev.lock
	uv pip compile pyproject.toml $(LOCK_OPTIONS) --extra operator --extra tracing --extra postgresql -c requirements-dev.lock -o requirements.lock
	$(PYTHON) -c 'import sys, tomllib; print(*tomllib.load(sys.stdin.buffer)["build-system"]["requires"], sep="\n")' < pyproject.toml \
	  | uv pip compile - $(LOCK_OPTIONS) -c requirements-dev.lock -o requirements-build.lock

print-local-cluster:
	@echo $(LOCAL_CLUSTER)

clean:
	rm -rf $(VENV) build dist .pytest_cache .mypy_cache .ruff_cache .hypothesis
