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
        release: ["12", "13"]
    runs-on: ubuntu-24.04
    container:
      image: debian:${{ matrix.release }}
      # Tests create namespaces, and run systemd in a container.
      options: --privileged
    timeout-minutes: 240
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # Ubuntu's AppArmor would deny user namespaces to the ordinary users that tests play.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: .ci/run all
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-debian-${{ matrix.release }}
          path: |
            build/ci/*.log
            build/ci/coverage/*.txt
