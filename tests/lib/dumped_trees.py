# SPDX-License-Identifier: GPL-2.0-or-later
"""dumped_trees.py CRIU [SCENE...]: dumps and restores process trees. Runs as PID 1 of a namespace.

A scene is a generator that runs in the root of a tree. The tree is dumped at its yield, and the
rest runs in the copy. If it yields a text, the dump must fail with it, and the original goes on.
"""
import glob
import os
import re
import select
import signal
import socket
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

from shell_jobs import eventually, read, same

CRIU = sys.argv[1]
ROOT_PID = 1000


def next_pid(pid):
    Path("/proc/sys/kernel/ns_last_pid").write_text(str(pid - 1))


def child(action=lambda: None):
    """Returns the pid of a child that has done the action."""
    pid = os.fork()
    if not pid:
        action()
        os.mkdir(str(os.getpid()))
        signal.pause()
    eventually(Path(str(pid)).exists, True, "the child is ready")
    return pid


class Watched:
    """An epoll descriptor that watches a pipe."""

    def __init__(self, pipe=None):
        self.r, self.w = pipe or os.pipe()
        self.epoll = select.epoll()
        self.epoll.register(self.r, select.EPOLLIN)

    def close(self):
        os.close(self.r)

    def reuse_number(self):
        os.dup2(os.eventfd(1), self.r, inheritable=False)

    def works(self):
        same(self.epoll.poll(0), [], "events of the empty pipe")
        os.write(self.w, b"x")
        same(self.epoll.poll(0), [(self.r, select.EPOLLIN)], "events")


def child_closed():
    w = Watched()
    child(w.close)
    yield
    w.works()
    w.epoll.unregister(w.r)


def child_reused():
    w = Watched()
    child(w.reuse_number)
    yield
    w.works()


def parent_closed():
    w = Watched()
    child()
    w.close()
    yield
    w.works()


def two_files_with_one_number():
    w = Watched()
    child()
    w.reuse_number()
    w.epoll.register(w.r, select.EPOLLOUT)
    yield
    w.epoll.unregister(w.r)
    w.works()


def nobody_has_both():
    os.mkfifo("fifo")
    w = Watched([os.open("fifo", os.O_RDWR) for _ in range(2)])
    child(w.epoll.close)
    w.close()
    yield
    w.works()


def one_file_with_two_numbers():
    w = Watched()
    other = os.dup(w.r)
    w.epoll.register(other)
    w.close()
    yield
    w.epoll.unregister(other)
    w.works()


def epoll_took_the_number():
    w = Watched()
    os.dup(w.r)
    os.dup2(w.epoll.fileno(), w.r, inheritable=False)
    yield
    w.works()


def nested():
    w, outer = Watched(), select.epoll()
    outer.register(w.epoll)
    child(w.epoll.close)
    yield
    w.works()
    same(outer.poll(0), [(w.epoll.fileno(), select.EPOLLIN)], "events of the outer epoll")


def epoll_in_flight():
    w, (a, b) = Watched(), socket.socketpair()
    socket.send_fds(a, [b"x"], [w.epoll.fileno()])
    w.epoll.close()
    child(w.close)
    yield
    w.epoll = select.epoll.fromfd(socket.recv_fds(b, 1, 1)[1][0])
    w.works()


def target_outside_the_tree():
    w = Watched()
    if not os.fork():
        child(os.setsid)
        os._exit(0)
    os.wait()
    w.reuse_number()
    yield "that no dumped process has open"
    w.works()


def files_of_dead_processes():
    """With so many, one of CRIU's stand-ins for them runs before the root creates its group."""
    for pid in [child() for _ in range(30)]:
        os.open(f"/proc/{pid}/stat", os.O_RDONLY)
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
    member = child()
    yield
    same(os.getpgid(member), ROOT_PID, "group")


def leader_left_its_group():
    leader = child(os.setpgrp)
    os.setpgid(child(), leader)
    os.setpgid(leader, ROOT_PID)
    yield "whose leader has joined another group"


def play(scene, first_child_pid):
    os.setpgrp()
    for fd in range(3):
        os.dup2(os.open("output", os.O_RDWR | os.O_CREAT | os.O_APPEND), fd)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    next_pid(first_child_pid)
    try:
        for refusal in scene():
            os.symlink(refusal or "none", "refusal")
            signal.sigwait([signal.SIGUSR1])
    except Exception:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def criu(status, *args):
    next_pid(5 * ROOT_PID)
    done = subprocess.run([CRIU, *args, "--images-dir=.", "--manage-cgroups=ignore", "--shell-job",
                           "--network-lock=skip", "--log-file=log"], stdin=subprocess.DEVNULL)
    same(done.returncode, status, f"{read('log')}status of criu {args[0]}")


def descriptors():
    """Whether each is closed on exec, and the numbers, events and data that it watches."""
    infos = {path: read(path) for path in glob.glob("/proc/[0-9][0-9]*/fdinfo/*")}
    return {path: (int(info.split()[3], 8) & os.O_CLOEXEC, sorted(re.findall("tfd:.*pos", info)))
            for path, info in infos.items()}


def end_descendants():
    while children := read("/proc/thread-self/children").split():
        os.kill(int(children[0]), signal.SIGKILL)
        os.waitpid(int(children[0]), 0)


def check(scene, first_child_pid):
    next_pid(ROOT_PID)
    if not os.fork():
        play(scene, first_child_pid)
    eventually(lambda: read("output") or os.path.islink("refusal"), True, "the tree is ready")
    refusal, before = os.readlink("refusal"), descriptors()
    criu(int(refusal != "none"), "dump", f"--tree={ROOT_PID}", "--leave-running")
    if refusal == "none":
        end_descendants()
        criu(0, "restore", "--restore-detached")
    else:
        assert refusal in read("log"), read("log")
    same(descriptors(), before, "descriptors")
    os.kill(ROOT_PID, signal.SIGUSR1)
    same(os.waitpid(ROOT_PID, 0)[1], 0, f"{read('output')}status of the root")
    end_descendants()


SCENES = [child_closed, child_reused, parent_closed, two_files_with_one_number, nobody_has_both,
          one_file_with_two_numbers, epoll_took_the_number, nested, epoll_in_flight,
          target_outside_the_tree, files_of_dead_processes, leader_left_its_group]

same(os.getpid(), 1, "pid")
os.setsid()
# CRIU cannot save descriptors of another mount namespace.
os.closerange(3, 1024)
with tempfile.TemporaryDirectory() as work:
    for chosen in [globals()[name] for name in sys.argv[2:]] or SCENES:
        for first in ROOT_PID // 2, ROOT_PID * 2:
            print(f"{chosen.__name__}, children from pid {first}", flush=True)
            os.chdir(tempfile.mkdtemp(dir=work))
            check(chosen, first)
