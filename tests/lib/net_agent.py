# SPDX-License-Identifier: GPL-2.0-or-later
"""net_agent.py NAME: has no socket until it is told to open one.

Evaluates the expression in the file NAME.ask, and writes the result or the error to NAME.said.
"""
import errno
import os
import resource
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


def ask_from(source, host, port):
    with socket.create_connection((host, port), 60, (source, 0)) as s:
        return talk(s)


def burst(host, port, nr):
    """Starts NR connections without waiting. Returns the errors."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    kept["burst"] = [socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK) for _ in range(nr)]
    errors = {s.connect_ex((host, port)) for s in kept["burst"]} - {0, errno.EINPROGRESS}
    return sorted(errno.errorcode[e] for e in errors)


def churn(nr):
    """Opens and closes NR connections to itself."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for _ in range(nr):
            with socket.create_connection(listener.getsockname()):
                accepted = listener.accept()[0]
            accepted.close()
    return nr


def group_socket(group):
    s = socket.socket(family_of(group), socket.SOCK_DGRAM)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return s


def join(group, port):
    """Collects the datagrams in kept[GROUP], and answers each."""
    def serve():
        while True:
            data, peer = s.recvfrom(100)
            kept[group].append(data.decode())
            if data == b"?":
                s.sendto(name.encode(), peer)

    s = group_socket(group)
    s.bind(("", port))
    address = socket.inet_pton(s.family, group)
    if s.family == socket.AF_INET:
        s.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, address + bytes(4))
    else:
        s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, address + bytes(4))
    kept[group] = []
    threading.Thread(target=serve, daemon=True).start()
    return "joined"


def shout(group, port, text):
    """Returns the first answer to a question mark."""
    with group_socket(group) as s:
        s.settimeout(2)
        s.sendto(text.encode(), (group, port))
        return s.recv(100).decode() if text == "?" else "sent"


def peer_user(s):
    return struct.unpack("3i", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1]


def listen_unix(path, mode=0o777, kind=socket.SOCK_STREAM):
    def serve():
        while True:
            connection = s.accept()[0]
            text = f"{name} sees {peer_user(connection)}".encode()
            threading.Thread(target=answer, args=(connection, text), daemon=True).start()

    kept[path] = s = socket.socket(socket.AF_UNIX, kind)
    s.bind(path)
    if path[0] == "/":
        os.chmod(path, mode)
    if kind != socket.SOCK_DGRAM:
        s.listen()
        threading.Thread(target=serve, daemon=True).start()
    return "bound"


def connect_unix(path, kind=socket.SOCK_STREAM):
    s = socket.socket(socket.AF_UNIX, kind)
    s.connect(path)
    return s


def ask_unix(path, **how):
    with connect_unix(path, **how) as s:
        return talk(s)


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
