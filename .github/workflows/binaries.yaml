# Builds both binaries on their own platform and runs the smoke test there. Called by ci.yaml and release.yaml.
name: binaries
on:
  workflow_call:
    inputs:
      runner: {type: string, required: true}
      target: {type: string, required: true}
      profile: {type: string, required: true}
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  build:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 60
    env:
      TARGET: ${{ inputs.target }}
      PROFILE: ${{ inputs.profile }}
    steps:
      # Scripts and embedded files keep their line endings on Windows.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install the image's version of Rust
        run: |
          rustup default "$(sed -n 's/^FROM .* rust:\([0-9.]*\)-.*/\1/p' deploy/Dockerfile)"
          rustup target add "$TARGET"
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install -y musl-tools
      # The other runners come with kubectl.
      - if: runner.os == 'macOS'
        run: brew install kubernetes-cli
      - run: deploy/release/build "$TARGET" binaries
      - run: .ci/smoke "binaries/$TARGET"
      - if: inputs.profile == 'dist'
        uses: actions/upload-artifact@v4
        with:
          name: binaries-${{ inputs.target }}
          path: binaries
          if-no-files-found: error
