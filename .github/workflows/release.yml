name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  files:
    runs-on: ubuntu-24.04
    container: buildpack-deps:bookworm # so that the program runs with Debian 12's glibc
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # Go takes the program's version from the tag
      - run: packaging/notes "$GITHUB_REF_NAME"
      - uses: ./.github/actions/tools
      - run: apt-get update && apt-get install -y --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross python3-pip
      - run: make release
      - name: Build the site with the released program
        run: |
          name=walle-${GITHUB_REF_NAME#v}-linux-amd64
          tar -xf "dist/$name.tar.gz" -C "$RUNNER_TEMP"
          make site WALLE_PROGRAM="$RUNNER_TEMP/$name/walle"
        env:
          SITE_URL: https://${{ github.repository_owner }}.github.io/${{ github.event.repository.name }}/
          SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}
      - uses: actions/upload-pages-artifact@v4
        with:
          path: _site
      - uses: actions/upload-artifact@v7
        with:
          name: dist-files
          path: dist
          if-no-files-found: error

  image:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - shell: bash
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build --pull -f Containerfile -t "walle:$version" .
          test "$(docker run --rm "walle:$version" version)" = "walle v$version"
          mkdir dist
          docker save "walle:$version" | gzip -n >"dist/walle-$version-image-$ARCH.tar.gz"
        env:
          ARCH: ${{ matrix.arch }}
      - uses: actions/upload-artifact@v7
        with:
          name: dist-image-${{ matrix.arch }}
          path: dist
          if-no-files-found: error

  attach:
    needs: [ci, files, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          merge-multiple: true
          path: dist
      - run: sha256sum walle-*-image-* >>SHA256SUMS && sha256sum --check SHA256SUMS
        working-directory: dist
      - run: |
          packaging/notes "$GITHUB_REF_NAME" >notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md dist/*
        env:
          GH_TOKEN: ${{ github.token }}

  site:
    needs: attach
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5
