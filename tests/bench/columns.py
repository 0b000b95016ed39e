# SPDX-License-Identifier: GPL-2.0-or-later
"""The filesystems that compare measures. All are mounted in nodes of a lab, and end with it."""
import contextlib
import os
import pathlib
import select
import subprocess
import uuid

from harness import CFS_PROGRAMS, NODES, Lab
from samples import ProcessorClock

SERVER, CLIENT, OTHER = NODES
REMOTE = "node4"  # It stores nothing.
ALL_NODES = [*NODES, REMOTE]
SERVER_ADDRESS = "10.99.0.1"
COPIES = len(NODES)


class Column:
    """A filesystem that is mounted at `root` on CLIENT, and on OTHER and REMOTE too if it `is_shared`."""

    is_shared = True
    serves_users = True
    servers, clients = NODES, [CLIENT, OTHER, REMOTE]
    prefix = []  # This goes before each measured command.
    programs = ()  # The names of its daemons begin so.

    def __init__(self, name, lab, work, about):
        self.name, self.lab, self.about = name, lab, about
        self.root = f"/run/{name}"
        self.disk = work / name
        self.prepared = set()

    def sh(self, script, node=CLIENT, timeout=120):
        return self.lab.node(node, *self.prefix, "bash", "-ec", script, timeout=timeout,
                             stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, start_new_session=True)

    def clock(self) -> ProcessorClock:
        return ProcessorClock(self.lab.pids(self.programs))

    def sh_in_laps(self, script: str, node: str = CLIENT, timeout: int = 120) -> tuple[str, list[tuple[float, float]]]:
        """Runs a script that waits for a byte after each line. Returns its output, and the daemons' time for each line."""
        clock, laps, output = self.clock(), [], b""
        process = self.lab.start(node, *self.prefix, "bash", "-ec", script, stdin=subprocess.PIPE,
                                 stderr=subprocess.PIPE, start_new_session=True)
        try:
            while select.select([process.stdout], [], [], timeout)[0]:
                if not (more := os.read(process.stdout.fileno(), 1 << 16)):
                    if process.wait(timeout):
                        raise subprocess.CalledProcessError(process.returncode, script, stderr=process.stderr.read())
                    return output.decode(), laps
                output += more
                if more.endswith(b"\n"):
                    laps.append(clock.lap())
                    with contextlib.suppress(BrokenPipeError):
                        os.write(process.stdin.fileno(), b".")
            raise subprocess.TimeoutExpired(script, timeout)
        finally:
            process.kill()

    def daemon(self, command, node=CLIENT):
        """Runs a command that leaves a process behind, which must not keep our pipes open."""
        log = f"/var/log/{self.name}.log"
        self.sh(f"{{ {command}; }} >>{log} 2>&1 || {{ tail -n 5 {log} >&2; exit 1; }}", node)

    def until(self, condition, node=CLIENT):
        self.sh(f"until {condition}; do ((SECONDS < 60)); sleep 0.2; done", node)

    def start(self):
        self.disk.mkdir()
        self.start_servers()
        for node in self.clients if self.is_shared else [CLIENT]:
            self.sh(f"mkdir -p {self.root}", node)
            self.mount(node)

    def start_servers(self):
        pass

    def mount(self, node):
        raise NotImplementedError

    def remount(self, node=CLIENT):
        """The new daemon remembers nothing. It has found its servers when this returns."""
        self.sh(f"umount -R {self.root}", node)
        self.mount(node)
        self.sh(f"stat -f {self.root}; ls {self.root}", node)

    def before_turn(self):
        pass


class Local(Column):
    def mount(self, node):
        self.sh(f"mount --bind {self.disk} {self.root}", node)


class Passthrough(Column):
    is_shared = False
    programs = ("passthrough_ll",)

    # "strict" makes the kernel ask as often as it has to ask CFS, so it shows what that alone costs.
    OPTIONS = {"passthrough": "", "pinned": "-s -o cache=always", "strict": "-s -o cache=always,timeout=0.08,default_permissions"}

    def __init__(self, name, lab, work, program):
        self.options = self.OPTIONS[name]
        self.serves_users = "default_permissions" not in self.options  # It makes all files as root.
        if self.options:
            self.prefix = ["taskset", "-c", max(os.sched_getaffinity(0))]
        super().__init__(name, lab, work, f"passthrough_ll {self.options}, with its callers on one processor" if self.options
                         else "passthrough_ll with its defaults")
        self.program = program

    def mount(self, node):
        self.daemon("ulimit -n 1048576 || ulimit -n hard; "
                    f"{self.program} {self.options} -o allow_other,source={self.disk} {self.root}", node)

    def before_turn(self):
        """It holds a descriptor for each inode that the kernel knows, and would run out of them."""
        self.remount()


class Cfs(Column):
    programs = CFS_PROGRAMS

    def __init__(self, name, lab, work, about):
        super().__init__(name, lab, work, about)
        self.root = "/cluster"

    def wait_for_replicas(self) -> None:
        """They are on NODES, and so none is on REMOTE."""
        name = f'"({"|".join(NODES)})"'
        self.until(f"cfs status --json | tr -d ' \\n' | grep -qE '\"in_sync\":\\[({name},?){{{COPIES}}}\\]'")

    def start(self):
        self.wait_for_replicas()
        # 0.2.0 starts at level 7, without the intent log and ACLs. 19acdda has no levels.
        if "upgrade" in self.sh("cfs --help") and "is raised" in self.sh("cfs upgrade --wait"):
            for node in CLIENT, OTHER, REMOTE:
                self.remount(node)

    def mount(self, node):
        self.daemon("mount -t fuse.cfs cfs /cluster", node)


class MooseFs(Column):
    """Its defaults, with a master on SERVER and a chunk server on each node."""

    PACKAGES = "moosefs"
    programs = ("mfs",)
    syncs, port = False, 9419  # It takes four ports from this one on.

    def __init__(self, name, lab, work, files):
        super().__init__(name, lab, work, "MooseFS")
        self.files = files

    def start_server(self, program, node, settings):
        home = self.disk / f"{program}-{node}"
        home.mkdir(exist_ok=True)
        settings = dict(settings, WORKING_USER="root", WORKING_GROUP="root", DATA_PATH=home)
        (home / "cfg").write_text("".join(f"{key} = {value}\n" for key, value in settings.items()))
        self.daemon(f"{self.files}/usr/sbin/{program} -c {home}/cfg start", node)

    def start_servers(self):
        home = self.disk / f"mfsmaster-{SERVER}"
        home.mkdir()
        (home / "metadata.mfs").write_bytes((self.files / "var/lib/mfs/metadata.mfs.empty").read_bytes())
        (home / "exports").write_text("* / rw,alldirs,admin,maproot=0:0\n")
        self.start_server("mfsmaster", SERVER, {"EXPORTS_FILENAME": home / "exports", "MATOML_LISTEN_PORT": self.port,
                                                "MATOCS_LISTEN_PORT": self.port + 1, "MATOCL_LISTEN_PORT": self.port + 2})
        for node in self.servers:
            chunks = self.disk / f"chunks-{node}"
            chunks.mkdir()
            chunks.with_suffix(".cfg").write_text(f"{chunks}\n")
            self.start_server("mfschunkserver", node,
                              {"MASTER_HOST": SERVER_ADDRESS, "MASTER_PORT": self.port + 1, "CSSERV_LISTEN_PORT": self.port + 3,
                               "HDD_CONF_FILENAME": chunks.with_suffix(".cfg"), "HDD_FSYNC_BEFORE_CLOSE": int(self.syncs)})

    def start(self):
        super().start()
        tools, probe = f"{self.files}/usr/bin", f"{self.root}/probe"
        self.sh(f"{tools}/mfscreatesclass -M {self.root} -K '{COPIES}*' bench; {tools}/mfssetsclass bench {self.root}")
        self.until(f"rm -f {probe}; echo x >{probe} && [ $({tools}/mfsfileinfo {probe} | grep -c VALID) = {COPIES} ]")
        version = self.sh(f"{self.files}/usr/sbin/mfsmaster -v").split()[1]
        flushed = "with HDD_FSYNC_BEFORE_CLOSE" if self.syncs else "which fsync does not flush"
        self.about = f"MooseFS {version}, {COPIES} copies of contents, {flushed}, and one of metadata"

    def mount(self, node):
        self.daemon(f"LD_LIBRARY_PATH=$(echo {self.files}/usr/lib/*-linux-*) "
                    f"{self.files}/usr/bin/mfsmount -H {SERVER_ADDRESS} -P {self.port + 2} {self.root}", node)


class SyncedMooseFs(MooseFs):
    syncs, port = True, 9519


class CephFs(Column):
    """Its defaults, through ceph-fuse: a monitor and a metadata server on SERVER, and BlueStore in a file on each node."""

    FSID = "8b3e0c52-7a4f-4d6e-9c11-5f2a6d0e4b37"
    programs = ("ceph-",)

    def __init__(self, name: str, lab: Lab, work: pathlib.Path, files: pathlib.Path) -> None:
        super().__init__(name, lab, work, "CephFS")
        self.files = files
        self.libraries = next(files.glob("usr/lib/*-linux-*"))

    def command(self, words: str) -> str:
        return (f"env CEPH_CONF={self.disk}/ceph.conf LD_LIBRARY_PATH={self.libraries}:{self.libraries}/ceph:{self.files}/lib/{self.libraries.name} "
                f"PYTHONPATH={self.files}/usr/lib/python3/dist-packages PATH={self.files}/usr/bin:/usr/bin:/usr/sbin {words}")

    def ceph(self, words: str) -> str:
        return self.sh(self.command(f"ceph {words}"), SERVER)

    def configure(self) -> None:
        settings = {"fsid": self.FSID, "mon_host": SERVER_ADDRESS, "public_network": "10.99.0.0/24",
                    **{f"auth_{who}_required": "none" for who in ("cluster", "service", "client")},
                    **{f"{who}_data": f"{self.disk}/$name" for who in ("mon", "osd", "mds")},
                    "run_dir": "/run", "log_file": "/var/log/ceph-$name.log", "mon_cluster_log_to_file": "false",
                    "plugin_dir": f"{self.libraries}/ceph", "erasure_code_dir": f"{self.libraries}/ceph/erasure-code",
                    "osd_class_dir": f"{self.libraries}/rados-classes", "bluestore_block_size": 8 << 30,
                    "osd_pool_default_size": COPIES}
        (self.disk / "ceph.conf").write_text("[global]\n" + "".join(f"{key} = {value}\n" for key, value in settings.items()))

    def start_servers(self) -> None:
        self.configure()
        self.daemon(self.command(f"monmaptool --create --add a {SERVER_ADDRESS} --fsid {self.FSID} {self.disk}/monmap"), SERVER)
        for words in f"--mkfs --monmap {self.disk}/monmap", "":
            self.daemon(self.command(f"ceph-mon -i a {words}"), SERVER)
        for node in NODES:
            identity = uuid.uuid4()
            number = self.ceph(f"osd new {identity}").strip()
            (self.disk / f"osd.{number}").mkdir()
            for words in f"--mkfs --osd-uuid {identity}", "":
                self.daemon(self.command(f"ceph-osd -i {number} {words}"), node)
        for words in "osd pool create data 32", "osd pool create metadata 8", "fs new bench metadata data":
            self.ceph(words)
        (self.disk / "mds.a").mkdir()
        self.daemon(self.command("ceph-mds -i a"), SERVER)
        self.until(self.command("ceph mds stat | grep -q up:active"), SERVER)
        self.about = f"CephFS {self.ceph('--version').split()[2]} through ceph-fuse, {COPIES} copies"

    def mount(self, node: str) -> None:
        self.daemon(self.command(f"ceph-fuse {self.root}"), node)


class GlusterFs(Column):
    """Its defaults, with one replicated volume that has a brick on each node."""

    programs = ("gluster",)

    def __init__(self, name, lab, work, files):
        super().__init__(name, lab, work, "GlusterFS")
        self.files = files

    def start_servers(self):
        for node in ALL_NODES:
            # Its paths are compiled in, so its files appear in the node where they would be installed.
            self.sh(f"cd {self.files}; for d in usr/sbin usr/lib/*-linux-*; do "
                    "mount -t overlay -o lowerdir=/$d:$PWD/$d glusterfs /$d; done; "
                    f"mkdir -p /etc/glusterfs /var/log/glusterfs {self.disk}/{node}; "
                    f"sed 's|/var/lib/glusterd|{self.disk}/{node}/state|' etc/glusterfs/glusterd.vol "
                    ">/etc/glusterfs/glusterd.vol", node)
        for node in NODES:
            self.daemon("glusterd", node)
        addresses = {node: f"10.99.0.{i + 1}" for i, node in enumerate(NODES)}
        bricks = " ".join(f"{address}:{self.disk}/{node}/brick" for node, address in addresses.items())
        for node in CLIENT, OTHER:
            self.until(f"gluster peer probe {addresses[node]}", SERVER)
        self.until(f"gluster --mode=script volume create bench replica {COPIES} {bricks} force", SERVER)
        self.sh("gluster --mode=script volume start bench", SERVER)
        self.about = f"GlusterFS {self.sh('glusterfs --version').split()[1]}, {COPIES} copies"

    def mount(self, node):
        self.daemon(f"glusterfs --volfile-server={SERVER_ADDRESS} --volfile-id=bench {self.root}", node)


class SeaweedFs(Column):
    """Its defaults, with a master and a filer on SERVER and a volume server on each node."""

    PROGRAM = "weed"  # Debian does not package it, so it is taken from PATH.
    programs = (PROGRAM,)

    def __init__(self, name: str, lab: Lab, work: pathlib.Path, program: pathlib.Path) -> None:
        super().__init__(name, lab, work, "SeaweedFS")
        self.program = program

    def weed(self, arguments: str, node: str) -> None:
        self.daemon(f"cd {self.disk}; setsid -f {self.program} -logtostderr {arguments}", node)

    def start_servers(self) -> None:
        master = f"{SERVER_ADDRESS}:9333"
        self.weed(f"master -ip={SERVER_ADDRESS} -peers=none -mdir={self.disk}/master -telemetry=false "
                  f"-defaultReplication=00{COPIES - 1} -volumeSizeLimitMB=1024", SERVER)
        for number, node in enumerate(NODES, 1):
            (self.disk / node).mkdir()
            self.weed(f"volume -ip=10.99.0.{number} -master={master} -dir={self.disk}/{node} -max=100", node)
        self.weed(f"filer -ip={SERVER_ADDRESS} -master={master} -defaultStoreDir={self.disk}", SERVER)
        self.until(f": </dev/tcp/{SERVER_ADDRESS}/18888")

    def start(self) -> None:
        super().start()
        self.until(f"dd if=/dev/zero of={self.root}/probe bs=1M count=1 conv=fsync")
        version = self.sh(f"{self.program} version").split()[2]
        self.about = f"SeaweedFS {version}, {COPIES} copies of contents and one of metadata"

    def mount(self, node: str) -> None:
        self.weed(f"mount -filer={SERVER_ADDRESS}:8888 -dir={self.root} -cacheDir={self.disk}/cache-{node}", node)
        self.until(f"mountpoint -q {self.root}", node)


PEERS = {"moosefs": MooseFs, "moosesync": SyncedMooseFs, "cephfs": CephFs, "glusterfs": GlusterFs, "seaweedfs": SeaweedFs}
