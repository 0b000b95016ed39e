#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The network loads of tests/bench/moves. They run on the nodes of a lab.

net_load.py clients HOST PORT COUNT STOP   redis clients; prints "ready", and when the file STOP
                                           exists the longest wait for an answer, in ms
net_load.py serve PORT                     sends incompressible data to one client after the other
net_load.py download HOST PORT SECONDS     prints the rate, in MB/s
"""
import contextlib
import os
import selectors
import socket
import sys
import time

# Each client waits this long between an answer and its next request.
THINK_SECONDS = 0.01
TIMEOUT_SECONDS = 60


class Client:
    """Increments a counter of its own, so that a lost or repeated request shows."""

    def __init__(self, host: str, port: int, number: int) -> None:
        self.socket = socket.create_connection((host, port), TIMEOUT_SECONDS)
        self.request = f"INCR client-{os.getpid()}-{number}\r\n".encode()
        self.count = 0
        self.sent_at: float | None = None
        self.due_at = 0.0

    def send(self) -> None:
        self.sent_at = time.monotonic()
        self.socket.sendall(self.request)

    def receive(self) -> float:
        """Returns how long the client has waited."""
        answer, now = self.socket.recv(64), time.monotonic()
        self.count += 1
        if self.sent_at is None or answer != b":%d\r\n" % self.count:
            sys.exit(f"net_load: request {self.count} was answered with {answer!r}")
        waited, self.sent_at, self.due_at = now - self.sent_at, None, now + THINK_SECONDS
        return waited


def clients(host: str, port: int, count: int, stop: str) -> None:
    everyone = [Client(host, port, number) for number in range(count)]
    selector = selectors.DefaultSelector()
    for client in everyone:
        client.send()
        client.receive()
        selector.register(client.socket, selectors.EVENT_READ, client)
    print("ready", flush=True)
    longest = 0.0
    while True:
        goes_on, now = not os.path.exists(stop), time.monotonic()
        for client in everyone:
            if goes_on and client.sent_at is None and client.due_at <= now:
                client.send()
        waiting = [client.sent_at for client in everyone if client.sent_at is not None]
        if not goes_on and not waiting:
            break
        if waiting and now - min(waiting) > TIMEOUT_SECONDS:
            sys.exit(f"net_load: no answer within {TIMEOUT_SECONDS} s")
        for key, _ in selector.select(0.002):
            longest = max(longest, key.data.receive())
    print(longest * 1e3)


def serve(port: int) -> None:
    data = os.urandom(1 << 20)
    with socket.create_server(("", port)) as listener:
        while True:
            with listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                while True:
                    connection.sendall(data)


def download(host: str, port: int, seconds: float) -> None:
    buffer, total = bytearray(1 << 20), 0
    with socket.create_connection((host, port), TIMEOUT_SECONDS) as connection:
        connection.recv_into(buffer)
        start = time.monotonic()
        while time.monotonic() - start < seconds:
            size = connection.recv_into(buffer)
            if not size:
                sys.exit("net_load: the server has closed the connection")
            total += size
        print(total / (time.monotonic() - start) / 1e6)


def main() -> None:
    match sys.argv[1:]:
        case ["clients", host, port, count, stop]:
            clients(host, int(port), int(count), stop)
        case ["serve", port]:
            serve(int(port))
        case ["download", host, port, seconds]:
            download(host, int(port), float(seconds))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
