# SPDX-License-Identifier: GPL-2.0-or-later
"""The programs of tests/system/everyday.sh: how a person starts, uses and ends each.

Most keep a count, and answer COUNT@NODE. That shows that their memory came along, and where they run.
"""
import collections
import http.client
import os
import pathlib
import re
import socket

from everyday_scene import DEADLINE_S, Valve, has_ended, is_listening, must_be, wait_until

Program = collections.namedtuple("Program", "play use needs refused")
PROGRAMS = {}
HOME_ADDRESS, SSHD = "10.99.0.1", ("10.99.0.3", 2222)
SSH = ("ssh -F /dev/null -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error "
       "-o BatchMode=yes")
KEY = "/cluster/shared/user"
COUNT_IN_SHELL = 'n=$((n + 1)); echo "$n@$(hostname)"\r'
MIB = 1 << 20


def program(name, use, needs=None, refused=None):
    """Registers a function. REFUSED is the word of cantmove for a program that cannot move."""
    def register(play):
        PROGRAMS[name] = Program(play, use, (needs or name).split(), refused)
    return register


# ---- shells and interpreters ----

def interpreter(name, command, prompt, setup, count, needs=None):
    @program(name, "keeps a variable, answers at its prompt", needs)
    def _(s):
        terminal, pid = s.start(command, prompt)
        terminal.type(setup + "\r", rf"(?s)\n.*{prompt}")
        for number, node in s.travel(pid):
            terminal.type(count.rstrip() + "\r", rf"(?s){number}@{node}.*{prompt}")
        terminal.finish("\x04")


COUNT_IN_PYTHON = 'n += 1; print(f"{n}@{os.uname().nodename}")'
interpreter("bash", "bash", r"@node\d:.*\$ ", "n=0", COUNT_IN_SHELL)
interpreter("dash", r"PS1=dash\>\  dash", "dash> ", "n=0", COUNT_IN_SHELL)
interpreter("zsh", r"PS1=zsh\>\  zsh -f", "zsh> ", "n=0", COUNT_IN_SHELL)
interpreter("python", "python3", ">>> ", "import os; n = 0", COUNT_IN_PYTHON, "python3")
interpreter("ipython", "ipython3 --no-confirm-exit", r"In \[\d+\]:", "import os; n = 0", COUNT_IN_PYTHON, "ipython3")
interpreter("node", "node", "> ", "let n = 0", "console.log(`${++n}@${os.hostname()}`)")
interpreter("R", "R --no-save", "> ", "n <- 0", 'n <- n + 1; cat(sum(diag(n)), "@", Sys.info()["nodename"], "\\n", sep="")')


@program("sqlite3", "adds rows that another sqlite3 at home reads")
def _(s):
    terminal, pid = s.start("sqlite3 notes.db", "sqlite> ")
    terminal.type("create table t(a);\r", "sqlite> ")
    for number, _ in s.travel(pid):
        terminal.type("insert into t values(1); select count(*) || ' rows' from t;\r", f"(?s){number} rows.*sqlite> ")
        must_be(s.run("sqlite3 notes.db 'select count(*) from t; pragma integrity_check'"), f"{number}\nok")
    terminal.finish(".quit\r")


@program("gdb", "steps through a program", "gdb gcc", refused="ptraced")
def _(s):
    s.write("count.c", "void step(int n) {}\nint main(void) { for (int n = 1; n <= 3; n++) step(n); }\n")
    s.run("gcc -g -o count count.c")
    terminal, pid = s.start("gdb -q -iex 'set debuginfod enabled off' -ex 'break step' -ex run ./count", r"\(gdb\) ")
    for number, _ in s.travel(pid):
        terminal.type("print n * 111\r", rf"(?s)= {number * 111}.*\(gdb\) ")
        terminal.type("continue\r", r"\(gdb\) ")
    terminal.expect("exited normally")
    terminal.finish("quit\r")


# ---- editors and viewers ----

def editor(name, add_and_save, saved, leave, question=None):
    @program(name, "saves a file that is read at home" + ("; asks first after a move" if question else ""))
    def _(s):
        text = "first line\n"
        s.write("notes", text)
        terminal, pid = s.start(f"{name} notes", "first line")
        for number, _ in s.travel(pid):
            if terminal.type(add_and_save % f"line {number}", f"{saved}|{question or saved}")[0] == question:
                terminal.type("y", saved)
            text += f"line {number}\n"
            wait_until(f"the file has line {number}", lambda: s.read("notes") == text)
        terminal.finish(leave)


editor("vim", "Go%s\x1b:w\r", "written", ":q\r")
editor("nvim", "Go%s\x1b:w\r", "written", ":q\r")
# A moved file has another device number (man/cfs-move.7), which nano takes for a change.
editor("nano", "\x1b/%s\x13", "Wrote", "\x18", question="continue saving")
editor("emacs", "\x1b>%s\r\x18\x13", "Wrote", "\x18\x03")


@program("less", "jumps to lines that it has not read yet")
def _(s):
    s.write("text", "".join(f"<{line}>\n" for line in range(1, 400000)))
    terminal, pid = s.start("less text", "<29>")
    for number, _ in s.travel(pid):
        terminal.type(f"{number}00000g", f"<{number}00020>")
    terminal.finish("q")


@program("man", "searches a page in its pager", "man less")
def _(s):
    body = "".join(f".SH PART{number}\nword{number}word\n" + ".PP\ntext\n" * 100 for number in range(4))
    s.write("page.1", ".TH PAGE 1\n" + body)
    terminal, pid = s.start("man -P less -l page.1", "Manual page")
    for number, _ in s.travel(pid):
        terminal.type(f"/PART{number}\r", f"word{number}word")
    terminal.finish("q")


@program("htop", "shows its help and the list again")
def _(s):
    terminal, pid = s.start("htop", "Load average")
    for _ in s.travel(pid):
        terminal.type("h", "GNU GPL")
        # Any signal closes the help too. Ctrl-L makes htop draw the list again in either case.
        terminal.type(" \x0c", "Load average")
    terminal.finish("q")


@program("tail", "follows a file that grows at home")
def _(s):
    s.write("events", "event 0\n")
    terminal, pid = s.start("tail -f events", "event 0")
    for number, _ in s.travel(pid):
        s.run(f"echo event {number} >>events")
        terminal.expect(f"event {number}")
    must_be(re.findall(r"event (\d)", terminal.text()), list("0123"))
    terminal.finish("\x03", 130)


# ---- sessions ----

@program("tmux", "its server moves under an attached client, which detaches and attaches")
def _(s):
    terminal, _ = s.start("tmux", r"\$")
    pid = int(s.run("tmux display -p '#{pid}'"))
    for number, node in s.travel(pid):
        terminal.type(COUNT_IN_SHELL, f"{number}@{node}")
        assert f"{number}@{node}" in s.run("tmux capture-pane -p")
        terminal.finish("\x02d")
        s.start("tmux attach", f"{number}@{node}")
    terminal.finish("exit\r")
    wait_until("the server ends", lambda: has_ended(pid))


@program("screen", "moves detached, and is attached again")
def _(s):
    s.enter("screen -dmS work")
    pid = int(wait_until("screen lists it", lambda: re.search(r"(\d+)\.work", s.run("screen -ls || true")))[1])
    for number, node in s.travel(pid):
        terminal, _ = s.start("screen -r work", r"\$")
        terminal.type(COUNT_IN_SHELL, f"{number}@{node}")
        terminal.finish("\x01d")
    s.run("screen -S work -X quit")
    wait_until("screen ends", lambda: has_ended(pid))


@program("ssh", "keeps its session on a third node", "ssh sshd")
def _(s):
    terminal, pid = s.start(f"{SSH} -i {KEY} -p {SSHD[1]} {SSHD[0]}", r"@node3:.*\$ ")
    for number, _ in s.travel(pid):
        terminal.type(COUNT_IN_SHELL, f"{number}@node3")
    terminal.finish("exit 7\r", 7)


@program("ssh-agent", "signs for a login", "ssh-agent ssh-add ssh sshd")
def _(s):
    pid = int(re.search(r"Agent pid (\d+)", s.enter(f'eval "$(ssh-agent)" && ssh-add {KEY}'))[1])
    for _ in s.travel(pid):
        assert "node3" in s.enter(f"{SSH} -p {SSHD[1]} {SSHD[0]} hostname")
    s.enter("ssh-agent -k")
    wait_until("the agent ends", lambda: has_ended(pid))


# ---- servers ----

def connect(port):
    wait_until(f"port {port} is open", lambda: is_listening(port))
    connection = http.client.HTTPConnection(HOME_ADDRESS, port, timeout=DEADLINE_S)
    connection.connect()
    connection.auto_open = False
    return connection


def get(connection, path):
    connection.request("GET", path)
    return connection.getresponse().read().decode()


@program("redis", "counts for an old and a new client, and saves", "redis-server redis-cli")
def _(s):
    pid = int(re.search(r"\[1\] (\d+)", s.enter("redis-server >redis.log &"))[1])
    wait_until("redis listens", lambda: is_listening(6379))
    old = socket.create_connection(("127.0.0.1", 6379), DEADLINE_S).makefile("rwb", 0)
    for number, _ in s.travel(pid):
        old.write(b"INCR n\r\n")
        must_be(old.readline(), b":%d\r\n" % number)
        must_be(s.run(f"redis-cli get n; redis-cli set mark saved-{number}; redis-cli save"), f"{number}\nOK\nOK")
        assert b"saved-%d" % number in (s.dir / "dump.rdb").read_bytes()
    s.enter(f"redis-cli shutdown; wait {pid}")


@program("nginx", "serves an old and a new client, logs, and reloads")
def _(s):
    temporary = "".join(f"{kind}_temp_path temp; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    nginx = f"nginx -p {s.dir} -e error.log -c nginx.conf"

    def configure(version):
        s.write("nginx.conf", f"""worker_processes 2; pid nginx.pid; error_log error.log notice; events {{}}
            http {{ {temporary} access_log access.log; keepalive_timeout 1h;
                    server {{ listen 8080; root .; location /version {{ return 200 {version}.; }} }} }}""")

    configure(0)
    s.enter(nginx)
    pid, old = s.pid_in("nginx.pid"), connect(8080)
    for number, _ in s.travel(pid):
        s.write(f"page{number}", page := f"page {number}\n" * 20000)
        for connection in old, connect(8080):
            must_be(get(connection, f"/page{number}"), page)
        wait_until("both requests are logged", lambda: s.read("access.log").count(f"/page{number}") == 2)
        configure(number)
        s.run(f"{nginx} -s reload")
        wait_until("the old workers have ended", lambda: s.read("error.log").count("exited with code 0") == 2 * number)
        old = connect(8080)
        must_be(get(old, "/version"), f"{number}.")
    s.run(f"{nginx} -s quit")
    wait_until("nginx ends", lambda: has_ended(pid))
    must_be(re.findall(r".*\[(?:alert|crit|emerg|error)\].*", s.read("error.log")), [])


def start_postgres(s, port):
    s.env |= {"PGHOST": "/tmp", "PGPORT": str(port), "PGDATABASE": "postgres", "PGDATA": str(s.dir / "data")}
    s.run("initdb --no-sync --auth trust")
    s.enter("pg_ctl -t 600 -o '-k /tmp' -l postgres.log start")
    s.run("psql -c 'create table t(a int)'")


ADD_ROW = "insert into t values(1); select count(*) || ' added' from t;\r"


@program("postgres", "keeps a transaction open, and serves new clients", "initdb pg_ctl psql")
def _(s):
    start_postgres(s, 5432)
    terminal, _ = s.start("psql -P pager=off", "=# ")
    terminal.type("begin;\r", "BEGIN")
    for number, _ in s.travel(s.pid_in("data/postmaster.pid")):
        terminal.type(ADD_ROW, f"{number} added")
        must_be(s.run("psql -h 127.0.0.1 -qAt -c checkpoint -c 'select count(*) from t'"), "0")
    terminal.type("commit;\r", "(?s)COMMIT.*=# ")
    terminal.finish("\\q\r")
    s.enter("pg_ctl -t 600 -l postgres.log restart")
    must_be(s.run("psql -At -c 'select count(*) from t'"), "3")
    s.enter("pg_ctl -t 600 stop")


@program("psql", "keeps a transaction open on a server at home", "initdb pg_ctl psql")
def _(s):
    start_postgres(s, 5433)
    terminal, pid = s.start("psql -P pager=off", "=# ")
    terminal.type("begin;\r", "BEGIN")
    for number, _ in s.travel(pid):
        terminal.type(ADD_ROW, f"{number} added")
    terminal.type("commit;\r", "(?s)COMMIT.*=# ")
    terminal.finish("\\q\r")
    must_be(s.run("psql -At -c 'select count(*) from t'"), "3")
    s.enter("pg_ctl -t 600 stop")


@program("http.server", "serves files that are written at home", "python3")
def _(s):
    terminal, pid = s.start("python3 -m http.server 8000", "Serving HTTP")
    for number, _ in s.travel(pid):
        s.write("page", page := f"page {number}\n" * 20000)
        must_be(get(connect(8000), f"/page?{number}"), page)
        terminal.expect(rf"{HOME_ADDRESS} .*GET /page\?{number}")
    terminal.finish("\x03")


@program("java", "a web server counts for an old and a new client", "java javac")
def _(s):
    s.write("Web.java", """public class Web {
        static int n;
        public static void main(String[] args) throws Exception {
            var server = com.sun.net.httpserver.HttpServer.create(new java.net.InetSocketAddress(8081), 0);
            server.createContext("/", exchange -> {
                System.gc();
                var node = new ProcessBuilder("hostname").start().getInputStream().readAllBytes();
                var answer = (++n + "@" + new String(node)).getBytes();
                exchange.sendResponseHeaders(200, answer.length);
                exchange.getResponseBody().write(answer);
                exchange.close();
            });
            server.start();
            System.out.println("listening");
        }
    }""")
    terminal, pid = s.start("java -Dsun.net.httpserver.idleInterval=3600 Web.java", "listening")
    old = connect(8081)
    for number, node in s.travel(pid):
        must_be(get(old, "/"), f"{2 * number - 1}@{node}\n")
        must_be(get(connect(8081), "/"), f"{2 * number}@{node}\n")
    terminal.finish("\x03", 130)


# ---- long commands ----

@program("make", "compiles with -j, and its results run at home", "make gcc")
def _(s):
    s.write("step.c", '#include <stdio.h>\nint main(void) { printf("%d@%s\\n", N, NODE); }\n')
    s.write("Makefile", "all: step1 step2 step3 step4\nstep%: step.c\n"
            "\t@echo waiting; until [ -e go$* ]; do sleep 0.2; done\n"
            "\tgcc -DN=$* -DNODE=\\\"$$(hostname)\\\" -o $@ $<\n\t@echo $@ is built\n")
    terminal, pid = s.start("make -j2", "waiting")
    for number, node in s.travel(pid):
        s.write(f"go{number}", "")
        terminal.expect(f"step{number} is built")
        must_be(s.run(f"./step{number}"), f"{number}@{node}")
    s.write("go4", "")
    terminal.expect_status(0)


def download(s, valve, command, data):
    copy = s.dir / "copy"
    terminal, pid = s.start(command, "\n")
    for number, _ in s.travel(pid):
        valve.allowed = number * MIB
        wait_until("the copy grows", lambda: copy.exists() and copy.stat().st_size > (number - 0.9) * MIB)
    valve.allowed = float("inf")
    terminal.expect_status(0)
    assert copy.read_bytes() == data, "the copy differs"


@program("rsync", "moves in the middle of a copy over ssh", "rsync ssh sshd")
def _(s):
    pathlib.Path("/cluster/shared/original").write_bytes(data := os.urandom(4 * MIB))
    valve = Valve(SSHD)
    download(s, valve, f"rsync -aP --inplace -e '{SSH} -i {KEY} -p {valve.port}' "
             "127.0.0.1:/cluster/shared/original copy", data)


@program("curl", "moves in the middle of a download", "curl python3")
def _(s):
    (s.dir / "original").write_bytes(data := os.urandom(4 * MIB))
    s.enter("python3 -m http.server 8001 2>server.log >&2 &")
    wait_until("the server listens", lambda: is_listening(8001))
    valve = Valve(("127.0.0.1", 8001))
    download(s, valve, f"curl -o copy http://127.0.0.1:{valve.port}/original", data)
    s.enter("kill %1")
