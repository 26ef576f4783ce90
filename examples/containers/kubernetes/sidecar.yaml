# SPDX-License-Identifier: MIT
# Two pods take turns, each through a daemon of its own. Needs Kubernetes 1.29 or later.
apiVersion: batch/v1
kind: Job
metadata: {name: report-with-sidecar}
spec:
  parallelism: 2
  completions: 2
  template:
    spec:
      restartPolicy: Never
      securityContext: {fsGroup: 7007}
      initContainers:
        - name: redmutexd
          restartPolicy: Always # a sidecar: it starts first, and stops last
          image: redmutexd
          imagePullPolicy: IfNotPresent
          env:
            - name: REDIS_URL
              valueFrom: {secretKeyRef: {name: redis, key: url}}
          securityContext: {runAsUser: 7007, runAsGroup: 7007, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: locks, mountPath: /run/redmutexd}
            - {name: config, mountPath: /etc/redmutexd.ini, subPath: redmutexd.ini}
          startupProbe: # the worker starts once this succeeds
            exec: {command: [redmutex, ping]}
            periodSeconds: 1
            failureThreshold: 60
      containers:
        - name: worker
          image: worker
          imagePullPolicy: IfNotPresent
          command: [redmutex, run, report, --, sh, -c, "echo start; sleep 2; echo end"]
          securityContext: {runAsUser: 1000, runAsGroup: 1000}
          volumeMounts:
            - {name: locks, mountPath: /run/redmutexd, readOnly: true}
      volumes:
        - {name: locks, emptyDir: {medium: Memory}}
        - {name: config, configMap: {name: redmutexd}}
