# SPDX-License-Identifier: MIT
# Each job runs one group of steps of .ci/run, which does the same on any Debian 12 or 13.
name: ci
on:
  push:
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "17 3 * * *"
permissions:
  contents: read
jobs:
  debian:
    name: ${{ matrix.group }} (Debian ${{ matrix.release }})
    strategy:
      fail-fast: false
      matrix:
        release: ["12", "13"]
        group: >-
          ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name)
          && '["lint", "tests", "sanitized"]' || '["lint", "tests", "sanitized", "heavy"]') }}
    runs-on: ubuntu-24.04
    container:
      image: debian:${{ matrix.release }}
      # Tests create namespaces, and run systemd in a container. Without this they are skipped.
      options: --privileged
    timeout-minutes: 90
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: bash .ci/run ${{ matrix.group }}
        env:
          CI: "true"
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-${{ matrix.group }}-debian-${{ matrix.release }}
          path: |
            build/ci/*.log
            build/ci/coverage/*.txt
  fedora:
    # Other releases of compiler, libc, hiredis and Redis than Debian's.
    runs-on: ubuntu-24.04
    container:
      image: fedora:latest
      options: --privileged
    timeout-minutes: 60
    steps:
      - run: >-
          dnf install -y git gcc gcc-c++ make autoconf automake libtool pkgconf-pkg-config libevent-devel
          hiredis-devel inih-devel uthash-devel systemd-devel openssl openssl-devel check-devel valkey-compat-redis
          mandoc python3 procps-ng util-linux binutils findutils diffutils
      - uses: actions/checkout@v4
      - run: scripts/test
        env:
          CONFIGURE_ARGS: --enable-werror
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-fedora
          path: build/tests/*.log
