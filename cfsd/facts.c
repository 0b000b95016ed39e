/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/facts.h"

#include <errno.h>
#include <linux/capability.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/utsname.h>

#include "cfsd/kernel_trials.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/encoding/json.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/mounts.h"
#include "common/nsec.h"
#include "common/text.h"
#include "common/text_file.h"

enum { ACCOUNTS_FILE_MAX = 4 << 20, ID_RANGES_MAX = 1 << 20 };

/* ---- on the worker ---- */

static json_t *safe_string(const char *text)
{
	return json_string(ESCAPED_PATH(text));
}

/* LINE is "name:password:id:...". As in the C library, the first entry of a name counts. */
static void add_account(json_t *accounts, char *line)
{
	const char *name = strsep(&line, ":"), *number;
	char buf[ESCAPE_SIZE(LOGIN_NAME_MAX)];
	uint64_t id;

	strsep(&line, ":");
	number = strsep(&line, ":");
	if (!number || strchr("#+-", *name) || strlen(name) >= LOGIN_NAME_MAX ||
	    !text_u64(text_of(number, strlen(number)), &id) || id > UINT32_MAX)
		return;
	name = escape_name(name, buf, sizeof(buf));
	if (!json_object_get(accounts, name))
		json_object_set_new(accounts, name, json_integer((json_int_t)id));
}

/* Only the local file: a directory service gives all nodes the same ids, and may be slow. */
static json_t *read_accounts(const char *file)
{
	_cleanup_free_ char *text = NULL;
	json_t *accounts;
	size_t len;

	if (file_load("/etc", file, ACCOUNTS_FILE_MAX, &text, &len) < 0)
		return NULL;
	accounts = json_object();
	for (char *rest = text; rest;)
		add_account(accounts, strsep(&rest, "\n"));
	return accounts;
}

static json_t *read_id_ranges(const char *file)
{
	_cleanup_free_ char *text = NULL;
	size_t len;

	return file_load("/etc", file, ID_RANGES_MAX, &text, &len) < 0 ? NULL : json_string(text);
}

static json_t *find_programs(void)
{
	static const char *const names[] = { "podman",	    "crun",  "newuidmap",
					     "slirp4netns", "pasta", "docker-compose" };
	json_t *found = json_object();

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (!access(PATH_JOIN("/usr/bin", names[i]), X_OK) ||
		    !access(PATH_JOIN("/usr/local/bin", names[i]), X_OK))
			json_object_set_new(found, names[i], json_true());
	return found;
}

static json_t *measure_disk(const char *dir)
{
	struct statvfs st;

	if (statvfs(dir, &st) < 0)
		return json_pack("{s:s, s:o}", "error", strerror(errno), "dir", safe_string(dir));
	return json_pack("{s:o, s:I, s:I, s:I, s:I}", "dir", safe_string(dir), "size",
			 (json_int_t)st.f_blocks * (json_int_t)st.f_frsize, "free",
			 (json_int_t)st.f_bavail * (json_int_t)st.f_frsize, "inodes",
			 (json_int_t)st.f_files, "free_inodes", (json_int_t)st.f_favail);
}

static bool has_cgroup2(void)
{
	_cleanup_mounts_ struct mounts m = { 0 };

	if (mounts_read(&m, 0) < 0)
		return false;
	for (size_t i = 0; i < m.nr; i++)
		if (strcmp(m.v[i].type, "cgroup2") == 0)
			return true;
	return false;
}

static json_t *find_mounts_without_sync(void)
{
	_cleanup_mounts_ struct mounts m = { 0 };
	json_t *dirs = json_array();

	mounts_read(&m, 0);
	for (size_t i = 0; i < m.nr; i++)
		if (strcmp(m.v[i].type, MOUNTS_TYPE) == 0 &&
		    mounts_is_files(m.v[i].type, m.v[i].source))
			json_array_append_new(dirs, safe_string(m.v[i].dir));
	return dirs;
}

static json_int_t effective_capabilities(void)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct data[2] = { 0 };

	syscall(SYS_capget, &header, data);
	return (json_int_t)((uint64_t)data[1].effective << 32 | data[0].effective);
}

static void add_trials(const struct facts *f, json_t *facts)
{
	const int maps = kernel_maps_direct_files();
	const bool has_userfaultfd = kernel_has_userfaultfd();

	json_object_set_new(facts, "fuse", json_boolean(kernel_opens_device("/dev/fuse")));
	json_object_set_new(facts, "loop_devices",
			    json_boolean(kernel_opens_device("/dev/loop-control")));
	json_object_set_new(facts, "userfaultfd", json_boolean(has_userfaultfd));
	json_object_set_new(facts, "write_tracking",
			    has_userfaultfd ? json_boolean(!f->find_tracking_problem()) :
					      json_null());
	json_object_set_new(facts, "append_mapping", maps < 0 ? json_null() : json_boolean(maps));
}

static void gather(uv_work_t *work)
{
	struct facts *f = work->data;
	_cleanup_free_ char *criu_problem = f->find_criu_problem();
	struct utsname kernel = { 0 };
	json_t *facts;

	uname(&kernel);
	facts = json_pack("{s:s, s:o, s:b, s:I, s:o}", "version", PACKAGE_VERSION, "kernel",
			  safe_string(kernel.release), "cgroup2", has_cgroup2(), "capabilities",
			  effective_capabilities(), "disk", measure_disk(f->state_dir));
	add_trials(f, facts);
	json_object_set_new(facts, "mounts_without_sync", find_mounts_without_sync());
	if (criu_problem)
		json_object_set_new(facts, "criu_problem", safe_string(criu_problem));
	json_object_set_new(facts, "users", read_accounts("passwd"));
	json_object_set_new(facts, "groups", read_accounts("group"));
	json_object_set_new(facts, "programs", find_programs());
	json_object_set_new(facts, "subuid", read_id_ranges("subuid"));
	json_object_set_new(facts, "subgid", read_id_ranges("subgid"));
	f->text = json_dumps(facts, JSON_COMPACT);
	json_decref(facts);
}

/* ---- on the loop ---- */

static void answer_all(struct facts *f, int status, const char *text)
{
	const struct msg_node_facts_rep rep = { { (const uint8_t *)text, (uint32_t)strlen(text) } };

	while (f->nr_waiting)
		rpc_reply(f->waiting[--f->nr_waiting], status, &rep);
}

static void gathered(uv_work_t *work, int cancelled)
{
	struct facts *f = work->data;
	_cleanup_free_ char *text = TAKE_PTR(f->text);

	(void)cancelled;
	answer_all(f, text ? 0 : -ENOMEM, text ? text : "");
}

static void on_facts(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct facts *f = ctx;

	(void)conn;
	(void)msg;
	if (f->is_released || f->nr_waiting == FACTS_WAITING_MAX) {
		rpc_reply(rq, f->is_released ? -ESHUTDOWN : -EAGAIN, NULL);
		return;
	}
	f->waiting[f->nr_waiting++] = rq;
	if (f->nr_waiting == 1)
		uv_queue_work(f->loop, &f->work, gather, gathered);
}

static void on_clock(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx;
	(void)conn;
	(void)msg;
	rpc_reply(rq, 0, &(struct msg_node_clock_rep){ nsec_now() });
}

void facts_init(struct facts *f, uv_loop_t *loop, struct rpc *rpc, const char *state_dir,
		char *(*find_criu_problem)(void), const char *(*find_tracking_problem)(void))
{
	*f = (struct facts){ loop, state_dir, find_criu_problem, find_tracking_problem,
			     .work.data = f };
	rpc_handle(rpc, MSG_node_facts, on_facts, f);
	rpc_handle(rpc, MSG_node_clock, on_clock, NULL);
}

void facts_release(struct facts *f)
{
	f->is_released = true;
	answer_all(f, -ESHUTDOWN, "");
}
