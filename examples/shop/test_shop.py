# SPDX-License-Identifier: MIT
"""Run `pytest` in this directory. These tests need neither Redis nor PostgreSQL."""

from collections.abc import Iterator
from unittest import mock

import pytest
import redmutex.testing
from redmutex.testing import Broker

import shop

EVENT = {"id": "e1", "order": "7"}
client = shop.app.test_client()


@pytest.fixture(autouse=True)
def locks() -> Iterator[Broker]:
    with redmutex.testing.broker() as broker:
        yield broker


@pytest.fixture(autouse=True)
def orders() -> Iterator[mock.Mock]:
    with mock.patch("shop.orders", autospec=True) as module:
        yield module


def test_a_busy_order_asks_for_a_retry(locks: Broker, orders: mock.Mock) -> None:
    with locks.hold("order-7", skip_waits=True):
        assert client.post("/orders/7/label").status_code == 503
    orders.claim.assert_not_called()


def test_a_lost_lock_asks_for_a_retry(locks: Broker, orders: mock.Mock) -> None:
    orders.claim.return_value = None
    with mock.patch("shop.buy_label", lambda order: locks.lose("order-7")):
        assert client.post("/orders/7/label").status_code == 503


def test_an_outage_asks_for_a_retry(locks: Broker) -> None:
    locks.set_available(False)
    assert client.post("/webhooks/payment", data=EVENT).status_code == 503


def test_a_payment_is_handled_until_it_has_succeeded(orders: mock.Mock) -> None:
    orders.add_paid.side_effect = [OSError("the database is down"), None]
    assert [client.post("/webhooks/payment", data=EVENT).status_code for _ in range(3)] == [500, 200, 200]
    assert orders.add_paid.call_count == 2
