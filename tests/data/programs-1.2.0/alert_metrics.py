# SPDX-License-Identifier: MIT
"""monitoring.md: each metric that a copy of redmutexd-alerts.yml uses has its name, type and labels."""

import json
import os
import re

import scrape

os.system("sh start-redis 6379; redmutex run --once-per day nightly -- true; redmutex forget nightly; machine upgrade")
types = dict(re.findall(r"(?m)^# TYPE (\w+) (\w+)", scrape.page()))
labels = {}
for name, its_labels, _ in scrape.samples():
    labels.setdefault(name, {}).update(dict.fromkeys(its_labels, True))

with open("redmutexd-alerts.yml", encoding="utf-8") as rules:
    for name in sorted(set(re.findall(r"redmutexd_\w+", rules.read()))):
        kind = types.get(name.removesuffix("_bucket"))
        print(json.dumps({"name": name, "type": kind, "labels": labels.get(name)}, sort_keys=True))
