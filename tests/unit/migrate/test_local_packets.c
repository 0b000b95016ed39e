/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The packets between the programs of one node. A job's programs outlive cfs-migrated, and meet
 * older and newer versions of it. So none of these numbers may change, on any architecture.
 */
#include <assert.h>
#include <criterion/criterion.h>
#include <stddef.h>

#include "migrate/deputy/order.h"
#include "migrate/deputy/stub.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/job/chan.h"
#include "migrate/net/forward/steps.h"
#include "migrate/plan/plan_relay.h"
#include "migrate/unix/control.h"

#define PIN(condition) static_assert(condition, "other versions rely on this")
#define FIELD(type, field, offset, size) \
	PIN(offsetof(struct type, field) == (offset) && sizeof(((struct type *)0)->field) == (size))

/* ---- cfs-job ---- */

PIN(sizeof(struct job_packet) == 131200);
FIELD(job_packet, op, 0, 4);
FIELD(job_packet, seq, 4, 4);
FIELD(job_packet, status, 8, 4);
FIELD(job_packet, reply, 12, 4);
FIELD(job_packet, args, 16, 64);
FIELD(job_packet, tty, 80, 40);
FIELD(job_packet, len, 120, 8);
FIELD(job_packet, data, 128, 131072);

PIN(JOB_HELLO == 1 && JOB_KEEP == 2 && JOB_CRIU == 3 && JOB_PIPES == 4 && JOB_EXEC == 5);
PIN(JOB_RESUMED == 6 && JOB_READ == 7 && JOB_WRITE == 8 && JOB_LEAVE == 9 && JOB_STAY == 10);
PIN(JOB_LEFT == 11 && JOB_SIGNAL == 12 && JOB_COLLECTED == 13 && JOB_QUIT == 14 && JOB_LINKS == 15);
PIN(JOB_HANGUP == 16 && JOB_TTY == 17 && JOB_LAYERS == 18);
PIN(JOB_GUARD_PAGES == 32 && JOB_NETWORK == 40 && JOB_LEASE == 56 && JOB_DIRS == 64);
PIN(JOB_CRIU_FILE == 72 && JOB_FOREGROUND == 88 && JOB_AWAIT_EXIT == 90 && JOB_PAIR_SET == 91);
PIN(JOB_PAIR_GET == 92 && JOB_PAIR_HOLD == 93 && JOB_PAIR_SAVE == 94 && JOB_PAIR_COMMIT == 95);
PIN(JOB_PAIR_RESTORE == 96 && JOB_VM_FILE == 100 && JOB_VM_RECEIVE == 101 && JOB_VM_STREAMS == 102);

PIN(JOB_EMPTY == 0 && JOB_HELD == 1 && JOB_RUNNING == 2 && JOB_LEAVING == 3 && JOB_AWAY == 4);
PIN(JOB_ENDED == 5);
PIN(JOB_TO_GROUP == 0 && JOB_TO_ROOT == 1 && JOB_TO_PARENT == 2 && JOB_TO_MEMBERS == 3);
PIN(JOB_TO_OTHERS == 4 && JOB_TO_ROOT_OR_GROUP == 5 && JOB_TO_ALL == 6);
PIN(JOB_EXITED == 4 && JOB_GONE == 8 && JOB_BROKEN == 16 && JOB_EMPTIED == 32);
PIN(JOB_GROUP_ENDED == 64 && JOB_PAIRED == 128);

/* ---- cfs-unix ---- */

PIN(sizeof(struct relay_control) == 24);
FIELD(relay_control, move, 0, 8);
FIELD(relay_control, op, 8, 4);
FIELD(relay_control, status, 12, 4);
FIELD(relay_control, node, 16, 4);
FIELD(relay_control, arg, 20, 4);

PIN(sizeof(struct relay_terminal) == 16);
FIELD(relay_terminal, dev, 0, 8);
FIELD(relay_terminal, ino, 8, 8);

PIN(sizeof(struct relayed_fd) == 40);
FIELD(relayed_fd, dev, 0, 8);
FIELD(relayed_fd, ino, 8, 8);
FIELD(relayed_fd, peer, 16, 4);
FIELD(relayed_fd, backlog, 20, 4);
FIELD(relayed_fd, pid, 24, 4);
FIELD(relayed_fd, fd, 28, 4);
FIELD(relayed_fd, kind, 32, 1);
FIELD(relayed_fd, is_stdio, 33, 1);
FIELD(relayed_fd, signals_clients, 34, 1);
FIELD(relayed_fd, is_taken, 35, 1);

PIN(RELAY_PACKET == 1 && RELAY_ABSENT == 2 && RELAY_START_HOME == 3 && RELAY_START_JOB == 4);
PIN(RELAY_PAUSE == 5 && RELAY_FREEZE == 6 && RELAY_COMMIT == 7 && RELAY_ABORT == 8);
PIN(RELAYED_LISTENER == 1 && RELAYED_CONNECTION == 2 && RELAYED_PIPE == 3 && RELAYED_TERMINAL == 4);

/* ---- cfs-forward: a step is the message forward_step, which tests/golden pins ---- */

PIN(STEP_OPEN == 0 && STEP_QUIESCE == 1 && STEP_STOP == 2 && STEP_TAKE == 3 && STEP_ABORT == 4);
PIN(STEP_LIVE == 5 && STEP_END == 6 && STEP_READY == 7 && STEP_CONNECT == 8);
PIN(SOCKET_ACTIVE == 0 && SOCKET_CLOSED == 1 && SOCKET_STAYING == 2);

/* ---- cfs-deputy ---- */

PIN(sizeof(struct run_order) == 80);
FIELD(run_order, type, 0, 4);
FIELD(run_order, streams, 4, 4);
FIELD(run_order, tty, 8, 4);
FIELD(run_order, flags, 12, 4);
FIELD(run_order, node, 16, 64);

PIN(sizeof(struct run_answer) == 5128);
FIELD(run_answer, error, 0, 4);
FIELD(run_answer, cpid, 4, 4);
FIELD(run_answer, stub, 8, 896);
FIELD(run_answer, drained_node, 904, 64);
FIELD(run_answer, other_node, 968, 64);
FIELD(run_answer, reason, 1032, 4096);

PIN(sizeof(struct goto_news) == 4648);
FIELD(goto_news, kind, 0, 4);
FIELD(goto_news, round, 4, 4);
FIELD(goto_news, sent, 8, 8);
FIELD(goto_news, left, 16, 8);
FIELD(goto_news, phase, 24, 16);
FIELD(goto_news, line, 40, 4608);

PIN(sizeof(struct stub_packet) == 12);
FIELD(stub_packet, order, 0, 4);
FIELD(stub_packet, value, 4, 4);
FIELD(stub_packet, nr_continued, 8, 4);

PIN(GOTO_REQUEST_PROGRESS == 1 && GOTO_REQUEST_CANCEL == 2);
PIN(GOTO_NEWS_PROGRESS == 0 && GOTO_NEWS_DEPENDENCY == 2);
PIN(STUB_END == 1 && STUB_STOP == 2 && STUB_FRONT == 3 && STUB_WATCH_GROUP == 4);

/* ---- cfs-home ---- */

PIN(sizeof(struct homefs_lock_query) == 32);
FIELD(homefs_lock_query, pid, 0, 4);
FIELD(homefs_lock_query, index, 4, 4);
FIELD(homefs_lock_query, kind, 8, 4);
FIELD(homefs_lock_query, is_exclusive, 12, 4);
FIELD(homefs_lock_query, start, 16, 8);
FIELD(homefs_lock_query, len, 24, 8);

PIN(HOMEFS_IOCTL_PROBE == 0x6350 && HOMEFS_IOCTL_WANTED == 0x6351 && HOMEFS_IOCTL_RETURN == 0x6352);
PIN(HOMEFS_IOCTL_COPIED == 0x6353 && HOMEFS_IOCTL_LOCK == 0xc0206354);
PIN(HOMEFS_IOCTL_OPENED == 0x6355 && HOMEFS_IOCTL_COUNT == 0x6357);
PIN(HOMEFS_IOCTL_OFFER == 0x40106358);
PIN(HOMEFS_LOCK_POSIX == 0 && HOMEFS_LOCK_FLOCK == 1 && HOMEFS_LOCK_OFD == 2);
PIN(HOMEFS_OPENED_AT_HOME == 0 && HOMEFS_OPENED_ELSEWHERE == 1 && HOMEFS_OPENED_HERE == 2);

Test(local_packets, a_packet_of_cfs_job_ends_with_its_data)
{
	static struct job_packet sent = { .op = JOB_KEEP, .len = { 2, 1 }, .data = "abc" };
	uint8_t bytes[256];
	int pair[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair), 0);
	cr_assert_eq(chan_send(pair[0], &sent, -1), 0);
	cr_assert_eq(recv(pair[1], bytes, sizeof(bytes), 0), 131);
	cr_assert_arr_eq(bytes + 128, "abc", 3);
}
