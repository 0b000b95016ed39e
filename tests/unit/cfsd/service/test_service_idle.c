/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Volumes tick slowly while nothing happens, and fast while a deadline is running. */
#include "cfsd/service/idle.h"
#include "tests/lib/service_world.h"

static struct volume *volume_on(struct world *w, uint32_t node)
{
	return volume_find(w->nodes[node].svc, FS);
}

Test(service_idle, a_change_wakes_the_primary_and_the_backup)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	const struct volume *primary = volume_on(w, 1), *backup = volume_on(w, 2);
	uint64_t idle_ms;

	UNTIL(w, primary->is_idle && backup->is_idle);
	idle_ms = uv_now(&w->loop);
	cr_assert_eq(create_at(c, next(c), "f", NULL), 0);
	cr_assert_geq(primary->active_ms, idle_ms);
	cr_assert_geq(backup->active_ms, idle_ms);
	UNTIL(w, primary->is_idle && backup->is_idle);
	cr_assert_eq(w->nodes[2].said.lsn, repl_position(backup->repl).lsn);
	world_free(w);
}

Test(service_idle, an_absent_mount_keeps_the_tick_fast_until_it_expires)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	const struct volume *v = volume_on(w, 1);

	UNTIL(w, v->is_idle);
	rpc_conn_close(TAKE_PTR(c->conn));
	UNTIL(w, sessions_any_absent(v->serving->sessions) && !v->is_idle);
	cr_assert_not(idle_is_possible(v));
	UNTIL(w, v->is_idle);
	cr_assert_eq(session_longest_away(v->serving->sessions), 100);
	world_free(w);
}

Test(service_idle, a_backup_without_its_primary_is_not_idle)
{
	struct world *w = world_of(2);
	const struct volume *backup = volume_on(w, 2);

	UNTIL(w, backup->is_idle);
	node_down(w, 1);
	UNTIL(w, !backup->is_idle && !idle_is_possible(backup));
	world_free(w);
}
