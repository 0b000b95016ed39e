/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/forward/record.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "migrate/net/forward/tap.h"

#define DIR_FORMAT "%s/migrate/forward"
#define MAGIC "cfs-forward 1 "

/* All records are so long, so that an update is one write to the locked file. */
enum { RECORD_LEN = 256, NR_NUMBERS = 9 };

const char *forward_name(enum forward_role role, uint64_t id, char ret_name[FORWARD_NAME_MAX])
{
	snprintf(ret_name, FORWARD_NAME_MAX, "%c%016" PRIx64, role, id);
	return ret_name;
}

const char *forward_record_name(const struct forward_record *rec, char ret_name[FORWARD_NAME_MAX])
{
	return forward_name(rec->role, rec->role == FORWARD_GATEWAY ? rec->gateway : rec->stay,
			    ret_name);
}

/* The file of the ports is hidden, so that it is not taken for a record. */
enum which_file { RECORD, PORTS };

static const char *path_of(const char *state_dir, const struct forward_record *rec,
			   enum which_file file, char ret_path[PATH_MAX])
{
	char name[FORWARD_NAME_MAX];

	snprintf(ret_path, PATH_MAX, file == PORTS ? DIR_FORMAT "/.%s.ports" : DIR_FORMAT "/%s",
		 state_dir, forward_record_name(rec, name));
	return ret_path;
}

static int write_record(const char *state_dir, const struct forward_record *rec, int flags,
			bool sync)
{
	char path[PATH_MAX], text[RECORD_LEN] = "";
	_cleanup_close_ int fd = open(path_of(state_dir, rec, RECORD, path),
				      O_WRONLY | O_CLOEXEC | flags, 0600);
	int r;

	snprintf(text, sizeof(text), MAGIC "%" PRIu64 " %" PRIu64 " %u %u %u %u %d %d %d %s\n",
		 rec->gateway, rec->stay, rec->node, rec->moves, rec->uid, rec->gid,
		 rec->may_bind_low, rec->init, rec->is_live | rec->is_shared << 1, rec->job);
	r = fd < 0 ? -errno : file_write_all(fd, text, sizeof(text), 0);
	return !r && sync && fsync(fd) ? -errno : r;
}

int forward_record_create(const char *state_dir, const struct forward_record *rec)
{
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), "%s/migrate", state_dir);
	mkdir(dir, 0755);
	snprintf(dir, sizeof(dir), DIR_FORMAT, state_dir);
	mkdir(dir, 0700);
	return write_record(state_dir, rec, O_CREAT | O_EXCL, rec->role == FORWARD_GATEWAY);
}

int forward_record_update(const char *state_dir, const struct forward_record *rec)
{
	return write_record(state_dir, rec, 0, false);
}

int forward_record_read(const char *state_dir, const char *name, struct forward_record *ret_rec)
{
	_cleanup_free_ char *text = NULL;
	uint64_t n[NR_NUMBERS];
	char dir[PATH_MAX], *p;
	size_t len;
	int r;

	snprintf(dir, sizeof(dir), DIR_FORMAT, state_dir);
	r = file_load(dir, name, RECORD_LEN, &text, &len);
	if (r || strncmp(text, MAGIC, strlen(MAGIC)) != 0)
		return r ? r : -EBADMSG;
	p = text + strlen(MAGIC);
	for (int i = 0; i < NR_NUMBERS; i++)
		n[i] = strtoull(p, &p, 10);
	if (*p++ != ' ')
		return -EBADMSG;
	*ret_rec = (struct forward_record){ (enum forward_role)name[0],
					    "",
					    n[0],
					    n[1],
					    (uint32_t)n[2],
					    (uint32_t)n[3],
					    (uint32_t)n[4],
					    (uint32_t)n[5],
					    n[6],
					    (pid_t)n[7],
					    n[8] & 1,
					    n[8] & 2 };
	snprintf(ret_rec->job, sizeof(ret_rec->job), "%.*s", (int)strcspn(p, "\n"), p);
	return 0;
}

int forward_ports_store(const char *state_dir, const struct forward_record *rec,
			enum forward_ports which, const struct port_set *ports)
{
	char path[PATH_MAX];
	_cleanup_close_ int fd = open(path_of(state_dir, rec, PORTS, path),
				      O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	return fd < 0 ? -errno : file_write_all(fd, ports, sizeof(*ports), which * sizeof(*ports));
}

bool forward_ports_load(const char *state_dir, const struct forward_record *rec,
			enum forward_ports which, struct port_set *ret_ports)
{
	char path[PATH_MAX];
	_cleanup_close_ int fd = open(path_of(state_dir, rec, PORTS, path), O_RDONLY | O_CLOEXEC);

	return fd >= 0 && pread(fd, ret_ports, sizeof(*ret_ports),
				(off_t)(which * sizeof(*ret_ports))) == sizeof(*ret_ports);
}

struct all_ports {
	const char *state_dir;
	struct port_set *ports;
};

static bool add_ports(void *ctx, const struct forward_record *rec)
{
	const struct all_ports *all = ctx;
	struct port_set ports;

	for (enum forward_ports which = 0; which < FORWARD_PORT_SETS; which++)
		if (forward_ports_load(all->state_dir, rec, which, &ports))
			for (size_t i = 0; i < sizeof(ports.bits); i++)
				all->ports->bits[i] |= ports.bits[i];
	return false;
}

void forward_ports_add_all(const char *state_dir, struct port_set *ports)
{
	forward_record_each(state_dir, add_ports, &(struct all_ports){ state_dir, ports });
}

void forward_record_remove(const char *state_dir, const struct forward_record *rec)
{
	char path[PATH_MAX];

	unlink(path_of(state_dir, rec, PORTS, path));
	unlink(path_of(state_dir, rec, RECORD, path));
}

int forward_record_lock(const char *state_dir, const struct forward_record *rec)
{
	char path[PATH_MAX];
	_cleanup_close_ int fd = open(path_of(state_dir, rec, RECORD, path), O_RDONLY | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) || fstat(fd, &st))
		return -errno;
	return st.st_nlink ? TAKE_FD(fd) : -ENOENT;
}

bool forward_record_each(const char *state_dir,
			 bool (*fn)(void *ctx, const struct forward_record *rec), void *ctx)
{
	_cleanup_dir_ DIR *d = NULL;
	struct forward_record rec;
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), DIR_FORMAT, state_dir);
	d = opendir(dir);
	DIR_FOREACH(d, e)
		if (e->d_name[0] != '.' && !forward_record_read(state_dir, e->d_name, &rec) &&
		    fn(ctx, &rec))
			return true;
	return false;
}
