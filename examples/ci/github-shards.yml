# A suite split over three runners. Copy to .github/workflows/tribunal.yml.
# REPLACE OWNER/tribunal@REVISION with the GitHub repository that holds Tribunal, and a tag or commit.
name: Tribunal
on: [push, pull_request]
permissions:
  contents: read

jobs:
  # Fills the cache, so that the shards do not each build Tribunal.
  install:
    runs-on: ubuntu-latest
    steps:
      - uses: OWNER/tribunal@REVISION
        with:
          suite: ""

  test:
    needs: install
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    steps:
      - uses: actions/checkout@v6
      # Build or install the system under test here.
      # For hunts with `corpus = "tribunal-corpus"`.
      - uses: actions/cache/restore@v5
        with:
          path: tribunal-corpus
          key: tribunal-corpus-${{ matrix.shard }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: tribunal-corpus-${{ matrix.shard }}-
      - uses: OWNER/tribunal@REVISION
        with:
          suite: suite.toml
          shard: ${{ matrix.shard }}/3
          artifact: part-${{ matrix.shard }}
      # A job that fails has findings, which the next one has to know.
      - uses: actions/cache/save@v5
        if: ${{ !cancelled() && hashFiles('tribunal-corpus/*') != '' }}
        with:
          path: tribunal-corpus
          key: tribunal-corpus-${{ matrix.shard }}-${{ github.run_id }}-${{ github.run_attempt }}

  report:
    needs: test
    if: ${{ !cancelled() && needs.test.result != 'skipped' }}
    runs-on: ubuntu-latest
    steps:
      - uses: OWNER/tribunal@REVISION
        with:
          suite: ""
      - uses: actions/download-artifact@v7
        with:
          pattern: part-*
      - run: tribunal merge --deny-warnings part-*
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: tribunal
          path: suite-results
