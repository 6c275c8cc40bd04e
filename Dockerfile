# Tribunal with the Docker and Compose commands, for CI runners, macOS and Windows. It needs the
# engine's socket; see docs/guides/docker.md.
#
#   docker build -t tribunal-runner .
#   docker run --rm -v /var/run/docker.sock:/var/run/docker.sock -v "$PWD:/work" tribunal-runner run raft --on docker

ARG BUILDER=rust:1.100-bookworm
ARG RUNTIME=docker:cli

FROM $BUILDER AS build
WORKDIR /source
COPY . .
# The context has no .git: pass --build-arg TRIBUNAL_COMMIT="$(git rev-parse HEAD)".
ARG TRIBUNAL_COMMIT
RUN scripts/install-packages build && cargo install --locked --path harness --root /installed

FROM $RUNTIME
COPY --from=build /installed/bin/tribunal /usr/local/bin/tribunal
WORKDIR /work
ENTRYPOINT ["tribunal"]
