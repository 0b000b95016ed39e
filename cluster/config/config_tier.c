/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_tier.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "cluster/config/config_apply.h"
#include "cluster/config/config_spread.h"
#include "common/array.h"
#include "common/by_id.h"
#include "common/bytes.h"

#define DIGITS "0123456789"
/* These need no escaping in a URL, a header or XML. */
#define PLAIN "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" DIGITS "._-"

const struct config_tier *config_tier_by_id(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->tiers, c->nr_tiers, id);
}

const struct config_tier *config_tier_by_name(const struct config *c, const char *name)
{
	for (size_t i = 0; i < c->nr_tiers; i++)
		if (!strcmp(c->tiers[i].name, name))
			return &c->tiers[i];
	return NULL;
}

const struct config_tier *config_tier_default(const struct config *c)
{
	for (size_t i = 0; i < c->nr_tiers; i++)
		if (c->tiers[i].is_default)
			return &c->tiers[i];
	return NULL;
}

const char *config_tier_folder(const struct config_tier *t, char buf[TIER_FOLDER_MAX])
{
	snprintf(buf, TIER_FOLDER_MAX, "%s%scfs-%016" PRIx64 "/", t->prefix, *t->prefix ? "/" : "",
		 t->folder);
	return buf;
}

bool config_node_uses_tiers(const struct config *c, uint32_t node)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].server == node && config_fs_takes_tier(&c->fs[i]))
			return true;
	return false;
}

/* ---- checks ---- */

static bool is_word(const char *s)
{
	return *s && *s != '.' && *s != '-' && !s[strspn(s, PLAIN)];
}

static bool is_prefix(const char *s)
{
	while (*s) {
		const size_t len = strspn(s, PLAIN);

		if (len == strspn(s, "."))
			return false;
		s += len;
		if (*s == '/' && s[1])
			s++;
	}
	return true;
}

static bool is_endpoint(const char *s)
{
	size_t len;

	if (strncmp(s, "http://", 7) != 0 && strncmp(s, "https://", 8) != 0)
		return false;
	s = strchr(s, '/') + 2;
	if (*s == '[') {
		len = strspn(++s, DIGITS "abcdefABCDEF:.");
		if (s++[len] != ']')
			return false;
	} else {
		len = strspn(s, PLAIN);
	}
	s += len;
	return len && (!*s || (*s == ':' && s[1] && !s[1 + strspn(s + 1, DIGITS)]));
}

static bool is_credential(const char *s)
{
	for (const char *p = s; *p; p++)
		if (*p <= ' ' || *p > '~')
			return false;
	return *s;
}

const char *config_tier_fault(const struct config_tier *t)
{
	if (!is_word(t->name) || !strcasecmp(t->name, "none"))
		return "a tier's name has only letters, digits and ._-, and is not \"none\"";
	if (!is_word(t->bucket))
		return "a bucket's name has only letters, digits and ._-";
	if (!is_prefix(t->prefix))
		return "a prefix has only letters, digits and ._-, with single slashes between";
	if (!is_word(t->access.region))
		return "a region is a word such as eu-central-1";
	if (!is_endpoint(t->access.endpoint))
		return "an endpoint is https://HOST[:PORT] or http://HOST[:PORT]";
	if (!is_credential(t->access.key_id) || !is_credential(t->access.secret))
		return "the credentials are an access key id and a secret key, without blanks";
	return NULL;
}

/* ---- bytes ---- */

static void put_tier(struct wire_writer *w, const struct config_tier *t)
{
	const struct tier_access *a = &t->access;
	const char *texts[] = { t->name,   t->bucket, t->prefix, a->endpoint,
				a->region, a->key_id, a->secret };
	const uint8_t flags[] = { a->is_virtual_host, t->is_default, t->is_read_only };

	wire_put_u32(w, &t->id);
	for (size_t i = 0; i < ARRAY_LEN(texts); i++)
		wire_put_str(w, &texts[i]);
	wire_put_bytes(w, flags, sizeof(flags));
	wire_put_u64(w, &t->folder);
	wire_put_blob(w, &(struct wire_blob){ t->key, sizeof(t->key) });
	wire_put_u32(w, &t->cold_after_s);
	wire_put_u64(w, &t->removal);
	wire_put_u64(w, &t->generation);
}

enum { TIER_HAS_GRACE = 1, TIER_COMPRESSES = 2, TIER_OPTIONS_END = 4 };

static uint8_t options_of(const struct config_tier *t)
{
	return (t->has_grace ? TIER_HAS_GRACE : 0) | (t->compresses ? TIER_COMPRESSES : 0);
}

static void put_options(struct wire_writer *w, const struct config_tier *t)
{
	wire_put_u8(w, &(uint8_t){ options_of(t) });
	if (t->has_grace)
		wire_put_u32(w, &t->grace_s);
}

static int get_options(struct wire_reader *r, struct config_tier *t)
{
	uint8_t options;

	if (wire_get_u8(r, &options) < 0 || options >= TIER_OPTIONS_END)
		return -EBADMSG;
	t->has_grace = options & TIER_HAS_GRACE;
	t->compresses = options & TIER_COMPRESSES;
	return t->has_grace && wire_get_u32(r, &t->grace_s) ? -EBADMSG : 0;
}

/* Without these options, a tier has the bytes of level 9. */
void config_tier_encode(struct wire_writer *w, const struct config_tier *t)
{
	put_tier(w, t);
	if (options_of(t))
		put_options(w, t);
}

static int get_tier(struct wire_reader *r, struct config_tier *ret_tier)
{
	struct config_tier t = { 0 };
	struct tier_access *a = &t.access;
	struct wire_blob key;

	if (wire_get_u32(r, &t.id) || get_long_text(r, t.name, sizeof(t.name)) ||
	    get_long_text(r, t.bucket, sizeof(t.bucket)) ||
	    get_long_text(r, t.prefix, sizeof(t.prefix)) ||
	    get_long_text(r, a->endpoint, sizeof(a->endpoint)) ||
	    get_long_text(r, a->region, sizeof(a->region)) ||
	    get_long_text(r, a->key_id, sizeof(a->key_id)) ||
	    get_long_text(r, a->secret, sizeof(a->secret)) || get_flag(r, &a->is_virtual_host) ||
	    get_flag(r, &t.is_default) || get_flag(r, &t.is_read_only) ||
	    wire_get_u64(r, &t.folder) || wire_get_blob(r, &key) || key.len != sizeof(t.key) ||
	    wire_get_u32(r, &t.cold_after_s) || wire_get_u64(r, &t.removal) ||
	    wire_get_u64(r, &t.generation) || config_tier_fault(&t))
		return -EBADMSG;
	memcpy(t.key, key.p, sizeof(t.key));
	*ret_tier = t;
	return 0;
}

int config_tier_decode(const struct wire_blob *bytes, struct config_tier *ret_tier)
{
	struct wire_reader r = wire_reader_of(bytes);
	struct config_tier t;

	if (get_tier(&r, &t) < 0 ||
	    (r.p != r.end && (get_options(&r, &t) < 0 || !options_of(&t))) || r.p != r.end)
		return -EBADMSG;
	*ret_tier = t;
	return 0;
}

void config_tiers_put(struct wire_writer *w, const struct config *c)
{
	wire_put_u32(w, &c->last_tier_id);
	wire_put_u32(w, &(uint32_t){ (uint32_t)c->nr_tiers });
	for (size_t i = 0; i < c->nr_tiers; i++) {
		put_tier(w, &c->tiers[i]);
		if (c->level >= CONFIG_GRACE_LEVEL)
			put_options(w, &c->tiers[i]);
	}
	for (size_t i = 0; c->last_tier_id && i < c->nr_fs; i++) {
		wire_put_u32(w, &c->fs[i].tier);
		wire_put_u32(w, &c->fs[i].cold_after_s);
	}
}

int config_tiers_get(struct wire_reader *r, struct config *c)
{
	struct config_tier t = { 0 };
	uint32_t nr;

	if (r->p == r->end)
		return 0;
	if (c->level < CONFIG_TIER_LEVEL || wire_get_u32(r, &c->last_tier_id) ||
	    c->last_tier_id > INT32_MAX || wire_get_u32(r, &nr) || nr > CONFIG_TIERS_MAX)
		return -EBADMSG;
	while (nr--) {
		const uint32_t previous = t.id;

		if (get_tier(r, &t) < 0 || t.id <= previous || t.id > c->last_tier_id ||
		    (c->level >= CONFIG_GRACE_LEVEL && get_options(r, &t) < 0))
			return -EBADMSG;
		if (ARRAY_ADD(c->tiers, c->nr_tiers, t))
			return -ENOMEM;
	}
	for (size_t i = 0; c->last_tier_id && i < c->nr_fs; i++) {
		struct config_fs *fs = &c->fs[i];

		if (wire_get_u32(r, &fs->tier) || wire_get_u32(r, &fs->cold_after_s) ||
		    (fs->tier && !config_tier_by_id(c, fs->tier)))
			return -EBADMSG;
	}
	return c->last_tier_id || r->p != r->end ? 0 : -EBADMSG;
}

/* ---- commands ---- */

/* Only objects move to a tier, and only a filesystem that spreads makes them. */
static void assign(struct config_fs *fs, const struct config_tier *t)
{
	fs->tier = t->id;
	if (!fs->cold_after_s)
		fs->cold_after_s = t->cold_after_s;
	if (config_fs_awaits_spread(fs))
		fs->spread = SPREAD_ON;
}

void config_tier_inherit(const struct config *c, struct config_fs *fs)
{
	const struct config_tier *t = config_tier_default(c);

	if (t && config_fs_takes_tier(fs) && !fs->tier)
		assign(fs, t);
}

void config_tiers_recover(struct config *c)
{
	for (size_t i = 0; i < c->nr_tiers; i++)
		c->tiers[i].is_read_only = true;
}

static bool decode_at_level(const struct config *c, const struct wire_blob *bytes,
			    struct config_tier *t)
{
	return !config_tier_decode(bytes, t) && (!options_of(t) || c->level >= CONFIG_GRACE_LEVEL);
}

int apply_tier_add(struct config *c, const struct cmd_tier_add *cmd)
{
	const bool had_default = config_tier_default(c);
	struct config_tier t;

	if (c->level < CONFIG_TIER_LEVEL)
		return -EOPNOTSUPP;
	if (!decode_at_level(c, &cmd->tier, &t) || t.removal)
		return -EINVAL;
	for (size_t i = 0; i < c->nr_tiers; i++)
		if (c->tiers[i].folder == t.folder)
			return (int)c->tiers[i].id;
	if (config_tier_by_name(c, t.name))
		return -EEXIST;
	if (c->nr_tiers == CONFIG_TIERS_MAX || c->last_tier_id == INT32_MAX)
		return -EMLINK;
	t.id = c->last_tier_id + 1;
	t.is_default &= !had_default || c->level >= CONFIG_GRACE_LEVEL;
	if (ARRAY_ADD(c->tiers, c->nr_tiers, t))
		return -ENOMEM;
	for (size_t i = 0; t.is_default && i + 1 < c->nr_tiers; i++)
		c->tiers[i].is_default = false;
	for (size_t i = 0; t.is_default && !had_default && i < c->nr_fs; i++)
		config_tier_inherit(c, &c->fs[i]);
	return (int)++c->last_tier_id;
}

int apply_tier_set(struct config *c, const struct cmd_tier_set *cmd)
{
	struct config_tier wanted, *t;

	if (c->level < CONFIG_TIER_LEVEL)
		return -EOPNOTSUPP;
	if (!decode_at_level(c, &cmd->tier, &wanted))
		return -EINVAL;
	t = BY_ID_FIND(c->tiers, c->nr_tiers, wanted.id);
	if (!t)
		return -ENOENT;
	if (t->removal && wanted.is_default)
		return -EBUSY;
	for (size_t i = 0; wanted.is_default && i < c->nr_tiers; i++)
		c->tiers[i].is_default = false;
	t->is_default = wanted.is_default;
	t->is_read_only = wanted.is_read_only;
	t->access = wanted.access;
	t->compresses = wanted.compresses;
	t->has_grace |= wanted.has_grace;
	if (wanted.has_grace)
		t->grace_s = wanted.grace_s;
	t->generation = MAX(t->generation, wanted.generation);
	t->cold_after_s = cmd->cold_after_s ?: t->cold_after_s;
	for (size_t i = 0; cmd->cold_after_s && i < c->nr_fs; i++)
		if (c->fs[i].tier == t->id)
			c->fs[i].cold_after_s = cmd->cold_after_s;
	return 0;
}

int apply_tier_advance(struct config *c, const struct cmd_tier_advance *cmd)
{
	struct config_tier *t = BY_ID_FIND(c->tiers, c->nr_tiers, cmd->tier);

	if (c->level < CONFIG_TIER_LEVEL)
		return -EOPNOTSUPP;
	if (!t)
		return -ENOENT;
	t->generation = MAX(t->generation + 1, cmd->generation);
	return 0;
}

int apply_tier_empty(struct config *c, const struct cmd_tier_empty *cmd)
{
	struct config_tier *t = BY_ID_FIND(c->tiers, c->nr_tiers, cmd->tier);

	if (c->level < CONFIG_TIER_LEVEL)
		return -EOPNOTSUPP;
	if (!t)
		return -ENOENT;
	t->removal = t->removal ?: c->version + 1;
	t->is_default = false;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].tier == t->id)
			c->fs[i].tier = c->fs[i].cold_after_s = 0;
	return 0;
}

int apply_tier_remove(struct config *c, const struct cmd_tier_remove *cmd)
{
	const struct config_tier *t = config_tier_by_id(c, cmd->tier);

	if (c->level < CONFIG_TIER_LEVEL)
		return -EOPNOTSUPP;
	if (t && (!t->removal || t->removal != cmd->removal))
		return -EAGAIN;
	if (t)
		BY_ID_REMOVE(c->tiers, c->nr_tiers, cmd->tier);
	return 0;
}

int apply_fs_set_tier(struct config *c, const struct cmd_fs_set_tier *cmd)
{
	struct config_tier *t = BY_ID_FIND(c->tiers, c->nr_tiers, cmd->tier);
	struct config_fs *fs = BY_ID_FIND(c->fs, c->nr_fs, cmd->fs);

	if (c->level < CONFIG_TIER_LEVEL)
		return -EOPNOTSUPP;
	if (!fs || (cmd->tier && !t))
		return -ENOENT;
	if (!config_fs_takes_tier(fs))
		return -EINVAL;
	if (!t) {
		fs->tier = fs->cold_after_s = 0;
		return 0;
	}
	t->removal = 0;
	fs->cold_after_s = cmd->cold_after_s ?: fs->cold_after_s;
	assign(fs, t);
	return 0;
}
