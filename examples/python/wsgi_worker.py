# SPDX-License-Identifier: MIT
"""A WSGI application whose workers never work on one order at the same time.

It runs in any WSGI server, with processes or threads, such as `gunicorn --workers 4 wsgi_worker`. The
command `python3 wsgi_worker.py 8000` uses the server of the standard library.

Each order has its own lock, covered by a pattern such as `[mutex order-*]`. If the lock stays busy for
two seconds, the response is 503, so that the client retries.
"""

import re
import sys
from wsgiref.simple_server import make_server

import redmutex


def work_on(order, fence):
    """Pass the fence with each write, so that the database can reject a stale holder."""
    return f"order {order} processed (fence {fence})\n"


def application(environ, start_response):
    order = environ.get("PATH_INFO", "").strip("/")
    status, headers = "200 OK", [("Content-Type", "text/plain")]
    if not re.fullmatch("[0-9]+", order):
        status, body = "404 Not Found", "no such order\n"
    else:
        try:
            with redmutex.lock(f"order-{order}", wait=2) as lock:
                body = work_on(order, lock.fence)
        except redmutex.AlreadyLocked:
            status, body = "503 Service Unavailable", f"order {order} is being processed\n"
            headers.append(("Retry-After", "2"))
        except redmutex.Error as error:
            status, body = "500 Internal Server Error", f"{error}\n"
    start_response(status, headers)
    return [body.encode()]


if __name__ == "__main__":
    with make_server("127.0.0.1", int(sys.argv[1]) if len(sys.argv) > 1 else 8000, application) as server:
        print(server.server_port, flush=True)
        server.serve_forever()
