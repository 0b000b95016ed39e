/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/old_programs.h"

#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/proc.h"
#include "common/unix.h"
#include "wire/level.h"

enum { NOTES_MAX = 4096, ARGS_MAX = 8192, DEPUTY_SOCKET = 3 };

int old_program_put(struct wire_writer *w, const struct old_program *p)
{
	const char *name = p->name, *subject = p->subject;

	wire_put_u32(w, &p->node);
	wire_put_u16(w, &p->level);
	wire_put_u8(w, &p->kind);
	wire_put_u32(w, &p->pid);
	wire_put_name(w, &name);
	return wire_put_name(w, &subject);
}

int old_program_get(struct wire_reader *r, struct old_program *ret_p)
{
	struct old_program p = { 0 };
	const char *name, *subject;

	if (wire_get_u32(r, &p.node) < 0 || wire_get_u16(r, &p.level) < 0 ||
	    wire_get_u8(r, &p.kind) < 0 || wire_get_u32(r, &p.pid) < 0 ||
	    wire_get_name(r, &name) < 0 || wire_get_name(r, &subject) < 0)
		return -EBADMSG;
	snprintf(p.name, sizeof(p.name), "%s", name);
	snprintf(p.subject, sizeof(p.subject), "%s", subject);
	*ret_p = p;
	return 0;
}

int old_programs_unpack(const struct wire_blob *packed, struct old_program **list, size_t *nr)
{
	struct wire_reader r = { packed->p, (const uint8_t *)packed->p + packed->len };

	while (r.p != r.end) {
		if (ARRAY_RESERVE(*list, *nr + 1))
			return -ENOMEM;
		if (old_program_get(&r, *list + *nr) < 0)
			return -EBADMSG;
		++*nr;
	}
	return 0;
}

/* ---- the note ---- */

/* 0: this segment does not have the note. Notes are aligned to 4 bytes. */
static unsigned level_in_segment(int fd, const ElfW(Phdr) * segment)
{
	const struct {
		ElfW(Nhdr) header;
		char name[sizeof(LEVEL_NOTE_NAME)];
	} start = { { sizeof(LEVEL_NOTE_NAME), sizeof(uint32_t), LEVEL_NOTE_TYPE },
		    LEVEL_NOTE_NAME };
	uint8_t notes[NOTES_MAX];
	size_t size = segment->p_filesz < NOTES_MAX ? segment->p_filesz : NOTES_MAX;
	ssize_t len = pread(fd, notes, size, (off_t)segment->p_offset);
	uint32_t level;

	for (size_t at = 0; len > 0 && at + sizeof(start) + sizeof(level) <= (size_t)len; at += 4) {
		if (memcmp(notes + at, &start, sizeof(start)) != 0)
			continue;
		memcpy(&level, notes + at + sizeof(start), sizeof(level));
		return level;
	}
	return 0;
}

unsigned program_level(int fd)
{
	ElfW(Ehdr) header;
	ElfW(Phdr) segment;
	unsigned level = 0;

	if (pread(fd, &header, sizeof(header), 0) != sizeof(header) ||
	    memcmp(header.e_ident, ELFMAG, SELFMAG) != 0)
		return LEVEL_FIRST;
	for (size_t i = 0; i < header.e_phnum && !level; i++) {
		off_t at = (off_t)(header.e_phoff + i * sizeof(segment));

		if (pread(fd, &segment, sizeof(segment), at) != sizeof(segment))
			break;
		if (segment.p_type == PT_NOTE)
			level = level_in_segment(fd, &segment);
	}
	return level ? level : LEVEL_FIRST;
}

/* ---- what a program works for ---- */

static int open_in_proc(pid_t pid, const char *name)
{
	return open(PROC_PATH("%d/%s", pid, name), O_RDONLY | O_CLOEXEC);
}

/* Returns the length; BUF ends in a NUL, and is empty if the process is gone. */
static size_t read_in_proc(pid_t pid, const char *name, char *buf, size_t size)
{
	_cleanup_close_ int fd = open_in_proc(pid, name);
	ssize_t got = fd < 0 ? 0 : read(fd, buf, size - 1);
	size_t len = got < 0 ? 0 : (size_t)got;

	buf[len] = '\0';
	return len;
}

static void read_name(pid_t pid, char *buf, size_t size)
{
	size_t len = read_in_proc(pid, "comm", buf, size);

	if (len && buf[len - 1] == '\n')
		buf[len - 1] = '\0';
}

/* Argument NR of PID, within BUF; "" if it has none. */
static const char *argument(pid_t pid, unsigned nr, char buf[ARGS_MAX])
{
	size_t len = read_in_proc(pid, "cmdline", buf, ARGS_MAX), at = 0;

	for (; nr && at < len; nr--)
		at += strlen(buf + at) + 1;
	return at < len ? buf + at : "";
}

/* The mount point is the last absolute path that is not the value of -o. */
static void describe_mount(struct old_program *p)
{
	char args[ARGS_MAX];
	size_t len = read_in_proc((pid_t)p->pid, "cmdline", args, sizeof(args));

	for (size_t at = strlen(args) + 1; at < len; at += strlen(args + at) + 1)
		if (args[at] == '/')
			snprintf(p->subject, sizeof(p->subject), "%.*s", (int)WIRE_NAME_MAX,
				 args + at);
}

/* The deputy of `cfs run` has that command at the other end of a socket. 0: it is another kind. */
static pid_t client_of_deputy(pid_t deputy)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(deputy);
	_cleanup_close_ int sock = pidfd < 0 ? -1 : unix_pidfd_getfd(pidfd, DEPUTY_SOCKET);
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return sock < 0 || getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0 ? 0 :
											peer.pid;
}

/* Argument 4 of both helpers is a pid: the job's stub for cfs-deputy, its cfs-job for cfs-home. */
static void describe_job(struct old_program *p)
{
	char args[ARGS_MAX], name[sizeof(p->name) + 1];
	pid_t pid = (pid_t)strtol(argument((pid_t)p->pid, 4, args), NULL, 10);

	if (pid <= 0)
		pid = client_of_deputy((pid_t)p->pid);
	read_name(pid, name, sizeof(name));
	if (name[0])
		snprintf(p->subject, sizeof(p->subject), "process %d (%s)", pid, name);
}

/* ---- the search ---- */

/* cfs-holder, cfs-job and cfs-shared neither use the network nor read the configuration. */
static const struct program {
	const char *name;
	enum old_program_kind kind;
	void (*describe)(struct old_program *p);
	const char *verb; /* NULL, or its first argument */
} programs[] = {
	{ "mount.fuse.cfs", OLD_MOUNT, describe_mount },
	{ "cfs-deputy", OLD_JOB, describe_job },
	{ "cfs-forward", OLD_JOB, describe_job },
	{ "cfs-home", OLD_JOB, describe_job },
	{ "cfs-pages", OLD_JOB, NULL },
	{ "cfs-shmd", OLD_JOB, NULL },
	{ "cfs-exitwatch", OLD_DAEMON, NULL },
	{ "cfs-migrated", OLD_DAEMON, NULL },
	{ "cfs-notify", OLD_DAEMON, NULL },
	{ "cfs-vipd", OLD_DAEMON, NULL },
	{ "cfs", OLD_EXPORTER, NULL, "metrics" },
};

static const struct program *program_of(pid_t pid)
{
	char name[32], args[ARGS_MAX];

	read_name(pid, name, sizeof(name));
	for (size_t i = 0; i < ARRAY_LEN(programs); i++)
		if (!strcmp(name, programs[i].name) &&
		    (!programs[i].verb || !strcmp(argument(pid, 1, args), programs[i].verb)))
			return &programs[i];
	return NULL;
}

/* Any user can give a process such a name, and a container may hold a node of another cluster. */
static bool is_of_this_node(pid_t pid)
{
	struct proc_status status;
	struct stat ours, theirs;

	return !proc_status_read(pid, &status) && status.uid[PROC_ID_SAVED] == geteuid() &&
	       !stat("/proc/self/ns/net", &ours) && !stat(PROC_PATH("%d/ns/net", pid), &theirs) &&
	       ours.st_ino == theirs.st_ino;
}

static int check_process(pid_t pid, uint32_t node, unsigned wanted, struct wire_writer *found)
{
	const struct program *program = program_of(pid);
	struct old_program p = { .node = node, .pid = (uint32_t)pid };
	_cleanup_close_ int exe = -1;

	if (!program || !is_of_this_node(pid))
		return 0;
	exe = open_in_proc(pid, "exe");
	if (exe < 0)
		return errno == ENOENT || errno == ESRCH ? 0 : -errno;
	p.level = (uint16_t)program_level(exe);
	if (p.level >= wanted)
		return 0;
	p.kind = (uint8_t)program->kind;
	snprintf(p.name, sizeof(p.name), "%s", program->name);
	if (program->describe)
		program->describe(&p);
	return old_program_put(found, &p);
}

int old_programs_find(uint32_t node, unsigned wanted, struct wire_writer *found)
{
	_cleanup_dir_ DIR *dir = file_open_dir("/proc");
	const struct dirent *entry;
	int r;

	if (!dir)
		return -errno;
	while ((r = file_next_entry(dir, &entry)) > 0) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

		r = pid > 0 ? check_process(pid, node, wanted, found) : 0;
		if (r < 0)
			break;
	}
	return r;
}
