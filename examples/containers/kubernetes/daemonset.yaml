# SPDX-License-Identifier: MIT
# One daemon on each node, and two pods that take turns through it.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: redmutexd}
spec:
  selector: {matchLabels: {app: redmutexd}}
  template:
    metadata: {labels: {app: redmutexd}}
    spec:
      initContainers:
        - name: mkdir # a hostPath belongs to root
          image: busybox
          command: [install, -d, -o, "7007", -g, "7007", -m, "0755", /run/redmutexd]
          securityContext: {runAsUser: 0, runAsGroup: 0}
          volumeMounts:
            - {name: locks, mountPath: /run/redmutexd}
      containers:
        - name: redmutexd
          image: redmutexd
          imagePullPolicy: IfNotPresent
          env:
            - name: REDIS_URL
              valueFrom: {secretKeyRef: {name: redis, key: server}}
          securityContext: {runAsUser: 7007, runAsGroup: 7007, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: locks, mountPath: /run/redmutexd}
            - {name: config, mountPath: /etc/redmutexd.ini, subPath: redmutexd.ini}
          readinessProbe:
            exec: {command: [redmutex, ping]}
            periodSeconds: 2
      volumes:
        - {name: locks, hostPath: {path: /run/redmutexd, type: DirectoryOrCreate}}
        - {name: config, configMap: {name: redmutexd}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: report-with-daemonset}
spec:
  parallelism: 2
  completions: 2
  template:
    spec:
      restartPolicy: Never
      securityContext: {supplementalGroups: [7007]}
      initContainers:
        - name: wait-for-redmutexd # on a new node, this pod may start before the daemon
          image: worker
          imagePullPolicy: IfNotPresent
          command: [redmutex, ping, --wait, 5m]
          securityContext: {runAsUser: 1000, runAsGroup: 1000}
          volumeMounts:
            - {name: locks, mountPath: /run/redmutexd, readOnly: true}
      containers:
        - name: worker
          image: worker
          imagePullPolicy: IfNotPresent
          command: [redmutex, run, report, --, sh, -c, "echo start; sleep 2; echo end"]
          securityContext: {runAsUser: 1000, runAsGroup: 1000}
          volumeMounts:
            - {name: locks, mountPath: /run/redmutexd, readOnly: true}
      volumes:
        - {name: locks, hostPath: {path: /run/redmutexd, type: DirectoryOrCreate}}
