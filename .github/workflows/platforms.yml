name: Platforms

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  source:
    name: ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - runner: macos-15
            psql: brew install libpq && brew link --force libpq
          - runner: ubuntu-24.04-arm
            psql: sudo apt-get update && sudo apt-get install -y postgresql-client
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/tools
      - run: ${{ matrix.psql }}
      - run: make install
      - run: |
          walle start --data "$RUNNER_TEMP/data" &
          packaging/smoke

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - run: docker build --pull -f Containerfile -t walle .
      - run: docker run --detach -p 127.0.0.1:7432:7432 -e WALLE_INSECURE=true walle
      - run: packaging/smoke
