/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/vm.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "common/boot.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/log.h"
#include "common/unix.h"
#include "migrate/dump/images.h"
#include "migrate/net/guest/guest_address.h"
#include "migrate/vm/dhcp_server.h"
#include "migrate/vm/disk_guard.h"

#define REQUEST_SUFFIX ".vm"
#define MONITOR_SUFFIX ".qmp"

int vm_start_decode(const struct wire_blob *encoded, struct vm_start *ret_start)
{
	struct wire_reader rd = { encoded->p, (const uint8_t *)encoded->p + encoded->len };
	int r = msg_info(MSG_job_start)->decode_req(&rd, &ret_start->job);

	return r ?: vm_spec_parse(&ret_start->job.argv, &ret_start->spec);
}

int vm_start_encode(const struct service *svc, const struct vm_start *start, struct wire_writer *w)
{
	struct msg_job_start_req job = start->job;
	struct wire_writer words = { 0 };
	char program[PATH_MAX];
	int r;

	snprintf(program, sizeof(program), "%s/" VM_COMMAND, svc->conf.programs);
	r = vm_spec_put(&words, program, &start->spec);
	job.argv = (struct wire_blob){ words.buf, (uint32_t)words.len };
	w->level = svc->config->level;
	r = r ?: msg_info(MSG_job_start)->encode_req(w, &job);
	wire_writer_release(&words);
	return r;
}

int vm_open_stream(uv_pipe_t *pipe)
{
	int ends[2], r;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
		return -errno;
	r = uv_pipe_open(pipe, ends[0]);
	if (r) {
		close(ends[0]);
		close(ends[1]);
	}
	return r ?: ends[1];
}

/* ---- the two files ---- */

static const char *path_of(const struct guest *g, const char *suffix, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s%s", g->sock, suffix);
	return ret_path;
}

static int write_request(const struct guest *g, const struct vm_start *start)
{
	char path[PATH_MAX];
	_cleanup_close_ int fd = open(path_of(g, REQUEST_SUFFIX, path),
				      O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	struct wire_writer w = { 0 };
	int r = fd < 0 ? -errno : vm_start_encode(g->svc, start, &w);

	r = r ?: file_write_all(fd, w.buf, w.len, 0);
	wire_writer_release(&w);
	return r ?: TAKE_FD(fd);
}

static int read_request(const struct guest *g, struct vm *vm)
{
	char path[PATH_MAX];
	size_t len;
	int r = file_load(g->svc->jobs_dir, basename(path_of(g, REQUEST_SUFFIX, path)),
			  IMAGES_VM_MAX, &vm->encoded, &len);

	return r ?: vm_start_decode(&(struct wire_blob){ vm->encoded, (uint32_t)len }, &vm->start);
}

static int open_monitor(const struct guest *g, bool listens)
{
	const int type = SOCK_STREAM | SOCK_NONBLOCK;
	char path[PATH_MAX];

	path_of(g, MONITOR_SUFFIX, path);
	return listens ? unix_listen(type, 0, 1, "%s", path) : unix_connect(type, "%s", path);
}

/* Removes the files of jobs that ended while no cfs-migrated ran. */
static void sweep(const char *jobs_dir)
{
	_cleanup_dir_ DIR *dir = file_open_dir(jobs_dir);

	DIR_FOREACH(dir, e) {
		const char *suffix = strrchr(e->d_name, '.') ?: "";
		char sock[NAME_MAX + 1];

		if (strcmp(suffix, REQUEST_SUFFIX) != 0 && strcmp(suffix, MONITOR_SUFFIX) != 0)
			continue;
		snprintf(sock, sizeof(sock), "%.*s", (int)(suffix - e->d_name), e->d_name);
		if (faccessat(dirfd(dir), sock, F_OK, 0))
			unlinkat(dirfd(dir), e->d_name, 0);
	}
}

/* ---- the life of a struct vm ---- */

static void vm_free(struct vm *vm)
{
	if (!vm)
		return;
	monitor_free(vm->monitor);
	dhcp_server_free(vm->dhcp);
	free(vm->encoded);
	free(vm);
}

static int attach(struct guest *g)
{
	const struct guest_address *address = guest_address_of(g);
	struct vm *vm = calloc(1, sizeof(*vm));
	int sock, r;

	if (!vm)
		return -ENOMEM;
	sock = read_request(g, vm) ?: open_monitor(g, false);
	r = sock < 0 ? sock :
		       monitor_new(g->svc->loop, sock, g->job.id, disk_guard_take_error, g,
				   &vm->monitor);
	if (!r && address)
		r = dhcp_server_new(g->svc->loop, address->link, g->job.root, &vm->dhcp);
	if (r)
		vm_free(vm);
	else
		g->vm = vm;
	return r;
}

int vm_create(struct guest *g, const struct vm_start *start, int *ret_request, int *ret_listener)
{
	_cleanup_close_ int request = write_request(g, start);
	_cleanup_close_ int listener = request < 0 ? request : open_monitor(g, true);
	int r = listener < 0 ? listener : attach(g);

	g->is_vm = true;
	if (r)
		return r;
	*ret_request = TAKE_FD(request);
	*ret_listener = TAKE_FD(listener);
	return 0;
}

void vm_resume(const struct guest *g)
{
	if (g && g->vm)
		monitor_pursue(g->vm->monitor, VM_RUN, NULL, NULL, NULL);
}

void vm_guest_gone(struct guest *g)
{
	char path[PATH_MAX];

	vm_free(TAKE_PTR(g->vm));
	/* A job that is discarded after a restart is not known to be a virtual machine. */
	unlink(path_of(g, REQUEST_SUFFIX, path));
	unlink(path_of(g, MONITOR_SUFFIX, path));
}

void vms_adopt(struct service *svc)
{
	struct guest *g;

	sweep(svc->jobs_dir);
	LL_FOREACH(svc->guests, g) {
		int r;

		if (!g->is_vm || g->vm || g->went_to)
			continue;
		r = attach(g);
		if (r)
			log_warn("migrate", "cannot reach the QEMU of job %s: %s", g->job.id,
				 strerror(-r));
		else if (g->running)
			vm_resume(g);
	}
}

/* The keeper of a declared machine does that itself. */
void vms_tick(struct service *svc)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g)
		if (g->vm && g->running && !g->went_to && !g->keeper &&
		    uv_now(svc->loop) >= g->vm->button_ms && machine_is_stopping() &&
		    monitor_press_power_button(g->vm->monitor))
			g->vm->button_ms = uv_now(svc->loop) + POWER_BUTTON_MS;
}
