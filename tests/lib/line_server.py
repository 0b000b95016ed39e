#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A server with a TCP socket, a Unix socket and local files, and its clients.

    line_server.py serve NAME PORT    listens on PORT and on /run/NAME
    line_server.py count ADDRESS      sends numbered lines over one connection, until SIGTERM
    line_server.py where ADDRESS      prints the server's host name

ADDRESS is HOST:PORT or a path. The server appends each numbered line to /tmp/NAME.tcp or
/tmp/NAME.unix, and answers with what it reads back. The client prints each answer, so its output
must equal that file.
"""
import itertools
import os
import signal
import socket
import sys
import threading
import time


def answer(connection, fd):
    with connection, connection.makefile("rb") as lines:
        for line in lines:
            if line == b"where\n":
                connection.sendall(socket.gethostname().encode() + b"\n")
                continue
            os.write(fd, line)
            connection.sendall(os.pread(fd, len(line), os.fstat(fd).st_size - len(line)))


def accept(listener, path):
    fd = os.open(path, os.O_CREAT | os.O_RDWR | os.O_APPEND)
    while True:
        threading.Thread(target=answer, args=(listener.accept()[0], fd)).start()


def serve(name, port):
    tcp = socket.create_server(("", int(port)))
    threading.Thread(target=accept, args=(tcp, f"/tmp/{name}.tcp")).start()
    accept(socket.create_server(f"/run/{name}", family=socket.AF_UNIX), f"/tmp/{name}.unix")


def connect(address):
    host, _, port = address.rpartition(":")
    connection = socket.socket(socket.AF_INET if host else socket.AF_UNIX)
    connection.connect((host, int(port)) if host else address)
    return connection.makefile("rw", buffering=1)


def ask(stream, line):
    print(line, file=stream, flush=True)
    return stream.readline().rstrip("\n")


def count(address):
    stop = []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(True))
    stream = connect(address)
    for number in itertools.count(1):
        reply = ask(stream, number)
        if reply != str(number):
            sys.exit(f"the answer to {number} is {reply!r}")
        print(reply, flush=True)
        if stop:
            return
        time.sleep(0.2)


def where(address):
    print(ask(connect(address), "where"))


{"serve": serve, "count": count, "where": where}[sys.argv[1]](*sys.argv[2:])
