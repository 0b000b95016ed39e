/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The configuration's life, its lookups and its bytes (disk, snapshots, wire). Pure, no state, any thread. */
#include "cluster/config/config.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "cluster/config/config_apply.h"
#include "cluster/config/config_balance.h"
#include "cluster/config/config_job.h"
#include "cluster/config/config_keys.h"
#include "cluster/config/config_notify.h"
#include "cluster/config/config_pair.h"
#include "cluster/config/config_rebuild.h"
#include "cluster/config/config_service.h"
#include "cluster/config/config_tier.h"
#include "cluster/config/config_storage.h"
#include "common/by_id.h"
#include "common/bytes.h"

/* An entry takes hardly more bytes than it does memory; the quarter is for that and for all the rest. */
static_assert(CONFIG_NODES_MAX * sizeof(struct config_node) + CONFIG_FS_MAX * sizeof(struct config_fs) < WIRE_BLOB_MAX / 4 * 3,
	      "a configuration travels in one blob");
static_assert(CONFIG_NODES_MAX == INT32_MAX >> CONFIG_PID_BITS_MIN, "cluster pids limit the ids of nodes");

struct config *config_new(void)
{
	struct config *c = calloc(1, sizeof(*c));

	if (c) {
		c->refs = 1;
		c->level = LEVEL_FIRST;
		c->pid_bits = CONFIG_PID_BITS_MAX;
	}
	return c;
}

static void *copy_list(const void *v, size_t len)
{
	void *copy = len ? malloc(len) : NULL;

	return copy ? memcpy(copy, v, len) : NULL;
}

struct config *config_copy(const struct config *c)
{
	/* Other threads may be counting, so refs is not read. */
	const size_t from = offsetof(struct config, version);
	struct config *copy = config_new();

	if (!copy)
		return NULL;
	memcpy((char *)copy + from, (const char *)c + from, sizeof(*c) - from);
	copy->nodes = copy_list(c->nodes, c->nr_nodes * sizeof(*c->nodes));
	copy->fs = copy_list(c->fs, c->nr_fs * sizeof(*c->fs));
	copy->shared = copy_list(c->shared, c->nr_shared * sizeof(*c->shared));
	copy->ranges = copy_list(c->ranges, c->nr_ranges * sizeof(*c->ranges));
	copy->claims = copy_list(c->claims, c->nr_claims * sizeof(*c->claims));
	copy->pairs = copy_list(c->pairs, c->nr_pairs * sizeof(*c->pairs));
	copy->former_keys = copy_list(c->former_keys, c->nr_former_keys * sizeof(*c->former_keys));
	copy->tiers = copy_list(c->tiers, c->nr_tiers * sizeof(*c->tiers));
	/* All three run, because they replace pointers into C. */
	if ((config_services_copy(copy, c) | config_jobs_copy(copy, c) | config_notify_copy(copy, c)) < 0 ||
	    (c->nr_pairs && !copy->pairs) ||
	    (c->nr_nodes && !copy->nodes) || (c->nr_fs && !copy->fs) || (c->nr_shared && !copy->shared) ||
	    (c->nr_ranges && !copy->ranges) || (c->nr_claims && !copy->claims) ||
	    (c->nr_former_keys && !copy->former_keys) || (c->nr_tiers && !copy->tiers)) {
		config_unref(copy);
		return NULL;
	}
	return copy;
}

struct config_node *config_add_node(struct config *c, uint32_t id)
{
	return BY_ID_ADD(c->nodes, c->nr_nodes, id);
}

struct config_fs *config_add_fs(struct config *c, uint32_t id)
{
	return BY_ID_ADD(c->fs, c->nr_fs, id);
}

const struct config *config_ref(const struct config *c)
{
	if (c)
		__atomic_add_fetch(&((struct config *)c)->refs, 1, __ATOMIC_RELAXED);
	return c;
}

void config_unref(const struct config *c)
{
	struct config *own = (struct config *)c;

	if (!own || __atomic_sub_fetch(&own->refs, 1, __ATOMIC_ACQ_REL))
		return;
	free(own->nodes);
	free(own->fs);
	free(own->shared);
	free(own->ranges);
	free(own->claims);
	free(own->pairs);
	free(own->former_keys);
	free(own->vips);
	free(own->services);
	free(own->tiers);
	config_jobs_free(own);
	config_notify_free(own);
	free(own);
}

void config_set(const struct config **slot, const struct config *c)
{
	const struct config *old = *slot;

	*slot = config_ref(c);
	config_unref(old);
}

void config_unref_p(void *slot)
{
	config_unref(*(const struct config **)slot);
}

/* ---- lookups ---- */

uint32_t config_max_node_id(const struct config *c)
{
	return (uint32_t)INT32_MAX >> c->pid_bits;
}

uint32_t config_nr_free_node_ids(const struct config *c)
{
	uint32_t max = config_max_node_id(c);

	return c->next_node_id > max ? 0 : max - c->next_node_id + 1;
}

const struct config_node *config_node_by_id(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->nodes, c->nr_nodes, id);
}

const struct config_node *config_node_by_name(const struct config *c, const char *name)
{
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (!strcmp(c->nodes[i].name, name))
			return &c->nodes[i];
	return NULL;
}

const struct config_fs *config_fs_by_id(const struct config *c, uint32_t id)
{
	return BY_ID_FIND(c->fs, c->nr_fs, id);
}

const struct config_fs *config_fs_by_name(const struct config *c, const char *name)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (!strcmp(c->fs[i].name, name))
			return &c->fs[i];
	return NULL;
}

const struct config_shared *config_shared_by_fs(const struct config *c, uint32_t fs)
{
	return BY_ID_FIND(c->shared, c->nr_shared, fs);
}

bool config_node_was_removed(const struct config *c, uint32_t id)
{
	return id && id < c->next_node_id && !config_node_by_id(c, id);
}

bool config_key_is_known(const struct config_node *n)
{
	static const uint8_t none[sizeof(n->key)];

	return memcmp(n->key, none, sizeof(none)) != 0;
}

const uint8_t *config_key_of(const struct config *c, uint32_t node)
{
	const struct config_node *n = c ? config_node_by_id(c, node) : NULL;

	return n && config_key_is_known(n) ? n->key : NULL;
}

int config_gate(const struct config *c, uint32_t node, const uint8_t key[32])
{
	const struct config_node *n = c ? config_node_by_id(c, node) : NULL;

	if (!n)
		return c && config_node_was_removed(c, node) ? -EKEYREVOKED : -EAGAIN;
	return config_key_is_known(n) && memcmp(n->key, key, sizeof(n->key)) ? -EKEYREJECTED : 0;
}

static bool has_id(const uint32_t *ids, size_t nr_ids, uint32_t id)
{
	for (size_t i = 0; i < nr_ids; i++)
		if (ids[i] == id)
			return true;
	return false;
}

bool config_fs_in_sync(const struct config_fs *fs, uint32_t node)
{
	return has_id(fs->in_sync, fs->nr_in_sync, node);
}

bool config_fs_is_member(const struct config_fs *fs, uint32_t node)
{
	return has_id(fs->members, fs->nr_members, node);
}

bool config_node_stores(const struct config *c, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	return n && n->use == NODE_STORES;
}

size_t config_nr_stores(const struct config *c)
{
	size_t nr = 0;

	for (size_t i = 0; i < c->nr_nodes; i++)
		nr += c->nodes[i].use == NODE_STORES && c->nodes[i].state != NODE_NEVERUP;
	return nr;
}

bool config_fs_is_leaving(const struct config *c, const struct config_fs *fs, uint32_t node)
{
	return config_fs_is_member(fs, node) && (has_id(fs->leaving, fs->nr_leaving, node) || !config_node_stores(c, node));
}

const char *config_fs_copy_state(const struct config *c, const struct config_fs *fs, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	if (!n || n->state != NODE_UP)
		return "down";
	if (config_fs_in_sync(fs, node))
		return node == fs->server ? "serves" : "in-sync";
	n = config_node_by_id(c, fs->server);
	return n && n->state == NODE_UP ? "copying" : "behind";
}

bool config_fs_was_destroyed(const struct config *c, uint32_t id)
{
	const bool is_volume = id > CONFIG_VOLUME_BASE && id - CONFIG_VOLUME_BASE <= c->nr_volumes_made;

	return id && (id <= c->last_fs_id || is_volume) && !config_fs_by_id(c, id);
}

const char *node_use_name(enum node_use use)
{
	static const char *const names[] = { "stores", "drained", "witness", "given up" };

	return (size_t)use < ARRAY_LEN(names) ? names[use] : "unknown";
}

const char *node_state_name(enum node_state s)
{
	static const char *const names[] = { "NEVERUP",	  "COMINGUP", "UP",	  "SHUTDOWN",
					     "GOINGDOWN", "KCLEANUP", "UCLEANUP", "DOWN" };

	return (size_t)s < ARRAY_LEN(names) ? names[s] : "UNKNOWN";
}

bool node_state_may_follow(enum node_state from, enum node_state to)
{
	/* Bits of the states that may follow; clusternode_setinfo(3ssi), and DOWN -> COMINGUP for the next start. */
	static const unsigned next[] = {
		[NODE_NEVERUP] = 1 << NODE_COMINGUP,
		[NODE_COMINGUP] = 1 << NODE_UP | 1 << NODE_KCLEANUP,
		[NODE_UP] = 1 << NODE_SHUTDOWN | 1 << NODE_GOINGDOWN | 1 << NODE_KCLEANUP,
		[NODE_SHUTDOWN] = 1 << NODE_UP | 1 << NODE_GOINGDOWN | 1 << NODE_KCLEANUP,
		[NODE_GOINGDOWN] = 1 << NODE_KCLEANUP,
		[NODE_KCLEANUP] = 1 << NODE_UCLEANUP,
		[NODE_UCLEANUP] = 1 << NODE_DOWN,
		[NODE_DOWN] = 1 << NODE_COMINGUP,
	};

	return (size_t)from < ARRAY_LEN(next) && (size_t)to < ARRAY_LEN(next) && next[from] & 1u << to;
}

int config_ids_set(uint32_t *ids, size_t *nr_ids, size_t max, const uint32_t *from, size_t nr_from)
{
	uint32_t sorted[WIRE_U32S_MAX];
	size_t n = 0;

	if (nr_from > ARRAY_LEN(sorted))
		return -E2BIG;
	if (nr_from)
		memcpy(sorted, from, nr_from * sizeof(*from));
	BY_ID_SORT(sorted, nr_from);
	for (size_t i = 0; i < nr_from; i++)
		if (!i || sorted[i] != sorted[i - 1])
			sorted[n++] = sorted[i];
	if (n > max)
		return -E2BIG;
	memcpy(ids, sorted, n * sizeof(*ids));
	*nr_ids = n;
	return 0;
}

/* ---- bytes ---- */

static void put_u8(struct wire_writer *w, uint8_t v)
{
	wire_put_u8(w, &v);
}

static void put_u32(struct wire_writer *w, uint32_t v)
{
	wire_put_u32(w, &v);
}

static void put_name(struct wire_writer *w, const char *s)
{
	wire_put_name(w, &s);
}

static void put_ids(struct wire_writer *w, const uint32_t *ids, size_t nr_ids)
{
	struct wire_u32s v = { .n = (uint32_t)nr_ids };

	memcpy(v.v, ids, nr_ids * sizeof(*ids));
	wire_put_u32s(w, &v);
}

static void put_node(struct wire_writer *w, const struct config_node *n)
{
	put_u32(w, n->id);
	put_name(w, n->name);
	put_name(w, n->host);
	wire_put_u16(w, &n->port);
	put_u8(w, (uint8_t)n->state);
	put_u8(w, n->voter);
}

enum { NODE_HAS_CLASSES = 0x20, NODE_HAS_RACK = 0x40, NODE_HAS_OTHER_HOSTS = 0x80 };

static void put_node_flags(struct wire_writer *w, const struct config_node *n)
{
	put_u8(w, (uint8_t)(n->disk_full | n->site_quorum << 1 | (*n->other_hosts ? NODE_HAS_OTHER_HOSTS : 0) |
			    (*n->rack ? NODE_HAS_RACK : 0) | (n->classes ? NODE_HAS_CLASSES : 0)));
	if (*n->other_hosts)
		put_name(w, n->other_hosts);
	if (*n->rack)
		put_name(w, n->rack);
	if (n->classes)
		put_u8(w, n->classes);
}

static void put_fs(struct wire_writer *w, const struct config_fs *fs)
{
	put_u32(w, fs->id);
	put_name(w, fs->name);
	put_name(w, fs->parent);
	wire_put_u64(w, &fs->epoch);
	put_u32(w, fs->server);
	put_ids(w, fs->members, fs->nr_members);
	put_ids(w, fs->in_sync, fs->nr_in_sync);
}

enum { FS_ACK_COPIES = 1, FS_IS_DATA = 2, FS_HAS_SPREAD_AFTER = 4, FS_SPREAD_SHIFT = 3, FS_SPREAD_MASK = 3,
       FS_HAS_DEPARTED = 32, FS_STALE_HAS_SYNCED = 64, FS_HAS_STORAGE = 128 };

static void put_fs_flags(struct wire_writer *w, const struct config_fs *fs)
{
	put_u8(w, (uint8_t)((fs->ack_copies ? FS_ACK_COPIES : 0) | (fs->is_data ? FS_IS_DATA : 0) |
			    (fs->spread_after_s ? FS_HAS_SPREAD_AFTER : 0) | fs->spread << FS_SPREAD_SHIFT |
			    (fs->nr_departed ? FS_HAS_DEPARTED : 0) | (fs->stale_has_synced ? FS_STALE_HAS_SYNCED : 0) |
			    (config_storage_is_set(fs) ? FS_HAS_STORAGE : 0)));
	if (fs->spread_after_s)
		put_u32(w, fs->spread_after_s);
	if (fs->nr_departed)
		put_ids(w, fs->departed, fs->nr_departed);
	if (config_storage_is_set(fs))
		config_storage_put(w, fs);
}

enum { TOKEN_USED = 1, TOKEN_HAS_USES = 2 };

static void put_token(struct wire_writer *w, const struct config_token *t)
{
	struct wire_blob sha = { t->sha256, sizeof(t->sha256) }, key = { t->key, sizeof(t->key) };

	wire_put_blob(w, &sha);
	wire_put_u64(w, &t->expires);
	put_u8(w, (t->used ? TOKEN_USED : 0) | (t->uses ? TOKEN_HAS_USES : 0));
	if (t->uses) {
		put_u32(w, t->uses);
		put_u32(w, t->nr_used);
		put_u32(w, t->first_node);
	}
	put_u32(w, t->node);
	wire_put_blob(w, &key);
}

enum { CLUSTER_AUTO_BALANCE = 1, CLUSTER_HAD_VOLUMES = 2 };

static void put_since_7(struct wire_writer *w, const struct config *c)
{
	put_u32(w, c->last_fs_id);
	put_u8(w, (c->auto_balance ? CLUSTER_AUTO_BALANCE : 0) | (c->nr_volumes_made ? CLUSTER_HAD_VOLUMES : 0));
	if (c->nr_volumes_made)
		put_u32(w, c->nr_volumes_made);
	put_u8(w, c->cluster_quota);
	for (size_t i = 0; i < c->nr_nodes; i++)
		put_u8(w, (uint8_t)c->nodes[i].use);
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		put_u8(w, fs->copies);
		put_u8(w, fs->chosen);
		put_ids(w, fs->leaving, fs->nr_leaving);
		wire_put_u64(w, &fs->rate);
		wire_put_u64(w, &fs->stale_epoch);
	}
}

static void put_shared(struct wire_writer *w, const struct config *c)
{
	put_u32(w, (uint32_t)c->nr_shared);
	for (size_t i = 0; i < c->nr_shared; i++) {
		const struct config_shared *s = &c->shared[i];
		const char *texts[] = { s->source, s->options, s->before, s->after };

		put_u32(w, s->fs);
		for (size_t j = 0; j < ARRAY_LEN(texts); j++)
			wire_put_str(w, &texts[j]);
	}
}

/* Writes them up to the last that is in use, so nothing below level 8. */
static void put_optional_parts(struct wire_writer *w, const struct config *c)
{
	const struct {
		bool is_used;
		void (*put)(struct wire_writer *w, const struct config *c);
	} parts[] = {
		{ c->nr_ranges != 0, config_addresses_put },
		{ c->last_service_id != 0, config_services_put },
		{ !config_balance_is_default(c), config_balance_put },
		{ c->rebuild_after_s != 0, config_rebuild_put },
		{ config_had_pairs(c), config_pairs_put },
		{ c->last_job_id != 0, config_jobs_put },
		{ config_keys_are_used(c), config_keys_put },
		{ c->last_tier_id != 0, config_tiers_put },
		{ config_notify_is_used(c), config_notify_put },
		{ config_service_users_are_used(c), config_service_users_put },
	};
	size_t nr = ARRAY_LEN(parts);

	while (nr && !parts[nr - 1].is_used)
		nr--;
	for (size_t i = 0; i < nr; i++)
		parts[i].put(w, c);
}

/*
 * The first field is the format. 2: tokens with node and key, 4: wishes, 5: pid_bits, 6: ack_copies, 7: placement, shared
 * filesystems. From 7 on it is the cluster's level, and all versions must give the same bytes at one level (voices.h compares
 * their hashes). 8: the addresses of jobs, the services and the settings of balancing follow, up to the last that is in use.
 * 9: so do the declared jobs, and a node's other addresses and rack follow its flags.
 * The bytes of ack_copies and auto_balance have more flags, for spreading. 10: the former also has flags for
 * the departed replicas and the settings of storage, which follow it. A node's classes follow its rack,
 * and the documents of cfs notify follow the tiers. 11: the users of the services follow those.
 */
int config_encode(const struct config *c, void **ret_buf, size_t *ret_len)
{
	struct wire_writer w;

	wire_writer_init(&w);
	put_u32(&w, c->level);
	wire_put_u64(&w, &c->version);
	wire_put_u64(&w, &c->cluster_id);
	put_name(&w, c->name);
	put_u32(&w, c->next_node_id);
	put_u32(&w, (uint32_t)c->nr_nodes);
	for (size_t i = 0; i < c->nr_nodes; i++)
		put_node(&w, &c->nodes[i]);
	put_u32(&w, (uint32_t)c->nr_fs);
	for (size_t i = 0; i < c->nr_fs; i++)
		put_fs(&w, &c->fs[i]);
	put_u32(&w, (uint32_t)c->nr_tokens);
	for (size_t i = 0; i < c->nr_tokens; i++)
		put_token(&w, &c->tokens[i]);
	wire_put_u64(&w, &c->clock);
	for (size_t i = 0; i < c->nr_nodes; i++) {
		struct wire_blob key = { c->nodes[i].key, sizeof(c->nodes[i].key) };

		put_node_flags(&w, &c->nodes[i]);
		wire_put_blob(&w, &key);
	}
	for (size_t i = 0; i < c->nr_fs; i++)
		put_u32(&w, c->fs[i].want);
	put_u8(&w, c->pid_bits);
	for (size_t i = 0; i < c->nr_fs; i++)
		put_fs_flags(&w, &c->fs[i]);
	put_since_7(&w, c);
	put_shared(&w, c);
	put_optional_parts(&w, c);
	if (w.err) {
		int r = w.err;

		wire_writer_release(&w);
		return r;
	}
	*ret_buf = w.buf;
	*ret_len = w.len;
	return 0;
}

static int get_text(struct wire_reader *r, char *ret, size_t size)
{
	const char *s;
	int e = wire_get_name(r, &s);

	if (e < 0)
		return e;
	if (strlen(s) >= size)
		return -EBADMSG;
	strcpy(ret, s);
	return 0;
}

static int get_ids(struct wire_reader *r, uint32_t *ret_ids, size_t *ret_nr)
{
	struct wire_u32s v;
	int e = wire_get_u32s(r, &v);

	return e < 0 ? e : config_ids_set(ret_ids, ret_nr, CONFIG_MEMBERS_MAX, v.v, v.n) < 0 ? -EBADMSG : 0;
}

static int get_node(struct wire_reader *r, struct config_node *n)
{
	uint8_t state;

	if (wire_get_u32(r, &n->id) < 0 || get_text(r, n->name, sizeof(n->name)) < 0 ||
	    get_text(r, n->host, sizeof(n->host)) < 0 || wire_get_u16(r, &n->port) < 0 ||
	    wire_get_u8(r, &state) < 0 || get_flag(r, &n->voter) < 0)
		return -EBADMSG;
	if (!n->id || state > NODE_DOWN)
		return -EBADMSG;
	n->state = state;
	return 0;
}

static int get_fs(struct wire_reader *r, struct config_fs *fs)
{
	if (wire_get_u32(r, &fs->id) < 0 || get_text(r, fs->name, sizeof(fs->name)) < 0 ||
	    get_text(r, fs->parent, sizeof(fs->parent)) < 0 || wire_get_u64(r, &fs->epoch) < 0 ||
	    wire_get_u32(r, &fs->server) < 0 || get_ids(r, fs->members, &fs->nr_members) < 0 ||
	    get_ids(r, fs->in_sync, &fs->nr_in_sync) < 0)
		return -EBADMSG;
	fs->copies = CONFIG_COPIES;
	return fs->id ? 0 : -EBADMSG;
}

static int get_sha256(struct wire_reader *r, uint8_t ret_sha256[32])
{
	struct wire_blob b;

	if (wire_get_blob(r, &b) < 0 || b.len != 32)
		return -EBADMSG;
	memcpy(ret_sha256, b.p, 32);
	return 0;
}

static int get_token_uses(struct wire_reader *r, uint32_t format, struct config_token *t)
{
	uint8_t flags;

	if (wire_get_u8(r, &flags) < 0 || flags > (format < CONFIG_TOKEN_USES_LEVEL ? TOKEN_USED : TOKEN_USED | TOKEN_HAS_USES))
		return -EBADMSG;
	t->used = flags & TOKEN_USED;
	if (!(flags & TOKEN_HAS_USES))
		return 0;
	if (wire_get_u32(r, &t->uses) < 0 || wire_get_u32(r, &t->nr_used) < 0 || wire_get_u32(r, &t->first_node) < 0)
		return -EBADMSG;
	return t->uses > 1 && t->nr_used <= t->uses ? 0 : -EBADMSG;
}

static int get_token(struct wire_reader *r, uint32_t format, struct config_token *t)
{
	if (get_sha256(r, t->sha256) < 0 || wire_get_u64(r, &t->expires) < 0 || get_token_uses(r, format, t) < 0)
		return -EBADMSG;
	if (format < 2)
		return 0;
	return wire_get_u32(r, &t->node) < 0 ? -EBADMSG : get_sha256(r, t->key);
}

/* A count of things that follow, at most MAX. Each takes 16 bytes or more, so a short message cannot make us allocate much. */
static int get_count(struct wire_reader *r, size_t max, size_t *ret)
{
	uint32_t n;

	if (wire_get_u32(r, &n) < 0 || n > max || n > (size_t)(r->end - r->p) / 16)
		return -EBADMSG;
	*ret = n;
	return 0;
}

/* Ends of tokens were dates: they are over. */
static int end_dates(struct config *c)
{
	for (size_t i = 0; i < c->nr_tokens; i++)
		if (c->tokens[i].expires > c->clock)
			c->clock = c->tokens[i].expires;
	return 0;
}

static int get_node_flags(struct wire_reader *r, unsigned level, struct config_node *n)
{
	uint8_t flags;

	if (wire_get_u8(r, &flags) < 0)
		return -EBADMSG;
	if (level >= CONFIG_OTHER_HOSTS_LEVEL && flags & NODE_HAS_OTHER_HOSTS) {
		flags &= (uint8_t)~NODE_HAS_OTHER_HOSTS;
		if (get_text(r, n->other_hosts, sizeof(n->other_hosts)) < 0 || !*n->other_hosts)
			return -EBADMSG;
	}
	if (level >= CONFIG_SPREAD_LEVEL && flags & NODE_HAS_RACK) {
		flags &= (uint8_t)~NODE_HAS_RACK;
		if (get_text(r, n->rack, sizeof(n->rack)) < 0 || !*n->rack)
			return -EBADMSG;
	}
	if (level >= CONFIG_STORAGE_LEVEL && flags & NODE_HAS_CLASSES) {
		flags &= (uint8_t)~NODE_HAS_CLASSES;
		if (wire_get_u8(r, &n->classes) < 0 || !n->classes)
			return -EBADMSG;
	}
	if (flags >> 1 >= (level < SITE_QUORUM_LEVEL ? 1 : NR_SITE_QUORUM))
		return -EBADMSG;
	n->disk_full = flags & 1;
	n->site_quorum = flags >> 1;
	return 0;
}

static int get_since_3(struct wire_reader *r, struct config *c)
{
	if (wire_get_u64(r, &c->clock) < 0)
		return -EBADMSG;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (get_node_flags(r, c->level, &c->nodes[i]) < 0 || get_sha256(r, c->nodes[i].key) < 0)
			return -EBADMSG;
	return 0;
}

static int get_since_4(struct wire_reader *r, struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (wire_get_u32(r, &c->fs[i].want) < 0)
			return -EBADMSG;
	return 0;
}

static int get_since_5(struct wire_reader *r, struct config *c)
{
	if (wire_get_u8(r, &c->pid_bits) < 0 || c->pid_bits < CONFIG_PID_BITS_MIN || c->pid_bits > CONFIG_PID_BITS_MAX)
		return -EBADMSG;
	return 0;
}

static int get_fs_flags(struct wire_reader *r, unsigned level, struct config_fs *fs)
{
	uint8_t flags;

	if (wire_get_u8(r, &flags) < 0 || (level < CONFIG_DEPARTED_LEVEL && flags >= FS_HAS_DEPARTED) ||
	    (level < CONFIG_SPREAD_LEVEL && flags > FS_ACK_COPIES))
		return -EBADMSG;
	fs->ack_copies = flags & FS_ACK_COPIES;
	fs->is_data = flags & FS_IS_DATA;
	fs->spread = flags >> FS_SPREAD_SHIFT & FS_SPREAD_MASK;
	fs->stale_has_synced = flags & FS_STALE_HAS_SYNCED;
	if (flags & FS_HAS_SPREAD_AFTER && (wire_get_u32(r, &fs->spread_after_s) < 0 || !fs->spread_after_s))
		return -EBADMSG;
	if (flags & FS_HAS_DEPARTED && (get_ids(r, fs->departed, &fs->nr_departed) < 0 || !fs->nr_departed))
		return -EBADMSG;
	if (flags & FS_HAS_STORAGE && config_storage_get(r, fs) < 0)
		return -EBADMSG;
	return fs->spread > SPREAD_AUTO ? -EBADMSG : 0;
}

static int get_since_6(struct wire_reader *r, struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (get_fs_flags(r, c->level, &c->fs[i]) < 0)
			return -EBADMSG;
	return 0;
}

static int get_cluster_flags(struct wire_reader *r, struct config *c)
{
	uint8_t flags;

	if (wire_get_u8(r, &flags) < 0 || flags > (CLUSTER_AUTO_BALANCE | (c->level < CONFIG_SPREAD_LEVEL ? 0 : CLUSTER_HAD_VOLUMES)))
		return -EBADMSG;
	c->auto_balance = flags & CLUSTER_AUTO_BALANCE;
	return flags & CLUSTER_HAD_VOLUMES && (wire_get_u32(r, &c->nr_volumes_made) < 0 || !c->nr_volumes_made) ? -EBADMSG : 0;
}

static int get_since_7(struct wire_reader *r, struct config *c)
{
	uint8_t use;

	if (wire_get_u32(r, &c->last_fs_id) < 0 || get_cluster_flags(r, c) < 0 || get_flag(r, &c->cluster_quota) < 0)
		return -EBADMSG;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		if (wire_get_u8(r, &use) < 0 || use > NODE_GIVEN_UP)
			return -EBADMSG;
		c->nodes[i].use = use;
	}
	for (size_t i = 0; i < c->nr_fs; i++) {
		struct config_fs *fs = &c->fs[i];

		if (wire_get_u8(r, &fs->copies) < 0 || fs->copies > CONFIG_MEMBERS_MAX || get_flag(r, &fs->chosen) < 0 ||
		    get_ids(r, fs->leaving, &fs->nr_leaving) < 0 || wire_get_u64(r, &fs->rate) < 0 || wire_get_u64(r, &fs->stale_epoch) < 0)
			return -EBADMSG;
	}
	return 0;
}

/* The filesystems are sorted by now. */
static int get_shared(struct wire_reader *r, struct config *c)
{
	uint32_t nr;

	if (wire_get_u32(r, &nr) < 0 || nr > CONFIG_SHARED_MAX)
		return -EBADMSG;
	c->shared = calloc(nr, sizeof(*c->shared));
	if (nr && !c->shared)
		return -ENOMEM;
	for (; c->nr_shared < nr; c->nr_shared++) {
		struct config_shared *s = &c->shared[c->nr_shared];

		if (wire_get_u32(r, &s->fs) < 0 || !config_fs_by_id(c, s->fs) || get_long_text(r, s->source, sizeof(s->source)) < 0 ||
		    get_long_text(r, s->options, sizeof(s->options)) < 0 || get_long_text(r, s->before, sizeof(s->before)) < 0 ||
		    get_long_text(r, s->after, sizeof(s->after)) < 0)
			return -EBADMSG;
	}
	return BY_ID_SORT(c->shared, c->nr_shared) ? 0 : -EBADMSG;
}

static int get_lists(struct wire_reader *r, uint32_t format, struct config *c)
{
	if (get_count(r, CONFIG_NODES_MAX, &c->nr_nodes) < 0)
		return -EBADMSG;
	c->nodes = calloc(c->nr_nodes, sizeof(*c->nodes));
	if (c->nr_nodes && !c->nodes)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (get_node(r, &c->nodes[i]) < 0)
			return -EBADMSG;
	if (get_count(r, CONFIG_FS_MAX, &c->nr_fs) < 0)
		return -EBADMSG;
	c->fs = calloc(c->nr_fs, sizeof(*c->fs));
	if (c->nr_fs && !c->fs)
		return -ENOMEM;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (get_fs(r, &c->fs[i]) < 0)
			return -EBADMSG;
	if (get_count(r, CONFIG_TOKENS_MAX, &c->nr_tokens) < 0)
		return -EBADMSG;
	for (size_t i = 0; i < c->nr_tokens; i++)
		if (get_token(r, format, &c->tokens[i]) < 0)
			return -EBADMSG;
	if (format < 3)
		return end_dates(c);
	if (get_since_3(r, c) < 0 || (format >= 4 && get_since_4(r, c) < 0) || (format >= 5 && get_since_5(r, c) < 0))
		return -EBADMSG;
	if (format >= 6 && get_since_6(r, c) < 0)
		return -EBADMSG;
	return format >= 7 ? get_since_7(r, c) : 0;
}

int config_decode(const void *buf, size_t len, const struct config **slot)
{
	struct wire_reader r = { buf, (const uint8_t *)buf + len };
	_cleanup_config_ struct config *c = config_new();
	uint32_t format;
	int e;

	if (wire_get_u32(&r, &format) < 0 || !format)
		return -EBADMSG;
	if (format > LEVEL_NEWEST)
		return -EPROTONOSUPPORT;
	if (!c)
		return -ENOMEM;
	if (format > LEVEL_FIRST)
		c->level = format;
	if (wire_get_u64(&r, &c->version) < 0 || wire_get_u64(&r, &c->cluster_id) < 0 ||
	    get_text(&r, c->name, sizeof(c->name)) < 0 || wire_get_u32(&r, &c->next_node_id) < 0)
		return -EBADMSG;
	e = get_lists(&r, format, c);
	if (e < 0)
		return e;
	/* Older versions did not keep the nodes sorted. */
	if (!BY_ID_SORT(c->nodes, c->nr_nodes) || !BY_ID_SORT(c->fs, c->nr_fs))
		return -EBADMSG;
	e = format >= 7 ? get_shared(&r, c) : 0;
	if (e == 0 && format >= CONFIG_ADDRESS_LEVEL)
		e = config_addresses_get(&r, c) ?: config_services_get(&r, c) ?: config_balance_get(&r, c) ?: config_rebuild_get(&r, c) ?:
		    config_pairs_get(&r, c) ?: config_jobs_get(&r, c) ?: config_keys_get(&r, c);
	e = e ?: config_tiers_get(&r, c) ?: config_notify_get(&r, c) ?: config_service_users_get(&r, c);
	if (e < 0 || r.p != r.end)
		return e < 0 ? e : -EBADMSG;
	config_set(slot, c);
	return 0;
}
