# Builds the archive, the wheel and the Debian package as artifacts. It publishes nothing.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - run: rustup default 1.100.1
      - run: scripts/release "$RUNNER_TEMP/packages"
      - run: scripts/check-packages "$RUNNER_TEMP/packages"
      - uses: actions/upload-artifact@v6
        with:
          name: tribunal-${{ matrix.runner }}
          path: ${{ runner.temp }}/packages
          if-no-files-found: error
