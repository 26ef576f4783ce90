# SPDX-License-Identifier: MIT
# Two pods take turns, with nothing but a Redis URL.
apiVersion: batch/v1
kind: Job
metadata: {name: report}
spec:
  parallelism: 2
  completions: 2
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: worker
          image: worker
          imagePullPolicy: IfNotPresent
          command: [redmutex, run, report, --, sh, -c, "echo start; sleep 2; echo end"]
          env:
            - name: REDMUTEX_URL
              valueFrom: {secretKeyRef: {name: redis, key: url}}
          securityContext: {runAsUser: 1000, runAsGroup: 1000, readOnlyRootFilesystem: true}
