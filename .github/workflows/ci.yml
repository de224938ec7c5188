name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  # The jobs come from .ci/run and .ci/long. The former fails if a step is in none of them.
  plan:
    runs-on: ubuntu-24.04
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/tools
      - id: list
        run: |
          jobs=$(.ci/run --jobs)
          if [ "$GITHUB_REF_TYPE" = tag ]; then parts=$(.ci/long --tag-parts); else parts=$(.ci/long --parts); fi
          printf 'jobs=%s\nparts=%s\n' "$jobs" "$parts" >>"$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.steps }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        steps: ${{ fromJSON(needs.plan.outputs.jobs) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: buildpack-deps:bookworm # .ci/run installs Debian 12's packages, as root
      options: --init --shm-size 1g --privileged --volume /dev:/dev # tests mount disks and make network namespaces
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests of upgrades build earlier releases
      - uses: ./.github/actions/tools
      - id: go
        run: echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      # Only what is compiled is cached. With the downloads, the jobs would evict each other's caches.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/walle-ci/ccache
            ~/.cache/walle-ci/walle-*
          key: job${{ strategy.job-index }}-${{ steps.go.outputs.version }}-${{ hashFiles('**/go.sum', '.ci/**', 'tools/env') }}
      - run: go clean -testcache # Go does not know all the programs that a test runs
      - run: xargs .ci/run install modules <<<"$STEPS"
        shell: bash
        env:
          STEPS: ${{ matrix.steps }}

  # The one result for a branch's protection to require. A skipped job would count as passed, so this one always runs.
  checks:
    needs: run
    if: always()
    runs-on: ubuntu-24.04
    steps:
      - run: test "$RESULT" = success
        env:
          RESULT: ${{ needs.run.result }}

  # Each weekly run draws new seeds, and its log names them. A seed may not fail again, so its story is kept.
  long:
    name: long-${{ matrix.part }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.plan.outputs.parts) }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: buildpack-deps:bookworm # .ci/run installs Debian 12's packages, as root
      options: --init --shm-size 1g --privileged --volume /dev:/dev # tests mount disks and make network namespaces
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests of upgrades build earlier releases
      - uses: ./.github/actions/tools
      - run: make "long-$PART"
        env:
          PART: ${{ matrix.part }}
      - if: failure() && matrix.part == 'seeds-nodes'
        run: cp "$(dirname "$(mktemp -u)")"/catalog-sim-*.txt .
      - if: failure() && matrix.part == 'seeds-nodes'
        uses: actions/upload-artifact@v7
        with:
          name: stories
          path: catalog-sim-*.txt

  vulnerabilities:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/tools
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 -tags pebblegozstd ./...
