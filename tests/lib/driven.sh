# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# A Python process on node1 that a test moves around, and whose statements it dictates one by one.

# start_driven NAME [COMMAND...]: COMMAND starts it, as setpriv(1) does. Sets job and pid.
start_driven()
{
	job=$1 n=0
	on node1 sh -c 'mkdir -p -m 777 /cluster/driven; cat >/cluster/driven/$0.py' "$job" <<-'PYTHON'
	import ctypes, errno, fcntl, itertools, mmap, os, select, socket, sqlite3, sys, time
	def _serve(base):
	    print(os.getpid(), file=open(f"{base}.pid", "w"), flush=True)
	    for n in itertools.count(1):
	        while not os.path.exists(f"{base}.{n}"):
	            time.sleep(0.02)
	        *statements, last = open(f"{base}.{n}").read().splitlines()
	        try:
	            exec("\n".join(statements), globals())
	            said = eval(last, globals())
	        except OSError as e:
	            said = errno.errorcode[e.errno]
	        except Exception as e:
	            said = f"{type(e).__name__}: {e}"
	        with open(f"{base}.new", "w") as f:
	            print(said, file=f)
	        os.rename(f"{base}.new", f"{base}.{n}.said")
	def save(path, text, mode="w"):
	    with open(path, mode) as f:
	        f.write(text)
	_serve(sys.argv[0][:-3])
	PYTHON
	on node1 sh -c 'setsid -f "$@" </dev/null >/dev/null 2>&1' sh "${@:2}" python3 "/cluster/driven/$job.py"
	eventually 30 "$job runs" on node1 test -s "/cluster/driven/$job.pid"
	pid=$(on node1 cat "/cluster/driven/$job.pid")
}

# tell PYTHON: statements, and an expression on the last line. Goes through $via, or node1.
tell()
{
	n=$((n + 1))
	on "${via:-node1}" sh -c 'cat >$0.next; mv $0.next $0' "/cluster/driven/$job.$n" <<<"$1"
}

# The value of that expression, or the name of its error.
answer()
{
	ON_LIMIT=200 on "${via:-node1}" sh -c 'until [ -e $0 ]; do sleep 0.02; done; cat $0' \
		"/cluster/driven/$job.$n.said"
}

gives() { tell "$1"; must_be "$1" "$(answer)" "$2"; } # PYTHON VALUE
does() { gives "$1"$'\n''"done"' "done"; } # STATEMENTS
move_to() { on node1 cfs migrate "$pid" "$1" >/dev/null </dev/null; }
at_home() { must_be "at home: $1" "$(on node1 bash -c "$1" 2>&1)" "$2"; } # COMMANDS OUTPUT

has_ended() { ! on node1 kill -0 "$pid" 2>/dev/null; }
stop_driven()
{
	tell 'os._exit(0)'
	eventually 30 "$job ends" has_ended
}
