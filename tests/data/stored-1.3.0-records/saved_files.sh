#!/bin/bash
# SPDX-License-Identifier: MIT
# The records of jobs that this release has written in 2024, in Redis and in a history.

show()
{
	python3 -S -c 'import re, socket
def ask(path, request):
    with socket.socket(socket.AF_UNIX) as peer:
        peer.connect(path)
        peer.sendall(request)
        return peer.makefile(encoding="utf-8").read()
for line in sorted(re.findall(r"(?m)^ITEM (.*)", ask("service.sock", b"JOBS\nQUIT\n"))):
    print(line.split()[0], *re.findall(r"\b(?:result|due|deadline)=\S+|succeeded", line))
page = ask("metrics", b"GET /metrics HTTP/1.0\r\n\r\n")
for metric, labels, value in sorted(re.findall(r"(?m)^(redmutexd_job_\w+){(.*)} (\S+)$", page)):
    print(metric, *re.findall(r"\b(?:mutex|record)=\"(.*?)\"", labels), int(float(value)))'
}

key=$'{red_mutex_lock:\x1f}:records'
machine stop
sh start-redis 6379

echo "from Redis"
while read -r line; do redis-cli zadd "$key" 1 "$line" >/dev/null; done <saved.records
machine start
show

echo "from the history"
machine stop
redis-cli del "$key" >/dev/null
install -m 600 saved.history service.state.history
machine start
show
