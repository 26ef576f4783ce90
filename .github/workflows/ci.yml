# SPDX-License-Identifier: MIT
# The checks for each change. Each job of `steps` runs one group of .ci/run; all.yml adds the slow steps.
name: ci
on:
  push:
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  steps:
    name: ${{ matrix.group }}
    strategy:
      fail-fast: false
      matrix:
        include:
          # Only the linters of Debian 12 count. They need no GCC 16.
          - {group: lint, image: "debian:12"}
          - {group: tests, image: "gcc:16-trixie"}
          - {group: sanitized, image: "gcc:16-trixie"}
          - {group: random, image: "gcc:16-trixie"}
    runs-on: ubuntu-24.04
    container:
      image: ${{ matrix.image }}
      # Tests create namespaces.
      options: --privileged
    timeout-minutes: 60
    env:
      REDMUTEX_CACHE: /var/cache/redmutexd
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates libatomic1
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - uses: actions/cache@v6
        with:
          path: ${{ env.REDMUTEX_CACHE }}
          key: ${{ matrix.group }}-${{ github.sha }}
          restore-keys: ${{ matrix.group }}-
      # Ubuntu's AppArmor would deny user namespaces to the ordinary users that tests play.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: .ci/run ${{ matrix.group }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs-${{ matrix.group }}
          path: build/ci/*.log
  bare:
    # The commands of README install clang-22 here, and skip the tests of Node.js.
    name: README on Debian ${{ matrix.release }}
    strategy:
      fail-fast: false
      matrix:
        release: ["12", "13"]
    runs-on: ubuntu-24.04
    container: debian:${{ matrix.release }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: scripts/quickstart
      - run: scripts/test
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
          go-md2man mandoc python3 libatomic iproute procps-ng util-linux binutils findutils diffutils gawk
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      # Ubuntu's AppArmor would deny user namespaces to the ordinary users that tests play.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: scripts/test --all
        env:
          CONFIGURE_ARGS: --enable-werror
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-fedora
          path: build/tests/*.log
  other-systems:
    name: libraries on ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-python@v7
        with:
          python-version: "3.x"
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - run: python tests/packages/check_other_system.py
