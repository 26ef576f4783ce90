# SPDX-License-Identifier: MIT
# Builds the files of a tagged release, and attaches them to it with their checksums.
# If the repository variable PUBLISH is "true", it also publishes to PyPI and npm. CONTRIBUTING.md has the setup.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  checks:
    uses: ./.github/workflows/all.yml
  portable:
    name: tarball, static files, Python and npm packages
    runs-on: ubuntu-24.04
    container:
      image: gcc:16-trixie
      # The test of the packages creates namespaces.
      options: --privileged
    timeout-minutes: 45
    steps:
      - run: >-
          apt-get update && apt-get install -y --no-install-recommends
          git ca-certificates xz-utils python3-venv qemu-user redis-server iproute2
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - name: Check that the tag matches the version
        run: grep -Fx "__version__ = \"${GITHUB_REF_NAME#v}\"" client/python/redmutex/_version.py
      - name: Build the tarball
        run: |
          scripts/deps build
          autoreconf -fi
          mkdir -p build && cd build
          ../configure
          make dist
      - name: Build the static files and the packages
        run: |
          git config --global safe.directory "$PWD"
          scripts/package sdist
          scripts/package wheel
          # npm accepts a trusted publisher only if the package names its repository.
          npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          scripts/package npm
      - name: Install and test the packages
        run: tests/run tests/packages/check_packages.py
      - name: Collect the files
        run: |
          mkdir dist
          cp build/redmutexd-*.tar.xz build/static/redmutex-* build/package/{sdist,wheel,npm}/* dist
      - uses: actions/upload-artifact@v7
        with:
          name: files-portable
          path: dist/
          if-no-files-found: error
  debian:
    name: packages for Debian ${{ matrix.release }}
    strategy:
      matrix:
        include:
          - {release: "12", codename: bookworm}
          - {release: "13", codename: trixie}
    runs-on: ubuntu-24.04
    container:
      image: debian:${{ matrix.release }}
      # The build runs in a root of its own.
      options: --privileged
    timeout-minutes: 90
    steps:
      - run: >-
          apt-get update && apt-get install -y --no-install-recommends
          git ca-certificates mmdebstrap iproute2 procps systemd-container
      - uses: actions/checkout@v7
      - run: scripts/package ${{ matrix.codename }}
      - name: Collect the files
        # Both Debian releases produce the same file names.
        run: |
          mkdir dist
          for file in build/package/${{ matrix.codename }}/*.deb; do
            cp "$file" "dist/$(basename "$file" .deb).debian${{ matrix.release }}.deb"
          done
      - uses: actions/upload-artifact@v7
        with:
          name: files-debian-${{ matrix.release }}
          path: dist/
          if-no-files-found: error
  attach:
    name: attach the files to the release
    needs: [checks, portable, debian]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          pattern: files-*
          path: dist
          merge-multiple: true
      - name: Compute the checksums
        working-directory: dist
        run: sha256sum -- * >../SHA256SUMS
      # A published release may be immutable, so it stays a draft until it has all its files.
      - name: Create the release, with its section of NEWS.md
        run: |
          awk '/^## / { sections++; next } sections == 1' NEWS.md >notes.md
          gh release view "$GITHUB_REF_NAME" >/dev/null ||
            gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "redmutexd ${GITHUB_REF_NAME#v}" \
              --notes-file notes.md
          gh release upload --clobber "$GITHUB_REF_NAME" dist/* SHA256SUMS
          gh release edit "$GITHUB_REF_NAME" --draft=false
  pypi:
    name: publish to PyPI
    if: vars.PUBLISH == 'true'
    needs: attach
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: publish
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: files-portable
      - run: mkdir dist && mv redmutex-*.whl redmutex-*.tar.gz dist
      - uses: pypa/gh-action-pypi-publish@release/v1
  npm:
    name: publish to npm
    if: vars.PUBLISH == 'true'
    needs: attach
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: publish
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: files-portable
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - run: npm publish ./redmutex-*.tgz
