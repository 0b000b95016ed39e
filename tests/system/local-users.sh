#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# In a moved job whose processes belong to several users, none gets another one's rights at home.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 2

on node1 sh -c 'mount -t tmpfs -o mode=755 media /media; install -d -o 1000 /media/own'

# The function `as_user(UID, EXPRESSION)` gives the value or the error in a child of that user.
as_user='def as_user(uid, expression):
    r, w = os.pipe()
    if not os.fork():
        try:
            os.setresuid(0, 0, 0); os.setgroups([77]); os.setresgid(uid, uid, uid); os.setresuid(uid, uid, uid)
            said = eval(expression)
        except OSError as e:
            said = errno.errorcode[e.errno]
        os.write(w, str(said).encode()); os._exit(0)
    os.wait()
    return os.read(r, 100).decode()'

step "a child of another user gets no rights of the job's user"
on node1 sh -c 'cd /media/own; mkdir -m 700 dir; echo -n x | tee dir/file public >file; chmod 640 file; chown -R 1000 .'
start_driven mixed
does "$as_user"$'\nos.setresgid(1000, 1000, 1000); os.setresuid(1000, 1000, 0)'
move_to node2
gives "[as_user(1001, f'open(\"/media/own/{name}\").read()') for name in ('public', 'file', 'dir/file')]" "['x', 'EACCES', 'EACCES']"
gives "as_user(1001, 'os.unlink(\"/media/own/public\")')" EACCES
gives "[as_user(uid, 'save(\"/tmp/made\", \"\")') for uid in (0, 1001, 1000)]" "['EACCES', 'EACCES', 'None']"
stop_driven

step "in root's job, home checks each child's own rights"
on node1 sh -c 'cd /media/own; mkdir -m 755 roots; install -d -g 77 -m 770 /media/group'
start_driven root
does "$as_user"
move_to node2
gives "as_user(1000, 'save(\"/media/group/file\", \"\")')" None
at_home 'stat -c %u:%g /media/group/file' 1000:1000
# The target's kernel takes the directory for the user's own for another second.
does 'def save_after_exchange():
    os.chdir("/media/own/dir"); os.stat("."); save("/cluster/driven/looked", "")
    while not os.path.exists("/cluster/driven/exchanged"): time.sleep(0.01)
    os.mkdir("intruder")'
tell "as_user(1000, 'save_after_exchange()')"
on node1 sh -c 'cd /media/own; until [ -e /cluster/driven/looked ]; do sleep 0.01; done
	mv dir dir.old; mv roots dir; touch /cluster/driven/exchanged'
must_be "a directory in root's directory" "$(answer)" EACCES
stop_driven
