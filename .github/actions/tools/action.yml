name: Tools
description: Installs the newest patch release of the Go in go.mod, Node.js and micromamba
runs:
  using: composite
  steps:
    # With go-version-file, setup-go would install exactly the oldest release that go.mod accepts.
    - id: go
      shell: bash
      run: |
        git config --global --add safe.directory '*'
        sed -nE 's/^go ([0-9]+\.[0-9]+).*/series=\1.x/p' go.mod >>"$GITHUB_OUTPUT"
    - uses: actions/setup-go@v6
      with:
        go-version: ${{ steps.go.outputs.series }}
        check-latest: true
        cache: false # CI has a cache for each job, and a release uses none
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
