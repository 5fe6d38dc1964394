# Builds the release of a tag. An executable contains the Node.js that builds it, so each platform
# has a job of its own.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          - { platform: linux-x64, runner: ubuntu-24.04 }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
          - { platform: darwin-arm64, runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          check-latest: true
          package-manager-cache: false
      - name: Check that the tag is the package's version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - name: Build the executable
        run: npm run package
      - name: Build the container image
        if: runner.os == 'Linux'
        env:
          PLATFORM: ${{ matrix.platform }}
        # The package's code cache fits only the Node.js that has built it.
        run: |
          version=${GITHUB_REF_NAME#v}
          npm pack --pack-destination cluster/container
          docker build --tag "holdfast:$version" --build-arg "PACKAGE=holdfast-$version.tgz" \
            --build-arg "BASE=docker.io/library/node:$(node -p process.versions.node)-bookworm-slim" \
            cluster/container
          docker save "holdfast:$version" | gzip >"dist/release/holdfast-$version-image-$PLATFORM.tar.gz"
      - name: Add the npm package
        if: matrix.platform == 'linux-x64'
        run: cp cluster/container/holdfast-*.tgz dist/release
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.platform }}
          path: dist/release
          if-no-files-found: error

  # Only this job may write, and it runs no code of the repository or of its dependencies.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - run: sha256sum holdfast-* >SHA256SUMS
      - uses: actions/attest-build-provenance@v4
        with:
          subject-path: holdfast-*
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md." holdfast-* SHA256SUMS
