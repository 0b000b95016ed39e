# SPDX-License-Identifier: GPL-2.0-or-later
"""dumped_waits.py CRIU [SCENE...]: dumps and restores waiters.py. Runs as PID 1 of a namespace.

The waits last for hours. Their deadlines are read from the kernel, so nothing depends on speed.
"""
import contextlib
import ctypes
import itertools
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

from shell_jobs import eventually, read, same

CRIU = sys.argv[1]
WAITERS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "waiters.py")
HAS_POLL = os.uname().machine == "x86_64"
TIMED = ["poll", "poll_many", "poll_nothing"] if HAS_POLL else []
TIMED += ["futex", "futex_shared", "nanosleep", "nanosleep_rest", "realtime", "monotonic_rest"]
ENDLESS = ["poll_forever", "sleep_forever", "pause", "select", "read"]
NSEC = 10**9
ROUNDING_NS = 2 * 10**6  # poll counts milliseconds, and timers have slack
TIMER = re.compile(r"(?<=hrtimer_wakeup, )(.*\n) # expires at (\d+)-.*")
libc = ctypes.CDLL(None)


def criu(*args, prefix=()):
    done = subprocess.run([*prefix, CRIU, *args, "--images-dir=.", "--manage-cgroups=ignore",
                           "--network-lock=skip", "--log-file=log"])
    same(done.returncode, 0, f"{read('log')}status of criu {args[0]}")


def published(name):
    eventually(lambda: os.path.islink(name), True, f"{name} exists")
    return os.readlink(name)


class Waiter:
    def __init__(self, index, call, seconds):
        self.call, self.result_name = call, f"{index}.result"
        tid, began, syscall = published(f"{index}.began").split(":")
        self.tid, self.number = int(tid), int(syscall.split()[0])
        eventually(lambda: read(f"/proc/{tid}/syscall").startswith(syscall), True, f"{call} blocks")
        self.earliest = int(began) + seconds * NSEC
        self.latest = time.monotonic_ns() + seconds * NSEC + ROUNDING_NS

    def state(self):
        return read(f"/proc/{self.tid}/stat").split()[2]

    def has_not_returned(self):
        assert not os.path.islink(self.result_name), \
            f"{self.call} returned {os.readlink(self.result_name)}"

    def has_timer(self):
        self.has_not_returned()
        for timer in TIMER.finditer(read("/proc/timer_list")):
            if self.earliest <= int(timer[2]) <= self.latest:
                self.earliest, self.latest = int(timer[2]), int(timer[2]) + ROUNDING_NS
                return True
        return False

    def returns(self, result):
        same(published(self.result_name), result, f"result of {self.call}")
        os.unlink(self.result_name)


class Process:
    def __init__(self, calls):
        os.chdir(tempfile.mkdtemp(dir=work))
        waits = [(i, call, 7777 + 1000 * i) for i, call in enumerate(calls)]
        self.pid = os.posix_spawn(
            sys.executable, [sys.executable, "-S", WAITERS, *(f"{c}:{s}" for _, c, s in waits)], {},
            setsid=True,
            file_actions=[(os.POSIX_SPAWN_OPEN, fd, os.devnull, os.O_RDWR, 0) for fd in range(3)])
        self.waiters = [Waiter(*wait) for wait in waits]
        self.timed = [w for w in self.waiters if w.call in TIMED]
        self.still_waits()

    def is_in_state(self, state):
        eventually(lambda: {w.state() for w in self.waiters}, {state}, "states of the threads")

    def still_waits(self):
        self.is_in_state("S")
        for w in self.timed:
            eventually(w.has_timer, True, f"{w.call} has its deadline")
        for w in self.waiters:
            w.has_not_returned()

    def returns(self, result):
        for w in self.waiters:
            w.returns(result)

    def interrupt(self):
        for w in self.waiters:
            same(libc.tgkill(self.pid, w.tid, signal.SIGUSR1), 0, "tgkill")

    def continues(self):
        self.is_in_state("T")
        os.kill(self.pid, signal.SIGCONT)
        self.still_waits()

    def dump(self, leave="running", prefix=()):
        self.dump_began = time.monotonic_ns()
        criu("dump", f"--tree={self.pid}", f"--leave-{leave}", prefix=prefix)

    def check_image(self):
        lines = {int(line.split()[0]): line.split() for line in read("sleeps.img").splitlines()}
        for w in self.timed:
            _, number, _, left = lines[w.tid]
            same(int(number), w.number, f"system call of {w.call}")
            least, most = w.earliest - time.monotonic_ns(), w.latest - self.dump_began
            assert least <= int(left) <= most, f"{w.call} has {left} ns left, not {least} to {most}"

    def replace_by_copy(self, *options):
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)
        criu("restore", "--restore-detached", *options)
        for w in self.timed:
            w.latest += time.monotonic_ns() - self.dump_began


@contextlib.contextmanager
def edited_timer_list(edit):
    """Each reader of /proc/timer_list gets edit(the real text), through a FIFO of its own."""
    fifos, is_over = [], False

    def cover():
        fifos.append(os.path.abspath(f"timers.{len(fifos)}"))
        os.mkfifo(fifos[-1])
        subprocess.run(["mount", "-n", "--bind", fifos[-1], "/proc/timer_list"], check=True)

    def serve(real):
        while True:
            with open(fifos[-1], "w") as fifo:
                if is_over:
                    return
                real.seek(0)
                fifo.write(edit(real.read()))
                cover()

    with open("/proc/timer_list") as real:
        cover()
        server = threading.Thread(target=serve, args=[real], daemon=True)
        server.start()
        yield
        is_over = True
        read(fifos[-1])
        server.join()
    assert fifos[1:], "CRIU did not read the list"
    for _ in fifos:
        same(libc.umount(b"/proc/timer_list"), 0, "umount")


def during_dump(action, nth_read=0):
    reads = itertools.count()

    def edit(text):
        if next(reads) == nth_read:
            action()
        return text
    return edited_timer_list(edit)


def foreign_timer():
    """One read of the list skips the thread's timer, and shows a short one of another process."""
    p = Process(TIMED[:1])
    sightings = itertools.count()

    def swap(timer):
        if int(timer[2]) != p.timed[0].earliest or next(sightings):
            return timer[0]
        now = time.monotonic_ns()
        return f"{timer[1]} # expires at {now}-{now} nsecs [in 0 to 0 nsecs]"

    with edited_timer_list(lambda text: TIMER.sub(swap, text)):
        p.dump()
    assert next(sightings), "the timer was never in the list"
    p.still_waits()
    p.check_image()
    p.replace_by_copy()
    p.still_waits()


def empty_timer_list():
    p = Process(TIMED)
    with edited_timer_list(lambda text: ""):
        p.dump()
    assert "waits again for all of 7777000 ms" in read("log"), read("log")
    p.still_waits()


def repeated_dumps():
    p = Process(TIMED + ENDLESS)
    for _ in range(int(os.environ.get("CFS_DUMPS", 20))):
        p.dump()
        p.check_image()
    p.still_waits()
    p.replace_by_copy()
    p.still_waits()


def many_threads():
    p = Process(["futex"] * 100)
    p.dump()
    p.check_image()


def time_namespace():
    p = Process(TIMED)
    p.dump(prefix=["unshare", "--time", "--fork", "--monotonic=1000000"])
    p.still_waits()
    p.check_image()


def event_during_dump():
    if not HAS_POLL:
        print("skipped scene: an event during a dump: needs the system call poll")
        return
    for nth_read in 0, 1:
        p = Process(["poll", "poll_many", "poll_forever"])
        with open("fifo", "wb", 0) as fifo, during_dump(lambda: fifo.write(b"x"), nth_read):
            p.dump()
        p.returns("1")
        p.replace_by_copy()
        p.returns("1")


def signal_during_dump():
    for main in TIMED[0], "pause":
        p = Process([main, "futex", "nanosleep", *ENDLESS])
        with during_dump(p.interrupt):
            p.dump()
        p.returns("EINTR")
        p.replace_by_copy()
        p.returns("EINTR")


def stop_during_dump():
    p = Process(TIMED[:1])
    with during_dump(lambda: os.kill(p.pid, signal.SIGSTOP)):
        p.dump()
    p.continues()


def stop_during_restore():
    p = Process(TIMED)
    p.dump()
    p.replace_by_copy("--leave-stopped")
    p.continues()


def stopped():
    p = Process(TIMED + ENDLESS)
    p.dump(leave="stopped")
    p.is_in_state("T")
    p.dump()
    p.continues()
    p.check_image()
    p.replace_by_copy()
    p.continues()


SCENES = [foreign_timer, empty_timer_list, repeated_dumps, many_threads, time_namespace,
          event_during_dump, signal_during_dump, stop_during_dump, stop_during_restore, stopped]

# CRIU cannot save descriptors of another mount namespace.
os.closerange(3, 1024)
with tempfile.TemporaryDirectory() as work:
    for scene in [globals()[name] for name in sys.argv[2:]] or SCENES:
        print(time.strftime("%T"), scene.__name__, flush=True)
        scene()
