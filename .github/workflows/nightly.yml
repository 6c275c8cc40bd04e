# The slow checks, one job for each part, and the field suite. The container is that of ci.yml.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: nightly

jobs:
  slow-checks:
    strategy:
      fail-fast: false
      matrix:
        part: [no-default-features, arm64-build, archive, gitlab, kubernetes, fuzz, properties,
               laws, mutants, determinism, ext4, engines, go, vms, arm64, suites, matrix, tests]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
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
          cache: ${{ contains(fromJSON('["properties", "laws", "tests"]'), matrix.part) && 'tests' || 'release' }}
      - run: scripts/slow-checks ${{ matrix.part }}
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: slow-checks-${{ matrix.part }}
          path: |
            target/nextest/default
            /tmp/tribunal-slow-checks.*/suite-*
            !/tmp/tribunal-slow-checks.*/suite-*/runs/**/latest/**
          if-no-files-found: ignore
          retention-days: 14

  field:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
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
          cache: release
      - run: scripts/field --jobs 3 --write
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() }}
        with:
          name: field-table
          path: docs/evidence/field.md
          retention-days: 14
