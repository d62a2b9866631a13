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
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install the image's version of Rust
        run: |
          rustup default "$(sed -n 's/^FROM .* rust:\([0-9.]*\)-.*/\1/p' deploy/Dockerfile)"
          rustup target add "$TARGET"
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install -y musl-tools
      # The other runners come with kubectl. On Intel Macs, Homebrew would compile it and Go.
      - name: Install kubectl
        if: runner.os == 'macOS'
        env:
          ARCHITECTURE: ${{ runner.arch == 'ARM64' && 'arm64' || 'amd64' }}
        run: |
          version=$(sed -n 's/^packaged_kubernetes=//p' .ci/stages)
          mkdir "$RUNNER_TEMP/kubectl" && cd "$RUNNER_TEMP/kubectl"
          curl --fail --silent --show-error --location --retry 3 --remote-name-all \
            "https://dl.k8s.io/release/v$version/bin/darwin/$ARCHITECTURE/kubectl"{,.sha256}
          echo "$(cat kubectl.sha256)  kubectl" | shasum --algorithm 256 --check
          chmod +x kubectl
          echo "$PWD" >>"$GITHUB_PATH"
      - run: deploy/release/build "$TARGET" binaries
      - run: .ci/smoke "binaries/$TARGET"
      - if: inputs.profile == 'dist'
        uses: actions/upload-artifact@v7
        with:
          name: binaries-${{ inputs.target }}
          path: binaries
          if-no-files-found: error
