# Copy to .github/workflows/tribunal.yml.
# REPLACE OWNER/tribunal@REVISION with the GitHub repository that holds Tribunal, and a tag or commit.
name: Tribunal
on: [push, pull_request]
permissions:
  contents: read

jobs:
  tribunal:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      # Build or install the system under test here.
      # For hunts with `corpus = "tribunal-corpus"`.
      - uses: actions/cache/restore@v5
        with:
          path: tribunal-corpus
          key: tribunal-corpus-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: tribunal-corpus-
      - uses: OWNER/tribunal@REVISION
        with:
          suite: suite.toml
      # A job that fails has findings, which the next one has to know.
      - uses: actions/cache/save@v5
        if: ${{ !cancelled() && hashFiles('tribunal-corpus/*') != '' }}
        with:
          path: tribunal-corpus
          key: tribunal-corpus-${{ github.run_id }}-${{ github.run_attempt }}
