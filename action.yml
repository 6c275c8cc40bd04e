name: Tribunal
description: Build Tribunal, run a fault-injection suite, and upload its reports. Linux runners only.

inputs:
  suite:
    description: The suite file. If empty, the action only puts `tribunal` on the PATH.
    default: suite.toml
  working-directory:
    description: The directory in which the suite runs.
    default: .
  profile:
    description: The profile of the suite file to apply.
    default: ""
  filter:
    description: Run only the tests that match this expression.
    default: ""
  shard:
    description: Run only this shard of the tests, such as 2/3.
    default: ""
  retries:
    description: How often to retry a run after an error or an unknown verdict.
    default: "0"
  deny-warnings:
    description: Fail tests that have warnings, such as a fault that the runner does not support.
    default: "true"
  grant-permissions:
    description: Use sudo to allow unprivileged user namespaces and access to /dev/fuse, if they are denied.
    default: "true"
  out:
    description: The directory for the results, relative to working-directory.
    default: suite-results
  artifact:
    description: The name of the uploaded artifact, unique within the workflow run. If empty, and on GitHub Enterprise Server, nothing is uploaded.
    default: tribunal

outputs:
  results:
    description: The absolute path of the directory with index.html and junit.xml.
    value: ${{ steps.suite.outputs.results }}

runs:
  using: composite
  steps:
    - name: Compute the cache key
      id: locate
      shell: bash
      run: '"$GITHUB_ACTION_PATH/scripts/github-action" locate'

    - name: Restore Tribunal
      id: cache
      uses: actions/cache/restore@v5
      with:
        key: ${{ steps.locate.outputs.key }}
        path: ${{ steps.locate.outputs.bin }}

    - name: Build Tribunal
      if: steps.cache.outputs.cache-hit != 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/scripts/github-action" build'

    # A step of its own, because actions/cache saves nothing when the suite fails.
    - name: Cache Tribunal
      if: steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v5
      with:
        key: ${{ steps.locate.outputs.key }}
        path: ${{ steps.locate.outputs.bin }}

    - name: Allow network and disk faults
      if: inputs.grant-permissions == 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/scripts/github-action" grant'

    - name: Run the suite
      id: suite
      if: inputs.suite != ''
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        INPUT_SUITE: ${{ inputs.suite }}
        INPUT_PROFILE: ${{ inputs.profile }}
        INPUT_FILTER: ${{ inputs.filter }}
        INPUT_SHARD: ${{ inputs.shard }}
        INPUT_RETRIES: ${{ inputs.retries }}
        INPUT_DENY_WARNINGS: ${{ inputs.deny-warnings }}
        INPUT_OUT: ${{ inputs.out }}
      run: '"$GITHUB_ACTION_PATH/scripts/github-action" suite'

    # This version of upload-artifact fails on GitHub Enterprise Server.
    - name: Upload the results
      if: >-
        always() && inputs.artifact != '' && steps.suite.outputs.results != ''
        && (github.server_url == 'https://github.com' || endsWith(github.server_url, '.ghe.com'))
      uses: actions/upload-artifact@v6
      with:
        name: ${{ inputs.artifact }}
        # `latest` is a symbolic link, which would be uploaded as a second copy of the run.
        path: |
          ${{ steps.suite.outputs.results }}
          !${{ steps.suite.outputs.results }}/runs/**/latest/**
