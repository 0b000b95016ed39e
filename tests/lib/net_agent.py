# SPDX-License-Identifier: GPL-2.0-or-later
"""net_agent.py NAME: has no socket until it is told to open one.

Evaluates the expression in the file NAME.ask, and writes the result or the error to NAME.said.
"""
import errno
import os
import select
import socket
import struct
import sys
import threading
import time

MPTCP = 262
name = sys.argv[1]
kept = {}


def family_of(host):
    return socket.AF_INET6 if ":" in host else socket.AF_INET


def answer(connection, text):
    with connection:
        try:
            while connection.recv(100):
                connection.sendall(text)
        except OSError:
            pass


def accept_all(listener):
    poll = select.epoll()
    poll.register(listener, select.EPOLLIN)
    while poll.poll():
        connection, peer = listener.accept()
        text = f"{name} sees {peer[0]}".encode()
        threading.Thread(target=answer, args=(connection, text), daemon=True).start()


def listen(host, port, protocol=0):
    s = socket.socket(family_of(host), socket.SOCK_STREAM, protocol)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    s.bind((host, port))
    s.listen(77)
    s.setblocking(False)
    kept[port] = s
    threading.Thread(target=accept_all, args=(s,), daemon=True).start()
    return s.getsockname()[1]


def options(port):
    s = kept[port]
    flags = (socket.SO_REUSEADDR, socket.SO_REUSEPORT, socket.SO_KEEPALIVE, socket.SO_RCVBUF)
    backlog = struct.unpack_from("I", s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 32), 28)
    return (s.getsockname(), [s.getsockopt(socket.SOL_SOCKET, flag) for flag in flags], backlog,
            s.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY), os.get_blocking(s.fileno()),
            os.fstat(s.fileno()).st_uid)


def listen_udp(host, port):
    def serve():
        while True:
            peer = s.recvfrom(100)[1]
            s.sendto(f"{name} sees {peer[0]}".encode(), peer)

    s = socket.socket(family_of(host), socket.SOCK_DGRAM)
    s.bind((host, port))
    threading.Thread(target=serve, daemon=True).start()
    return port


def connect(host, port, kind=socket.SOCK_STREAM, protocol=0, timeout=60):
    s = socket.socket(family_of(host), kind, protocol)
    s.settimeout(timeout)
    s.connect((host, port))
    return s


def talk(s):
    s.send(b"?")
    return s.recv(100).decode()


def ask(host, port, **how):
    with connect(host, port, **how) as s:
        return talk(s)


def ask_udp(host, port):
    return ask(host, port, kind=socket.SOCK_DGRAM)


def hold(host, port, **how):
    kept["held"] = connect(host, port, **how)
    return talk(kept["held"])


def ping(host):
    v6 = ":" in host
    with connect(host, 0, socket.SOCK_DGRAM, socket.IPPROTO_ICMPV6 if v6 else socket.IPPROTO_ICMP) as s:
        s.send(struct.pack("!BBHHH", 128 if v6 else 8, 0, 0, 0, 1) + b"pong")
        return s.recv(100)[8:].decode()


def hammer(host, port):
    """Makes one connection after the other, until the file NAME.stop exists."""
    def run():
        try:
            while not os.path.exists(name + ".stop"):
                ask(host, port)
                time.sleep(0.005)
            kept["verdict"] = "no error"
        except OSError as e:
            kept["verdict"] = repr(e)

    kept["verdict"] = "running"
    threading.Thread(target=run, daemon=True).start()
    return "started"


def fork(child):
    global name
    if os.fork():
        return "forked"
    name = child
    os.setsid()
    obey()


def obey():
    while True:
        try:
            with open(name + ".ask") as f:
                expression = f.read()
        except FileNotFoundError:
            time.sleep(0.1)
            continue
        os.unlink(name + ".ask")
        try:
            result = eval(expression)
        except OSError as e:
            result = errno.errorcode.get(e.errno, repr(e))
        with open(name + ".new", "w") as f:
            print(result, file=f)
        os.rename(name + ".new", name + ".said")


obey()
