#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A web server for the tests of cfs notify, on 127.0.0.1:8025 of each node.

serve DIR PID...      enters the network of each PID, and appends the requests to DIR/requests.
                      It answers 503 while DIR/outage exists, and late for /hangs.
show DIR PATH EXPR    prints a Python expression over `got`, the requests to PATH
"""
import ctypes
import email
import email.policy
import http.server
import json
import os
import sys
import threading
import time

CLONE_NEWNET = 0x40000000


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if self.path == "/hangs":
            time.sleep(60)
        is_down = os.path.exists(f"{sys.argv[2]}/outage")
        if not is_down:
            with open(f"{sys.argv[2]}/requests", "a") as f:
                f.write(json.dumps({"path": self.path, "headers": dict(self.headers), "body": body}) + "\n")
        self.send_response(503 if is_down else 200)
        self.end_headers()

    do_GET = do_POST

    def log_message(self, *_):
        pass


def serve(top, *pids):
    for pid in pids:
        with open(f"/proc/{pid}/ns/net") as namespace:
            if ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET):
                raise SystemExit(f"cannot enter the network of {pid}")
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 8025), Handler)
        threading.Thread(target=server.serve_forever).start()
    open(f"{top}/requests", "a").close()


def show(top, path, expression):
    with open(f"{top}/requests") as f:
        got = [r for r in map(json.loads, f) if r["path"].split("?")[0] == path]
    for r in got:
        if path == "/mail":
            r["mail"] = email.message_from_bytes(r["body"].encode(), policy=email.policy.default)
        elif r["headers"].get("Content-Type") == "application/json":
            r.update(json.loads(r["body"]))
    exec(f"print({expression})", {"got": got})


if __name__ == "__main__":
    {"serve": serve, "show": show}[sys.argv[1]](*sys.argv[2:])
