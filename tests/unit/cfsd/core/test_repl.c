/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Traces of events and the actions they must lead to. */
#include "tests/lib/repl_node.h"

/* ---- serving ---- */

Test(repl, serves_only_with_a_lease)
{
	struct node *n = node_at(A, at(1, 1), 0);

	cr_assert_eq(repl_role(n->r), REPL_NONE);
	config(n, 2, A, "1");
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	cr_assert_null(find(n, REPL_ACT_START, 0));
	lease(n, true);
	cr_assert(find(n, REPL_ACT_START, 0));
	cr_assert(find(n, REPL_ACT_START, 0)->fresh);
	cr_assert_eq(committed_by(n), 1, "alone, everything is committed");
	lease(n, false);
	cr_assert(find(n, REPL_ACT_STOP, 0));
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	lease(n, true);
	cr_assert_not(find(n, REPL_ACT_START, 0)->fresh, "nobody served in between");
	node_end(n);
}

Test(repl, fresh_when_another_may_have_served)
{
	struct node *n = node_at(A, at(1, 1), 0);

	config(n, 2, A, "1");
	lease(n, true);
	lease(n, false);
	config(n, 4, A, "1");
	lease(n, true);
	cr_assert(find(n, REPL_ACT_START, 0)->fresh, "epoch 3 may have been another's");
	config(n, 5, A, "1");
	cr_assert_not(find(n, REPL_ACT_START, 0)->fresh, "the lease held all the time");
	config(n, 6, B, "12");
	cr_assert(find(n, REPL_ACT_STOP, 0));
	config(n, 7, A, "1");
	cr_assert_eq(repl_role(n->r), REPL_FENCED, "the lease of epoch 5 is no lease of 7");
	lease(n, true);
	cr_assert(find(n, REPL_ACT_START, 0)->fresh);
	node_end(n);
}

Test(repl, commit_waits_for_every_in_sync_member)
{
	struct node *n = node_at(A, at(1, 10), 0);

	config(n, 2, A, "123");
	lease(n, true);
	cr_assert_eq(committed_by(n), 0, "nobody has confirmed even the old log");
	attach(n, B, at(1, 10), 0);
	attach(n, C, at(1, 10), 0);
	cr_assert_eq(committed_by(n), 10);
	made(n);
	cr_assert(find(n, REPL_ACT_SEND, B) && find(n, REPL_ACT_SEND, C));
	cr_assert_eq(find(n, REPL_ACT_SEND, B)->pos.lsn, 11);
	cr_assert_eq(committed_by(n), 0);
	made(n);
	ack(n, B, 12);
	cr_assert_eq(committed_by(n), 0);
	ack(n, C, 11);
	cr_assert_eq(committed_by(n), 11);
	ack(n, C, 12);
	cr_assert_eq(committed_by(n), 12);
	cr_assert_eq(repl_committed(n->r), 12);
	node_end(n);
}

Test(repl, lost_standby_is_dropped_before_anything_commits)
{
	struct node *n = server_ab();

	made(n);
	lost(n, B);
	cr_assert(changes_to(n, 2, "1"));
	cr_assert_eq(committed_by(n), 0);
	made(n);
	cr_assert_null(find(n, REPL_ACT_SEND, 0));
	step(n, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = 2, .status = 0 });
	cr_assert_eq(committed_by(n), 0, "not before the configuration says so");
	config(n, 3, A, "1");
	cr_assert_eq(committed_by(n), 12);
	cr_assert_eq(find(n, REPL_ACT_START, 0)->epoch, 3);
	node_end(n);
}

Test(repl, silent_standby_is_dropped)
{
	struct node *n = server_ab();

	tick(n, 5000);
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0), "nothing is expected of it");
	made(n);
	tick(n, 499);
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	tick(n, 1);
	cr_assert(find(n, REPL_ACT_DROP, B));
	cr_assert(changes_to(n, 2, "1"));
	ack(n, B, 11);
	cr_assert_eq(committed_by(n), 0, "an acknowledgement of one that was let go counts no more");
	node_end(n);
}

Test(repl, slow_standby_is_given_time_while_its_machine_answers)
{
	struct node *n = server_ab();

	made(n);
	for (int i = 0; i < 11; i++) {
		tick(n, 400);
		step(n, (struct repl_event){ .type = REPL_EV_HEARD, .node = B });
		cr_assert_null(find(n, REPL_ACT_DROP, B));
	}
	tick(n, 499);
	step(n, (struct repl_event){ .type = REPL_EV_HEARD, .node = B });
	tick(n, 1);
	cr_assert(find(n, REPL_ACT_DROP, B), "not for ever");
	node_end(n);
}

Test(repl, a_backup_of_a_data_volume_may_stall_longer)
{
	struct node *n = server_ab();
	struct config_fs fs = *repl_config(n->r);
	const uint64_t began = n->now;

	fs.is_data = true;
	step(n, (struct repl_event){ .type = REPL_EV_CONFIG, .fs = &fs });
	made(n);
	while (!find(n, REPL_ACT_DROP, B) && n->now < began + 60000) {
		step(n, (struct repl_event){ .type = REPL_EV_HEARD, .node = B });
		tick(n, 100);
	}
	cr_assert_eq(n->now - began, 12000);
	node_end(n);
}

Test(repl, slow_but_moving_standby_stays)
{
	struct node *n = server_ab();

	made(n);
	made(n);
	made(n);
	for (uint64_t lsn = 11; lsn <= 13; lsn++) {
		tick(n, 400);
		ack(n, B, lsn);
		cr_assert_eq(committed_by(n), lsn);
		cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	}
	node_end(n);
}

Test(repl, new_server_gives_members_time_to_come)
{
	struct node *n = node_at(A, at(1, 10), 0);

	config(n, 2, A, "12");
	lease(n, true);
	tick(n, 699);
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	tick(n, 1);
	cr_assert(changes_to(n, 2, "1"));
	node_end(n);
}

Test(repl, failed_change_is_tried_again_with_the_same_expectation)
{
	struct node *n = server_ab();

	lost(n, B);
	cr_assert(changes_to(n, 2, "1"));
	tick(n, 1000);
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0), "one at a time");
	step(n, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = 2, .status = -EHOSTUNREACH });
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	tick(n, 50);
	cr_assert(changes_to(n, 2, "1"));
	node_end(n);
}

/* ---- joining ---- */

Test(repl, member_behind_gets_the_tail)
{
	struct node *n = server_ab();

	made(n);
	ack(n, B, 11);
	made(n);
	ack(n, B, 12);
	attach(n, C, at(1, 10), 0);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, C)->mode, REPL_MODE_TAIL);
	cr_assert_eq(find(n, REPL_ACT_TAIL, C)->pos.lsn, 10);
	node_end(n);
}

Test(repl, joiner_is_waited_for_before_it_is_proposed)
{
	struct node *n = server_ab();

	made(n);
	ack(n, B, 11);
	attach(n, C, at(1, 10), 0);
	/* One behind: close enough to be waited for, not to be proposed. */
	cr_assert(repl_waits_for(n->r, C));
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	made(n);
	ack(n, B, 12);
	cr_assert_eq(committed_by(n), 0, "held for C");
	ack(n, C, 11);
	cr_assert_eq(find(n, REPL_ACT_SYNC, C)->pos.lsn, 11, "has everything committed, but on its disk?");
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	synced(n, C, 0);
	cr_assert(changes_to(n, 2, "123"));
	ack(n, C, 12);
	cr_assert_eq(committed_by(n), 12);
	config(n, 3, A, "123");
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	cr_assert(repl_waits_for(n->r, C));
	node_end(n);
}

Test(repl, member_that_joins_again_syncs_again)
{
	struct node *n = server_ab();

	attach(n, C, at(1, 10), 0);
	synced(n, C, 0);
	config(n, 3, A, "123");
	config(n, 4, A, "12");
	cr_assert(find(n, REPL_ACT_SYNC, C), "it was taken out while it followed");
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	node_end(n);
}

Test(repl, follower_that_is_no_longer_a_member_loses_its_connection)
{
	struct config_fs without_c = {
		.id = 1, .epoch = 3, .server = A, .members = { A, B }, .nr_members = 2, .in_sync = { A, B }, .nr_in_sync = 2
	};
	struct node *n = server_ab();

	attach(n, C, at(1, 10), 0);
	step(n, (struct repl_event){ .type = REPL_EV_CONFIG, .fs = &without_c });
	cr_assert(find(n, REPL_ACT_DROP, C), "if C misses this epoch and is added again, it must attach again");
	cr_assert_null(find(n, REPL_ACT_DROP, B));
	node_end(n);
}

Test(repl, joiner_that_cannot_sync_is_let_go)
{
	struct node *n = server_ab();

	attach(n, C, at(1, 10), 0);
	synced(n, C, -EIO);
	cr_assert(find(n, REPL_ACT_DROP, C));
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	cr_assert_not(repl_waits_for(n->r, C));
	step(n, (struct repl_event){ .type = REPL_EV_SYNCED, .node = C });
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0), "nobody asked");
	attach(n, C, at(1, 10), 0);
	synced(n, C, 0);
	cr_assert(changes_to(n, 2, "123"));
	node_end(n);
}

Test(repl, joiner_lost_while_proposed_holds_commits_until_settled)
{
	struct node *n = server_ab();

	attach(n, C, at(1, 10), 0);
	synced(n, C, 0);
	cr_assert(changes_to(n, 2, "123"));
	lost(n, C);
	made(n);
	ack(n, B, 11);
	cr_assert_eq(committed_by(n), 0, "the record may name C by now");
	step(n, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = 2, .status = -EHOSTUNREACH });
	tick(n, 50);
	cr_assert(changes_to(n, 2, "12"), "a change to the same, to know where we are");
	config(n, 3, A, "123");
	cr_assert_eq(committed_by(n), 0);
	cr_assert(changes_to(n, 3, "12"), "it had been added: now it is dropped");
	config(n, 4, A, "12");
	cr_assert_eq(committed_by(n), 11);
	node_end(n);
}

Test(repl, joiner_proposed_before_the_lease_ended_holds_commits_still)
{
	struct node *n = server_ab();

	attach(n, C, at(1, 10), 0);
	synced(n, C, 0);
	cr_assert(changes_to(n, 2, "123"));
	lease(n, false);
	lease(n, true);
	lost(n, C);
	made(n);
	ack(n, B, 11);
	cr_assert_eq(committed_by(n), 0, "the record may name C by now");
	config(n, 3, A, "12");
	cr_assert_eq(committed_by(n), 11);
	node_end(n);
}

Test(repl, joiner_lost_while_only_joining_holds_nothing)
{
	struct node *n = server_ab();

	made(n);
	ack(n, B, 11);
	attach(n, C, at(1, 10), 0);
	made(n);
	ack(n, B, 12);
	cr_assert_eq(committed_by(n), 0);
	lost(n, C);
	cr_assert_eq(committed_by(n), 12);
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	node_end(n);
}

Test(repl, member_added_without_a_new_epoch)
{
	struct config_fs fs = { .id = 1, .epoch = 2, .server = A, .members = { A }, .nr_members = 1, .in_sync = { A },
				.nr_in_sync = 1 };
	struct node *n = node_at(A, at(1, 10), 0);

	step(n, (struct repl_event){ .type = REPL_EV_CONFIG, .fs = &fs });
	lease(n, true);
	attach(n, B, at(1, 10), 0);
	cr_assert_eq(find(n, REPL_ACT_REFUSE, B)->status, -EREMCHG);
	fs.members[fs.nr_members++] = B;
	step(n, (struct repl_event){ .type = REPL_EV_CONFIG, .fs = &fs });
	cr_assert_null(find(n, REPL_ACT_START, 0));
	attach(n, B, at(1, 10), 0);
	synced(n, B, 0);
	cr_assert(changes_to(n, 2, "12"));
	/* A third one added meanwhile does not settle what became of the second. */
	fs.members[fs.nr_members++] = C;
	step(n, (struct repl_event){ .type = REPL_EV_CONFIG, .fs = &fs });
	lost(n, B);
	made(n);
	cr_assert_eq(committed_by(n), 0);
	cr_assert(repl_waits_for(n->r, B));
	node_end(n);
}

Test(repl, far_behind_joiner_is_not_waited_for)
{
	struct node *n = server_ab();

	for (uint64_t lsn = 11; lsn <= 14; lsn++) {
		made(n);
		ack(n, B, lsn);
	}
	attach(n, C, at(1, 10), 0);
	cr_assert_not(repl_waits_for(n->r, C));
	ack(n, C, 12);
	cr_assert(repl_waits_for(n->r, C));
	node_end(n);
}

Test(repl, outsider_with_another_history_copies)
{
	struct node *n = server_ab();

	attach(n, C, at(0, 10), 0);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, C)->mode, REPL_MODE_COPY);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, C)->pos.lsn, 10);
	made(n);
	cr_assert(find(n, REPL_ACT_SEND, C), "spooled over there");
	ack(n, B, 11);
	cr_assert_eq(committed_by(n), 11, "not waited for");
	ack(n, C, 11);
	synced(n, C, 0);
	cr_assert(changes_to(n, 2, "123"));
	node_end(n);
}

Test(repl, empty_or_lost_store_copies_even_at_the_same_position)
{
	struct node *n = server_ab();

	attach(n, C, at(1, 10), REPL_ATTACH_LOST);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, C)->mode, REPL_MODE_COPY);
	attach(n, C, at(0, 0), 0);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, C)->mode, REPL_MODE_COPY);
	node_end(n);
}

Test(repl, diverged_in_sync_member_is_dropped_first)
{
	struct node *n = server_ab();

	attach(n, B, at(1, 12), 0);
	cr_assert_eq(find(n, REPL_ACT_REFUSE, B)->status, -EAGAIN, "ahead of us");
	cr_assert_null(find(n, REPL_ACT_ACCEPT, 0));
	cr_assert(changes_to(n, 2, "1"));
	config(n, 3, A, "1");
	attach(n, B, at(1, 12), 0);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, B)->mode, REPL_MODE_COPY);
	node_end(n);
}

Test(repl, refuses_to_lead_when_not_serving)
{
	struct node *n = node_at(B, at(1, 10), 0);

	config(n, 2, A, "12");
	attach(n, C, at(1, 10), 0);
	cr_assert_eq(find(n, REPL_ACT_REFUSE, C)->status, -EREMCHG);
	node_end(n);
	n = server_ab();
	step(n, (struct repl_event){ .type = REPL_EV_ATTACH, .node = C, .epoch = 3, .pos = at(1, 10) });
	cr_assert_eq(find(n, REPL_ACT_REFUSE, C)->status, -EAGAIN, "it knows a newer configuration than we");
	step(n, (struct repl_event){ .type = REPL_EV_ATTACH, .node = 9, .epoch = 2, .pos = at(1, 10) });
	cr_assert_eq(find(n, REPL_ACT_REFUSE, 9)->status, -EREMCHG, "not a member");
	node_end(n);
}

/* ---- fencing ---- */

Test(repl, refused_by_a_higher_epoch_fences_itself)
{
	struct node *n = server_ab();

	step(n, (struct repl_event){ .type = REPL_EV_REFUSED, .node = B, .epoch = 2 });
	cr_assert_eq(repl_role(n->r), REPL_SERVER);
	step(n, (struct repl_event){ .type = REPL_EV_REFUSED, .node = B, .epoch = 3 });
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	cr_assert(find(n, REPL_ACT_STOP, 0));
	config(n, 3, B, "2");
	cr_assert_eq(repl_role(n->r), REPL_OUT);
	node_end(n);
}

Test(repl, old_configurations_are_ignored)
{
	struct node *n = server_ab();

	config(n, 1, B, "2");
	cr_assert_eq(repl_role(n->r), REPL_SERVER);
	cr_assert_eq(repl_epoch(n->r), 2);
	node_end(n);
}

Test(repl, broken_server_hands_over)
{
	struct node *n = server_ab();

	made(n);
	ack(n, B, 11);
	step(n, (struct repl_event){ .type = REPL_EV_BROKEN });
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	cr_assert(find(n, REPL_ACT_STOP, 0));
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0), "a mount that does not hear of it may still answer from memory");
	tick(n, 100);
	cr_assert(changes_to(n, 2, "2"));
	cr_assert_eq(find(n, REPL_ACT_CHANGE, 0)->server, B);
	step(n, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = 2, .status = -EHOSTUNREACH });
	tick(n, 50);
	cr_assert_eq(find(n, REPL_ACT_CHANGE, 0)->server, B);
	cr_assert_neq(repl_copy(n->r), LEASE_COPY_WHOLE);
	config(n, 3, B, "2");
	cr_assert(find(n, REPL_ACT_DROP, B));
	cr_assert_eq(repl_role(n->r), REPL_OUT);
	node_end(n);
}

Test(repl, broken_server_does_not_hand_over_to_a_silent_member)
{
	struct node *n = server_ab();

	made(n);
	ack(n, B, 11);
	tick(n, 1000);
	made(n);
	step(n, (struct repl_event){ .type = REPL_EV_BROKEN });
	tick(n, 100);
	cr_assert_null(find(n, REPL_ACT_CHANGE, 0));
	cr_assert_eq(repl_copy(n->r), LEASE_COPY_BROKEN, "this report makes the leader choose");
	ack(n, B, 12);
	cr_assert(changes_to(n, 2, "2"));
	node_end(n);
}

/* ---- lost writes ---- */

enum { SURVIVED = REPL_ATTACH_LOST | REPL_ATTACH_SURVIVED };

Test(repl, last_copy_that_broke_starts_fresh_when_no_mount_trusts_it_any_more)
{
	struct node *n = node_at(A, at(3, 10), 0);

	config(n, 4, A, "1");
	lease(n, true);
	step(n, (struct repl_event){ .type = REPL_EV_BROKEN });
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0));
	tick(n, 100);
	cr_assert(find(n, REPL_ACT_RECOVER, 0));
	step(n, (struct repl_event){ .type = REPL_EV_RECOVERED, .epoch = 4, .status = -EBUSY });
	tick(n, 50);
	cr_assert(find(n, REPL_ACT_RECOVER, 0));
	repl_log_reset(n->log, at(4, 1000));
	step(n, (struct repl_event){ .type = REPL_EV_RECOVERED, .epoch = 4, .pos = at(4, 1000) });
	cr_assert(find(n, REPL_ACT_START, 0)->fresh);
	node_end(n);
}

Test(repl, copy_that_lost_writes_serves_only_alone_and_recovered)
{
	struct node *n = node_at(A, at(3, 10), SURVIVED);

	config(n, 4, A, "12");
	lease(n, true);
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	cr_assert_eq(repl_copy(n->r), LEASE_COPY_SURVIVED);
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0), "another may be whole");
	lease(n, false);
	config(n, 5, A, "1");
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0), "the record may be an old one");
	lease(n, true);
	cr_assert_eq(find(n, REPL_ACT_RECOVER, 0)->epoch, 5);
	tick(n, 100);
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0), "under way");
	cr_assert_null(find(n, REPL_ACT_START, 0));
	repl_log_reset(n->log, at(5, 1000));
	step(n, (struct repl_event){ .type = REPL_EV_RECOVERED, .epoch = 5, .pos = at(5, 1000) });
	cr_assert(find(n, REPL_ACT_START, 0)->fresh);
	cr_assert_eq(repl_role(n->r), REPL_SERVER);
	cr_assert_eq(committed_by(n), 1000);
	attach(n, B, at(3, 10), 0);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, B)->mode, REPL_MODE_COPY, "whatever it has");
	node_end(n);
}

Test(repl, recovery_that_fails_is_tried_again)
{
	struct node *n = node_at(A, at(3, 10), SURVIVED);

	config(n, 5, A, "1");
	lease(n, true);
	step(n, (struct repl_event){ .type = REPL_EV_RECOVERED, .epoch = 5, .status = -EIO });
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0), "not at once");
	tick(n, 5000);
	cr_assert(find(n, REPL_ACT_RECOVER, 0));
	config(n, 6, B, "2");
	step(n, (struct repl_event){ .type = REPL_EV_RECOVERED, .epoch = 5, .pos = at(5, 1000) });
	cr_assert_eq(repl_role(n->r), REPL_OUT);
	cr_assert_neq(repl_copy(n->r), LEASE_COPY_WHOLE, "too late");
	node_end(n);
}

Test(repl, the_last_copy_that_breaks_goes_on_with_what_is_left)
{
	struct node *n = node_at(A, at(3, 10), 0);

	config(n, 5, A, "1");
	lease(n, true);
	cr_assert_eq(repl_role(n->r), REPL_SERVER);
	step(n, (struct repl_event){ .type = REPL_EV_BROKEN });
	cr_assert(find(n, REPL_ACT_STOP, 0));
	tick(n, 100);
	cr_assert_eq(find(n, REPL_ACT_RECOVER, 0)->epoch, 5);
	repl_log_reset(n->log, at(5, 1000));
	step(n, (struct repl_event){ .type = REPL_EV_RECOVERED, .epoch = 5, .pos = at(5, 1000) });
	cr_assert_eq(repl_role(n->r), REPL_SERVER);
	step(n, (struct repl_event){ .type = REPL_EV_BROKEN });
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0), "not round and round");
	tick(n, 5000);
	cr_assert(find(n, REPL_ACT_RECOVER, 0));
	node_end(n);
}

Test(repl, empty_or_half_copied_store_is_never_recovered)
{
	struct node *n = node_at(A, at(3, 10), REPL_ATTACH_LOST);

	config(n, 5, A, "1");
	lease(n, true);
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0));
	cr_assert_eq(repl_copy(n->r), LEASE_COPY_NONE);
	node_end(n);
	/* Nor one that began to copy after it had lost writes. */
	n = node_at(C, at(3, 10), SURVIVED);
	config(n, 4, A, "12");
	step(n, (struct repl_event){ .type = REPL_EV_ATTACHED, .node = A, .mode = REPL_MODE_COPY, .pos = at(4, 20) });
	cr_assert(find(n, REPL_ACT_COPY, 0));
	step(n, (struct repl_event){ .type = REPL_EV_DETACHED, .node = A });
	cr_assert_eq(repl_copy(n->r), LEASE_COPY_NONE);
	config(n, 5, C, "3");
	lease(n, true);
	cr_assert_null(find(n, REPL_ACT_RECOVER, 0));
	node_end(n);
}

Test(repl, member_that_lost_writes_copies)
{
	struct node *n = server_ab();

	attach(n, C, at(1, 10), SURVIVED);
	cr_assert_eq(find(n, REPL_ACT_ACCEPT, C)->mode, REPL_MODE_COPY);
	cr_assert(repl_can_hand_over(n->r, 0));
	attach(n, B, at(1, 10), SURVIVED);
	cr_assert_eq(find(n, REPL_ACT_REFUSE, B)->status, -EAGAIN, "when it does not count any more");
	cr_assert(changes_to(n, 2, "1"));
	cr_assert_not(repl_can_hand_over(n->r, 0));
	node_end(n);
}

/* ---- full disks ---- */

static void full(struct node *n, uint32_t who)
{
	step(n, (struct repl_event){ .type = REPL_EV_FULL, .node = who });
}

static struct node *server_abc(void)
{
	struct node *n = server_ab();

	attach(n, C, at(1, 10), 0);
	synced(n, C, 0);
	config(n, 3, A, "123");
	return n;
}

Test(repl, a_stall_of_the_primary_drops_no_backup)
{
	struct node *n = server_abc();

	made(n);
	n->now += 800;
	made(n);
	cr_assert_null(find(n, REPL_ACT_DROP, B));
	ack(n, B, 12);
	cr_assert_null(find(n, REPL_ACT_DROP, C));
	step(n, (struct repl_event){ .type = REPL_EV_HEARD, .node = C });
	tick(n, 0);
	cr_assert_null(find(n, REPL_ACT_DROP, C));
	tick(n, 500);
	cr_assert(find(n, REPL_ACT_DROP, C));
	node_end(n);
}

Test(repl, a_long_stall_of_the_primary_does_not_count_against_a_backup)
{
	struct node *n = server_abc();

	made(n);
	n->now += 8000;
	for (int i = 0; i < 9; i++) {
		step(n, (struct repl_event){ .type = REPL_EV_HEARD, .node = B });
		step(n, (struct repl_event){ .type = REPL_EV_HEARD, .node = C });
		tick(n, 0);
		cr_assert_null(find(n, REPL_ACT_DROP, B));
		cr_assert_null(find(n, REPL_ACT_DROP, C));
		n->now += 500;
	}
	ack(n, B, 11);
	step(n, (struct repl_event){ .type = REPL_EV_HEARD, .node = C });
	tick(n, 0);
	cr_assert_null(find(n, REPL_ACT_DROP, B));
	cr_assert_eq(find(n, REPL_ACT_DROP, C)->status, -ETIMEDOUT, "it has had its five seconds");
	node_end(n);
}

Test(repl, full_member_leaves_while_two_others_are_in_sync)
{
	struct node *n = server_abc();

	full(n, C);
	cr_assert(find(n, REPL_ACT_DROP, C));
	cr_assert(changes_to(n, 3, "12"));
	step(n, (struct repl_event){ .type = REPL_EV_ATTACH, .node = C, .epoch = 3, .pos = at(1, 10), .status = -ENOSPC });
	cr_assert_eq(find(n, REPL_ACT_REFUSE, C)->status, -ENOSPC, "not before it is out, either");
	config(n, 4, A, "12");
	full(n, B);
	cr_assert_null(find(n, REPL_ACT_DROP, 0), "one copy alone is none");
	step(n, (struct repl_event){ .type = REPL_EV_ATTACH, .node = B, .epoch = 4, .pos = at(1, 10), .status = -ENOSPC });
	cr_assert(find(n, REPL_ACT_ACCEPT, B), "a copy that counts is followed by whatever happens");
	attach(n, C, at(1, 10), 0);
	cr_assert(find(n, REPL_ACT_ACCEPT, C), "there is room again");
	full(n, C);
	cr_assert(find(n, REPL_ACT_DROP, C), "and not for long; nobody waits for it");
	node_end(n);
}

/* ---- handing over ---- */

static void yield(struct node *n, uint32_t to, bool stays)
{
	step(n, (struct repl_event){ .type = REPL_EV_YIELD, .node = to, .stays = stays });
}

Test(repl, who_yields_serves_nothing_until_an_epoch_says_who_does)
{
	struct node *n = server_abc();
	const struct repl_action *a;

	yield(n, 0, false);
	cr_assert(find(n, REPL_ACT_STOP, 0));
	a = find(n, REPL_ACT_CHANGE, 0);
	cr_assert(a && a->server != A && a->nr_in_sync == 2);
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	/* No answer: the others may be gone, or it may have happened. */
	step(n, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = 3, .status = -ETIMEDOUT });
	lost(n, B);
	lost(n, C);
	tick(n, 60);
	a = find(n, REPL_ACT_CHANGE, 0);
	cr_assert(a && a->server == A && a->nr_in_sync == 3);
	cr_assert_eq(repl_role(n->r), REPL_FENCED);
	config(n, 4, A, "123");
	cr_assert(find(n, REPL_ACT_START, 0));
	cr_assert_not(find(n, REPL_ACT_START, 0)->fresh, "nobody served in between");
	node_end(n);
}

Test(repl, who_moves_away_stays_in_sync)
{
	struct node *n = server_abc();

	yield(n, C, true);
	cr_assert(changes_to(n, 3, "123"));
	cr_assert_eq(find(n, REPL_ACT_CHANGE, 0)->server, C);
	config(n, 4, C, "123");
	cr_assert_eq(repl_role(n->r), REPL_STANDBY);
	cr_assert(find(n, REPL_ACT_ATTACH, C));
	node_end(n);
}

Test(repl, who_shall_move_to_one_that_is_gone_stays)
{
	struct node *n = server_abc();

	lost(n, C);
	yield(n, C, true);
	cr_assert_eq(repl_role(n->r), REPL_SERVER);
	config(n, 4, A, "12");
	yield(n, B, true);
	cr_assert_eq(find(n, REPL_ACT_CHANGE, 0)->server, B);
	step(n, (struct repl_event){ .type = REPL_EV_CHANGED, .epoch = 4, .status = -ETIMEDOUT });
	lost(n, B);
	tick(n, 60);
	cr_assert_eq(find(n, REPL_ACT_CHANGE, 0)->server, A, "nobody else was asked for");
	node_end(n);
}

Test(repl, not_a_member_does_nothing)
{
	struct node *n = node_at(9, at(0, 0), 0);

	config(n, 2, A, "12");
	cr_assert_eq(repl_role(n->r), REPL_NONE);
	cr_assert_eq(n->out.n, 0);
	cr_assert_str_eq(repl_role_name(REPL_NONE), "none");
	node_end(n);
}
