# Targets for users and developers; `make help` lists them. The first one that needs the virtual environment creates it.

PYTHON ?= python3
VENV ?= .venv

OPERATOR_NAMESPACE ?= orderbook-system

SEEDS ?= 1000
FIRST ?= 0
MINUTES ?= 10

IMAGE ?= orderbook:dev
# docker, podman or buildah, and further options of its command `build`.
BUILDER ?= docker
BUILD_OPTIONS ?=
LOCK := uv pip compile --universal --python-version 3.11 --generate-hashes --no-emit-index-url --no-emit-find-links --no-header --quiet

# Trading programs that test the gateway. Their dependencies conflict, so each gets an environment of its own.
CLIENTS := ccxt python-binance binance-sdk-spot freqtrade nautilus-trader
CLIENTS += $(if $(shell command -v go),go-binance quickfixgo) $(if $(shell command -v mvn),xchange quickfixj)
QUICKFIX := $(VENV)/clients/quickfix-$(if $(wildcard /usr/include/quickfix),cpp,source)/installed

# Parallel test workers: one more than the number of cores, because many tests wait for processes and disks.
WORKERS ?= $(shell expr $$(getconf _NPROCESSORS_ONLN) + 1)
PYTHONHASHSEED ?= 1
QUICK ?= tests/quick
SLOW ?= tests/slow tests/clients

BIN := $(VENV)/bin
PARALLEL := -n $(WORKERS) --dist worksteal
unexport PYTHONDONTWRITEBYTECODE  # otherwise every subprocess of the tests recompiles all modules
export IMAGE PYTHONHASHSEED
export PATH := $(PATH):$(CURDIR)/build/tools/bin

# A variable of the environment must not select a cluster.
ifneq ($(filter test-cluster test-long verify-release,$(MAKECMDGOALS)),)
ifneq ($(if $(CONTEXT),$(origin CONTEXT)),command line)
$(error these tests drain nodes and replace the CRD; name a cluster that nothing else needs: make $(MAKECMDGOALS) CONTEXT=name)
endif
endif

# Several targets install into the same environment.
.NOTPARALLEL:
.PHONY: help demo kind kind-delete plugin test test-slow test-all test-cluster test-clients test-long new-examples simulate
.PHONY: simulate-coverage check check-deployment tools format docs generate record dashboards pictures bench build image
.PHONY: install-operator lock clean

# The comment that begins with two hashes above a target is its help text.
help:
	@awk '/^## / { text[++lines] = substr($$0, 4); next } \
	  { sub(/:.*/, ""); for (n = 1; n <= lines; n++) printf "%-18s %s\n", (n == 1 ? $$0 : ""), text[n]; lines = 0 }' \
	  $(MAKEFILE_LIST)

## Run three durable nodes, two traders and an observer, then kill the leader.
demo: $(VENV)/installed
	@$(BIN)/orderbook demo

## Run a group on kind, with simulated traders, Prometheus and Grafana (needs Docker, kind, kubectl and Helm).
kind:
	@BUILD_OPTIONS='$(BUILD_OPTIONS)' k8s/kind.sh

## Delete the cluster of `make kind` with all its data.
kind-delete:
	kind delete cluster --name orderbook

## Install the plugin `kubectl orderbook` into the virtual environment.
plugin: $(VENV)/image.installed

## Run the quick tests of every package. CONTRIBUTING.md describes this tier and the others.
test: $(VENV)/test.compiled build
	$(BIN)/pytest $(PARALLEL) $(QUICK)

## Run all tests that need no cluster, and list those that this machine can't run.
test-all: test test-slow

## Run the tests with node processes, a browser and databases, and the long simulations.
test-slow: build $(VENV)/dev.installed $(VENV)/clients/ccxt/installed
	-@$(MAKE) --silent $(QUICKFIX)  # needs Debian; without it, its tests are skipped
	$(BIN)/pytest $(PARALLEL) $(SLOW)

## Run tests on the cluster of the kubectl context CONTEXT. Its nodes must have IMAGE.
test-cluster: build $(VENV)/dev.installed
	$(BIN)/pytest --context "$(CONTEXT)" tests/cluster

## Run the long variants of tests, first those without a cluster.
test-long: build $(VENV)/dev.installed
	$(BIN)/pytest $(PARALLEL) -m long tests/slow
	$(BIN)/pytest -m long --context "$(CONTEXT)" tests/cluster

## Let the trading programs of CLIENTS trade through gateways. `make test-all` includes only ccxt and QuickFIX for C++.
test-clients: build $(VENV)/dev.installed $(CLIENTS:%=$(VENV)/clients/%/installed)
	-@$(MAKE) --silent $(QUICKFIX)
	$(BIN)/pytest -m "long or not long" -rsP tests/clients

## Run property tests with random examples until one fails or MINUTES have passed (needs `timeout`).
new-examples: build $(VENV)/dev.installed
	timeout $(MINUTES)m sh -c 'while $(BIN)/pytest -q -x $(PARALLEL) -m hypothesis \
	  --hypothesis-profile "new examples" tests/quick tests/slow; do :; done'; test $$? -eq 124

## Run SEEDS fault simulations on all cores, starting at seed FIRST if set. Print minimised failures and a summary.
simulate: build $(VENV)/test.installed
	PYTHONPATH=node:tests $(BIN)/python -m support.simulation --seeds $(FIRST)-$$(($(FIRST) + $(SEEDS) - 1))

## Report the line and branch coverage of SEEDS simulations.
simulate-coverage: build $(VENV)/dev.installed
	PYTHONPATH=node:tests $(BIN)/python -m support.simulation --coverage --seeds $(FIRST)-$$(($(FIRST) + $(SEEDS) - 1))

## Check formatting, lint and types.
check: $(VENV)/dev.installed
	$(BIN)/ruff format --check node operator tools examples tests hatch_build.py
	$(BIN)/ruff check node operator tools examples tests hatch_build.py
	$(BIN)/mypy
	$(BIN)/mypy examples/*.py examples/kubernetes/*.py

## Check the workflows and compose.yaml. This needs two programs of `make tools`.
check-deployment:
	actionlint
	docker-compose config --quiet

## Install the programs for `make check-deployment` and `make release` into build/tools (needs micromamba).
tools:
	micromamba create --quiet --yes --prefix $(CURDIR)/build/tools --channel conda-forge actionlint docker-compose patchelf syft

## Format the code, and fix what the linter can fix.
format: $(VENV)/dev.installed
	$(BIN)/ruff format node operator tools examples tests hatch_build.py
	$(BIN)/ruff check --fix node operator tools examples tests hatch_build.py

## Build the documentation site into build/site. With SOURCE_URL, links to source files lead to SOURCE_URL/path.
docs: $(VENV)/docs.installed
	$(BIN)/python -m tools.generators.site

## Generate the CRD and docs/reference from the code, and the plain manifests from the chart (needs helm).
generate: $(VENV)/dev.installed
	$(BIN)/python -m tools.generators
	helm template orderbook-operator charts/orderbook-operator --namespace orderbook-system --kube-version 1.34.0 \
	  --no-hooks --set crds.install=false > $(VENV)/operator.yaml
	mv $(VENV)/operator.yaml k8s/operator.yaml

## Record the files of this version, which all later versions must read. Do that before each release.
record: $(VENV)/test.installed
	PYTHONPATH=node:tests $(BIN)/python -m support.recordings.record

## Generate the chart's Grafana dashboards.
dashboards: $(VENV)/dev.installed
	$(BIN)/python -m tools.dashboards.generate

## Create the README's pictures from real runs.
pictures: build $(VENV)/dev.installed
	PYTHONPATH=node:tests $(BIN)/python -m support.terminal.picture docs/images/watch.svg
	PYTHONPATH=node:tests $(BIN)/python -m support.browser.pictures docs/images/page.png

## Measure the rate of orders that this machine sustains.
bench: build
	$(BIN)/orderbook bench

## Compile the matching engine in place if a C compiler is available.
## Download the web page's chart library if npm is available. Otherwise the page has no candles.
build: $(VENV)/image.installed $(VENV)/build.installed
	@$(BIN)/python hatch_build.py

# The program with the packages that a node needs. The engine is not compiled.
$(VENV)/installed: pyproject.toml requirements/demo.lock
	@$(PYTHON) -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || \
	  { echo "$(PYTHON) is not Python 3.11 or newer with venv (on Debian: apt install python3-venv); to use another one: make demo PYTHON=python3.13"; exit 1; }
	@echo "creating the environment $(VENV)..."
	@$(PYTHON) -m venv $(VENV)
	@echo "installing the packages of requirements/demo.lock..."
	@$(BIN)/pip install --quiet --no-compile --require-hashes -r requirements/demo.lock
	@echo "installing orderbook; make build compiles its engine later..."
	@NO_MYPYC=1 $(BIN)/pip install --quiet --no-deps --no-build-isolation -e .
	@touch $@

$(VENV)/%.installed: requirements/%.lock | $(VENV)/installed
	@echo "installing the packages of $<..."
	@$(BIN)/pip install --quiet --no-compile --require-hashes -r $<
	@touch $@

# While the engine compiles on one core, collect the tests on another. Otherwise each worker would compile the same
# bytecode. If the collection fails, `make test` reports why.
$(VENV)/test.compiled: $(VENV)/image.installed $(VENV)/build.installed $(VENV)/test.installed
	@$(BIN)/python hatch_build.py & $(BIN)/pytest --collect-only tests/quick >/dev/null 2>&1; wait $$!
	@touch $@

$(VENV)/clients/%/installed: tests/support/clients/requirements/%.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --no-deps -r $<
	touch $@

# QuickFIX's acceptance scripts and its dictionary. Debian keeps the source archive beside the binary packages.
$(VENV)/clients/quickfix-source/installed:
	rm -rf $(@D) && mkdir -p $(@D)
	package=$$(apt-get download --print-uris libquickfix-dev | cut -d "'" -f 2) && /usr/lib/apt/apt-helper download-file \
	  "$${package%/*}/quickfix_1.15.1+dfsg.orig.tar.gz" $(abspath $(@D))/source.tar.gz \
	  SHA256:2f378b5c57f355bfb4c3d733b560b3b163baad9de113afd0e1325a814660f5c2
	tar -x -f $(@D)/source.tar.gz -C $(@D) --strip-components=1 --wildcards '*/spec/FIX44.xml' '*/definitions/server/fix44'
	touch $@

$(VENV)/clients/go-binance/installed: $(wildcard tests/support/clients/programs/go_binance_bot/*)
	go build -C $(<D) -o $(abspath $(@D))/go_binance_bot
	touch $@

$(VENV)/clients/quickfixgo/installed: $(wildcard tests/support/clients/programs/quickfixgo_pipe/*)
	go build -C $(<D) -o $(abspath $(@D))/quickfixgo_pipe
	install -m 644 "$$(go list -C $(<D) -m -f '{{.Dir}}' github.com/quickfixgo/quickfix)/spec/FIX44.xml" $(@D)
	touch $@

$(VENV)/clients/quickfix-cpp/installed: tests/support/clients/programs/quickfix_pipe.cpp $(VENV)/clients/quickfix-source/installed
	mkdir -p $(@D) && cp $(VENV)/clients/quickfix-source/spec/FIX44.xml $(@D)
	$(CXX) -std=c++14 -Wno-deprecated -DHAVE_SSL=1 $< -o $(@D)/quickfix_pipe -lquickfix -pthread
	touch $@

$(VENV)/clients/%/installed: tests/support/clients/requirements/%.xml
	rm -rf $(@D) && mkdir -p $(@D) && cp $< $(@D)/pom.xml
	cd $(@D) && mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies
	touch $@

## Build the image of node and operator with BUILDER.
image:
	$(BUILDER) build $(BUILD_OPTIONS) -t $(IMAGE) .

## Install the operator in kubectl's current cluster. The cluster nodes must have IMAGE or be able to pull it.
install-operator:
	helm upgrade --install orderbook-operator charts/orderbook-operator --namespace $(OPERATOR_NAMESPACE) --create-namespace \
	  --set-string image.repository="$${IMAGE%:*}",image.tag="$${IMAGE##*:}" \
	  $(HELM_OPTIONS) --wait --timeout 5m

## Regenerate the lock files from pyproject.toml (needs uv). Each has the versions of dev.lock.
lock:
	$(LOCK) pyproject.toml --all-extras --group dev -o requirements/dev.lock
	$(LOCK) pyproject.toml -c requirements/dev.lock --group demo -o requirements/demo.lock
	$(LOCK) pyproject.toml -c requirements/dev.lock --extra operator --extra tracing --extra postgresql -o requirements/image.lock
	$(LOCK) -c requirements/dev.lock --group release -o requirements/release.lock
	$(LOCK) -c requirements/dev.lock --group test -o requirements/test.lock
	$(LOCK) -c requirements/dev.lock --group docs -o requirements/docs.lock
	$(PYTHON) -c 'import sys, tomllib; print(*tomllib.load(sys.stdin.buffer)["build-system"]["requires"], sep="\n")' < pyproject.toml \
	  | $(LOCK) - -c requirements/dev.lock -o requirements/build.lock

## Delete the virtual environment and the results of builds.
clean:
	rm -rf $(VENV) build dist .pytest_cache .mypy_cache .ruff_cache .hypothesis

include tools/release/release.mk
