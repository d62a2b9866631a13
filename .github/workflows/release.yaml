# A pushed tag publishes a release. A manual run builds the same and publishes nothing. See docs/development/releasing.md.
name: release
on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:
permissions:
  contents: read
concurrency: release-${{ github.ref }}
defaults:
  run:
    shell: bash
env:
  REGISTRY: ghcr.io
  URL: ${{ github.server_url }}/${{ github.repository }}
jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      version: ${{ steps.check.outputs.version }}
      image: ${{ steps.check.outputs.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: check
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
        run: |
          version=$(deploy/release/version ${TAG:+"$TAG" "$URL"})
          printf '%s\n' "version=$version" "image=$REGISTRY/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"
  ci:
    needs: version
    uses: ./.github/workflows/ci.yaml
  binaries:
    needs: version
    strategy:
      matrix:
        include:
          - {runner: ubuntu-24.04, target: x86_64-unknown-linux-musl}
          - {runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl}
          - {runner: macos-15-intel, target: x86_64-apple-darwin}
          - {runner: macos-15, target: aarch64-apple-darwin}
          - {runner: windows-2025, target: x86_64-pc-windows-msvc}
    uses: ./.github/workflows/binaries.yaml
    with:
      runner: ${{ matrix.runner }}
      target: ${{ matrix.target }}
      profile: dist
  assets:
    needs: [version, binaries]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    env:
      IMAGE: ${{ needs.version.outputs.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: binaries-*
          merge-multiple: true
          path: binaries
      - run: |
          mkdir release
          deploy/release/assemble binaries "$IMAGE" "$URL" release/assets
          deploy/release/notes "$URL" >release/notes.md
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release
  image-and-chart:
    needs: [version, ci, assets]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
      packages: write
    env:
      IMAGE: ${{ needs.version.outputs.image }}
      VERSION: ${{ needs.version.outputs.version }}
      PUSH: ${{ github.event_name == 'push' }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - if: env.PUSH == 'true'
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - run: |
          docker buildx create --use
          docker buildx build -f deploy/Dockerfile --platform linux/amd64,linux/arm64 \
            --label "org.opencontainers.image.source=$URL" \
            --label "org.opencontainers.image.version=$VERSION" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --tag "$IMAGE:$VERSION" --output "type=image,push=$PUSH" .
      - if: env.PUSH == 'true'
        run: helm push "release/assets/cronjob-controller-$VERSION.tgz" "oci://${IMAGE%/*}/charts"
  publish:
    if: github.event_name == 'push'
    needs: image-and-chart
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release create "$GITHUB_REF_NAME" assets/* --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "$GITHUB_REF_NAME" --notes-file notes.md --prerelease="$PRERELEASE"
