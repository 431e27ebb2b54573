name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The drill boots machines with systemd-nspawn, which needs privileges.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory '*'
      - name: Check that the tag names the version of the package
        run: |
          version=$(node -p 'require("./package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but package.json has $version; tag the commit v$version" >&2
            exit 1
          fi
      - run: apt-get update && apt-get install -y --no-install-recommends binutils etcd-client etcd-server faketime gpgv iproute2 xz-utils
      # This downloads Node from its own site. Files from any other source would not be in dist/release.
      - run: npm run release
      - name: Test the files for amd64
        run: DOOZER_DRILL_RELEASE=$PWD/dist/release .ci/nightly artefacts
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist/release
          if-no-files-found: error

  # A maintainer reviews the draft and publishes it. This job runs no code of the repository.
  draft:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md.' ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
