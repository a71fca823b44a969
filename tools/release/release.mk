# Build, verify and publish a release. docs/design/releasing.md describes the steps.

VERSION := $(shell sed -n 's/^version = "\(.*\)"$$/\1/p' pyproject.toml)
# Where image and chart are published: a host with an optional path. The chart and the manifest name this image.
REGISTRY ?= localhost
# A folder with compiled wheels from other machines. Without it, one wheel is compiled here.
WHEELS ?=
ARCH := $(subst x86_64,amd64,$(subst aarch64,arm64,$(shell uname -m)))

RELEASE_IMAGE = $(REGISTRY)/orderbook:$(VERSION)
PREFIX = dist/orderbook-$(VERSION)
ARCHIVE = $(PREFIX)-image-$(ARCH).tar
CHART = dist/orderbook-operator-$(VERSION)
STAGE := build/release
LABELS = version=$(VERSION) revision=$(shell git rev-parse HEAD) created=$(shell date -u +%Y-%m-%dT%H:%M:%SZ)
LABELS += $(if $(SOURCE_URL),source=$(firstword $(subst /blob/, ,$(SOURCE_URL))))
SYFT := SYFT_CHECK_FOR_APP_UPDATE=false SYFT_FILE_METADATA_SELECTION=none syft scan --quiet

.PHONY: release release-python release-chart release-image release-docs checksums verify-release publish print-version

## Build all files of a release into dist/.
release:
	@test -d tests/support/recordings/$(VERSION) || { echo "there is no recording of $(VERSION): run make record"; exit 1; }
	@grep -qx '## $(VERSION)' CHANGELOG.md || { echo "CHANGELOG.md has no heading '## $(VERSION)'"; exit 1; }
	rm -rf dist
	$(MAKE) release-python release-chart release-docs release-image checksums

# The pure wheel is built from the source distribution, which proves that this is complete.
release-python: $(VENV)/build.installed $(VENV)/release.installed
	rm -rf dist/orderbook_group-* $(STAGE)/wheel
	$(BIN)/python hatch_build.py $(if $(WHEELS),--charts,--require)
	NO_MYPYC=1 $(BIN)/python -m build --no-isolation --outdir dist
ifdef WHEELS
	cp $(WHEELS)/*.whl dist
else
	$(BIN)/python -m build --no-isolation --wheel --outdir $(STAGE)/wheel
	$(BIN)/auditwheel repair --wheel-dir dist $(STAGE)/wheel/*.whl
endif

release-chart:
	rm -rf $(STAGE)/chart && mkdir -p $(STAGE) dist
	cp -R charts/orderbook-operator $(STAGE)/chart && cp LICENSE $(STAGE)/chart
	sed -e 's|^  repository: orderbook|  repository: $(REGISTRY)/orderbook|' \
	  $(if $(SOURCE_URL),-e 's|runbooks: docs/|runbooks: $(SOURCE_URL)/docs/|') \
	  charts/orderbook-operator/values.yaml > $(STAGE)/chart/values.yaml
	$(if $(SOURCE_URL),echo 'home: $(SOURCE_URL)/README.md' >> $(STAGE)/chart/Chart.yaml)
	helm package $(STAGE)/chart --version $(VERSION) --app-version $(VERSION) --destination dist
	helm lint --strict --kube-version 1.34.0 $(CHART).tgz
	helm template orderbook-operator $(CHART).tgz --namespace orderbook-system --kube-version 1.34.0 --no-hooks > $(STAGE)/operator.yaml
	sed 's|managed-by: Helm|managed-by: kubectl|' k8s/namespace.yaml $(STAGE)/operator.yaml > $(CHART).yaml

release-docs: docs
	rm -rf $(STAGE)/orderbook-$(VERSION)-docs && mkdir -p $(STAGE) dist
	cp -R build/site $(STAGE)/orderbook-$(VERSION)-docs
	tar -czf $(PREFIX)-docs.tar.gz -C $(STAGE) orderbook-$(VERSION)-docs

# The image installs a wheel of dist/, so the engine is not compiled again.
release-image: $(VENV)/installed
	rm -rf $(ARCHIVE) $(STAGE)/wheels $(STAGE)/python && mkdir -p $(STAGE)/wheels
	cp dist/*manylinux*.whl $(STAGE)/wheels
	$(BUILDER) build $(BUILD_OPTIONS) --build-context wheels=$(STAGE)/wheels \
	  $(LABELS:%=--label org.opencontainers.image.%) -t $(RELEASE_IMAGE) .
ifeq ($(BUILDER),buildah)
	buildah push $(RELEASE_IMAGE) docker-archive:$(ARCHIVE):$(RELEASE_IMAGE)
else
	$(BUILDER) save --output $(ARCHIVE) $(RELEASE_IMAGE)
endif
	$(SYFT) docker-archive:$(ARCHIVE) --select-catalogers +sbom-cataloger --source-name orderbook --source-version $(VERSION) \
	  --output spdx-json=$(PREFIX)-image-$(ARCH).spdx.json
	$(BIN)/python -m zipfile --extract dist/*-none-any.whl $(STAGE)/python
	cp requirements/image.lock $(STAGE)/python/requirements.txt
	$(SYFT) dir:$(STAGE)/python --select-catalogers +sbom-cataloger --source-name orderbook-group --source-version $(VERSION) \
	  --output spdx-json=$(PREFIX)-python.spdx.json
	$(BIN)/python tools/release/licenses.py $(ARCHIVE) $(PREFIX)-image-$(ARCH).spdx.json > $(PREFIX)-image-$(ARCH).licenses.txt

checksums:
	cd dist && sha256sum orderbook* > SHA256SUMS

## Install each file of dist/ where nothing else of this project is, and trade. CONTEXT is as for test-cluster.
verify-release: $(VENV)/dev.installed
	$(BIN)/pytest -m release --context "$(CONTEXT)" tests/slow/installation tests/cluster/test_release.py

## Push the images and the chart of dist/ to REGISTRY, and sign them and the checksums. Log in first.
publish:
	for archive in $(PREFIX)-image-*.tar; do \
	  arch=$${archive##*-}; image=$(RELEASE_IMAGE)-$${arch%.tar}; images="$$images $$image"; \
	  skopeo copy docker-archive:$$archive docker://$$image || exit; \
	done; docker buildx imagetools create --tag $(RELEASE_IMAGE) $$images
	helm push $(CHART).tgz oci://$(REGISTRY)/charts
	cosign sign --yes --recursive $(RELEASE_IMAGE)
	cosign sign --yes $(REGISTRY)/charts/orderbook-operator:$(VERSION)
	cosign sign-blob --yes --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS

print-version:
	@echo $(VERSION)
