# SPDX-License-Identifier: MIT
# Runs all checks, including the slow ones, every night and for each release.
name: all
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  debian:
    name: Debian ${{ matrix.release }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - {release: "13", image: "gcc:16-trixie", steps: all}
          # Debian 12 has no GCC 16. These steps don't need it, and only this release's linters count.
          - {release: "12", image: "debian:12", steps: lint cppcheck debs}
    runs-on: ubuntu-24.04
    container:
      image: ${{ matrix.image }}
      # Tests create namespaces, and run systemd in a container.
      options: --privileged
    timeout-minutes: 240
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates libatomic1
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # Ubuntu's AppArmor would deny user namespaces to the ordinary users that tests play.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: .ci/run ${{ matrix.steps }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs-debian-${{ matrix.release }}
          path: |
            build/ci/*.log
            build/ci/coverage/*.txt
