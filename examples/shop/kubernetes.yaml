# SPDX-License-Identifier: MIT
# The pods meet the Pod Security Standard "restricted". Create their secret first, from a file that sets
# REDMUTEX_URL, DATABASE_URL and CARRIER_URL:
#
#	kubectl create secret generic shop --from-env-file=shop.env
#	kubectl apply -f kubernetes.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: tmp, emptyDir: {}}]
      initContainers:
        - name: migrate
          image: shop
          imagePullPolicy: IfNotPresent
          command: [python3, -m, flask, --app, shop, migrate]
          envFrom: [{secretRef: {name: shop}}]
          volumeMounts: [{name: tmp, mountPath: /tmp}]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
      containers:
        - name: web
          image: shop
          imagePullPolicy: IfNotPresent
          ports: [{containerPort: 8000}]
          envFrom: [{secretRef: {name: shop}}]
          volumeMounts: [{name: tmp, mountPath: /tmp}]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 80, targetPort: 8000}]
---
# A second pod, from this cluster or another one, runs the report only if the first has failed.
apiVersion: batch/v1
kind: CronJob
metadata: {name: shop-report}
spec:
  schedule: "0 3 * * *"
  timeZone: Etc/UTC
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 14400  # a report that hangs must not block the next night
      ttlSecondsAfterFinished: 86400  # otherwise a failed Job, and any alert on it, would stay for ever
      template:
        spec:
          restartPolicy: Never
          securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
          volumes: [{name: tmp, emptyDir: {}}]
          containers:
            - name: report
              image: shop
              imagePullPolicy: IfNotPresent
              # Repeat schedule and timeZone here. For a zone other than UTC, the image needs tzdata.
              command: [redmutex, run, --once-per, "0 3 * * * Etc/UTC", --note, report, nightly, --,
                        python3, -m, flask, --app, shop, report]
              envFrom: [{secretRef: {name: shop}}]
              volumeMounts: [{name: tmp, mountPath: /tmp}]
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
                readOnlyRootFilesystem: true
---
# Without this Job, the alert would fire from the first deployment until the next night. At later deployments, it skips
# the report if that has succeeded since 03:00.
apiVersion: batch/v1
kind: Job
metadata: {name: shop-report-first}
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 14400
  ttlSecondsAfterFinished: 60  # `kubectl apply` cannot change the image of a Job that still exists
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: tmp, emptyDir: {}}]
      initContainers:
        - name: migrate
          image: shop
          imagePullPolicy: IfNotPresent
          command: [python3, -m, flask, --app, shop, migrate]
          envFrom: [{secretRef: {name: shop}}]
          volumeMounts: [{name: tmp, mountPath: /tmp}]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
      containers:
        - name: report
          image: shop
          imagePullPolicy: IfNotPresent
          # The schedule of shop-report. This Job starts off its tick on purpose, so --quiet hides the warning.
          command: [redmutex, run, --quiet, --once-per, "0 3 * * * Etc/UTC", --note, report, nightly, --,
                    python3, -m, flask, --app, shop, report]
          envFrom: [{secretRef: {name: shop}}]
          volumeMounts: [{name: tmp, mountPath: /tmp}]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
---
# This job fails unless the report has succeeded in the last 26 hours. Alert on that, as with kube_job_failed.
apiVersion: batch/v1
kind: CronJob
metadata: {name: shop-alert}
spec:
  schedule: "30 * * * *"
  jobTemplate:
    spec:
      backoffLimit: 0
      # Kubernetes would keep the last failed Job, and the alert would never clear. This lasts until the next check.
      ttlSecondsAfterFinished: 3900
      template:
        spec:
          restartPolicy: Never
          securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
          volumes: [{name: tmp, emptyDir: {}}]
          containers:
            - name: alert
              image: shop
              imagePullPolicy: IfNotPresent
              command: [redmutex, check, --max-age, 26h, nightly]
              envFrom: [{secretRef: {name: shop}}]
              volumeMounts: [{name: tmp, mountPath: /tmp}]
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
                readOnlyRootFilesystem: true
