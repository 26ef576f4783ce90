# SPDX-License-Identifier: MIT
"""Runs examples/shop on two hosts, with Redis, PostgreSQL and a mock of the carrier."""

from __future__ import annotations

import concurrent.futures
import http.client
import http.server
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import threading
import unittest
from pathlib import Path

import own_machine
import world
from postgres import POSTGRES, Database
from timeouts import default_timeouts, patient_url
from world import SRCDIR, WAIT_S

SHOP = Path(SRCDIR, "examples", "shop")
MODULES = ("flask", "gunicorn", "psycopg", "pytest")
ENVIRONMENT = {"PYTHONPATH": f"{SRCDIR}/client/python", "PYTHONDONTWRITEBYTECODE": "1"}


def manifest_of(name: str) -> str:
    [found] = [each for each in (SHOP / "kubernetes.yaml").read_text().split("---") if f"{{name: {name}}}\n" in each]
    return found


class Carrier(http.server.ThreadingHTTPServer):
    """Sells numbered labels. The first sale waits for `may_answer`."""

    class Handler(http.server.BaseHTTPRequestHandler):
        server: Carrier

        def do_POST(self) -> None:
            self.server.sales.append(self.rfile.read(int(self.headers["Content-Length"])))
            number = len(self.server.sales)
            if number == 1:
                self.server.may_answer.wait()
            self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\nlabel-{number}".encode())

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.sales: list[bytes] = []
        self.may_answer = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def end(self) -> None:
        self.may_answer.set()
        self.shutdown()
        self.server_close()


class Host:
    def __init__(self, python: str, **variables: str) -> None:
        self.environment = {**ENVIRONMENT, "PATH": f"{world.BUILD}/client:{os.path.dirname(python)}", **variables}
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.port = listener.getsockname()[1]
            argv = [python, "-m", "gunicorn", "--log-level=error", f"--bind=fd://{listener.fileno()}", "shop:app"]
            self.server = subprocess.Popen(
                argv, cwd=SHOP, env=self.environment, pass_fds=[listener.fileno()], start_new_session=True
            )

    def end(self) -> None:
        os.killpg(self.server.pid, signal.SIGKILL)
        self.server.wait()

    def post(self, path: str, form: str = "") -> tuple[int, object]:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_S)
        connection.request("POST", path, form, {"Content-Type": "application/x-www-form-urlencoded"})
        with connection.getresponse() as response:
            return response.status, None if response.status == 500 else json.load(response)

    def run(self, *argv: str) -> tuple[int, str]:
        done = subprocess.run(argv, cwd=SHOP, env=self.environment, stdout=subprocess.PIPE, text=True, timeout=WAIT_S)
        return done.returncode, done.stdout

    def run_container(self, name: str) -> tuple[int, str]:
        """Run the command that kubernetes.yaml gives all containers with this name. Only --quiet may differ."""
        lists = re.findall(rf"(?s)- name: {name}\n.*?command: \[(.*?)\]", (SHOP / "kubernetes.yaml").read_text())
        commands = [shlex.split(each.replace(",", "")) for each in lists]
        [words] = {tuple(word for word in command if word != "--quiet") for command in commands}
        return self.run(*words)


@unittest.skipUnless(POSTGRES, "PostgreSQL is not installed")
@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class Deployed(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.python = world.python_with(*MODULES)
        cls.database = Database()
        cls.addClassCleanup(cls.database.end)

    def setUp(self) -> None:
        self.database.query("DROP TABLE IF EXISTS orders")
        self.redis = world.Redis()
        self.addCleanup(self.redis.end)
        self.carrier = Carrier()
        self.addCleanup(self.carrier.end)
        self.addCleanup(own_machine.end_daemons)
        # Different URLs get different daemons.
        self.first = self.start_host(self.redis.url)
        self.second = self.start_host(f"{self.redis.url}?host_timeout_seconds=90")

    def start_host(self, url: str) -> Host:
        carrier_url = f"http://127.0.0.1:{self.carrier.server_port}"
        host = Host(self.python, REDMUTEX_URL=patient_url(url), DATABASE_URL=self.database.url, CARRIER_URL=carrier_url)
        self.addCleanup(host.end)
        return host

    def migrate(self) -> None:
        self.assertEqual(self.first.run_container("migrate"), (0, ""))

    def start_slow_purchase(self) -> concurrent.futures.Future[tuple[int, object]]:
        self.migrate()
        self.database.query("INSERT INTO orders (id) VALUES (7)")
        response = concurrent.futures.ThreadPoolExecutor().submit(self.first.post, "/orders/7/label")
        world.until("the call to the carrier", lambda: self.carrier.sales)
        return response

    def test_two_hosts_buy_one_label(self) -> None:
        slow = self.start_slow_purchase()
        self.assertEqual(self.second.post("/orders/7/label"), (503, {"error": "AlreadyLocked"}))
        self.carrier.may_answer.set()
        self.assertEqual(self.second.post("/orders/7/label"), (200, {"label": "label-1"}))
        self.assertEqual(slow.result(), (200, {"label": "label-1"}))
        self.assertEqual(self.second.post("/orders/8/label"), (404, {"error": "NotFound"}))
        self.assertEqual(self.carrier.sales, [b"order=7"])

    def test_the_database_rejects_a_stale_write(self) -> None:
        slow = self.start_slow_purchase()
        self.assertEqual(self.second.run("redmutex", "break", "order-7")[0], 0)
        self.assertEqual(self.second.post("/orders/7/label"), (200, {"label": "label-2"}))
        self.carrier.may_answer.set()
        self.assertEqual(slow.result(), (503, {"error": "StaleFence"}))
        self.assertEqual(self.database.query("SELECT label FROM orders"), "label-2\n")

    def test_a_claim_needs_a_higher_fence(self) -> None:
        self.migrate()
        self.database.query("INSERT INTO orders (id, fence) VALUES (7, 100)")
        for fence, status in (100, 3), (99, 3), (101, 0):
            script = f"import orders\ntry: orders.claim(7, {fence})\nexcept orders.StaleFence: exit(3)"
            self.assertEqual(self.first.run(self.python, "-c", script), (status, ""))
        self.assertEqual(self.database.query("SELECT fence FROM orders"), "101\n")

    def test_a_webhook_is_handled_until_it_has_succeeded(self) -> None:
        event = ("/webhooks/payment", "id=e1&order=7")
        self.assertEqual(self.first.post(*event), (500, None))  # the table is missing
        self.migrate()
        self.assertEqual(self.second.post(*event), (200, {"result": "recorded"}))
        self.assertEqual(self.first.post(*event), (200, {"result": "duplicate"}))
        self.assertEqual(self.database.query("SELECT id FROM orders"), "7\n")

    def test_shop_runs_locally_as_the_guide_says(self) -> None:
        page = Path(SRCDIR, "doc/application.md").read_text()
        [(setup, form, port, path)] = re.findall(r"(export .*\nflask .*)\ncurl -d '(.*?)' [\d.]+:(\d+)(\S+)", page)
        script = setup.replace("postgresql:///shop", f"'{self.database.url}'")
        server = subprocess.Popen(["sh", "-c", script], cwd=SHOP, env=self.first.environment, start_new_session=True)
        self.addCleanup(server.wait)
        self.addCleanup(os.killpg, server.pid, signal.SIGKILL)
        with socket.socket() as probe:
            world.until("Flask", lambda: probe.connect_ex(("127.0.0.1", int(port))) == 0)
        self.first.port = int(port)
        for result in ("recorded", "duplicate"):
            self.assertEqual(self.first.post(path, form), (200, {"result": result}))

    @default_timeouts
    def test_an_outage_asks_for_a_retry_in_old_and_new_processes(self) -> None:
        self.migrate()
        self.assertEqual(self.first.post("/orders/7/label")[0], 404)
        self.redis.kill()
        for host in self.first, self.second:
            self.assertEqual(host.post("/orders/7/label")[0], 503)

    def test_the_alert_lasts_until_the_report_has_succeeded(self) -> None:
        self.assertEqual(self.first.run_container("report"), (1, ""))  # the table is missing
        self.assertEqual(self.second.run_container("alert")[0], 2)
        self.migrate()
        self.assertEqual(self.second.run_container("report"), (0, "orders without a label: 0\n"))
        self.assertEqual(self.first.run_container("report"), (0, ""))
        world.until("the end of the alert", lambda: self.first.run_container("alert")[0] == 0)

    def test_the_first_deployment_needs_no_report_by_hand(self) -> None:
        containers = re.findall(r"- name: (\w+)", manifest_of("shop-report-first"))
        for report in ("orders without a label: 0\n", ""):
            self.assertEqual([self.first.run_container(name) for name in containers], [(0, ""), (0, report)])
        world.until("the end of the alert", lambda: self.second.run_container("alert")[0] == 0)


class Source(unittest.TestCase):
    def test_shops_own_tests_pass_without_servers(self) -> None:
        argv = [world.python_with(*MODULES), "-m", "pytest", "-p", "no:cacheprovider"]
        subprocess.run(argv, cwd=SHOP, env={**ENVIRONMENT, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}, check=True)

    def test_a_failed_alert_outlasts_the_next_check_but_not_two(self) -> None:
        job = manifest_of("shop-alert")
        self.assertRegex(job, r'schedule: "\d+ \* \* \* \*"')
        [ttl_s] = re.findall(r"ttlSecondsAfterFinished: (\d+)", job)
        self.assertIn(int(ttl_s), range(3601, 7200))

    def test_a_failed_report_expires_within_a_day(self) -> None:
        for name in ("shop-report", "shop-report-first"):
            [ttl_s] = re.findall(r"ttlSecondsAfterFinished: (\d+)", manifest_of(name))
            self.assertLessEqual(int(ttl_s), 86400)

    def test_guide_quotes_the_shop(self) -> None:
        page = Path(SRCDIR, "doc/application.md").read_text()
        excerpts = re.findall(r"(?s)```python\n# examples/shop/(\S+)\n(.*?)```", page)
        self.assertTrue(excerpts)
        for name, code in excerpts:
            self.assertIn(" ".join(code.split()), " ".join((SHOP / name).read_text().split()))
