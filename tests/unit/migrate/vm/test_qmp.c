/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The client of QEMU's monitor, with the test at the other end of its socket. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "migrate/vm/qmp.h"

static uv_loop_t loop;
static struct qmp *qmp;
static int qemu;
static long long id;
static struct {
	int answers, events, ends;
	json_int_t second;
	char error[256];
} seen;

static void answered(void *ctx, const json_t *results, const char *error)
{
	(void)ctx;
	seen.answers++;
	seen.second = json_integer_value(json_array_get(results, 1));
	snprintf(seen.error, sizeof(seen.error), "%s", error ?: "");
}

static void changed(void *ctx, const json_t *event)
{
	(void)ctx;
	cr_expect(json_object_get(event, "event"));
	seen.events++;
}

static void closed(void *ctx)
{
	(void)ctx;
	seen.ends++;
}

static void send_two_commands(void)
{
	static const struct qmp_events events = { answered, changed, closed };
	static const char start[] = "{'execute':'a',\"id\":";
	char sent[256] = "";
	int ends[2];

	cr_assert_eq(uv_loop_init(&loop), 0);
	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	qemu = ends[1];
	cr_assert_eq(qmp_new(&loop, ends[0], &events, NULL, &qmp), 0);
	qmp_send(qmp, "'execute':'a'\n'execute':'b'\n", -1);
	cr_assert_gt(read(qemu, sent, sizeof(sent) - 1), 0);
	cr_assert_arr_eq(sent, start, strlen(start));
	id = strtoll(sent + strlen(start), NULL, 10);
}

static void tear_down(void)
{
	qmp_free(qmp);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
	close(qemu);
}

TestSuite(vm_qmp, .init = send_two_commands, .fini = tear_down);

#define QEMU_SAYS(...) (dprintf(qemu, __VA_ARGS__), uv_run(&loop, UV_RUN_NOWAIT))

Test(vm_qmp, answers_are_found_among_events_and_leftovers)
{
	QEMU_SAYS("rest\"}\r\n{\"return\":9,\"id\":%lld}\r\n{\"QMP\":{}}\r\n", id - 1);
	QEMU_SAYS("{\"return\":1,\"id\":%lld}\r\n{\"event\":\"STOP\"}\r\n{\"retu", id);
	cr_expect(seen.answers == 0 && seen.events == 1);
	QEMU_SAYS("rn\":2,\"id\":%lld}\r\n{\"return\":3,\"id\":%lld}\r\n", id, id);
	cr_expect(seen.answers == 1 && seen.second == 2 && !*seen.error);
}

Test(vm_qmp, the_first_error_is_reported_as_one_line)
{
	QEMU_SAYS("{\"error\":{\"desc\":\"a\\nb\"},\"id\":%lld}\n{\"error\":7,\"id\":%lld}\n", id,
		  id);
	cr_expect_str_eq(seen.error, "QEMU: a\\012b");
}

Test(vm_qmp, an_endless_line_ends_the_connection)
{
	QEMU_SAYS("%*s", QMP_LINE_MAX, "");
	QEMU_SAYS("more");
	cr_expect(seen.ends == 1 && seen.answers == 0);
}
