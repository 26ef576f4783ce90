# SPDX-License-Identifier: MIT
# Apply this file first, with your own URL.
apiVersion: v1
kind: Secret
metadata: {name: redis}
stringData:
  # For REDMUTEX_URL. It may have parameters such as ?key=.
  url: rediss://:SECRET@cache.example.org:6380
  # For the DaemonSet, which takes those settings from the ConfigMap instead.
  server: rediss://:SECRET@cache.example.org:6380
---
apiVersion: v1
kind: ConfigMap
metadata: {name: redmutexd}
data:
  redmutexd.ini: |
    [defaults]
    url = ${REDIS_URL}
    key = red_mutex_lock:{name}
    host_timeout_seconds = 60
    announce = yes
    shared_history = yes

    [mutex *]
