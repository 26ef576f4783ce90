# SPDX-License-Identifier: MIT
"""monitoring.md and redmutex(1): the metrics of jobs, and forget."""

import os
import subprocess
import time

import scrape

DAY_S = 86400
METRICS = ("last_success", "last_failure", "running_since", "period_end", "deadline")
os.environ["TZ"] = "UTC"
begun_s = int(time.time())
offset_h = (time.gmtime().tm_hour + 12) % 24
end_s = (begun_s - offset_h * 3600) // DAY_S * DAY_S + offset_h * 3600 + DAY_S
DAILY = ["redmutex", "run", "--once-per", f"day+{offset_h}h"]


def word_for(value):
    if value is not None and begun_s <= value <= time.time() + 1:
        return "recent"
    return {None: "none", 0: "0", end_s: "end", end_s + DAY_S: "next-end"}.get(value, value)


def show(label, job):
    values = {name: value for name, labels, value in scrape.samples() if labels.get("mutex") == job}
    print(f"{label}:", *(word_for(values.get(f"redmutexd_job_{name}_timestamp_seconds")) for name in METRICS))


os.system("sh start-redis 6379")
subprocess.call([*DAILY, "nightly", "--", "false"])
show("failed", "nightly")
with subprocess.Popen([*DAILY, "nightly", "-c", "echo; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as job:
    job.stdout.readline()
    os.system("machine upgrade")
    show("running", "nightly")
show("done", "nightly")
os.system("machine stop; machine start; redmutex ping >/dev/null")
show("after a restart", "nightly")

os.system("redmutex run deploy -- true; redmutex run build -- true")
show("a section of its own", "deploy")
show("a pattern", "build")
print("a restricted name:", subprocess.call([*DAILY, "secret-1", "--", "true"]), "secret-1" in scrape.page())

print("forget:", subprocess.call(["redmutex", "forget", "nightly"]))
print("the history is kept:", subprocess.getoutput("redmutex log --json nightly").count('"result"'))
