# This workflow has never run: it was written without access to GitHub, and only actionlint has checked it.
# docs/design/releasing.md lists the settings of the repository that it needs.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  REGISTRY: ${{ vars.REGISTRY }}
  SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}

jobs:
  settings:
    runs-on: ubuntu-24.04
    steps:
    - uses: actions/checkout@v5
    - name: The tag is the version in pyproject.toml
      run: test "$GITHUB_REF_NAME" = "v$(make --silent print-version)"
    - name: The repository has the variable REGISTRY
      run: test -n "$REGISTRY"

  test:
    needs: settings
    uses: ./.github/workflows/test.yaml

  wheels:
    needs: settings
    strategy:
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.os }}
    steps:
    - uses: actions/checkout@v5
    - run: python3 hatch_build.py --charts
    - uses: pypa/cibuildwheel@v4.3.5
    - uses: actions/upload-artifact@v4
      with:
        name: wheels-${{ matrix.os }}
        path: wheelhouse/*.whl

  build:
    needs: wheels
    strategy:
      matrix:
        include:
        - {os: ubuntu-24.04, files: "*"}
        - {os: ubuntu-24.04-arm, files: "*-image-*"}
    runs-on: ${{ matrix.os }}
    steps:
    - uses: actions/checkout@v5
    - uses: mamba-org/setup-micromamba@v2
    - uses: actions/download-artifact@v5
      with: {pattern: wheels-*, path: build/wheels, merge-multiple: true}
    - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends docker-registry skopeo
    - run: make tools release WHEELS=build/wheels
    - uses: helm/kind-action@v1
      with: {config: kind-config.yaml, cluster_name: orderbook}
    - run: make verify-release CONTEXT=kind-orderbook LOAD_IMAGE="kind load image-archive --name orderbook"
    - uses: actions/upload-artifact@v4
      with:
        name: dist-${{ matrix.os }}
        path: dist/${{ matrix.files }}

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: write
      packages: write
      id-token: write  # for the signatures, and for the package index
    steps:
    - uses: actions/checkout@v5
    - uses: actions/download-artifact@v5
      with: {pattern: dist-*, path: dist, merge-multiple: true}
    - uses: sigstore/cosign-installer@v4.0.0
    - run: docker login "${REGISTRY%%/*}" --username "$LOGIN" --password-stdin <<< "$PASSWORD"
      env:
        LOGIN: ${{ vars.REGISTRY_USER || github.actor }}
        PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
    - run: make checksums publish
    - run: gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$EARLY" --notes "See $SOURCE_URL/CHANGELOG.md" dist/*
      env:
        EARLY: ${{ contains(github.ref_name, '-') }}
        GH_TOKEN: ${{ github.token }}
    - run: mkdir packages && cp dist/orderbook_group-* packages
    - uses: pypa/gh-action-pypi-publish@release/v1
      with: {packages-dir: packages}
