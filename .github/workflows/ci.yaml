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
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      # The stages node, upstream and volcano are left out, because these runners have cgroup v2. A test checks that no other is.
      matrix:
        include:
          - {name: lints, script: run, stages: fmt scripts web manifests deny advisories clippy clippy-image docs}
          - {name: tests, script: run, stages: tests ignored}
          - {name: clusters, script: run, stages: e2e twins handover side_by_side}
          - {name: versions, script: full, stages: versions newest live}
          - {name: package, script: full, stages: cross package}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The package stage installs from this clone.
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/controlplane/go.mod
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: tests/commands/dashboard/browser/package.json
      - uses: mamba-org/setup-micromamba@v3
      # The version of the image: a newer clippy knows more lints, and each is an error.
      - run: rustup default "$(sed -n 's/^FROM .* rust:\([0-9.]*\)-.*/\1/p' deploy/Dockerfile)"
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/cronjob-controller
            ~/.cargo/registry
          key: ${{ matrix.name }}-${{ hashFiles('Cargo.*', '.ci/*', 'deploy/Dockerfile', 'tests/controlplane/go.sum') }}
      # Some tests and installations need root.
      - name: Run the stages
        env:
          SCRIPT: ${{ matrix.script }}
          STAGES: ${{ matrix.stages }}
          CARGO_INCREMENTAL: "0"
        run: |
          read -ra stages <<<"$STAGES"
          sudo -E env "PATH=$PATH" "HOME=$HOME" ".ci/$SCRIPT" "${stages[@]}"
      - name: Make the cache readable
        run: sudo chown -R "$USER" ~/.cache ~/.cargo .
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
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
