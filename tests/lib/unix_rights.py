#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the rights and the limits of the relay of Unix sockets, while unix_server.py moves.

Run on node1 by tests/system/unix-rights.sh.
"""
import contextlib
import os
import socket
import subprocess

from shell_jobs import eventually, move, run_scenes, same
from unix_server import ask, connect, read_all, receive_sender
from unix_sockets import QUIET, SERVER, answers, as_user, relays, start, stop


def senders():
    """SCM_CREDENTIALS shows each side who has sent a message, not the relay or who has connected."""
    def sent_by(s, uid, gid):
        as_user(uid, gid, lambda: str(s.send(b"x")))
        return s.recv(20).decode()

    for user in 0, 65534:
        names = f"/tmp/senders{user}", "seq:@senders"
        server = start(*names, user=user, group=user, extra_groups=[], cwd="/")
        old = connect(names[0], "passcred")
        ask(names[0], "who")
        move(server.pid, "node2")
        for name in names:
            with connect(name, "senders") as s:
                same(s.recv(1), b".", "the server is ready")
                same([sent_by(s, 1, 2), sent_by(s, 0, 0)], ["1 2", "0 0"], "the senders")
        with connect(names[0], "speak_as", 65534) as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
            s.sendall(b"?")
            same(receive_sender(s), (b"x", "65534 65534"), "a process of the job as the sender")
            read_all(s)
        move(server.pid, "node1")
        old.sendall(b"?")
        same(read_all(old), b"0", "SO_PASSCRED of a socket that has come home")
        stop(server, names[0])


def two_users():
    """A socket is relayed with the rights of its own process, also in a tree of root's."""
    name = "/dev/shm/child"
    with open(SERVER) as f:
        child = ["setpriv", "--reuid=65534", "--regid=100", "--clear-groups", "python3", "-c",
                 f.read(), name]
    ours, theirs = socket.socketpair()
    parent = subprocess.Popen(["sh", "-c", '"$@" & wait', "sh", *child], cwd="/",
                              **{**QUIET, "stdin": theirs})
    eventually(lambda: answers(name), True, "the server answers")
    move(parent.pid, "node2")
    ids = subprocess.check_output(["ps", "-C", "cfs-unix", "-o", "suid="], text=True)
    same(sorted(ids.split()), ["0", "65534"], "the users of the relays at home")
    for node in "node3", "node1":
        same(ask(name, "owner", name), "65534 100", "the owner of the socket in the job")
        move(parent.pid, node)
        same(ask(name, "who"), f"{node} 0 0", "the server")
    stop(parent, name)
    ours.close()


def listener_file():
    """The file of a listener decides who may connect, so what the job does to it counts at home."""
    names = "/run/owned", "/run/removed"
    server = start(*names)
    os.chown(names[0], 1, 2)
    move(server.pid, "node2")
    same(ask(names[0], "owner", names[0]), "1 2", "the owner in the job")
    ask(names[0], "chown", names[0], 3, 4)
    eventually(lambda: os.stat(names[0])[4:6], (3, 4), "the owner at home")
    ask(names[0], "unlink", names[1])
    eventually(lambda: os.path.exists(names[1]), False, "the removed file at home")
    move(server.pid, "node3")
    same([ask(names[0], "owner", name) for name in names], ["3 4", "none"], "the files in the job")
    stop(server, names[0])


def full_queue():
    """A server that accepts nothing holds its clients back, and later serves them all."""
    names = "/tmp/asked", "/tmp/full"
    server = start(*names)
    ask(names[0], "stop_accepting")
    ask(names[1], "who")  # takes the accept(2) that was already waiting
    clients = []

    def fill():
        for _ in range(30):
            s = socket.socket(socket.AF_UNIX)
            s.setblocking(False)
            if s.connect_ex(names[1]):
                ask(names[0], "who")  # gives the relay time to accept
            else:
                s.setblocking(True)
                s.sendall(b"who".ljust(128))
                clients.append(s)
        return len(clients) > 64

    for node in "node2", "node3":
        move(server.pid, node)
        eventually(fill, True, "clients wait")
        for _ in range(3):
            fill()
        assert len(clients) <= 64 + 2 * 6, f"{len(clients)} clients wait"
    ask(names[0], "accept")
    same({read_all(s) for s in clients}, {b"node3 0 0"}, "the answers")
    stop(server, names[0])


def cut_streams():
    """What the relay cannot do right ends the stream."""
    name = "/tmp/cut"
    server = start(name)
    move(server.pid, "node2")
    source, writer = os.pipe()
    result, sink = os.pipe()
    os.write(writer, b"ab")
    with connect(name, "copy", 1) as s:
        socket.send_fds(s, [b"x"], [source, sink])
        for step in range(3):
            s.sendall(b"!")
            same(s.recv(1), b".", "the answer")
            if not step:
                os.write(writer, b"cd")
                same(os.read(source, 1), b"b", "what the client reads beside the job")
    same(os.read(result, 20), b"AB<end>", "what the job has read")
    same(os.read(source, 20), b"cd", "the input that neither has read")

    with connect(name, "echo") as s:
        same((s.send(b"x"), s.recv(1)), (1, b"x"), "the echo")
        s.send(b"!", socket.MSG_OOB)
        s.settimeout(100)
        with contextlib.suppress(ConnectionResetError):
            same(s.recv(1), b"", "a connection with out-of-band data")

    with connect(name, "echo_later") as s, contextlib.suppress(ConnectionError):
        for _ in range(63):
            socket.send_fds(s, [b"x"], [source] * 16)
        s.settimeout(100)
        same(s.recv(1), b"", "a connection with too many descriptors")
    stop(server, name)


def unread_output():
    """A job cannot go on writing to a standard stream whose reader has gone."""
    ours, theirs = socket.socketpair()
    ours.sendall(b"input that it never reads")
    child = subprocess.Popen(["sh", "-c", "while echo; do sleep 0.05; done"],
                             **{**QUIET, "stdout": theirs})
    ours.recv(1)
    move(child.pid, "node2")
    ours.close()
    eventually(lambda: child.poll() is not None, True, "a job whose output nobody reads ends")
    eventually(relays, 0, "the relays")


if __name__ == "__main__":
    run_scenes([senders, two_users, listener_file, full_queue, cut_streams, unread_output])
