# SPDX-License-Identifier: MIT
"""monitoring.md: a copy of redmutexd-alerts.yml reports a failed job, a missed period and a missing leader."""

import json
import os
import subprocess
import sys
import time

import scrape

DAY_S = 86400
os.environ["TZ"] = "UTC"
offset_h = (time.gmtime().tm_hour + 12) % 24  # so the period began about 12 hours ago
start_s = (time.time() - offset_h * 3600) // DAY_S * DAY_S + offset_h * 3600

os.system("sh start-redis 6379")
for name, command in ("healthy", "true"), ("failing", "false"), ("removed", "false"):
    subprocess.call(["redmutex", "run", "--once-per", f"day+{offset_h}h", name, "--", command])
os.system("redmutex forget removed; machine upgrade")


def series(name, labels, value):
    """Nothing changes for three days. On promtool's clock, the period begins after a second."""
    if name.endswith("_timestamp_seconds") and value > 0:
        value -= start_s - 1
    pairs = ",".join(f'{key}="{text}"' for key, text in {**labels, "instance": "one", "job": "redmutexd"}.items())
    return {"series": f"{name}{{{pairs}}}", "values": f"{value:.0f}+0x1080"}


def firing(hours, *alerts):
    return {
        "expr": 'count by (alertname, mutex) (ALERTS{alertstate="firing"})',
        "eval_time": f"{hours}h",
        "exp_samples": [
            {"labels": f'{{alertname="Redmutexd{alert}",mutex="{name}"}}', "value": 1}
            for alert, name in (("NoLeader", "leader"), *alerts)
        ],
    }


test = {
    "interval": "4m",
    "input_series": [series(*sample) for sample in scrape.samples() if "mutex" in sample[1]],
    "promql_expr_test": [
        firing(14, ("JobFailed", "failing")),
        firing(26, ("JobMissed", "failing")),
        firing(50, ("JobMissed", "failing"), ("JobMissed", "healthy")),
    ],
}
with open("test.yml", "w", encoding="utf-8") as file:
    json.dump({"rule_files": ["redmutexd-alerts.yml"], "evaluation_interval": "20m", "tests": [test]}, file)
print("promtool:", subprocess.call(["promtool", "test", "rules", "test.yml"], stdout=sys.stderr))
