/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/shared.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"

char *shared_path(uint32_t fs, const char *file, char buf[SHARED_PATH_LEN])
{
	snprintf(buf, SHARED_PATH_LEN, SHARED_DIR "/%u%s%s", fs, *file ? "/" : "", file);
	return buf;
}

json_t *shared_load(uint32_t fs, const char *file)
{
	char path[SHARED_PATH_LEN];
	FILE *f = fopen(shared_path(fs, file, path), "re");
	json_t *object = f ? json_loadf(f, 0, NULL) : NULL;

	if (f)
		fclose(f);
	return object;
}

int shared_save(uint32_t fs, const char *file, const json_t *object)
{
	_cleanup_free_ char *text = object ? json_dumps(object, JSON_INDENT(1)) : NULL;
	char dir[SHARED_PATH_LEN];

	return text ? file_replace(shared_path(fs, "", dir), file, text, strlen(text), 0600) : -ENOMEM;
}

const char *shared_text(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}

static bool is_of_other_cluster(uint32_t fs, uint64_t cluster_id)
{
	json_t *spec = shared_load(fs, SHARED_WANTED);
	bool is = spec && (uint64_t)json_integer_value(json_object_get(spec, "cluster")) != cluster_id;

	json_decref(spec);
	return is;
}

void shared_for_each(uint64_t cluster_id, void (*fn)(void *ctx, uint32_t fs), void *ctx)
{
	_cleanup_dir_ DIR *dir = file_open_dir(SHARED_DIR);

	DIR_FOREACH(dir, e) {
		uint32_t fs = (uint32_t)strtoul(e->d_name, NULL, 10);

		if (fs && !is_of_other_cluster(fs, cluster_id))
			fn(ctx, fs);
	}
}

/* ---- mounts ---- */

const struct mounts_entry *shared_source(const struct mounts *m, uint32_t fs)
{
	char path[SHARED_PATH_LEN];

	return mounts_at(m, shared_path(fs, SHARED_MOUNT, path));
}

uint32_t shared_source_of(const struct mounts_entry *e)
{
	char path[SHARED_PATH_LEN];
	unsigned fs;

	return sscanf(e->dir, SHARED_DIR "/%u", &fs) == 1 && !strcmp(e->dir, shared_path(fs, SHARED_MOUNT, path)) ? fs : 0;
}

/* Anybody may mount a FUSE filesystem and name it as he likes, but not as root. */
bool shared_is_cluster(const struct mounts_entry *e)
{
	return e && mounts_is_files(e->type, e->source) && mounts_has_option(e->options, "user_id=0");
}

bool shared_is_place(const struct mounts *m, const struct mounts_entry *e, const struct mounts_entry *source)
{
	return source && e->dev == source->dev && !strcmp(e->root, source->root) && shared_is_cluster(mounts_by_id(m, e->parent));
}

/* ---- what may be in the configuration ---- */

bool shared_source_is_good(const char *text)
{
	size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789._-");

	return len && isalnum((unsigned char)*text) && text[len] == ':' && text[len + 1] && text[len + 1] != '-';
}

static bool ends_with(const char *word, size_t len, const char *end)
{
	return len >= strlen(end) && !strncasecmp(word + len - strlen(end), end, strlen(end));
}

/* So "mfspassword=" and "secret=" are found, and "mfspassfile=" and "secretfile=" are not. */
static bool has_secret_option(const char *text)
{
	static const char *const ends[] = { "password", "password2", "passwd", "pass", "passphrase", "secret", "key", "token" };

	for (const char *p = text; (p = strchr(p, '=')); p++)
		for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++)
			if (ends_with(text, (size_t)(p - text), ends[i]))
				return true;
	return false;
}

/* URLs have it as ://USER:PASSWORD@, and CIFS takes user=USER%PASSWORD. */
static bool has_secret_user(const char *text)
{
	const char *url = strstr(text, "://");
	size_t len = url ? strcspn(url + 3, "@/ ") : 0;

	if (url && url[3 + len] == '@' && memchr(url + 3, ':', len))
		return true;
	for (const char *p = text; (p = strchr(p, '=')); p++)
		if ((ends_with(text, (size_t)(p - text), "user") || ends_with(text, (size_t)(p - text), "username")) && p[strcspn(p, "%, ")] == '%')
			return true;
	return false;
}

bool shared_has_secret(const char *text)
{
	return has_secret_option(text) || has_secret_user(text);
}

/* These name the node itself, or the one of several servers that it happens to talk to. */
bool shared_option_is_of_node(const char *option)
{
	static const char *const names[] = { "clientaddr=", "addr=", "mountaddr=", "hostdata=", "fd=" };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (!strncmp(option, names[i], strlen(names[i])))
			return true;
	return false;
}

static uint32_t state_digest(const char *fs, const json_t *state)
{
	const char *fields[] = { fs, shared_text(state, "state"), shared_text(state, "why"), shared_text(state, "is") };
	uint32_t digest = 0;

	for (size_t i = 0; i < ARRAY_LEN(fields); i++)
		digest = XXH32(fields[i], strlen(fields[i]), digest);
	for (const char *p = shared_text(state, "options"); *p; p += *p == ',') {
		size_t len = strcspn(p, ",");

		if (!shared_option_is_of_node(p))
			digest = XXH32(p, len, digest);
		p += len;
	}
	return digest;
}

uint32_t shared_states_digest(json_t *states)
{
	uint32_t digest = 0;
	const char *fs;
	json_t *state;

	json_object_foreach (states, fs, state)
		digest += state_digest(fs, state);
	return digest;
}
