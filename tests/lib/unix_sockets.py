#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Moves servers on Unix sockets under clients that check every byte: unix_sockets.py [SCENE...]

Run on node1 by tests/system/unix-sockets.sh.
"""
import contextlib
import fcntl
import os
import random
import socket
import struct
import subprocess
import sys
import termios
import threading

from shell_jobs import eventually, move, read, run_scenes, same
from unix_server import ask, connect, read_all

SERVER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "unix_server.py")
QUIET = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
TOUR = "node2", "node3", "node1"


def answers(name):
    try:
        return bool(ask(name, "who"))
    except (FileNotFoundError, ConnectionError):
        return False


def start(*names, **options):
    with open(SERVER) as f:  # another user may be unable to read the source tree
        server = subprocess.Popen(["python3", "-c", f.read(), *names], **QUIET, **options)
    eventually(lambda: answers(names[-1]), True, "the server answers")
    return server


def stop(server, name):
    ask(name, "exit")
    same(server.wait(), 0, "the server's status")
    eventually(relays, 0, "the relays on node1")


def relays():
    listed = subprocess.run(["pgrep", "-x", "-r", "R,S,D", "cfs-unix"], capture_output=True)
    return len(listed.stdout.split())


def refusal(*command):
    done = subprocess.run(["cfs", *map(str, command)], capture_output=True, text=True)
    assert done.returncode, f"{command} was not refused"
    return done.stderr


def receive(s, size):
    data = b""
    while len(data) < size and (more := s.recv(size - len(data))):
        data += more
    return data


def unread(fd):
    return struct.unpack("i", fcntl.ioctl(fd, termios.FIONREAD, bytes(4)))[0]


class Client(threading.Thread):
    """Repeats STEP until finish(), which raises what STEP has raised."""

    def __init__(self, step):
        super().__init__(daemon=True)
        self.step, self.rounds, self.error = step, 0, None
        self.over = threading.Event()
        self.start()

    def run(self):
        try:
            while not self.over.wait(0.01):
                self.step()
                self.rounds += 1
        except Exception as e:
            self.error = e

    def goes_on(self):
        before = self.rounds
        eventually(lambda: self.rounds > before + 1 or bool(self.error), True, "a client goes on")
        if self.error:
            raise self.error

    def finish(self):
        self.goes_on()
        self.over.set()
        self.join()
        self.step = None  # closes its socket: a relay stays for as long as it has data for that


def echoes(name, largest):
    """One connection for all rounds. A message must keep its length."""
    s = connect(name, "echo")

    def step():
        data = random.randbytes(random.randint(1, largest))
        s.sendall(data)
        got = s.recv(1 << 18) if name.startswith("seq:") else receive(s, len(data))
        assert got == data, f"{name}: sent {len(data)} bytes, got {len(got)} others"
    return Client(step)


def visits(name):
    """A new connection in each round, which ends with a shutdown."""
    def step():
        data = random.randbytes(1000)
        with connect(name, "echo") as s:
            s.sendall(data)
            s.shutdown(socket.SHUT_WR)
            assert read_all(s) == data + b"bye", f"{name}: a new connection got other bytes"
    return Client(step)


def downloads(name):
    """Reads more slowly than the server writes, so every buffer is full at each move."""
    size = 3_000_000
    expected = random.Random(str(size)).randbytes(size)
    state = {"at": size}

    def step():
        if state["at"] == size:
            assert "s" not in state or state["s"].recv(1) == b"", "a download is too long"
            state.update(s=connect(name, "flood", size), at=0)
        got = state["s"].recv(20000)
        assert got and expected.startswith(got, state["at"]), f"a download differs at {state['at']}"
        state["at"] += len(got)
    return Client(step)


def all_clients(stream, packets):
    return [echoes(stream, 100), echoes(stream, 100_000), echoes(packets, 100_000), visits(stream),
            visits(packets), downloads(stream)]


def as_user(uid, gid, function):
    reader, writer = os.pipe()
    if (pid := os.fork()) == 0:
        os.setgid(gid)
        os.setuid(uid)
        os.write(writer, function().encode())
        os._exit(0)
    os.close(writer)
    os.waitpid(pid, 0)
    with open(reader) as f:
        return f.read()


def listeners():
    os.makedirs("/run/served/here")
    names = ["/tmp/listener", "seq:/tmp/packets", "@abstract", "seq:@packets", "/run/served/here/s",
             "relative", "/dev/shm/listener"]
    server = start(*names)
    for node in TOUR:
        move(server.pid, node)
        for name in names:
            same(ask(name, "who"), f"{node} 0 0", name)
            same(ask(names[0], "ask", name), f"{node} 0 0", f"{name} inside the job")
        same(as_user(65534, 100, lambda: ask(names[0], "who")), f"{node} 65534 100", "the caller")
    eventually(relays, 0, "the relays at home")
    move(server.pid, "node2")
    depends = read(f"/cluster/proc/{server.pid}/depends")
    assert "unix-socket node1 /tmp/listener listening" in depends, depends
    ask(names[0], "chmod", names[4], "600")
    eventually(lambda: os.stat(names[4]).st_mode & 0o777, 0o600, "the mode at home")
    ask(names[0], "close", names[4])
    eventually(lambda: os.path.exists(names[4]), False, "the file of a closed listener")
    stop(server, names[0])


def busy_clients():
    names = "/tmp/busy", "seq:@busy"
    server = start(*names)
    clients = all_clients(*names)
    for node in TOUR + ("node3", "node2", "node1"):
        move(server.pid, node)
        for client in clients:
            client.goes_on()
    for client in clients:
        client.finish()
    stop(server, names[0])


def waiting_data():
    """Data that the job has not read, connections that it has not accepted, and half-closed ones."""
    names = "/tmp/first", "/tmp/second", "seq:/tmp/third"
    server = start(*names)
    data = random.randbytes(100_000)
    ask(names[0], "stop_accepting")
    ask(names[1], "who")  # takes the accept(2) that was already waiting
    waiting, packets, silent = [], [], []
    for node in TOUR:
        for name in names[:2]:
            waiting.append(connect(name, "echo_later"))
            waiting[-1].sendall(data)
            waiting[-1].shutdown(socket.SHUT_WR)
        if not packets:
            packets.append(connect(names[2], "echo_later"))
        packets[0].send(node.encode())
        silent.append(connect(names[0], "last_word"))
        same(silent[-1].recv(1), b"", "the end of file")
        with connect(names[1], "last_word") as gone:
            gone.sendall(b"closed")
        ask(names[0], "who")
        move(server.pid, node)
    ask(names[0], "accept")
    ask(names[0], "release")
    for s in waiting:
        assert read_all(s) == data + b"bye", "waiting data has changed"
    same([packets[0].recv(100).decode() for _ in TOUR], list(TOUR), "waiting messages")
    for s in silent:
        s.sendall(b"late")
        s.close()
    eventually(lambda: sorted(ask(names[0], "heard").split()), ["closed"] * 3 + ["late"] * 3, "heard")
    packets[0].close()
    eventually(relays, 0, "the relays after the last old connection")
    stop(server, names[0])


def other_user():
    name = "/tmp/nobodys"
    server = start(name, user=65534, group=65534, extra_groups=[], cwd="/")
    old = connect(name, "who_later")
    ask(name, "who")
    move(server.pid, "node2")
    ids = subprocess.check_output(["ps", "-C", "cfs-unix", "-o", "ruid=,euid=,suid="], text=True)
    same(ids.split(), ["65534"] * 3, "the user of the relay at home")
    move(server.pid, "node3")
    old.sendall(b"?")
    same(read_all(old), b"node3 0 0", "the caller of an old connection")
    same(as_user(1, 2, lambda: ask(name, "who")), "node3 1 2", "a new caller")
    stop(server, name)


def passed_streams():
    name = "/tmp/passed"
    server = start(name)
    move(server.pid, "node2")
    with open("in", "w") as f:
        f.write("abcdefgh")
    pair = socket.socketpair()
    pair[1].sendall(b"abcdefgh")
    pipe = os.pipe()
    os.write(pipe[1], b"abcdefgh")
    copies = []
    for source in pipe[0], os.open("in", os.O_RDONLY), pair[0].fileno():
        result, sink = os.pipe()
        s = connect(name, "copy", 2)
        socket.send_fds(s, [b"x"], [source, sink])
        os.close(sink)
        copies.append((s, source, result))
    left = 8
    for node in "node3", "node1", None:
        left -= 2
        for s, source, _ in copies:
            s.sendall(b"!")
            same(s.recv(1), b".", "the answer")
            same(unread(source), left, "what the job has left to the client")
        if node:
            move(server.pid, node)
    for s, source, result in copies:
        s.close()
        with open(result) as f:
            same(f.read(), "ABCDEF", "the copy")
    move(server.pid, "node2")
    for fds in [os.memfd_create("memory")], [os.eventfd(0)], [0] * 17:
        with connect(name, "echo") as s:
            socket.send_fds(s, [b"x"], fds)
            same(read_all(s), b"", "a connection with a descriptor that cannot be relayed")
    same(ask(name, "pass"), "", "a connection over which the job passes a descriptor")
    stop(server, name)


def typed_keys():
    name = "/tmp/keys"
    server = start(name)
    move(server.pid, "node2")
    for ending in "restore", "close":
        for count in 1, 3:
            master, slave = os.openpty()
            with connect(name, "keys", count, ending) as s:
                socket.send_fds(s, [b"x"], [slave])
                os.close(slave)
                same(s.recv(1), b".", "the answer")
                os.write(master, b"abc")
                shown = b""
                with contextlib.suppress(OSError):  # EIO when the relay has closed the terminal
                    while more := os.read(master, 200):
                        shown += more
            os.close(master)
            same((shown[:3], b"type them again" in shown), (b"bye", count < 3),
                 f"the output and the warning after {count} keys and a {ending}")
    stop(server, name)


# Answers each line, logs it to a datagram socket, and asks a server that stays.
CHILD = """
import os, socket, sys
log = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
log.connect("/run/log")
server = socket.socket(socket.AF_UNIX)
server.connect("/tmp/stays")
server.sendall(b"echo".ljust(128))
os.write(1, b"ready")
while word := os.read(0, 3):
    log.send(word)
    server.sendall(word)
    os.write(1, server.recv(3) + socket.gethostname().encode())
"""


def socket_as_stdio():
    server = start("/tmp/stays")
    log = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    log.bind("/run/log")
    ours, theirs = socket.socketpair()  # we keep both, as a shell does that shares its streams
    child = subprocess.Popen(["python3", "-c", CHILD], stdin=theirs, stdout=theirs, stderr=theirs)
    same(ours.recv(5), b"ready", "the child")
    for node in TOUR + ("node2",):
        move(child.pid, node)
        ours.sendall(b"onetwo")
        same(receive(ours, 16).decode(), f"one{node}two{node}", "the answers")
        same((log.recv(9), log.recv(9)), (b"one", b"two"), "the log")
    ours.shutdown(socket.SHUT_WR)
    same(child.wait(), 0, "the child's status")
    stop(server, "/tmp/stays")
    theirs.sendall(b"next")  # the next command's output
    theirs.close()
    same(read_all(ours), b"next", "the end of the output")


def refused():
    name = "/tmp/refused"
    server = start(name, "@taken")
    said = refusal("checkpoint", server.pid, "saved")
    assert "is listening, which a checkpoint cannot hold" in said, said

    with connect(name, "echo_later") as s:
        ask(name, "who")
        socket.send_fds(s, [b"x"], [0])
        said = refusal("migrate", server.pid, "node2")
        assert "has descriptors waiting in its queue" in said, said
        ask(name, "release")
        same(s.recv(1), b"x", "the message with the descriptor")

    other = start("/tmp/other")
    move(other.pid, "node2")
    ask("/tmp/other", "listen", "@taken")
    old = connect(name, "echo")
    for source in "node1", "node3":
        move(server.pid, source)
        move(server.pid, "node2")  # Each job has its own abstract names.
        old.sendall(b"still")
        same(receive(old, 5), b"still", "a connection after the move")
        same(ask("@taken", "who"), "node2 0 0", "the server beside another job with its name")
    ask("/tmp/other", "exit")
    other.wait()

    # At home the job shares the node's abstract names, so its restore fails there.
    ask(name, "listen", "@late")
    with socket.socket(socket.AF_UNIX) as squatter:
        squatter.bind("\0late")
        for source in "node2", "node3":
            move(server.pid, source)
            said = refusal("migrate", server.pid, "node1")
            assert "@late: cannot listen at this name: Address already in use" in said, said
            old.sendall(b"still")
            same(receive(old, 5), b"still", "a connection after a failed move")
            same(ask("@taken", "who"), f"{source} 0 0", "the server after a failed move")
            same(ask(name, "ask", "@late"), f"{source} 0 0", "its new listener after a failed move")
    stop(server, name)

    for setup, reason in (
        ("s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind('')", "send datagrams to"),
        ("s.bind(''); s.listen(); s.setsockopt(1, socket.SO_PASSCRED, 1)", "SO_PASSCRED"),
        ("s.bind(''); s.listen(); s.setsockopt(1, socket.SO_RCVLOWAT, 8)", "SO_RCVLOWAT"),
    ):
        code = f"import socket; s = socket.socket(socket.AF_UNIX); {setup}; print(flush=True); input()"
        child = subprocess.Popen(["python3", "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                 stderr=subprocess.DEVNULL)
        child.stdout.readline()
        assert reason in (said := refusal("migrate", child.pid, "node2")), said
        child.communicate(b"\n")


def bound_while_away():
    name = "/tmp/early"
    server = start(name)
    move(server.pid, "node2")
    ask(name, "listen", "/tmp/late")
    for node in TOUR:
        move(server.pid, node)
        same(ask(name, "ask", "/tmp/late"), f"{node} 0 0", "the new listener, inside the job")
    stop(server, name)


def killed():
    """The clients get an end of file when the job is killed, and the job when its relay is."""
    name = "/tmp/killed"
    server = start(name)
    old = connect(name, "echo")
    ask(name, "who")
    move(server.pid, "node2")
    server.kill()
    server.wait()
    same(old.recv(1), b"", "a connection to a killed job")
    eventually(relays, 0, "the relays")

    ours, theirs = socket.socketpair()
    child = subprocess.Popen(["cat"], stdin=theirs, stdout=theirs, stderr=subprocess.DEVNULL)
    ours.sendall(b"x")
    same(ours.recv(1), b"x", "the echo")
    move(child.pid, "node2")
    subprocess.run(["pkill", "-KILL", "-x", "cfs-unix"], check=True)
    same(child.wait(), 0, "the status of a job that has lost its input")


def many_clients():
    name = "/tmp/many"
    server = start(name)
    clients = [connect(name, "echo") for _ in range(200)]
    for node in TOUR:
        for i, s in enumerate(clients):
            s.sendall(b"%4d" % i)
        move(server.pid, node)
        for i, s in enumerate(clients):
            same(receive(s, 4), b"%4d" % i, "the echo")
    stop(server, name)


def keep_busy(stream, packets):
    """For unix-crash.sh: checks the clients at each line of the standard input, until its end."""
    eventually(lambda: answers(packets), True, "the server answers")
    clients = all_clients(stream, packets)
    for _ in sys.stdin:
        for client in clients:
            client.goes_on()
        print(ask(stream, "who").split()[0], flush=True)
    for client in clients:
        client.finish()
    ask(stream, "exit")


if __name__ == "__main__":
    if sys.argv[1:2] == ["keep_busy"]:
        keep_busy(*sys.argv[2:])
    else:
        run_scenes([listeners, busy_clients, waiting_data, other_user, passed_streams,
                    typed_keys, socket_as_stdio, refused, bound_while_away, killed, many_clients])
