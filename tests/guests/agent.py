#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""agent.py SOCKET [--wait SECONDS] -- COMMAND...

Runs a command in a guest by its QEMU guest agent; output, errors and exit status come back, standard input goes there
when it is no terminal.  With --wait the guest may still be booting.  124: it does not answer."""
import argparse
import base64
import fcntl
import json
import os
import random
import socket
import sys
import time

POLL_S = 0.05
POLL_MAX_S = 0.5  # each question costs the guest a good part of its processor
ANSWER_S = 120  # an emulated guest that runs many jobs is slow to answer


class Agent:
    """One conversation; the agent has one at a time, so others wait for the lock."""

    def __init__(self, path, limit):
        self.lock = open(path + ".lock", "w")
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(limit)
        self.sock.connect(path)
        self.file = self.sock.makefile("rwb")
        # 0xff ends what an earlier, cut-off conversation left half said; the agent complains of it, and of what it was.
        number = random.getrandbits(31)
        self.file.write(b"\xff")
        self.say("guest-sync-delimited", {"id": number})
        while self.hear().get("return") != number:
            pass

    def say(self, command, arguments):
        self.file.write(json.dumps({"execute": command, "arguments": arguments}).encode() + b"\n")
        self.file.flush()

    def hear(self):
        line = self.file.readline()
        if not line:
            raise ConnectionError("the guest is gone")
        return json.loads(line.lstrip(b"\xff"))

    def ask(self, command, arguments):
        self.say(command, arguments)
        answer = self.hear()
        if "error" in answer:
            raise RuntimeError(answer["error"]["desc"])
        return answer["return"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.sock.close()
        self.lock.close()


def connect_when_up(path, seconds):
    end = time.monotonic() + seconds
    while True:
        try:
            return Agent(path, min(5, seconds) if seconds else ANSWER_S)
        except OSError:
            if time.monotonic() >= end:
                raise
            time.sleep(POLL_S)


def run(path, wait, command):
    start = {"path": command[0], "arg": command[1:], "capture-output": True}
    if not sys.stdin.isatty():
        start["input-data"] = base64.b64encode(sys.stdin.buffer.read()).decode()
    with connect_when_up(path, wait) as agent:
        pid = agent.ask("guest-exec", start)["pid"]
    pause = POLL_S
    while True:
        with Agent(path, ANSWER_S) as agent:
            status = agent.ask("guest-exec-status", {"pid": pid})
        if status["exited"]:
            break
        time.sleep(pause)
        pause = min(1.5 * pause, POLL_MAX_S)
    sys.stdout.buffer.write(base64.b64decode(status.get("out-data", "")))
    sys.stderr.buffer.write(base64.b64decode(status.get("err-data", "")))
    return status["exitcode"] if "exitcode" in status else 128 + status["signal"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("socket")
    parser.add_argument("--wait", type=float, default=0)
    parser.add_argument("command", nargs="+")
    args = parser.parse_args()
    try:
        sys.exit(run(args.socket, args.wait, args.command))
    except OSError as e:
        print(f"guest: {os.path.basename(args.socket)}: {e}", file=sys.stderr)
        sys.exit(124)
    except RuntimeError as e:
        print(f"guest: {args.command[0]}: {e}", file=sys.stderr)
        sys.exit(127)


main()
