# SPDX-License-Identifier: MIT
# Apply this file first, with your own URL. The sidecar and the DaemonSet also need the ConfigMap.
apiVersion: v1
kind: Secret
metadata: {name: redis}
stringData:
  url: rediss://:SECRET@cache.example.org:6380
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
