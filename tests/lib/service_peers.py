#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers and clients for the tests of cfs service.

serve PORT                      answers each line or datagram with the host's name and the client's address
spread tcp|udp ADDRESS PORT N [SOURCE]
                                makes N flows, and prints who has answered: node1=10 node2=7 refused=3
close ADDRESS PORT N            as spread, but each client closes its side and waits for the server to close too
hold DIR ADDRESS PORT N         keeps N connections busy until DIR/stop exists; see hold()
crowd DIR ADDRESS PORT N SOURCE holds N idle connections; see crowd()
arp LINK ADDRESS [DIR]          prints the hardware addresses that answer; see arp()
"""
import collections
import json
import os
import resource
import selectors
import socket
import struct
import subprocess
import sys
import time

IP_BIND_ADDRESS_NO_PORT = 24
HTTP_PORT = 8080  # nginx listens there, see nginx.sh
TIMEOUT_S = float(os.environ.get("PEERS_TIMEOUT", 60))


def family_of(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def serve(port):
    name = socket.gethostname()
    selector = selectors.DefaultSelector()
    listener = socket.create_server(("::", int(port)), family=socket.AF_INET6, dualstack_ipv6=True,
                                    backlog=4096)
    selector.register(listener, selectors.EVENT_READ)
    datagrams = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    datagrams.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    datagrams.bind(("::", int(port)))
    selector.register(datagrams, selectors.EVENT_READ)
    while True:
        for key, _ in selector.select():
            sock = key.fileobj
            if sock is listener:
                connection, peer = sock.accept()
                selector.register(connection, selectors.EVENT_READ, peer[0].removeprefix("::ffff:"))
            elif sock is datagrams:
                # The answer must come from the address that was asked.
                _, control, _, peer = sock.recvmsg(100, 100)
                source = [(level, kind, data[:16] + bytes(4)) for level, kind, data in control]
                sock.sendmsg([f"{name} {peer[0].removeprefix('::ffff:')}\n".encode()], source, 0, peer)
            elif not answer(sock, f"{name} {key.data}\n"):
                selector.unregister(sock)
                sock.close()


def answer(sock, line):
    try:
        return sock.recv(100) and sock.send(line.encode())
    except OSError:
        return False


def connect(kind, address, port, source=None):
    sock = socket.socket(family_of(address), kind)
    sock.settimeout(TIMEOUT_S)
    if source:
        # Otherwise bind(2) searches for a port, which takes long when thousands are in use.
        sock.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
        sock.bind((source, 0))
    sock.connect((address, int(port)))
    return sock


def send_question(sock):
    sock.send(b"GET / HTTP/1.1\r\nHost: cfs\r\n\r\n" if sock.getpeername()[1] == HTTP_PORT else b"who\n")


def address_of_node(family):
    """A member's socket has the service's address at both ends, and other nodes see the member's own."""
    words = subprocess.check_output(["ip", "-o", "-4" if family == socket.AF_INET else "-6", "address", "show",
                                     "dev", "eth0", "scope", "global"], text=True).split()
    return words[3].split("/")[0]


def read_name(sock):
    """The server must have seen the client's true address; nginx does not say it."""
    answer = sock.recv(1000).decode()
    if not answer:
        raise ConnectionResetError
    name, client = answer.splitlines()[-1].split()
    own = sock.getsockname()[0]
    if own == sock.getpeername()[0] and name != socket.gethostname():
        own = address_of_node(sock.family)
    assert client in (own, "answers"), f"{name} saw the client as {client}"
    return name


def ask(sock):
    send_question(sock)
    return read_name(sock)


def spread(protocol, address, port, count, source=None):
    kind = socket.SOCK_DGRAM if protocol == "udp" else socket.SOCK_STREAM
    answers = collections.Counter()
    for _ in range(int(count)):
        try:
            with connect(kind, address, port, source) as sock:
                names = {ask(sock) for _ in range(3)}
                answers[names.pop() if len(names) == 1 else "several"] += 1
        except ConnectionRefusedError:
            answers["refused"] += 1
        except TimeoutError:
            answers["silent"] += 1
    print(line_of(answers))


def close(address, port, count):
    answers = collections.Counter()
    for _ in range(int(count)):
        with connect(socket.SOCK_STREAM, address, port) as sock:
            name = ask(sock)
            sock.shutdown(socket.SHUT_WR)
            answers[name] += not sock.recv(1)
    print(line_of(answers))


def line_of(counter):
    return " ".join(f"{name}={n}" for name, n in sorted(counter.items()))


def crowd(directory, address, port, count, source):
    """Writes who has answered to DIR/SOURCE.open. When DIR/dead names a node, it asks the other nodes
    again on the same connections, and writes DIR/SOURCE.again."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    flows = []
    for _ in range(int(count)):
        sock = connect(socket.SOCK_STREAM, address, port, source)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        flows.append((sock, ask(sock)))
    with open(f"{directory}/{source}.open", "w") as file:
        print(line_of(collections.Counter(name for _, name in flows)), file=file)
    while not os.path.exists(directory + "/dead"):
        if not os.path.isdir(directory):
            return
        time.sleep(0.2)
    with open(directory + "/dead") as file:
        dead = file.read().strip()
    answers = collections.Counter()
    for sock, name in flows:
        try:
            answers[name] += name != dead and ask(sock) == name
        except OSError:
            answers["broken"] += 1
    with open(f"{directory}/{source}.again", "w") as file:
        print(line_of(answers), file=file)


def write_json(path, value):
    with open(path + ".new", "w") as file:
        json.dump(value, file)
    os.rename(path + ".new", path)


def hold(directory, address, port, count):
    """Keeps DIR/held up to date: for each server its connections, those that broke, the fewest
    answers that one of the others has had, and their longest wait in ms."""
    selector = selectors.DefaultSelector()
    flows = []
    for _ in range(int(count)):
        sock = connect(socket.SOCK_STREAM, address, port)
        flows.append(dict(sock=sock, name=ask(sock), asked=None, answers=0, wait=0, broken=False))
        selector.register(sock, selectors.EVENT_READ, flows[-1])
    while os.path.isdir(directory) and not os.path.exists(directory + "/stop"):
        for flow in flows:
            if not flow["asked"] and not flow["broken"]:
                flow["asked"] = time.monotonic()
                send_question(flow["sock"])
        end = time.monotonic() + 0.05
        while (left := end - time.monotonic()) > 0:
            for key, _ in selector.select(left):
                take_answer(selector, key.data)
        write_json(directory + "/held", summary(flows))


def take_answer(selector, flow):
    try:
        is_right = read_name(flow["sock"]) == flow["name"]
    except OSError:
        is_right = False
    if is_right:
        flow["wait"] = max(flow["wait"], time.monotonic() - flow["asked"])
        flow["answers"] += 1
        flow["asked"] = None
    else:
        flow["broken"] = True
        selector.unregister(flow["sock"])


def summary(flows):
    servers = {}
    for name in {flow["name"] for flow in flows}:
        own = [flow for flow in flows if flow["name"] == name]
        whole = [flow for flow in own if not flow["broken"]]
        servers[name] = dict(connections=len(own), broken=len(own) - len(whole),
                             answers=min((flow["answers"] for flow in whole), default=0),
                             wait_ms=round(1000 * max((flow["wait"] for flow in whole), default=0)))
    return servers


def arp(link, address, directory=None):
    """Asks for one second, or until DIR/stop exists. Prints each change of who answers, and fails if
    two hosts answer one request. Each request has a sender's address of its own, to tell them apart."""
    sock = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
    sock.bind((link, 0x806))
    own, target = sock.getsockname()[4], socket.inet_aton(address)
    answerers, last, number, end = {}, None, 0, time.monotonic() + 1
    while os.path.isdir(directory) and not os.path.exists(directory + "/stop") if directory \
            else time.monotonic() < end:
        number += 1
        sender = struct.pack("!BBH", 198, 18, number % 65536)
        answerers.pop(sender, None)
        sock.sendto(struct.pack("!HHBBH6s4s6s4s", 1, 0x800, 6, 4, 1, own, sender, bytes(6), target),
                    (link, 0x806, 0, 0, b"\xff" * 6))
        time.sleep(0.01)
        while True:
            try:
                packet = sock.recv(100, socket.MSG_DONTWAIT)
            except BlockingIOError:
                break
            if packet[6:8] != b"\0\2" or packet[14:18] != target or packet[24:26] != sender[:2]:
                continue
            mac = packet[8:14].hex(":")
            if answerers.setdefault(packet[24:28], mac) != mac:
                sys.exit(f"{answerers[packet[24:28]]} and {mac} both answer for {address}")
            if mac != last:
                print(mac, flush=True)
            last = mac


if __name__ == "__main__":
    {verb.__name__: verb for verb in (serve, spread, close, hold, crowd, arp)}[sys.argv[1]](*sys.argv[2:])
