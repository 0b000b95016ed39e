/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/options.h"

#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/input.h"

#define SOFT_DEFAULT_S 10
#define SECONDS_MAX 86400ul

const char options_usage[] =
	"usage: mount.fuse.cfs SOURCE DIR [-sfnv] [-o OPTION,...]\n"
	"       mount.fuse.cfs --help | --version\n"
	"options: fs=NAME state_dir=DIR log=FILE hard soft timeo=TENTHS retry=SECONDS\n"
	"         ack=node|copies rdma=auto|off|require syncfs nosyncfs acl noacl inode32 foreground\n"
	"         longcache snapshot=NAME\n"
	"         and those of every filesystem: ro rw nosuid nodev noexec noatime remount ...\n";

/* Options that are flags of mount(2), or that say nothing to a helper (SET and CLEAR 0). */
static const struct {
	const char *name;
	unsigned long set, clear;
} flag_options[] = {
	{ "ro", MS_RDONLY, 0 },
	{ "rw", 0, MS_RDONLY },
	{ "nosuid", MS_NOSUID, 0 },
	{ "suid", 0, MS_NOSUID },
	{ "nodev", MS_NODEV, 0 },
	{ "dev", 0, MS_NODEV },
	{ "noexec", MS_NOEXEC, 0 },
	{ "exec", 0, MS_NOEXEC },
	{ "sync", MS_SYNCHRONOUS, 0 },
	{ "async", 0, MS_SYNCHRONOUS },
	{ "dirsync", MS_DIRSYNC, 0 },
	{ "noatime", MS_NOATIME, 0 },
	{ "atime", 0, MS_NOATIME },
	{ "nodiratime", MS_NODIRATIME, 0 },
	{ "diratime", 0, MS_NODIRATIME },
	{ "relatime", MS_RELATIME, 0 },
	{ "norelatime", 0, MS_RELATIME },
	{ "strictatime", MS_STRICTATIME, 0 },
	{ "nostrictatime", 0, MS_STRICTATIME },
	{ "silent", MS_SILENT, 0 },
	{ "loud", 0, MS_SILENT },
	{ "lazytime", MS_LAZYTIME, 0 },
	{ "nolazytime", 0, MS_LAZYTIME },
	{ "nosymfollow", MS_NOSYMFOLLOW, 0 },
	{ "symfollow", 0, MS_NOSYMFOLLOW },
	{ "blockdev", 0, 0 }, /* It is the default. */
	/* FUSE has no i_version, and Linux has no mandatory locks since 5.15. */
	{ "iversion", 0, 0 },
	{ "noiversion", 0, 0 },
	{ "mand", 0, 0 },
	{ "nomand", 0, 0 },
	/* always so here; mount(8) copies them from the mount table for a remount */
	{ "user_id=0", 0, 0 },
	{ "group_id=0", 0, 0 },
	{ "seclabel", 0, 0 },
	{ "allow_other", 0, 0 },
	{ "default_permissions", 0, 0 },
	/* for mount(8) and the boot */
	{ "defaults", 0, 0 },
	{ "auto", 0, 0 },
	{ "noauto", 0, 0 },
	{ "nofail", 0, 0 },
	{ "_netdev", 0, 0 },
	{ "user", MS_NOSUID | MS_NODEV | MS_NOEXEC, 0 },
	{ "users", MS_NOSUID | MS_NODEV | MS_NOEXEC, 0 },
	{ "owner", MS_NOSUID | MS_NODEV, 0 },
	{ "group", MS_NOSUID | MS_NODEV, 0 },
	{ "nouser", 0, 0 },
	{ "nousers", 0, 0 },
	{ "noowner", 0, 0 },
	{ "nogroup", 0, 0 },
};

struct parse {
	struct options *o;
	char *error;
	unsigned int error_len;
};

static int complain(const struct parse *p, const char *what, const char *name)
{
	snprintf(p->error, p->error_len, "%s: %s", what, name);
	return -EINVAL;
}

/* The value of NAME=VALUE, NULL when OPT is not that. */
static const char *value_of(const char *opt, const char *name)
{
	size_t len = strlen(name);

	return !strncmp(opt, name, len) && opt[len] == '=' ? opt + len + 1 : NULL;
}

static int parse_seconds(const struct parse *p, const char *opt, const char *value, unsigned int *ret_s)
{
	uint64_t v;

	if (input_time(input_of(value), &v) < 0 || v > SECONDS_MAX)
		return complain(p, input_remedy(input_of(value), "not a number of seconds, or a time such as 2min, from 0 to 1 day"), opt);
	*ret_s = (unsigned int)v;
	return 0;
}

static int set_path(const struct parse *p, const char *opt, const char *value, char **path)
{
	if (*value != '/')
		return complain(p, "not an absolute path", opt);
	free(*path);
	*path = strdup(value);
	return *path ? 0 : -ENOMEM;
}

static bool has_prefix(const char *opt, const char *const *prefixes, size_t nr)
{
	for (size_t i = 0; i < nr; i++)
		if (!strncmp(opt, prefixes[i], strlen(prefixes[i])))
			return true;
	return false;
}

/* Notes of mount(8) and of other programs, and what the mount table shows of the device. */
static const char *const ignored[] = { "x-", "X-", "comment=", "user=", "helper=", "uhelper=", "blksize=" };
static const char *const security[] = { "context=", "fscontext=", "defcontext=", "rootcontext=" };

static int append(char **list, const char *opt)
{
	char *longer;

	if (asprintf(&longer, "%s,%s", *list ? *list : "", opt) < 0)
		return -ENOMEM;
	free(*list);
	*list = longer;
	return 0;
}

/* 1: it is one. */
static int parse_flag(struct options *o, const char *opt)
{
	for (size_t i = 0; i < sizeof(flag_options) / sizeof(flag_options[0]); i++) {
		if (!strcmp(opt, flag_options[i].name)) {
			o->flags = (o->flags & ~flag_options[i].clear) | flag_options[i].set;
			return 1;
		}
	}
	return has_prefix(opt, ignored, ARRAY_LEN(ignored));
}

/* An option that the daemon keeps for the life of the mount. -ENOENT: OPT is none. */
static int parse_fixed(const struct parse *p, const char *opt)
{
	struct options *o = p->o;
	unsigned int s = SOFT_DEFAULT_S;
	const char *v;
	int r = 0;

	if ((v = value_of(opt, "state_dir")))
		return set_path(p, opt, v, &o->state_dir);
	if ((v = value_of(opt, "log")))
		return set_path(p, opt, v, &o->log);
	if ((v = value_of(opt, "fs"))) {
		if (!*v || !memccpy(o->fs, v, 0, sizeof(o->fs)))
			r = complain(p, "not the name of a filesystem", opt);
	} else if (!strcmp(opt, "snapshot") || (v = value_of(opt, "snapshot"))) {
		if (v && snapshot_name_is_valid(v))
			snprintf(o->snapshot, sizeof(o->snapshot), "%s", v);
		else
			r = complain(p, "not the name of a snapshot", opt);
	} else if (!strcmp(opt, "ack")) {
		r = complain(p, "the option needs a value, ack=node or ack=copies", opt);
	} else if ((v = value_of(opt, "ack"))) {
		o->ack_copies = input_is(input_of(v), "copies");
		if (!o->ack_copies && !input_is(input_of(v), "node"))
			r = complain(p, "ack must be node or copies", opt);
	} else if (!strcmp(opt, "rdma") || (v = value_of(opt, "rdma"))) {
		if (!v || rdma_mode_parse(v, &o->rdma) < 0)
			r = complain(p, "give rdma=auto, rdma=off or rdma=require", opt);
	} else if (!strcmp(opt, "hard")) {
		o->soft_ms = 0;
	} else if (!strcmp(opt, "soft") || (v = value_of(opt, "soft"))) {
		if (v)
			r = parse_seconds(p, opt, v, &s);
		if (r == 0)
			o->soft_ms = s ? s * UINT64_C(1000) : 1;
	} else if ((v = value_of(opt, "timeo"))) {
		/* Tenths of a second, as NFS has it. */
		if (input_number(input_of(v), 1, SECONDS_MAX, &o->timeo_ms) < 0)
			r = complain(p, "not a number of tenths of a second, from 1 to 86400", opt);
		o->timeo_ms *= 100;
	} else if (!strcmp(opt, "syncfs") || !strcmp(opt, "nosyncfs")) {
		o->no_syncfs = !strcmp(opt, "nosyncfs");
	} else if (!strcmp(opt, "inode32") || !strcmp(opt, "inode64")) {
		o->inode32 = !strcmp(opt, "inode32");
	} else if (!strcmp(opt, "longcache") || !strcmp(opt, "nolongcache")) {
		o->long_cache = !strcmp(opt, "longcache");
	} else if (!strcmp(opt, "acl")) {
		o->acl = OPTIONS_ACL_ALWAYS;
	} else if (!strcmp(opt, "noacl")) {
		o->acl = OPTIONS_ACL_NEVER;
	} else {
		r = -ENOENT;
	}
	return r;
}

static int parse_option(const struct parse *p, const char *opt)
{
	struct options *o = p->o;
	const char *v;
	int r = 0;

	if (!*opt || parse_flag(o, opt))
		return 0;
	if (has_prefix(opt, security, ARRAY_LEN(security))) {
		r = append(&o->security, opt);
	} else if ((v = value_of(opt, "retry"))) {
		r = parse_seconds(p, opt, v, &o->retry_s);
		o->has_retry = true;
	} else if (!strcmp(opt, "foreground")) {
		o->foreground = true;
	} else if (!strcmp(opt, "remount")) {
		o->remount = true;
	} else if ((r = parse_fixed(p, opt)) == 0) {
		r = append(&o->fixed, opt);
	} else if (r == -ENOENT) {
		r = o->sloppy ? 0 : complain(p, "unknown option", opt);
	}
	return r;
}

/* As in mount(8), a comma between double quotes does not end the option. */
static size_t option_len(const char *list)
{
	size_t len = 0;

	while (list[len] && list[len] != ',') {
		const char *closing = list[len] == '"' ? strchr(list + len + 1, '"') : NULL;

		len = closing ? (size_t)(closing - list) + 1 : len + 1;
	}
	return len;
}

static int parse_list(const struct parse *p, const char *list)
{
	int r = 0;

	while (*list && r == 0) {
		size_t len = option_len(list);
		struct text t = input_trim(text_of(list, len));
		_cleanup_free_ char *opt = strndup(t.p, text_len(t));

		r = opt ? parse_option(p, opt) : -ENOMEM;
		list += len + (list[len] == ',');
	}
	if (p->o->soft_ms && p->o->timeo_ms)
		p->o->soft_ms = p->o->timeo_ms;
	return r;
}

/* mount(8) writes -s before or after -o: it must be known first. */
static int parse_letters(struct options *o, int argc, char **argv, const struct parse *p)
{
	static const struct option words[] = { { "help", no_argument, NULL, 'h' }, { "version", no_argument, NULL, 'V' },
					       { "can-take-over", no_argument, NULL, 'T' }, { 0 } };
	int c;

	optind = 0; /* glibc: start afresh, permuting */
	opterr = 0;
	while ((c = getopt_long(argc, argv, "sfnvhVo:t:N:", words, NULL)) != -1) {
		switch (c) {
		case 's':
			o->sloppy = true;
			break;
		case 'f':
			o->fake = true;
			break;
		case 'h':
			o->help = true;
			break;
		case 'V':
			o->version = true;
			break;
		case 'T':
			o->can_take_over = true;
			break;
		case 'N':
			return complain(p, "unknown option", "-N");
		case '?':
			return complain(p, "unknown option", optopt ? (char[]){ '-', (char)optopt, 0 } : argv[optind - 1]);
		}
	}
	return 0;
}

int options_parse(struct options *o, int argc, char **argv, char *error, unsigned int error_len)
{
	struct parse p = { o, error, error_len };
	int c, r;

	*o = (struct options){ 0 };
	r = parse_letters(o, argc, argv, &p);
	if (r < 0 || o->help || o->version || o->can_take_over)
		return r;
	optind = 0; /* glibc: start afresh, permuting */
	while (r == 0 && (c = getopt(argc, argv, "sfnvhVo:t:N:")) != -1)
		if (c == 'o')
			r = parse_list(&p, optarg);
	if (r < 0)
		return r;
	if (argc - optind != 2)
		return complain(&p, "expected two arguments", "SOURCE DIR");
	if (*o->snapshot)
		o->flags |= MS_RDONLY;
	o->source = argv[optind];
	o->dir = argv[optind + 1];
	return 0;
}

bool options_update_atime(const struct options *o)
{
	return !(o->flags & (MS_NOATIME | MS_RDONLY));
}

const char *options_source_path(const char *source)
{
	const char *slash = strchr(source, '/');

	return slash && slash > source && slash[-1] == ':' ? slash : NULL;
}

void options_release(struct options *o)
{
	free(o->security);
	free(o->fixed);
	free(o->state_dir);
	free(o->log);
}
