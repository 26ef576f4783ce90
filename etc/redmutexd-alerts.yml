# Example Prometheus alerts for a scrape job named redmutexd. Adjust the thresholds, add this file to
# rule_files in prometheus.yml, and check it with `promtool check rules`.
groups:
  - name: redmutexd
    rules:
      - alert: RedmutexdDown
        expr: up{job="redmutexd"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "redmutexd on {{ $labels.instance }} is down"
          description: "Its metrics cannot be scraped. Programs on this host may be unable to take locks."

      - alert: RedmutexdStoreDown
        expr: redmutexd_store_connections{store!="local:"} == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.store }}"
          description: "No locks are granted, and holders lose theirs when their leases end. `redmutex status` shows the error."

      - alert: RedmutexdStoreMemberDown
        expr: redmutexd_store_members_down > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} of the servers of {{ $labels.store }}"
          description: "A quorum needs a majority, and a cluster needs the master of each key. `redmutex status` names the servers."

      # The label of a quorum has several URLs. A quorum can spare a server, but a cluster needs each master.
      - alert: RedmutexdClusterMasterDown
        expr: redmutexd_store_members_down{store!~".*://.*,.*://.*"} > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot reach a master of {{ $labels.store }}"
          description: "No replica has taken over, so that master's locks are unavailable. `redmutex status` names it."

      - alert: RedmutexdStoreUnavailable
        expr: increase(redmutexd_refused_total{reason="unavailable"}[5m]) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Locks are being refused on {{ $labels.instance }} because a store is unavailable"
          description: "`redmutex status` shows the store and its error."

      # The daemon retries renewals and waiting requests instead of refusing them, so the rule above misses those.
      # With a long command_timeout_ms, retries are rare. So any failure counts while a request is kept waiting.
      - alert: RedmutexdStoreErrors
        expr: >-
          rate(redmutexd_store_errors_total[2m]) + rate(redmutexd_store_timeouts_total[2m]) > 0.1
          or
          rate(redmutexd_store_errors_total[2m]) + rate(redmutexd_store_timeouts_total[2m]) > 0
          and on (instance) redmutexd_longest_wait_seconds > 60
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Commands from {{ $labels.instance }} to {{ $labels.store }} keep failing"
          description: "The store may be full, or lack replicas or a majority. `redmutex status` shows the error."

      - alert: RedmutexdLocksLost
        expr: increase(redmutexd_lost_total{reason=~"replaced|unavailable"}[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "Locks were lost on {{ $labels.instance }} ({{ $labels.reason }})"
          description: "replaced: the key was deleted or overwritten. unavailable: the store was unreachable until the lease expired."

      - alert: RedmutexdLocksExpired
        expr: increase(redmutexd_lost_total{reason="expired"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Locks on {{ $labels.instance }} expired before they were released"
          description: "Raise expiration_in_seconds, or set renew = yes for these locks."

      - alert: RedmutexdStoreTimeouts
        expr: rate(redmutexd_store_timeouts_total[5m]) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Commands from {{ $labels.instance }} to {{ $labels.store }} are timing out"
          description: "{{ $value | humanize }} commands per second exceed command_timeout_ms."

      - alert: RedmutexdStoreReconnects
        expr: increase(redmutexd_store_disconnects_total[15m]) > 10
        labels:
          severity: warning
        annotations:
          summary: "Connections from {{ $labels.instance }} to {{ $labels.store }} keep dropping"
          description: "{{ $value | humanize }} disconnects in the last 15 minutes."

      - alert: RedmutexdStoreSlow
        expr: histogram_quantile(0.99, sum by (instance, store, le) (rate(redmutexd_store_latency_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.store }} is responding slowly to {{ $labels.instance }}"
          description: "The 99th percentile of its latency is {{ $value | humanizeDuration }}."

      - alert: RedmutexdLongQueue
        expr: redmutexd_longest_queue > 100
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} clients on {{ $labels.instance }} are waiting for one lock"
          description: "Run `redmutex top` to see the lock and its holder."

      # A drain lasts an hour by default, so this fires only for one that was prolonged.
      - alert: RedmutexdDrained
        expr: redmutexd_drain_remaining_seconds > 0
        for: 90m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is still drained, or being drained"
          description: "The drain lasts another {{ $value | humanizeDuration }}. Once it is done, the host takes no new locks in Redis. If the maintenance is over, run `redmutex drain --undo` there."

      - alert: RedmutexdLoopLag
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(redmutexd_loop_lag_seconds_bucket[5m]))) > 0.02
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "redmutexd on {{ $labels.instance }} is overloaded"
          description: "The 99th percentile of its event loop lag is {{ $value | humanizeDuration }}."

      - alert: RedmutexdClientsRefused
        expr: increase(redmutexd_clients_refused_total[10m]) + increase(redmutexd_clients_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "redmutexd on {{ $labels.instance }} is refusing or dropping clients"
          description: "A limit such as max_clients or max_output_bytes was reached. See the daemon's log for details."

  # Series of different hosts are about the same lock if they have the same labels mutex and scope.
  - name: redmutexd-jobs
    rules:
      # Hosts that share a job's record agree on the label record. The host that knows the most has the latest time.
      - alert: RedmutexdJobMissed
        expr: max by (mutex, record) (redmutexd_job_critical_timestamp_seconds) < time()
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The job {{ $labels.mutex }} has missed its period"
          description: >-
            `redmutex jobs` shows whether it hangs, and `redmutex log` on each host how it ended. If its schedule has
            become slower, run it once with the new schedule. If it was removed on purpose, run this on any one host:
            redmutex forget -- '{{ $labels.mutex | reReplaceAll "'" "'\\''" | reReplaceAll "," "\\," }}'

      - alert: RedmutexdJobFailed
        expr: >-
          max by (mutex, record) (redmutexd_job_warning_timestamp_seconds) < time()
          unless max by (mutex, record) (redmutexd_job_critical_timestamp_seconds) < time()
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.mutex }} is due, but has failed or was not started"
          description: >-
            `redmutex jobs` shows which, and `redmutex log` on each host shows the results. If a host starts the job
            later on purpose, add --late to its `redmutex run`.

      - alert: RedmutexdTooManyJobs
        expr: redmutexd_jobs_full == 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has too many jobs to follow them all"
          description: >-
            Some jobs may have lost their alerts. Give each job of --once-per a name that does not change, and use
            `redmutex forget` for those that were removed.

      - alert: RedmutexdNoLeader
        expr: max by (mutex, scope) (redmutexd_leader_steady) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No host has kept the leader's lock {{ $labels.mutex }} for a minute"
          description: >-
            Check whether the program is not started or keeps crashing, and whether `redmutex info` says that it has
            lost the lock.

      - record: redmutexd:job_running_seconds
        expr: >-
          time() - (redmutexd_job_running_since_timestamp_seconds > 0)
          and redmutexd_job_period_end_timestamp_seconds

      # The age of each scheduled job, and of each section's oldest lock. A pattern is left out if that lock is one of
      # the jobs.
      - record: redmutexd:held_seconds
        expr: >-
          (
          redmutexd:job_running_seconds
          or on (instance, mutex) redmutexd_longest_held_seconds
          )
          unless on (instance, mutex) redmutexd_leader
          unless redmutexd_longest_held_seconds{mutex=~".*[*].*"}
          < on (instance) group_left max by (instance) (redmutexd:job_running_seconds) + 120

      # The right threshold depends on your locks.
      - alert: RedmutexdHeldTooLong
        expr: redmutexd:held_seconds > 4 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.mutex }} has been held on {{ $labels.instance }} for {{ $value | humanizeDuration }}"
          description: "Run `redmutex list` there, and check whether the holder is stuck. For a leader, set leader = yes in its section."

      # A standby waits for as long as its leader lives.
      - alert: RedmutexdWaitsTooLong
        expr: >-
          redmutexd_longest_wait_seconds > 3600
          unless on (instance, mutex) redmutexd_leader
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A client on {{ $labels.instance }} has been waiting for {{ $labels.mutex }} for {{ $value | humanizeDuration }}"
          description: "Run `redmutex list '{{ $labels.mutex }}'` to see the holder and the number of waiters. For a standby, set leader = yes in its section."
