#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A server on Unix sockets, for the tests that move it: unix_server.py [seq:]NAME...

A NAME that starts with @ is abstract. Each client first sends one command of COMMAND_LEN bytes.
"""
import fcntl
import os
import random
import socket
import struct
import sys
import termios
import threading
import time
import tty

COMMAND_LEN = 128
released = threading.Event()
accepting = threading.Event()
listeners = {}


def address(name):
    """Returns the socket's type and address."""
    kind = socket.SOCK_SEQPACKET if name.startswith("seq:") else socket.SOCK_STREAM
    name = name.removeprefix("seq:")
    return kind, "\0" + name[1:] if name[0] == "@" else name


def connect(name, *command):
    kind, where = address(name)
    s = socket.socket(socket.AF_UNIX, kind)
    s.connect(where)
    s.sendall(" ".join(map(str, command)).encode().ljust(COMMAND_LEN))
    return s


def read_all(s):
    return b"".join(iter(lambda: s.recv(1 << 18), b""))


def ask(name, *command):
    with connect(name, *command) as s:
        return read_all(s).decode()


def do_who(s):
    _, uid, gid = struct.unpack("3i", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    s.sendall(f"{socket.gethostname()} {uid} {gid}".encode())


def do_who_later(s):
    s.recv(1)
    do_who(s)


def receive_sender(s):
    """Returns a byte, and the user and group that have sent it. S must have SO_PASSCRED."""
    data, control, _, _ = s.recvmsg(1, socket.CMSG_SPACE(12))
    return data, "%d %d" % struct.unpack("3i", control[0][2])[1:] if data else ""


def do_senders(s):
    s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    s.sendall(b".")
    while (got := receive_sender(s))[0]:
        s.sendall(got[1].encode())


def do_speak_as(s, uid):
    if (pid := os.fork()) == 0:
        os.setgid(int(uid))
        os.setuid(int(uid))
        s.recv(1)
        s.sendall(b"x")
        os._exit(0)
    os.waitpid(pid, 0)


def do_passcred(s):
    s.recv(1)
    s.sendall(b"%d" % s.getsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED))


def do_echo(s):
    while data := s.recv(1 << 18):
        s.sendall(data)
    s.sendall(b"bye")


def do_echo_later(s):
    released.wait()
    do_echo(s)


def do_flood(s, size):
    s.sendall(random.Random(size).randbytes(int(size)))


def do_last_word(s):
    """Stops writing, and keeps what it reads afterwards."""
    s.shutdown(socket.SHUT_WR)
    heard.append(read_all(s))


def do_heard(s):
    s.sendall(b" ".join(heard))


def do_release(_):
    released.set()


def do_stop_accepting(_):
    accepting.clear()


def do_accept(_):
    accepting.set()


def do_ask(s, name):
    s.sendall(ask(name, "who").encode())


def do_listen(_, name):
    listen(name)


def do_chmod(_, name, mode):
    os.chmod(name, int(mode, 8))


def do_chown(_, name, uid, gid):
    os.chown(name, int(uid), int(gid))


def do_owner(s, name):
    s.sendall(b"%d %d" % os.stat(name)[4:6] if os.path.exists(name) else b"none")


def do_unlink(_, name):
    os.unlink(name)


def do_close(_, name):
    listeners[name].shutdown(socket.SHUT_RD)


def do_copy(s, size):
    """Gets two descriptors, and after each further byte copies SIZE bytes between them."""
    _, fds, _, _ = socket.recv_fds(s, 1, 2)
    while s.recv(1):
        os.write(fds[1], os.read(fds[0], int(size)).upper() or b"<end>")
        s.sendall(b".")
    for fd in fds:
        os.close(fd)


def do_keys(s, count, ending):
    """Gets a terminal, and gives it back when it has read COUNT of three keys."""
    fd = socket.recv_fds(s, 1, 1)[1][0]
    before = termios.tcgetattr(fd)
    tty.setraw(fd)
    s.sendall(b".")
    while fcntl.ioctl(fd, termios.FIONREAD, bytes(4)) != struct.pack("i", 3):
        time.sleep(0.02)
    os.read(fd, int(count))
    if ending == "restore":
        termios.tcsetattr(fd, termios.TCSANOW, before)
    os.write(fd, b"bye")
    os.close(fd)


def do_pass(s):
    socket.send_fds(s, [b"x"], [0])
    s.recv(1)


def do_exit(_):
    os._exit(0)


heard = []


def serve(s):
    with s:
        try:
            verb, *args = s.recv(COMMAND_LEN, socket.MSG_WAITALL).decode().split()
            globals()["do_" + verb](s, *args)
        except (BrokenPipeError, ConnectionResetError):
            pass


def accept_all(listener, obeys):
    with listener:
        is_last = False
        while not is_last or accepting.wait():
            try:
                client = listener.accept()[0]
                is_last = obeys and not accepting.is_set()
                threading.Thread(target=serve, args=(client,)).start()
            except OSError:
                return


def listen(name):
    kind, where = address(name)
    s = socket.socket(socket.AF_UNIX, kind)
    s.bind(where)
    s.listen(5)
    # The first listener always accepts, so that a client can start the others again.
    threading.Thread(target=accept_all, args=(s, bool(listeners))).start()
    listeners[name] = s


if __name__ == "__main__":
    os.umask(0)
    accepting.set()
    for argument in sys.argv[1:]:
        listen(argument)
    while True:
        time.sleep(60)
