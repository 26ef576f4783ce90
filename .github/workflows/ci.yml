# SPDX-License-Identifier: MIT
# The checks for each change. Each Debian job runs one group of steps of .ci/run; all.yml adds the slow steps.
name: ci
on:
  push:
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  debian:
    name: ${{ matrix.group }} (Debian ${{ matrix.release }})
    strategy:
      fail-fast: false
      matrix:
        release: ["12", "13"]
        group: [lint, tests, sanitized, random]
    runs-on: ubuntu-24.04
    container:
      image: debian:${{ matrix.release }}
      # Tests create namespaces.
      options: --privileged
    timeout-minutes: 60
    env:
      REDMUTEX_CACHE: /var/cache/redmutexd
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/cache@v4
        with:
          path: ${{ env.REDMUTEX_CACHE }}
          key: ${{ matrix.group }}-${{ matrix.release }}-${{ github.sha }}
          restore-keys: ${{ matrix.group }}-${{ matrix.release }}-
      # Ubuntu's AppArmor would deny user namespaces to the ordinary users that tests play.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: .ci/run ${{ matrix.group }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-${{ matrix.group }}-debian-${{ matrix.release }}
          path: build/ci/*.log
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
          go-md2man mandoc python3 nodejs npm iproute procps-ng util-linux binutils findutils diffutils gawk
      - uses: actions/checkout@v4
      # Ubuntu's AppArmor would deny user namespaces to the ordinary users that tests play.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: scripts/test --all
        env:
          CONFIGURE_ARGS: --enable-werror
      - uses: actions/upload-artifact@v4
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
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-python@v5
        with:
          python-version: "3.x"
      - uses: actions/setup-node@v4
        with:
          node-version: lts/*
      - run: python tests/packages/check_other_system.py
