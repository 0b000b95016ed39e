/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Programs that do anything to a few names, in the root and below it, and tell the oracle all that they see. */
#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "tests/sim/programs/program.h"

/* Writes begin in the first pages, of which the server keeps the very first with the metadata. */
enum { USED_CELLS = 3 * PAGE_CELLS, APPEND_CELLS = 4 };

struct user {
	struct program *p;
	struct kernel *k;
	int top;       /* the root, or a home */
	int dir;       /* that it works in besides that one; may be the root, too */
	int fd, flags; /* its open file; -1: none */
	uint8_t buf[2 * PAGE_CELLS * CELL_BYTES];
};

static unsigned pick(struct user *u, unsigned n)
{
	return program_pick(u->p, n);
}

/* The first page never goes into an object, and the first of an object is in no backing file. */
static unsigned used_cells(const struct user *u)
{
	return USED_CELLS + (u->p->run->scenario.objects ? PAGE_CELLS : 0);
}

static int pick_dir(struct user *u)
{
	return pick(u, 2) ? u->dir : u->top;
}

static unsigned pick_name(struct user *u, bool of_dir)
{
	enum work work = u->p->run->scenario.work;

	if (of_dir)
		return FILE_NAMES + pick(u, NAMES - FILE_NAMES);
	return pick(u, work == WORK_CONTENTS || work == WORK_LOOKS ? 2 : FILE_NAMES);
}

static struct call *begin(struct user *u, enum call_kind kind, int fd, struct call c)
{
	c.kind = kind;
	c.machine = u->p->m->daemon.proc;
	c.ino = sys_ino(u->k, fd);
	return oracle_call(c);
}

/* ---- opening ---- */

static void close_file(struct user *u)
{
	if (u->fd >= 0)
		sys_close(u->k, u->fd);
	u->fd = -1;
}

static void open_as(struct user *u, enum call_kind kind, int flags)
{
	static const int modes[] = { O_RDWR, O_RDWR, O_RDONLY, O_WRONLY, O_RDWR | O_APPEND };
	int at = pick_dir(u);
	struct call *c;

	close_file(u);
	c = begin(u, kind, at, (struct call){ .name = pick_name(u, false) });
	u->flags = modes[pick(u, ARRAY_LEN(modes))];
	u->fd = sys_open(u->k, at, name_text(c->name), u->flags | flags);
	c->ret_ino = u->fd < 0 ? 0 : sys_ino(u->k, u->fd);
	oracle_answer(c, u->fd);
	if (u->fd >= 0 && u->flags & O_APPEND && !pick(u, 4)) {
		u->flags &= ~O_APPEND;
		sys_set_flags(u->k, u->fd, u->flags);
	}
}

static void do_open(struct user *u)
{
	open_as(u, CALL_LOOKUP, 0);
}

static void do_create(struct user *u)
{
	if (pick(u, 2))
		open_as(u, CALL_CREATE, O_CREAT | O_EXCL);
	else
		open_as(u, CALL_OPEN, O_CREAT);
}

static int open_dir(struct user *u, int at, unsigned name)
{
	struct call *c = begin(u, CALL_LOOKUP, at, (struct call){ .name = name });
	int fd = sys_opendir(u->k, at, name_text(c->name));

	c->ret_ino = fd < 0 ? 0 : sys_ino(u->k, fd);
	oracle_answer(c, fd);
	return fd;
}

static void leave_dir(struct user *u)
{
	if (u->dir != SYS_ROOT && u->dir != u->top)
		sys_close(u->k, u->dir);
	u->dir = u->top;
}

static void do_chdir(struct user *u)
{
	int at = pick_dir(u), fd = open_dir(u, at, pick_name(u, true));

	leave_dir(u);
	if (fd >= 0)
		u->dir = fd;
}

/* ---- names ---- */

static void take_attr(struct call *c, const struct fuse_attr *a)
{
	c->mode = a->mode & 07777;
	c->ret_nlink = a->nlink;
	if (S_ISREG(a->mode))
		c->count = a->size % CELL_BYTES ? CELL_GARBAGE : (unsigned)(a->size / CELL_BYTES);
}

static void stat_name(struct user *u, int at, unsigned name)
{
	struct call *c = begin(u, CALL_LOOKUP, at, (struct call){ .name = name }), stat = { .kind = CALL_STAT };
	struct fuse_attr a = { 0 };
	int r = sys_stat(u->k, at, name_text(c->name), &a);

	c->ret_ino = stat.ino = a.ino;
	oracle_answer(c, r);
	take_attr(&stat, &a);
	if (!r)
		oracle_also(c, stat);
}

static void do_stat(struct user *u)
{
	int at = pick_dir(u);

	stat_name(u, at, pick_name(u, !pick(u, 4)));
}

static void listed(void *ctx, const char *text, uint64_t ino)
{
	int name = name_number(text);
	struct call *c = ctx;

	/* A name that comes twice fits no model. */
	if (name >= 0)
		c->ret_entries[name] = c->ret_entries[name] ? UINT64_MAX : ino;
}

/* CALL_LIST or CALL_FSYNC. */
static void use_dir(struct user *u, enum call_kind kind)
{
	int at = pick_dir(u);
	struct call *c = begin(u, kind, at, (struct call){ 0 });
	int fd = sys_opendir(u->k, at, ".");
	uint64_t daemon = u->p->m->mount.started;

	if (fd < 0) {
		oracle_answer(c, fd);
		return;
	}
	oracle_answer(c, kind == CALL_LIST ? sys_readdir(u->k, fd, listed, c) : sys_fsync(u->k, fd));
	c->is_resumed = kind == CALL_LIST && daemon != u->p->m->mount.started;
	sys_close(u->k, fd);
}

static void do_list(struct user *u)
{
	use_dir(u, CALL_LIST);
}

static void do_fsync_dir(struct user *u)
{
	use_dir(u, CALL_FSYNC);
}

static void change_name(struct user *u, enum call_kind kind, int (*sys)(struct kernel *k, int at, const char *name))
{
	int at = pick_dir(u);
	struct call *c = begin(u, kind, at, (struct call){ .name = pick_name(u, kind != CALL_UNLINK) });

	oracle_answer(c, sys(u->k, at, name_text(c->name)));
}

static void do_mkdir(struct user *u)
{
	change_name(u, CALL_MKDIR, sys_mkdir);
}

static void do_rmdir(struct user *u)
{
	change_name(u, CALL_RMDIR, sys_rmdir);
}

static void do_unlink(struct user *u)
{
	change_name(u, CALL_UNLINK, sys_unlink);
}

static void do_link(struct user *u)
{
	int at = pick_dir(u);
	struct call *c = begin(u, CALL_LINK, at, (struct call){ .name = pick_name(u, false), .other = sys_ino(u->k, u->fd) });

	oracle_answer(c, sys_link(u->k, u->fd, at, name_text(c->name)));
}

static void do_rename(struct user *u)
{
	int at = pick_dir(u), to_at = pick_dir(u), r;
	bool of_dir = !pick(u, 3);
	unsigned name = pick_name(u, of_dir), to = pick_name(u, of_dir);
	struct call *c = begin(u, CALL_RENAME, at, (struct call){ .name = name, .other = sys_ino(u->k, to_at), .to = to });

	r = sys_rename(u->k, at, name_text(name), to_at, name_text(to), &c->ret_ino);
	/* The kernel has only looked, twice. */
	if (c->ret_ino) {
		c->kind = CALL_LOOKUP;
		oracle_also(c, (struct call){ .kind = CALL_LOOKUP, .ino = c->other, .name = to, .ret_ino = c->ret_ino });
	}
	oracle_answer(c, r);
}

/* ---- the open file ---- */

static const struct call *stat_file(struct user *u)
{
	struct call *c = begin(u, CALL_STAT, u->fd, (struct call){ 0 });
	struct fuse_attr a = { 0 };
	int r = sys_fstat(u->k, u->fd, &a);

	take_attr(c, &a);
	oracle_answer(c, r);
	return c;
}

static void do_fstat(struct user *u)
{
	stat_file(u);
}

/* The kernel looks at the size and at each page by itself. */
static void do_read(struct user *u)
{
	unsigned first = pick(u, used_cells(u) / PAGE_CELLS) * PAGE_CELLS, want = (1 + pick(u, 2)) * PAGE_CELLS;
	struct call *c = begin(u, CALL_SIZE, u->fd, (struct call){ 0 });
	int r = sys_read(u->k, u->fd, u->buf, want * CELL_BYTES, first * CELL_BYTES);
	unsigned got = r < 0 ? 0 : (unsigned)r / CELL_BYTES;

	/* It stops at the end of a page also if the file was cut to less meanwhile. */
	c->first = got % PAGE_CELLS || got == want ? first + got : 0;
	c->count = (got == want ? FILE_CELLS : first + got) - c->first;
	oracle_answer(c, r);
	for (unsigned at = 0; at < got; at += PAGE_CELLS) {
		struct call page = { .kind = CALL_READ, .ino = c->ino, .first = first + at, .count = MIN(got - at, PAGE_CELLS) };

		cells_parse(u->buf + at * CELL_BYTES, page.count, page.ret_cells);
		oracle_also(c, page);
	}
}

static void do_truncate(struct user *u)
{
	struct call *c = begin(u, CALL_TRUNCATE, u->fd, (struct call){ .count = pick(u, 4) ? pick(u, used_cells(u)) : 0 });

	oracle_answer(c, sys_ftruncate(u->k, u->fd, c->count * CELL_BYTES));
}

static void write_cells(struct user *u, enum call_kind kind, unsigned first, unsigned count)
{
	struct call *c = begin(u, kind, u->fd, (struct call){ .first = first, .count = count });
	int r;

	cells_fill(u->buf, count, c->number);
	r = sys_write(u->k, u->fd, u->buf, count * CELL_BYTES, first * CELL_BYTES);
	if (r >= 0 && (unsigned)r != count * CELL_BYTES)
		sim_fail(&u->p->run->sim, "%s wrote %d bytes", call_text(c), r);
	oracle_answer(c, r);
}

static void do_write(struct user *u)
{
	unsigned first = pick(u, used_cells(u)), in_page = first % PAGE_CELLS;

	if (!(u->flags & O_APPEND) && pick(u, 3))
		write_cells(u, CALL_WRITE, first, 1 + pick(u, PAGE_CELLS - in_page));
	else if (!(u->flags & O_APPEND))
		write_cells(u, CALL_WRITE, first - in_page, 1 + pick(u, 2 * PAGE_CELLS));
	else if (stat_file(u)->count <= FILE_CELLS / 2)
		write_cells(u, CALL_APPEND, 0, 1 + pick(u, APPEND_CELLS));
	else
		do_truncate(u);
}

static void do_chmod(struct user *u)
{
	struct call *c;

	if (task_user())
		return;
	c = begin(u, CALL_CHMOD, u->fd, (struct call){ .mode = 0600 | pick(u, 0100) });
	oracle_answer(c, sys_fchmod(u->k, u->fd, c->mode));
}

static void do_fsync(struct user *u)
{
	struct call *c = begin(u, CALL_FSYNC, u->fd, (struct call){ 0 });

	oracle_answer(c, sys_fsync(u->k, u->fd));
}

static void do_syncfs(struct user *u)
{
	struct call *c = oracle_call((struct call){ .kind = CALL_SYNCFS, .machine = u->p->m->daemon.proc });

	oracle_answer(c, sys_syncfs(u->k));
}

/* ---- what to do next ---- */

enum { CHANGES = 1 << 0, NEEDS_FILE = 1 << 1, READS = 1 << 2, WRITES = 1 << 3 };

static const struct action {
	void (*fn)(struct user *u);
	unsigned traits;
	unsigned of_names, of_contents; /* how often it is chosen in that work; in any other by their sum */
} actions[] = {
	{ do_stat, 0, 10, 1 },
	{ do_list, 0, 4, 0 },
	{ do_chdir, 0, 3, 0 },
	{ do_open, 0, 2, 2 },
	{ close_file, NEEDS_FILE, 2, 0 },
	{ do_create, CHANGES, 6, 2 },
	{ do_mkdir, CHANGES, 3, 0 },
	{ do_link, CHANGES | NEEDS_FILE, 4, 0 },
	{ do_unlink, CHANGES, 6, 0 },
	{ do_rmdir, CHANGES, 2, 0 },
	{ do_rename, CHANGES, 8, 0 },
	{ do_fsync_dir, CHANGES, 1, 0 },
	{ do_fstat, NEEDS_FILE, 4, 4 },
	{ do_chmod, CHANGES | NEEDS_FILE, 1, 1 },
	{ do_read, NEEDS_FILE | READS, 0, 20 },
	{ do_write, CHANGES | NEEDS_FILE | WRITES, 0, 16 },
	{ do_truncate, CHANGES | NEEDS_FILE | WRITES, 0, 3 },
	{ do_fsync, CHANGES | NEEDS_FILE, 0, 4 },
	{ do_syncfs, CHANGES, 1, 1 },
};

static unsigned weight(const struct user *u, const struct action *a)
{
	enum work work = u->p->run->scenario.work;

	if ((a->traits & CHANGES && program_only_looks(u->p)) || (a->traits & NEEDS_FILE && u->fd < 0) ||
	    (a->traits & READS && u->flags == O_WRONLY) || (a->traits & WRITES && u->flags == O_RDONLY))
		return 0;
	if (u->p->run->looker_changes && u->p->run->looker == u->p->m)
		return a->fn == do_unlink;
	if (u->p->run->looker_is_alone && (a->fn == do_list || a->fn == do_read || a->fn == do_fsync || a->fn == do_fsync_dir || a->fn == do_syncfs))
		return 0;
	if (u->p->run->scenario.slow_drops && work == WORK_CONTENTS && a->fn == do_truncate)
		return 5 * a->of_contents;
	if (u->p->run->scenario.late_sizes && work == WORK_CONTENTS && (a->fn == do_truncate || a->fn == do_chmod))
		return 8;
	/* Kernels are lent only what is looked at more often than it changes. */
	if (work == WORK_LOOKS)
		return (a->fn == do_stat ? 8 : a->traits & CHANGES ? 1 : 2) * (a->of_names + a->of_contents / 4);
	return (work == WORK_CONTENTS ? 0 : a->of_names) + (work == WORK_NAMES ? 0 : a->of_contents);
}

static const struct action *pick_action(struct user *u)
{
	const struct action *a = actions;
	unsigned sum = 0;

	for (size_t i = 0; i < ARRAY_LEN(actions); i++)
		sum += weight(u, &actions[i]);
	for (unsigned left = pick(u, sum); left >= weight(u, a); a++)
		left -= weight(u, a);
	return a;
}

void use_files(struct program *p)
{
	struct user u = { .p = p, .k = p->k, .top = SYS_ROOT, .dir = SYS_ROOT, .fd = -1 };

	while (!p->run->over) {
		pick_action(&u)->fn(&u);
		program_rest(p);
	}
	close_file(&u);
}

/* ---- homes: each of two machines has a directory in the root that the others seldom come to, so that it gets to own things ---- */

enum { HOMES = NAMES - FILE_NAMES, VISIT_PPM = 60000, OUTING_PPM = 60000 };

/* The root, if it cannot be had. */
static int open_home(struct user *u, unsigned home)
{
	int fd = open_dir(u, SYS_ROOT, FILE_NAMES + home);
	struct call *c;

	if (fd == -ENOENT) {
		c = begin(u, CALL_MKDIR, SYS_ROOT, (struct call){ .name = FILE_NAMES + home });
		oracle_answer(c, sys_mkdir(u->k, SYS_ROOT, name_text(c->name)));
		fd = open_dir(u, SYS_ROOT, FILE_NAMES + home);
	}
	return fd < 0 ? SYS_ROOT : fd;
}

/* A third machine works in the root. */
static unsigned pick_home(struct user *u)
{
	const struct program *p = u->p;

	if (p->run->all_visit)
		return p->run->looker->number;
	return !p->run->looker_is_alone && world_chance(p->w, VISIT_PPM) ? pick(u, HOMES) : p->m->number;
}

/* Has it gone, by a loss or by somebody in the root? */
static bool is_gone(struct user *u, int fd)
{
	struct call *c = begin(u, CALL_STAT, fd, (struct call){ 0 });
	struct fuse_attr a = { 0 };
	int r = sys_fstat(u->k, fd, &a);

	take_attr(c, &a);
	oracle_answer(c, r);
	return r < 0 || !a.nlink;
}

static void enter_home(struct user *u, int homes[HOMES], unsigned home)
{
	int *fd = home < HOMES ? &homes[home] : &(int){ SYS_ROOT };

	if (*fd != u->top)
		leave_dir(u);
	if (*fd != SYS_ROOT && !pick(u, 8) && is_gone(u, *fd)) {
		leave_dir(u);
		sys_close(u->k, *fd);
		*fd = SYS_ROOT;
	}
	if (*fd == SYS_ROOT && home < HOMES)
		*fd = open_home(u, home);
	if (u->dir == u->top)
		u->dir = *fd;
	u->top = *fd;
}

static void work_at_home(struct user *u, int homes[HOMES])
{
	enter_home(u, homes, pick_home(u));
	/* What moves between the root and a home has to be given back first. */
	if (!u->p->run->looker_is_alone && world_chance(u->p->w, OUTING_PPM)) {
		leave_dir(u);
		u->dir = SYS_ROOT;
	}
	for (unsigned left = program_burst(u->p); left; left--) {
		pick_action(u)->fn(u);
		program_breathe(u->p);
	}
	if (u->dir == SYS_ROOT)
		leave_dir(u);
}

void use_homes(struct program *p)
{
	struct user u = { .p = p, .k = p->k, .top = SYS_ROOT, .dir = SYS_ROOT, .fd = -1 };
	int homes[HOMES] = { SYS_ROOT, SYS_ROOT };

	while (!p->run->over) {
		if (p->run->looker_is_alone && p->run->looker != p->m && !p->run->over)
			task_sleep(5 * MS);
		else if (!p->run->looker_writes_from || p->run->looker != p->m)
			work_at_home(&u, homes);
		else if (p->w->now > p->run->looker_writes_from && u.fd >= 0 && (u.flags == O_RDWR || u.flags == O_WRONLY))
			do_write(&u);
		program_rest(p);
	}
	close_file(&u);
}

/* While its kernel has the name it asks nobody, so it goes on when all others wait. */
void watch_name(struct program *p)
{
	struct user u = { .p = p, .k = p->k };

	while (!p->run->over) {
		stat_name(&u, SYS_ROOT, 0);
		program_rest(p);
	}
}

/* Until shortly before the mount's daemon continues, if that stands still. */
static void doze(const struct program *p)
{
	uint64_t until = p->m->daemon.frozen_until;

	task_sleep(world_between(p->w, 1, 150 * MS));
	if (p->m->daemon.frozen_until > until && p->m->daemon.frozen_until > p->w->now + 50 * MS)
		task_sleep(p->m->daemon.frozen_until - p->w->now - 50 * MS);
}

/* Long loans are for names below the root, and a descriptor reaches a file without a path walk. */
void watch_directory(struct program *p)
{
	struct user u = { .p = p, .k = p->k, .top = SYS_ROOT, .dir = SYS_ROOT, .fd = -1 };

	while (!p->run->over) {
		if (u.dir == SYS_ROOT || !pick(&u, 8)) {
			leave_dir(&u);
			u.dir = open_home(&u, 0);
		}
		for (unsigned i = 0; i < 4; i++)
			stat_name(&u, u.dir, i % 2);
		if (pick(&u, 2))
			do_open(&u);
		doze(p);
		if (u.fd >= 0)
			stat_file(&u);
		else
			stat_name(&u, u.dir, pick(&u, 2));
		close_file(&u);
	}
	leave_dir(&u);
}
