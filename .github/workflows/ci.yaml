name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The semver stage needs the last release.
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/controlplane/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      # The version of the image: a newer clippy knows more lints, and each is an error.
      - run: rustup default "$(sed -n 's/^FROM .* rust:\([0-9.]*\)-.*/\1/p' deploy/Dockerfile)"
      # Some tests and installations need root. The node stage is skipped, because these runners have cgroup v2.
      - run: sudo -E env "PATH=$PATH" "HOME=$HOME" .ci/run
  # Not yet run: it was written without a Docker engine at hand, and is only linted.
  kind:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/controlplane/go.mod
          cache: false
      - run: go install sigs.k8s.io/kind@v0.33.0
      - run: .ci/kind
  smoke:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {runner: macos-15, target: aarch64-apple-darwin}
          - {runner: windows-2025, target: x86_64-pc-windows-msvc}
    uses: ./.github/workflows/binaries.yaml
    with:
      runner: ${{ matrix.runner }}
      target: ${{ matrix.target }}
      profile: dev
