#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Clients that check every answer of a server, and never try anything twice.

    clients.py redis|nginx|http|postgres HOST:PORT|SOCKET NAME

Two clients keep their connections, and one connects for each request. Each time that all have had
an answer, a line is added to NAME.log. The first error goes to NAME.err and ends the program. Once
there is a file `stop` beside these, the longest wait in ms goes to NAME.done. NAME.waits has the
start, the client and the length in ms of each long wait, to compare with the logs of the nodes.
"""
import datetime
import http.client
import os
import pathlib
import socket
import struct
import sys
import threading
import time
import traceback

PROTOCOL, ADDRESS, NAME = sys.argv[1:]
STOP = pathlib.Path(NAME).with_name("stop")
DEADLINE_S = 600
LONG_WAIT_S = 0.2
LONG_WAITS = []
PAGE = "".join(f"{line}\n" for line in range(1, 10001)).encode()  # The output of seq 10000.


def connect():
    if ":" in ADDRESS:
        return socket.create_connection(tuple(ADDRESS.split(":")), DEADLINE_S)
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(ADDRESS)
    connection.settimeout(DEADLINE_S)
    return connection


def must_be(got, expected):
    assert got == expected, f"got {got!r:.200}, expected {expected!r:.200}"


# Each of these makes request NUMBER of the client KEY. The server counts too, so a request that it
# has lost or executed twice shows, and so does a second copy of the server.

def ask_redis(connection, key, number, _):
    connection.sendall(f"INCR {key}\r\n".encode())
    must_be(connection.makefile("rb").readline(), b":%d\r\n" % number)


def ask_http(connection, *_):
    connection.sendall(b"GET /page HTTP/1.1\r\nHost: test\r\n\r\n")
    response = http.client.HTTPResponse(connection)
    response.begin()
    must_be(response.read(), PAGE)
    return response


def ask_nginx(connection, _, __, on_connection):
    must_be(ask_http(connection).getheader("Requests"), str(on_connection))


def exchange_with_postgres(connection, kind, body):
    """Returns the values of the rows, which have one column."""
    connection.sendall(kind + struct.pack("!i", len(body) + 4) + body)
    stream, values = connection.makefile("rb"), []
    while kind != b"Z":
        kind, length = struct.unpack("!ci", stream.read(5))
        body = stream.read(length - 4)
        assert kind not in b"EN", body
        if kind == b"D":
            values.append(int(body[6:]))
    return values


def ask_postgres(connection, key, number, on_connection):
    if on_connection == 1:
        exchange_with_postgres(connection, b"", b"\0\3\0\0user\0postgres\0\0")
    query = f"insert into counts values ('{key}', 1) on conflict (key) do update set n = counts.n + 1 returning n\0"
    must_be(exchange_with_postgres(connection, b"Q", query.encode()), [number])


class Client(threading.Thread):
    def __init__(self, key, reconnects):
        super().__init__(daemon=True)
        self.key, self.reconnects = f"{socket.gethostname()}-{key}", reconnects
        self.answers, self.longest_s = 0, 0.0
        self.start()

    def note_wait(self, seconds):
        self.longest_s = max(self.longest_s, seconds)
        if seconds > LONG_WAIT_S:
            start = datetime.datetime.now() - datetime.timedelta(seconds=seconds)
            LONG_WAITS.append(f"{start.time().isoformat('milliseconds')} {self.key} {1000 * seconds:.0f}\n")

    def run(self):
        ask, connection, on_connection = globals()[f"ask_{PROTOCOL}"], None, 0
        while True:
            start = time.monotonic()
            if self.reconnects or not connection:
                connection, on_connection = connect(), 0
            on_connection += 1
            ask(connection, self.key, self.answers + 1, on_connection)
            if self.reconnects:
                connection.close()
            self.answers += 1
            self.note_wait(time.monotonic() - start)
            time.sleep(0.3 if self.reconnects else 0.05)


def report_error(error):
    pathlib.Path(NAME + ".err").write_text(
        f"{time.strftime('%T')} client {error.thread.key}, after {error.thread.answers} answers:\n"
        + "".join(traceback.format_exception(error.exc_value)))
    os._exit(1)


def main():
    threading.excepthook = report_error
    clients, rounds = [Client("first", False), Client("second", False), Client("new", True)], 0
    with open(NAME + ".log", "w", buffering=1) as log:
        while not STOP.exists():
            # The next answer may have been under way.
            goals = [client.answers + 2 for client in clients]
            while any(client.answers < goal for client, goal in zip(clients, goals)):
                time.sleep(0.1)
            rounds += 1
            print(rounds, file=log)
    pathlib.Path(NAME + ".waits").write_text("".join(LONG_WAITS))
    pathlib.Path(NAME + ".done").write_text(f"{1000 * max(client.longest_s for client in clients):.0f}\n")
    os._exit(0)


main()
