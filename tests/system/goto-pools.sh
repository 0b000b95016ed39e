#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A pool of Python's multiprocessing goes on computing after each move, with every start method.
# Its processes map one semaphore by different names, and the creator's name is already removed.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 3
on node1 install -d -o 1500 /cluster/w
as_user() { on node1 setpriv --reuid 1500 --regid 1500 --clear-groups sh -c "cd /cluster/w; $1"; }
as_user 'cat >pool.py' <<'END'
import multiprocessing, os, sys, time

def square(n):
    return n * n

def release(semaphore):
    semaphore.release()

if __name__ == "__main__":
    context = multiprocessing.get_context(sys.argv[1])
    with context.Pool(2) as pool:
        semaphores = [context.Semaphore(0)]
        print(os.getpid(), flush=True)
        while not os.path.exists("stop"):
            if os.path.exists("ask"):
                os.remove("ask")
                with context.Pool(1) as new_pool:
                    both = pool.map(square, range(10), 1) + new_pool.map(square, range(10))
                for semaphore in semaphores:
                    context.Process(target=release, args=(semaphore,)).start()
                    both.append(0 if semaphore.acquire(timeout=30) else 1000)
                semaphores.append(context.Semaphore(0))
                print(sum(both), flush=True)
            time.sleep(0.05)
    print("done")
END
has_lines() { [[ $(as_user 'wc -l <out') -ge $1 ]]; }

# The names that CRIU gives to such semaphores must not collide with those of another dump, or stay behind.
on node1 touch /dev/shm/link_remap.{1..200}
has_no_names_left() { [[ -z $(on node1 find /dev/shm -name 'link_remap.*' -user 1500) ]]; }

for method in fork spawn forkserver; do
	step "$method"
	as_user "rm -f stop; : >ask; setsid -f python3 pool.py $method </dev/null >out 2>&1"
	lines=2
	for node in node2 node3 home; do
		eventually 120 "the pool answers" has_lines $((lines++))
		as_user "cfs migrate \$(head -n 1 out) $node && : >ask"
		eventually 10 "CRIU's names are gone" has_no_names_left
	done
	eventually 120 "the pool answers" has_lines $((lines++))
	as_user ': >stop'
	eventually 120 "the pool ends" has_lines $lines
	must_be "the results" "$(as_user 'tail -n +2 out' | xargs)" "570 570 570 570 done"
done
