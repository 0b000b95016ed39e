/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The file has a line "KIND OLD-VALUE OBJECT" for each change. Only a setting has an old value. */
#include "vip/changes.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/net/netns.h"
#include "vip/routing.h"
#include "vip/rules.h"

enum { FILE_MAX = 1 << 20, LOCK_TRIES = 150, LOCK_PAUSE_US = 20000 };

static const char *const kind_names[] = { "sysctl", "address", "table", "ipvs", "route", "link" };

static struct change *find(const struct changes *ch, enum change_kind kind, const char *object)
{
	for (size_t i = 0; i < ch->nr; i++)
		if (ch->v[i].kind == kind && !strcmp(ch->v[i].object, object))
			return &ch->v[i];
	return NULL;
}

/* ---- the file ---- */

static int save(const struct changes *ch)
{
	_cleanup_free_ char *text = NULL;
	size_t len;
	FILE *out;

	if (!ch->nr)
		return unlink(CHANGES_DIR "/" CHANGES_FILE) && errno != ENOENT ? -errno : 0;
	out = open_memstream(&text, &len);
	if (!out)
		return -ENOMEM;
	for (const struct change *c = ch->v; c < ch->v + ch->nr; c++)
		fprintf(out, "%s %d %s\n", kind_names[c->kind], c->old_value, c->object);
	return fclose(out) ? -ENOMEM : file_replace(CHANGES_DIR, CHANGES_FILE, text, len, 0644);
}

/* Skips a line that it does not understand, which a newer version may have written. */
static int load_line(struct changes *ch, struct text line)
{
	struct text kind, value;
	struct change change = { 0 };
	int64_t old_value;

	if (!text_word(&line, &kind) || !text_word(&line, &value) || !text_i64(value, &old_value) ||
	    text_len(line) < 2 || text_len(line) > CHANGE_OBJECT_MAX)
		return 0;
	while (change.kind < ARRAY_LEN(kind_names) && !text_is(kind, kind_names[change.kind]))
		change.kind++;
	change.old_value = (int)old_value;
	memcpy(change.object, line.p + 1, text_len(line) - 1);
	return change.kind < ARRAY_LEN(kind_names) ? ARRAY_ADD(ch->v, ch->nr, change) : 0;
}

int changes_parse(struct changes *ch, struct text file)
{
	struct text line;
	int r = 0;

	while (!r && text_line(&file, &line))
		r = load_line(ch, line);
	return r;
}

static int load(struct changes *ch)
{
	_cleanup_free_ char *bytes = NULL;
	size_t len;
	int r = file_load(CHANGES_DIR, CHANGES_FILE, FILE_MAX, &bytes, &len);

	if (r)
		return r == -ENOENT ? 0 : r;
	return changes_parse(ch, text_of(bytes, len));
}

static int take_lock(int fd)
{
	for (unsigned tries = 1; flock(fd, LOCK_EX | LOCK_NB); tries++) {
		if (errno != EWOULDBLOCK || tries == LOCK_TRIES)
			return errno == EWOULDBLOCK ? -EBUSY : -errno;
		usleep(LOCK_PAUSE_US);
	}
	return 0;
}

int changes_open(struct kernel *kernel, struct changes **ret_changes)
{
	_cleanup_free_ struct changes *ch = calloc(1, sizeof(*ch));
	_cleanup_close_ int lock = -1;
	int r;

	if (!ch)
		return -ENOMEM;
	ch->kernel = kernel;
	mkdir(CHANGES_DIR, 0755);
	lock = open(CHANGES_DIR "/vip.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	r = lock < 0 ? -errno : take_lock(lock);
	if (r)
		return r;
	r = load(ch);
	if (r) {
		free(ch->v);
		return r;
	}
	(void)TAKE_FD(lock); /* held until the process ends */
	*ret_changes = TAKE_PTR(ch);
	return 0;
}

/* ---- making changes ---- */

static int want(struct changes *ch, enum change_kind kind, const char *object, int old_value)
{
	struct change *known = find(ch, kind, object), change = { kind, old_value, "", true };
	int r;

	if (known) {
		known->is_wanted = true;
		return 0;
	}
	if (!memccpy(change.object, object, 0, sizeof(change.object)))
		return -ENAMETOOLONG;
	r = ARRAY_ADD(ch->v, ch->nr, change);
	if (r)
		return r;
	r = save(ch);
	if (r)
		ch->nr--;
	return r ?: 1;
}

int changes_want(struct changes *ch, enum change_kind kind, const char *object)
{
	return want(ch, kind, object, 0);
}

bool changes_have(const struct changes *ch, enum change_kind kind, const char *object)
{
	return find(ch, kind, object) != NULL;
}

int sysctl_read(const char *path)
{
	_cleanup_free_ char *text = NULL;
	size_t len;
	int r = file_load("/proc/sys/net", path, CHANGE_OBJECT_MAX, &text, &len);

	return r ?: (int)strtol(text, NULL, 10);
}

static int sysctl_write(const char *path, int value)
{
	char text[16];

	snprintf(text, sizeof(text), "%d", value);
	return netns_set(NETNS_HERE, path, text);
}

int changes_want_sysctl(struct changes *ch, const char *path, int value)
{
	int now = sysctl_read(path), r;
	bool is_right = value ? now >= value : !now;

	if (is_right && !changes_have(ch, CHANGE_SYSCTL, path))
		return 0;
	r = now < 0 ? now : want(ch, CHANGE_SYSCTL, path, now);
	return r < 0 ? r : is_right ? 0 : sysctl_write(path, value);
}

/* ---- undoing them ---- */

static int undo_ipvs(struct kernel *k, const char *object)
{
	struct ipvs_key key;

	/* Without the module there is no service either. */
	if (!k->ipvs && ipvs_new(&k->ipvs))
		return 0;
	return ipvs_key_parse(object, &key) ?: ipvs_service_delete(k->ipvs, &key);
}

static int undo(struct kernel *k, const struct change *c)
{
	struct rtnl_link link;
	struct ip ip;
	char *rest;
	int family;

	switch (c->kind) {
	case CHANGE_SYSCTL:
		return sysctl_write(c->object, c->old_value);
	case CHANGE_ADDRESS:
		return ip_parse(c->object, &ip) ?:
						  rtnl_address_delete(k->routes, RTNL_LOOPBACK, &ip);
	case CHANGE_TABLE:
		return k->ruleset ? rules_delete(k->ruleset, c->object) : 0;
	case CHANGE_IPVS:
		return undo_ipvs(k, c->object);
	case CHANGE_RETURN_ROUTE:
		family = (int)strtol(c->object, &rest, 10);
		return return_route_delete(k->routes, family, (uint32_t)strtoul(rest, NULL, 10));
	case CHANGE_LINK:
		return rtnl_link_by_name(k->routes, c->object, &link) ?:
			       rtnl_link_delete(k->routes, link.index);
	}
	return 0;
}

static bool undo_and_log(struct kernel *k, struct change *c)
{
	int r = undo(k, c);

	if (!r || r == -ENOENT || r == -ENODEV || r == -EADDRNOTAVAIL)
		return true;
	if (!c->has_failed)
		log_error("service", "cannot take back the %s %s: %s", kind_names[c->kind],
			  c->object, strerror(-r));
	c->has_failed = true;
	return false;
}

unsigned changes_undo_unwanted(struct changes *ch, change_undo_fn undo_one)
{
	unsigned failed = 0;

	/* Settings go last: without them the kernel would answer for an address that is left. */
	for (int settings = 0; settings <= 1 && !failed; settings++) {
		for (size_t i = ch->nr; i--;) {
			struct change *c = &ch->v[i];

			if (c->is_wanted || (c->kind == CHANGE_SYSCTL) != settings)
				continue;
			if (undo_one(ch->kernel, c))
				memmove(c, c + 1, (--ch->nr - i) * sizeof(*c));
			else
				failed++;
		}
	}
	for (size_t i = 0; i < ch->nr; i++)
		ch->v[i].is_wanted = false;
	return failed;
}

unsigned changes_sweep(struct changes *ch)
{
	size_t before = ch->nr;
	unsigned failed = changes_undo_unwanted(ch, undo_and_log);

	/* If this fails, a later process only undoes them once more. */
	if (ch->nr != before)
		save(ch);
	return failed;
}
