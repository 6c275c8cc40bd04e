# Everything that a change must pass. The checks need root and the packages of Debian 12, so they run
# in a privileged container.
name: CI
on: [push, pull_request]
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns host
      volumes: [/var/lib/docker]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
        with:
          cache: tests
      - run: .ci/run
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: test-results
          path: target/nextest/default
          if-no-files-found: ignore
          retention-days: 14
