# Runs the randomized tests with new seeds. CONTRIBUTING.md explains how to repeat and keep a failure.
name: random-seeds
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  random-seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/controlplane/go.mod
          cache-dependency-path: tests/controlplane/go.sum
      - uses: actions/setup-node@v7
        with:
          node-version-file: tests/commands/dashboard/browser/package.json
      - uses: mamba-org/setup-micromamba@v3
      - name: Install the image's version of Rust
        run: rustup default "$(sed -n 's/^FROM .* rust:\([0-9.]*\)-.*/\1/p' deploy/Dockerfile)"
      - name: Choose seeds
        run: |
          seed=$SRANDOM
          printf '%s\n' "PROPTEST_RNG_SEED=$seed" "HANDOVER_SEED=$seed" "SIM_SEEDS=$seed..$((seed + 50))" SIM_HOURS=2 |
            tee -a "$GITHUB_ENV" "$GITHUB_STEP_SUMMARY"
      # Some tests and installations need root.
      - run: sudo -E env "PATH=$PATH" "HOME=$HOME" .ci/run tests ignored handover
        env:
          SIM_SHRINK: "1"
