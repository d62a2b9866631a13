# syntax=docker/dockerfile:1
# The controllers as a static binary with its licences: no shell, no libraries, no time zone files. From the repository's root:
#   docker build -f deploy/Dockerfile --platform linux/amd64 -t cronjob-controller:0.12.0 .
#   docker buildx build -f deploy/Dockerfile --platform linux/amd64,linux/arm64 -t REGISTRY/cronjob-controller:0.12.0 --push .
# The other architecture is cross-compiled, not emulated.
FROM --platform=$BUILDPLATFORM rust:1.100-bookworm AS build
ARG BUILDARCH
ARG TARGETARCH
WORKDIR /src
RUN if [ "$BUILDARCH" != "$TARGETARCH" ]; then \
      case "$TARGETARCH" in \
        arm64) rustup target add aarch64-unknown-linux-gnu && packages="gcc-aarch64-linux-gnu libc6-dev-arm64-cross" ;; \
        amd64) rustup target add x86_64-unknown-linux-gnu && packages="gcc-x86-64-linux-gnu libc6-dev-amd64-cross" ;; \
        *) echo "no build for $TARGETARCH" >&2; exit 1 ;; \
      esac \
      && apt-get update && apt-get install -y --no-install-recommends $packages && rm -rf /var/lib/apt/lists/*; \
    fi
COPY *.toml Cargo.lock build.rs ./
COPY .cargo .cargo
COPY src src
COPY benches benches
COPY tests tests
COPY deploy/static-build deploy/static-build
COPY deploy/release/licenses deploy/release/licenses
COPY LICENSE /licenses/
# Cargo tells by the times of files what is fresh, COPY keeps them, and the cache may hold a newer build of another commit.
# The architectures build at the same time, and cargo's own lock is outside the registry, so each has its own caches.
# Only this step may mount them: Buildah 1.28 keeps the first of its two locks, and a later step would wait for ever.
# The binary links glibc statically, so that licence is included.
RUN --mount=type=cache,target=/usr/local/cargo/registry,id=registry-$TARGETARCH,sharing=locked \
    --mount=type=cache,target=/src/target,id=target-$TARGETARCH,sharing=locked \
    find ./*.toml build.rs src -type f -exec touch {} + && cp "$(deploy/static-build "$TARGETARCH")" /cronjob-controller \
    && cpu=$([ "$TARGETARCH" = arm64 ] && echo aarch64 || echo x86_64) \
    && deploy/release/licenses "$cpu-unknown-linux-gnu" --no-default-features >/licenses/THIRD-PARTY-LICENSES \
    && cat /usr/share/doc/libc6/copyright /usr/share/common-licenses/LGPL-2.1 >/licenses/GLIBC

# Without a passwd file: the user is a number.
FROM scratch
COPY --from=build /cronjob-controller /cronjob-controller
COPY --from=build /licenses /licenses
USER 65532:65532
EXPOSE 8443 8081
ENTRYPOINT ["/cronjob-controller"]
CMD ["run"]
