# SPDX-License-Identifier: GPL-2.0-or-later
"""What compare measures. A group is what one column does in one turn; it yields (key of a row, sample)."""
import collections
import contextlib
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator

from columns import CLIENT, OTHER, REMOTE, SERVER, Cfs, Column
from harness import run

Row = collections.namedtuple("Row", "key title unit")
Group = collections.namedtuple("Group", "name rows measure")
Samples = Iterator[tuple[str, dict[str, float]]]

SMALL = {"create": "create", "mkdir": "mkdir", "create_4k": "create + 4 KiB", "read_4k": "open + read + close",
         "rename": "rename", "unlink": "unlink"}
SMALL_SECONDS = 0.2
IO_SECONDS = 0.5
WARM_FILES = 100  # So many are visited by stat_again of fsbench.
PLENTY = 500000  # This is the count for what only time ends.
STATUS_FILES = 1368
AS_NOBODY = "setpriv --reuid=65534 --regid=65534 --clear-groups"
GIT = "git -c user.name=bench -c user.email=bench@example.org -c gc.auto=0"


class Load:
    """How much is done, and with what. Inputs are made on the local disk when they are first needed."""

    def __init__(self, work, fsbench, scale, postgres):
        self.work, self.fsbench, self.scale, self.postgres = work, fsbench, scale, postgres
        self.mariadb = None
        self.wanted = set()
        self.mib = self.count(64)

    def count(self, usual, least=1):
        return max(int(usual * self.scale), least)

    def wants(self, *keys):
        return not self.wanted.isdisjoint(keys)

    def command(self, directory, count, ops, threads=1, seconds=0, settles=False, waits=False):
        return (f"{self.fsbench} {'-f ' * settles}{'-w ' * waits}-t {threads} -s {seconds * self.scale} -m {self.mib} "
                f"{directory} {count} {ops}")

    def bench(self, col, directory, *args, node=CLIENT, first=":", **kw):
        """Returns fsbench's results, each with the daemons' processor time. FIRST is a command that runs before."""
        command = self.command(directory, *args, waits=True, **kw)
        output, laps = col.sh_in_laps(f"mkdir -p {directory}; {first}; {command}", node)
        results = json.loads(output)
        for result, used in zip(results.values(), laps[1:]):
            result.update(cost(used, result["count"]))
        return results

    def tarball(self, files=800):
        """Real files that every build machine has."""
        tarball, top = self.work / f"tree-{files}.tar", pathlib.Path("/usr/include")
        if not tarball.exists():
            names = sorted((str(p.relative_to(top)) for p in top.rglob("*.h") if p.is_file() and not p.is_symlink()),
                           key=lambda name: (not name.startswith("linux/"), name))
            run("tar", "-C", top, "-cf", tarball, "-T", "-", input="\n".join(names[:self.count(files)]))
        return tarball

    def repository(self):
        repository = self.work / "repository"
        if not repository.exists():
            repository.mkdir()
            run("sh", "-ec", f"tar --no-same-owner -xf {self.tarball()}; git init -q; git add .; "
                f"{GIT} commit -qm tree; git gc -q", cwd=repository)
        return repository


def cost(used: tuple[float, float], count: float = 1) -> dict[str, float]:
    """The daemons' processor time for one of COUNT operations."""
    return {"cpu_us": used[0] * 1e6 / max(count, 1), "busiest_us": used[1] * 1e6 / max(count, 1)}


def sample(result, factor=1):
    return {"value": result["per_second"] * factor,
            **{field: result[field] for field in ("p50_us", "p99_us", "cpu_us", "busiest_us") if field in result}}


def timed(col, command, count=None):
    """A sample of the command's seconds, or of its COUNT operations per second. Entering the node does not count."""
    clock = col.clock()
    began, ended = col.sh(f"echo $EPOCHREALTIME; {{ {command}; }} >/dev/null; echo $EPOCHREALTIME").split()
    seconds = float(ended) - float(began)
    return {"value": count / seconds if count else seconds, **cost(clock.lap(), count or 1)}


def once(col, what):
    """Is true the first time that it is asked of this column."""
    is_new = what not in col.prepared
    col.prepared.add(what)
    return is_new


@contextlib.contextmanager
def beside(col, node, script):
    """Runs a script that ends when the file /run/busy goes, or by itself. Its output is in the list afterwards."""
    col.sh(": >/run/busy", node)
    process, output = col.lab.start(node, "bash", "-ec", script), []
    try:
        yield output
    finally:
        col.sh("rm /run/busy", node)
        try:
            output.append(process.communicate(timeout=20)[0])
        finally:
            process.kill()


def small(threads, hog=False):
    tag = f"{threads}hog" if hog else str(threads)
    title = f"{threads} thread{'s' * (threads > 1)}{' beside a hog' * hog}"

    def measure(load, col, here):
        spin = "while [ -e /run/busy ]; do for ((i = 0; i < 10000; i++)); do :; done; done"
        with beside(col, CLIENT, spin) if hog else contextlib.nullcontext():
            results = load.bench(col, here, load.count(5000, threads), " ".join(SMALL), threads, SMALL_SECONDS, True)
        for op in SMALL:
            yield f"{op}.{tag}", sample(results[op])

    return Group(f"small.{tag}", [Row(f"{op}.{tag}", f"{name}, {title}", "/s") for op, name in SMALL.items()], measure)


def prepare_cold(load, col, base, nr_stat, nr_ls):
    if load.wants("stat.cold", "stat.warm"):
        load.bench(col, f"{base}/stat", nr_stat, "create")
    if load.wants("ls.cold", "ls.warm"):
        load.bench(col, f"{base}/ls", nr_ls, "create")
    if load.wants("find.cold"):
        col.sh(f"mkdir -p {base}/find; tar -C {base}/find -xf {load.tarball()}")
    for key in "seq_read.cold", "rand_read.1", "rand_read.16":
        if load.wants(key):
            load.bench(col, f"{base}/{key}", load.mib, "seq_write")


def cold(load, col, _):
    """Each cold row has files of its own, so one new mount and one emptying of the kernel's caches do for all."""
    base, nr_stat, nr_ls = f"{col.root}/cold", load.count(2000, WARM_FILES), load.count(10000)
    if once(col, "cold"):
        prepare_cold(load, col, base, nr_stat, nr_ls)
    col.remount()
    os.sync()
    pathlib.Path("/proc/sys/vm/drop_caches").write_text("3")
    col.sh(f"ls -l /etc; find /run -maxdepth 1; cat {load.fsbench} >/dev/null; ls {base}")
    if load.wants("stat.cold", "stat.warm"):
        yield "stat.cold", sample(load.bench(col, f"{base}/stat", nr_stat, "stat")["stat"])
        warm = load.bench(col, f"{base}/stat", load.count(100000), "stat_again", 1, IO_SECONDS)
        yield "stat.warm", sample(warm["stat_again"])
    if load.wants("ls.cold", "ls.warm"):
        for key in "ls.cold", "ls.warm":
            yield key, timed(col, f"ls -l {base}/ls", nr_ls)
    if load.wants("find.cold"):
        yield "find.cold", timed(col, f"find {base}/find -size +1")
    if load.wants("seq_read.cold"):
        yield "seq_read.cold", sample(load.bench(col, f"{base}/seq_read.cold", load.mib, "seq_read")["seq_read"], 1.048576)
    for jobs in 1, 16:
        key = f"rand_read.{jobs}"
        if load.wants(key):
            yield key, sample(load.bench(col, f"{base}/{key}", PLENTY, "rand_read", jobs, IO_SECONDS)["rand_read"])


def writes(load, col, here):
    yield "seq_write", sample(load.bench(col, here, load.mib, "seq_write")["seq_write"], 1.048576)
    if load.wants("fsync_4k"):
        yield "fsync_4k", sample(load.bench(col, here, PLENTY, "fsync_4k", 1, IO_SECONDS)["fsync_4k"])
    for jobs in 1, 16:
        # passthrough_ll hands O_DIRECT on with a buffer that is not aligned, and fails.
        if load.wants(f"rand_write.{jobs}") and col.is_shared:
            result = load.bench(col, here, load.count(10000, jobs), "rand_write", jobs, IO_SECONDS)
            yield f"rand_write.{jobs}", sample(result["rand_write"])
    col.sh(f"rm {here}/large")


def remote(load: Load, col: Column, here: str) -> Samples:
    """The reads come from a new mount. The servers keep their caches."""
    def measure(op: str, count: int, seconds: float = IO_SECONDS, factor: float = 1) -> Samples:
        if op == "seq_write" or load.wants(f"remote.{op}"):
            yield f"remote.{op}", sample(load.bench(col, here, count, op, 1, seconds, node=REMOTE)[op], factor)

    if not col.is_shared:
        return
    yield from measure("seq_write", load.mib, 0, 1.048576)
    yield from measure("fsync_4k", PLENTY)
    yield from measure("rand_write", load.count(10000))
    col.remount(REMOTE)
    yield from measure("rand_read", PLENTY)
    if load.wants("remote.seq_read"):
        col.remount(REMOTE)
        col.sh(f"cat {here}/large >/dev/null", OTHER)
        yield from measure("seq_read", load.mib, 0, 1.048576)
    col.sh(f"rm {here}/large", REMOTE)


def tree(load, col, here):
    col.sh(f"mkdir -p {here}/a; cat {load.tarball()} >/dev/null; tar --version; cp --version")
    yield "untar", timed(col, f"tar -C {here}/a -xf {load.tarball()}")
    if load.wants("cp"):
        yield "cp", timed(col, f"cp -a {here}/a {here}/b")
    yield "rm", timed(col, f"rm -rf {here}/a")


def git(load, col, here):
    source = load.repository()
    col.sh(f"git -C {source} status; cat {source}/.git/objects/pack/* >/dev/null")
    yield "git.clone", timed(col, f"git clone -q --no-hardlinks {source} {here}")
    # Files that are as young as the index would be read again each time.
    col.sh(f"touch -d '2 seconds' {here}/.git/index")
    yield "git.status", timed(col, f"git -C {here} --no-optional-locks status")


def requests_of_status(col: Column, repository: str, options: str) -> int:
    """Counts in the debugging log of a mount of its own."""
    status = f"git -C /run/counted/{repository} --no-optional-locks status >/dev/null"
    count = "grep -c 'channel: request' /run/counted.log"
    col.sh("mkdir -p /run/counted; rm -f /run/counted.log")
    col.daemon(f"CFS_LOG=debug mount -t fuse.cfs -o log=/run/counted.log{options} cfs /run/counted")
    try:
        before, after = col.sh(f"{status}; sleep 1; {count}; {status}; {count}").split()
    finally:
        col.sh("umount -R /run/counted")
    return int(after) - int(before)


def status_requests(load: Load, col: Column, here: str) -> Samples:
    if not isinstance(col, Cfs):
        return
    col.sh(f"mkdir {here}; cd {here}; tar --no-same-owner -xf {load.tarball(STATUS_FILES)}; git init -q; git add .; "
           f"{GIT} commit -qm tree; touch -d '2 seconds' .git/index; sync .")
    repository = os.path.relpath(here, col.root)
    yield "git.requests", {"value": requests_of_status(col, repository, "")}
    if "longcache" in col.sh("mount.fuse.cfs --help"):
        yield "git.requests.long", {"value": requests_of_status(col, repository, ",longcache")}


def make(load, col, here):
    col.sh(f"mkdir {here}; cd {here}; for i in $(seq {load.count(30, 2)}); do "
           "echo \"int f$i(int);\" >h$i.h; echo \"#include \\\"h$i.h\\\"\" >>all.h; "
           "printf '#include <stdio.h>\\n#include \"all.h\"\\nint f%d(int x) { return printf(\"%%d\", x); }\\n' $i >f$i.c; "
           "done; printf 'CFLAGS = -O2 -MMD -fPIC\\nlib.so: $(patsubst %%.c,%%.o,$(wildcard *.c))\\n"
           "\\t$(CC) -shared -o $@ $^\\n' >Makefile; cc -shared -fPIC -o /tmp/warm.so f1.c; make --version")
    yield "make", timed(col, f"env -u MAKEFLAGS make -C {here} -j2 CC=cc")


def sqlite(load, col, here):
    count = load.count(100)
    col.sh(f"mkdir {here}; sqlite3 {here}/db 'create table t(a integer primary key, b)'; "
           f"for i in $(seq {count}); do echo 'insert into t(b) values (randomblob(200));'; done >/tmp/inserts")
    yield "sqlite", timed(col, f"sqlite3 -bail {here}/db </tmp/inserts", count)


@contextlib.contextmanager
def postgres(load, col, data):
    """Yields how pgbench is called."""
    tools = f"cd /; {AS_NOBODY} env LD_LIBRARY_PATH={load.postgres.parents[2]}/{os.uname().machine}-linux-gnu {load.postgres}"
    col.daemon(f"{tools}/pg_ctl -D {data} -w -o '-k /tmp -h \"\"' start")
    try:
        yield f"{tools}/pgbench -h /tmp"
    finally:
        col.sh(f"{tools}/pg_ctl -D {data} -w -m fast stop")


def pgbench(load, col, _):
    model, data = load.work / "postgres", f"{col.root}/postgres"
    if not col.serves_users:
        return
    if not model.exists():
        col.sh(f"install -d -o 65534 -m 700 {model}; cd /; {AS_NOBODY} {load.postgres}/initdb -N -A trust {model}")
        with postgres(load, col, model) as command:
            col.sh(f"{command} -i postgres")
        col.sh(f"rm -r {model}/base/[14]")  # The two templates are most of the files.
    if once(col, "postgres"):
        col.sh(f"cp -a {model} {data}")
    with postgres(load, col, data) as command:
        clock = col.clock()
        output = col.sh(f"{command} -n -N -c 4 -T {load.count(1)} postgres")
        used = cost(clock.lap(), int(re.search(r"actually processed: (\d+)", output)[1]))
    yield "pgbench", {"value": float(re.search(r"tps = ([0-9.]+)", output)[1]), **used}


def mariadb(load: Load, col: Column, _: str) -> Samples:
    model, data, count = load.work / "mariadb", f"{col.root}/mariadb", load.count(400, 4)
    tools = f"env LD_LIBRARY_PATH={load.mariadb}/lib/{os.uname().machine}-linux-gnu {load.mariadb}"
    # passthrough_ll cannot write with O_DIRECT, which is InnoDB's default.
    options = f"--no-defaults --basedir={load.mariadb} --innodb-log-file-size=16M --innodb-flush-method=fsync"
    client = "--no-defaults --socket=/tmp/mariadb.sock"
    if not model.exists():
        col.sh(f"{tools}/bin/mariadb-install-db {options} --datadir={model} --force --skip-test-db")
    if once(col, "mariadb"):
        col.sh(f"cp -a {model} {data}")
    col.daemon(f"setsid -f {tools}/sbin/mariadbd {options} --datadir={data} --user=root --skip-networking "
               "--socket=/tmp/mariadb.sock --pid-file=/tmp/mariadb.pid")
    try:
        col.until(f"{tools}/bin/mariadb-admin {client} ping")
        clock = col.clock()
        output = col.sh(f"{tools}/bin/mariadb-slap {client} --concurrency=4 --number-of-queries={count} "
                        "--create='create table t(a serial, b blob)' --query=\"insert into t(b) values (repeat('x', 200))\"")
        used = cost(clock.lap(), count)
    finally:
        col.sh("pid=$(cat /tmp/mariadb.pid); kill $pid; while [ -e /proc/$pid/cwd ]; do sleep 0.1; done")
    yield "mariadb", {"value": count / float(re.search(r"Average number of seconds.*: ([0-9.]+)", output)[1]), **used}


def longest_stall_ms(load: Load, col: Cfs, here: str, is_silent: bool) -> float:
    """A dead machine is silent: unlike the kernel of a killed cfsd, it closes no connection."""
    recorder = load.fsbench.parents[1] / "lib/recorder"  # An earlier build may lack it.
    col.sh("rm -f /run/stop")
    writer = col.lab.start(CLIENT, recorder, "--until", "/run/stop", here)
    try:
        col.until(f"[ -s {here} ]")
        if is_silent:
            col.lab("cut", SERVER)
        col.lab("kill", SERVER, "cfsd")
        col.sh(f"sleep 1; sync {here}")
    finally:
        col.sh(": >/run/stop")
        result = json.loads(writer.communicate(timeout=60)[0])
        col.lab("heal", SERVER)
        col.lab("start", SERVER)
        col.wait_for_replicas()
        col.sh(f"cfs fs move root {SERVER}")
    if result["errors"]:
        raise subprocess.CalledProcessError(1, recorder, stderr=f"{result['errors']} writes failed")
    col.sh(f"{recorder} --verify {here} {result['records']}", OTHER)
    return float(result["longest_stall_ms"])


def failover(load: Load, col: Column, here: str) -> Samples:
    """SERVER also leads the cluster until its first death, and as a rule not afterwards."""
    for key in "failover.machine", "failover":
        if isinstance(col, Cfs) and load.wants(key):
            yield key, {"value": longest_stall_ms(load, col, f"{here}-{key}", key == "failover.machine")}


def pair(load, col, here, ours, theirs):
    """Runs an operation of fsbench on CLIENT, and its counterpart on OTHER."""
    there, back = load.work / "there", load.work / "back"
    for fifo in there, back:
        fifo.unlink(missing_ok=True)
        os.mkfifo(fifo)
    col.sh(f"mkdir -p {here}")
    with beside(col, OTHER, f"exec 4<{there} 3>{back}; {load.command(here, PLENTY, theirs)}") as output:
        result = load.bench(col, here, load.count(10000), ours, 1, IO_SECONDS, first=f"exec 3>{there} 4<{back}")
    if "count" not in output[0]:
        raise subprocess.CalledProcessError(1, theirs, stderr=f"{theirs} failed on {OTHER}")
    return result[ours], json.loads(output[0])[theirs]


def two(load, col, here):
    def latency(result):
        return dict(sample(result), value=result["p50_us"])

    if not col.is_shared:
        return
    if load.wants("two.turns"):
        turns = sample(pair(load, col, f"{here}/turns", "turns", "obey")[0], 2)  # A step has a create on each node.
        yield "two.turns", dict(turns, cpu_us=turns["cpu_us"] / 2, busiest_us=turns["busiest_us"] / 2)
    if load.wants("two.writer", "two.looker"):
        writer, looker = pair(load, col, f"{here}/look", "create_4k", "look")
        yield "two.writer", sample(writer)
        if looker["count"]:
            yield "two.looker", latency(looker)
    if load.wants("two.seen"):
        yield "two.seen", latency(pair(load, col, f"{here}/seen", "seen", "obey")[0])


GROUPS = [
    small(1), small(8), small(64), small(1, hog=True), small(2), small(2, hog=True),
    Group("writes", [Row("seq_write", "sequential write + fsync", "MB/s"),
                     Row("rand_write.1", "random 4 KiB write, 1 job", "/s"),
                     Row("rand_write.16", "random 4 KiB write, 16 jobs", "/s"),
                     Row("fsync_4k", "4 KiB + fsync", "/s")], writes),
    Group("remote", [Row("remote.seq_write", "no replica: sequential write + fsync", "MB/s"),
                     Row("remote.seq_read", "no replica: sequential read, cached by the servers", "MB/s"),
                     Row("remote.rand_write", "no replica: random 4 KiB write", "/s"),
                     Row("remote.rand_read", "no replica: random 4 KiB read", "/s"),
                     Row("remote.fsync_4k", "no replica: 4 KiB + fsync", "/s")], remote),
    Group("tree", [Row("untar", "untar", "s"), Row("cp", "cp -a", "s"), Row("rm", "rm -rf", "s")], tree),
    Group("git", [Row("git.clone", "git clone", "s"), Row("git.status", "git status", "s")], git),
    Group("requests", [Row("git.requests", "git status again after 1 s", "requests"),
                       Row("git.requests.long", "git status again after 1 s, with longcache", "requests")], status_requests),
    Group("make", [Row("make", "make -j2", "s")], make),
    Group("sqlite", [Row("sqlite", "sqlite, transactions", "/s")], sqlite),
    Group("pgbench", [Row("pgbench", "pgbench, 4 clients, transactions", "/s")], pgbench),
    Group("mariadb", [Row("mariadb", "MariaDB, 4 clients, transactions", "/s")], mariadb),
    Group("two", [Row("two.turns", "two nodes create by turns", "/s"),
                  Row("two.writer", "create + 4 KiB while another looks", "/s"),
                  Row("two.looker", "a look while another writes", "us"),
                  Row("two.seen", "until the other has read it", "us")], two),
    Group("cold", [Row("stat.cold", "stat cold", "/s"), Row("stat.warm", "stat warm", "/s"),
                   Row("ls.cold", "ls -l cold, entries", "/s"), Row("ls.warm", "ls -l warm, entries", "/s"),
                   Row("find.cold", "find cold", "s"), Row("seq_read.cold", "sequential read cold", "MB/s"),
                   Row("rand_read.1", "random 4 KiB read, 1 job", "/s"),
                   Row("rand_read.16", "random 4 KiB read, 16 jobs", "/s")], cold),
    Group("failover", [Row("failover", "longest stall when the primary's cfsd is killed", "ms"),
                       Row("failover.machine", "longest stall when the primary's machine dies", "ms")], failover),
]
