#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A server for a job with an address of its own, and peers that check it.

serve                      echoes TCP and UDP on port 7000, on all addresses
ask ADDRESS                one TCP and one UDP echo; prints the address that the server saw
slow ADDRESS DIR           lets the server send and close, and reads only when DIR/read exists
clients DIR KIND:ADDRESS...  run until DIR/stop exists; DIR/rounds has each one's count
"""
import itertools
import os
import random
import socket
import socketserver
import struct
import sys
import threading
import time

PORT = 7000
CLOSING_PORT = 7001
CLOSING_BYTES = 100000
REDIS_PORT = 6379
PATIENCE_S = 200
TOTAL_RETRANS_AT = 100  # in struct tcp_info


class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(self.client_address[0].removeprefix("::ffff:").ljust(64).encode())
        while data := self.request.recv(65536):
            self.request.sendall(data)


class SendAndClose(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * CLOSING_BYTES)
        self.request.sendall(bytes(CLOSING_BYTES))


class Server(socketserver.ThreadingTCPServer):
    address_family = socket.AF_INET6
    request_queue_size = 128
    daemon_threads = True


def serve():
    for port, handler in ((CLOSING_PORT, SendAndClose), (PORT, Echo)):
        threading.Thread(target=Server(("::", port), handler).serve_forever, daemon=True).start()
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.bind(("::", PORT))
    while True:
        udp.sendto(*udp.recvfrom(2000))


def receive(sock, size):
    data = b""
    while len(data) < size:
        piece = sock.recv(size - len(data))
        assert piece, "the server closed the connection"
        data += piece
    return data


def connect(address):
    sock = socket.create_connection((address, PORT), PATIENCE_S)
    seen = receive(sock, 64).decode().strip()
    assert seen == sock.getsockname()[0], f"the server saw {seen}"
    return sock


def echo(sock, size):
    data = random.randbytes(size)
    sock.sendall(data)
    assert receive(sock, size) == data, "the echo differs"


def ask(address):
    with connect(address) as sock, socket.socket(sock.family, socket.SOCK_DGRAM) as udp:
        echo(sock, 100)
        udp.settimeout(PATIENCE_S)
        udp.sendto(b"hello", (address, PORT))
        assert udp.recv(100) == b"hello"
        print(sock.getsockname()[0])


def slow(address, directory):
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    sock.settimeout(PATIENCE_S)
    sock.connect((address, CLOSING_PORT))
    while os.path.isdir(directory) and not os.path.exists(f"{directory}/read"):
        time.sleep(0.05)
    receive(sock, CLOSING_BYTES)
    assert not sock.recv(1)


# Each kind of client is a generator that yields after each round.


def established(address):
    sock = connect(address)
    while True:
        echo(sock, random.choice((1, 1000, 50000)))
        yield


def lossless(address):
    """The caller has made the retransmission timeout so long that a lost segment shows."""
    sock = connect(address)
    while True:
        echo(sock, 100)
        info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, TOTAL_RETRANS_AT + 4)
        assert not struct.unpack_from("I", info, TOTAL_RETRANS_AT)[0], "it had to retransmit"
        yield


def fresh(address):
    while True:
        with connect(address) as sock:
            echo(sock, 100)
        yield


def redis(address):
    sock = socket.create_connection((address, REDIS_PORT), PATIENCE_S)
    lines, key = sock.makefile("rb"), random.getrandbits(64)
    for count in itertools.count(1):
        sock.sendall(b"INCR %d\r\n" % key)
        line = lines.readline()
        assert line == b":%d\r\n" % count, f"INCR {count} gave {line}"
        yield


def checksum(data):
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    return struct.pack("!H", 0xFFFF - total % 0xFFFF)


def single(address):
    """Pings in Ethernet broadcasts, which reach every copy of the job. At most one may answer."""
    out = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
    answers = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
    answers.connect((address, 0))
    answers.setblocking(False)
    ends = socket.inet_aton(answers.getsockname()[0]) + socket.inet_aton(address)
    head = struct.pack("!BBHIBB", 0x45, 0, 28, 0, 64, socket.IPPROTO_ICMP)
    answered = set()
    for number in itertools.count():
        tag = struct.pack("!I", number)
        ping = head + checksum(head + ends) + ends + b"\x08\0" + checksum(b"\x08\0" + tag) + tag
        out.sendto(ping, ("br0", 0x0800, 0, 0, b"\xff" * 6))
        time.sleep(0.005)
        try:
            while reply := answers.recv(100):
                if reply[20] == 0:
                    assert reply[24:] not in answered, "two copies answer"
                    answered.add(reply[24:])
                    yield
        except BlockingIOError:
            pass


def clients(directory, specs):
    kinds = {f.__name__: f for f in (established, lossless, fresh, redis, single)}
    rounds, longest = [0] * len(specs), [0.0] * len(specs)

    def run(i, kind, address):
        last = time.monotonic()
        try:
            for _ in kinds[kind](address):
                rounds[i] += 1
                longest[i] = max(longest[i], time.monotonic() - last)
                time.sleep(0 if kind == "single" else 0.02)
                last = time.monotonic()
        except (OSError, AssertionError) as e:
            print(f"FAILED: {kind} {address} after {rounds[i]} rounds: {e!r}", flush=True)
            os._exit(1)

    for i, spec in enumerate(specs):
        threading.Thread(target=run, args=(i, *spec.split(":", 1)), daemon=True).start()
    while os.path.isdir(directory) and not os.path.exists(f"{directory}/stop"):
        with open(f"{directory}/rounds.new", "w") as f:
            print(*rounds, file=f)
        os.rename(f"{directory}/rounds.new", f"{directory}/rounds")
        time.sleep(0.05)
    for spec, count, wait in zip(specs, rounds, longest):
        print(f"{spec}: {count} rounds, longest wait {wait * 1000:.0f} ms", flush=True)
    os._exit(0)


if sys.argv[1] == "serve":
    serve()
elif sys.argv[1] == "ask":
    ask(sys.argv[2])
elif sys.argv[1] == "slow":
    slow(*sys.argv[2:])
else:
    clients(sys.argv[2], sys.argv[3:])
