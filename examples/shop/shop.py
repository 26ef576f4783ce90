# SPDX-License-Identifier: MIT
"""A small shop that runs on any number of hosts. doc/application.md explains it."""

import os
import urllib.request

import flask
import redmutex
from flask.typing import ResponseReturnValue

import orders

DAY_S = 24 * 3600

app = flask.Flask(__name__)


def buy_label(order: int) -> str:
    """Buy a shipping label. This is too slow for a transaction, and each call costs money."""
    with urllib.request.urlopen(os.environ["CARRIER_URL"], f"order={order}".encode(), timeout=20) as response:
        return str(response.read(), "utf-8")


@app.post("/orders/<int:order>/label")
def label_order(order: int) -> ResponseReturnValue:
    # Each call of `orders` commits inside the lock, so the next holder sees what this one wrote.
    with redmutex.lock(f"order-{order}", wait=5) as lock:
        label = orders.claim(order, lock.fence)
        if label is None:
            lock.check()
            label = buy_label(order)
            orders.save_label(order, label, lock.fence)
    return {"label": label}


@app.post("/webhooks/payment")
def receive_payment() -> ResponseReturnValue:
    """The sender repeats an event until it gets status 200. A real handler checks its signature first."""
    event = flask.request.form
    try:
        with redmutex.lock(f"event-{event['id']}", once=DAY_S, wait=5):
            orders.add_paid(int(event["order"]))
    except redmutex.AlreadyDone:
        return {"result": "duplicate"}
    return {"result": "recorded"}


@app.errorhandler(redmutex.AlreadyLocked)
@app.errorhandler(redmutex.Limit)  # also if this host is drained
@app.errorhandler(redmutex.LockLost)
@app.errorhandler(redmutex.Unavailable)
@app.errorhandler(orders.StaleFence)
def ask_for_retry(error: Exception) -> ResponseReturnValue:
    app.logger.warning("%s", error)
    return {"error": type(error).__name__}, 503, {"Retry-After": "5"}


@app.errorhandler(orders.NotFound)
def report_unknown_order(error: Exception) -> ResponseReturnValue:
    return {"error": "NotFound"}, 404


@app.cli.command()
def migrate() -> None:
    """Create the tables. This is safe to repeat, so a plain lock is enough."""
    with redmutex.lock("migrate"):
        orders.create_table()


@app.cli.command()
def report() -> None:
    """Print the nightly report. kubernetes.yaml runs it under `redmutex run --once-per`."""
    print("orders without a label:", orders.count_unlabelled())
