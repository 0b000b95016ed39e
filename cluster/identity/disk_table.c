/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/identity/disk_table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/by_id.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "wire/text.h"

enum { VERSION_OF_TABLE = 1, TABLE_MAX = 4 << 20, LABEL_MAX = 64 };
enum { GIVEN_UP = 2 }; /* in the field RETIRED */

/* Takes the word NAME and NR numbers off LINE, or nothing. */
static bool take_fields(struct text *line, const char *name, uint64_t *numbers, size_t nr)
{
	struct text rest = *line, word;

	if (!text_word(&rest, &word) || text_len(word) != strlen(name) ||
	    memcmp(word.p, name, text_len(word)) != 0)
		return false;
	for (size_t i = 0; i < nr; i++)
		if (!text_word(&rest, &word) || !text_u64(word, &numbers[i]))
			return false;
	*line = rest;
	return true;
}

static int parse_disk(struct disk_table *t, const uint64_t n[3], struct text rest)
{
	const char *dir = memchr(rest.p, '/', text_len(rest));

	if (n[0] >= DISKS_MAX || !n[0] != !n[1] ||
	    (n[0] && (!dir || rest.end - dir >= DISK_DIR_MAX)))
		return -EBADMSG;
	t->disks[n[0]].label = n[1];
	t->disks[n[0]].is_retired = n[2];
	t->disks[n[0]].is_given_up = n[2] == GIVEN_UP;
	if (n[0] != DISK_OF_STATE)
		snprintf(t->disks[n[0]].dir, DISK_DIR_MAX, "%.*s", (int)(rest.end - dir), dir);
	return 0;
}

static int parse_place(struct disk_table *t, const uint64_t n[4])
{
	struct replica_place *p;

	if (n[0] > UINT32_MAX || n[1] > DISK_NONE || (n[1] != DISK_NONE && !*t->disks[n[1]].dir))
		return -EBADMSG;
	p = BY_ID_ADD(t->places, t->nr_places, (uint32_t)n[0]);
	if (!p)
		return -ENOMEM;
	*p = (struct replica_place){ (uint32_t)n[0], (uint32_t)n[1], n[2], n[3] };
	return 0;
}

static int parse(struct disk_table *t, struct text all)
{
	struct text rest = all, line;
	uint64_t n[4];
	int r = 0;

	if (!text_line(&rest, &line) || !take_fields(&line, "version", n, 1))
		return -EBADMSG;
	if (n[0] > VERSION_OF_TABLE)
		return -EPROTONOSUPPORT;
	while (!r && text_line(&rest, &line)) {
		const size_t before = (size_t)(line.p - all.p);

		if (take_fields(&line, "sum", n, 1))
			return n[0] == XXH3_64bits(all.p, before) && !text_len(rest) ? 1 : -EBADMSG;
		if (take_fields(&line, "disk", n, 3))
			r = parse_disk(t, n, line);
		else
			r = take_fields(&line, "replica", n, 4) ? parse_place(t, n) : -EBADMSG;
	}
	return r ?: -EBADMSG;
}

int disk_table_load(const char *state_dir, struct disk_table *t)
{
	_cleanup_free_ char *text = NULL;
	size_t len;
	int r;

	if (snprintf(t->disks[DISK_OF_STATE].dir, DISK_DIR_MAX, "%s", state_dir) >= DISK_DIR_MAX)
		return -ENAMETOOLONG;
	r = file_load(state_dir, DISK_TABLE_FILE, TABLE_MAX, &text, &len);
	if (r == -ENOENT)
		return access(PATH_JOIN(state_dir, DISK_TABLE_COPY), F_OK) ? 0 : -EBADMSG;
	return r < 0 ? r : parse(t, text_of(text, len));
}

int disk_table_save(const struct disk_table *t)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	text_printf(&w, "version %d\n", VERSION_OF_TABLE);
	for (unsigned i = 0; i < DISKS_MAX; i++)
		if (*t->disks[i].dir)
			text_printf(&w, "disk %u %" PRIu64 " %d %s\n", i, t->disks[i].label,
				    t->disks[i].is_given_up ? GIVEN_UP : t->disks[i].is_retired,
				    i ? t->disks[i].dir : ".");
	for (size_t i = 0; i < t->nr_places; i++)
		text_printf(&w, "replica %u %u %" PRIu64 " %" PRIu64 "\n", t->places[i].fs,
			    t->places[i].disk, t->places[i].bytes, t->places[i].old_disks);
	text_printf(&w, "sum %" PRIu64 "\n", (uint64_t)XXH3_64bits(w.buf, w.len));
	r = w.err ?: file_replace(t->disks[DISK_OF_STATE].dir, DISK_TABLE_FILE, w.buf, w.len, 0600);
	if (!r)
		file_replace(t->disks[DISK_OF_STATE].dir, DISK_TABLE_COPY, w.buf, w.len, 0600);
	wire_writer_release(&w);
	return r;
}

void disk_table_release(struct disk_table *t)
{
	free(TAKE_PTR(t->places));
	t->nr_places = 0;
}

uint32_t disk_table_disk_of(const struct disk_table *t, uint32_t fs)
{
	const struct replica_place *p = BY_ID_FIND(t->places, t->nr_places, fs);

	return p && p->disk != DISK_NONE ? p->disk : DISK_OF_STATE;
}

void disk_replica_dir(const struct disk_entry *disk, uint32_t fs, char ret_dir[PATH_MAX])
{
	snprintf(ret_dir, PATH_MAX, "%.*s/fs/%u", DISK_DIR_MAX, disk->dir, fs);
}

/* ---- labels ---- */

int disk_label_read(const char *dir, uint64_t *ret_label)
{
	_cleanup_free_ char *text = NULL;
	struct text rest, line;
	size_t len;
	int r = file_load(dir, DISK_LABEL_FILE, LABEL_MAX, &text, &len);

	if (r < 0)
		return r == -ENOENT ? -ENOMEDIUM : r;
	rest = text_of(text, len);
	return text_line(&rest, &line) && take_fields(&line, "label", ret_label, 1) && *ret_label ?
		       0 :
		       -EMEDIUMTYPE;
}

int disk_label_write(const struct disk_entry *disk)
{
	char text[LABEL_MAX];

	snprintf(text, sizeof(text), "label %" PRIu64 "\n", disk->label);
	return file_replace(disk->dir, DISK_LABEL_FILE, text, strlen(text), 0600);
}

int disk_label_check(const struct disk_entry *disk)
{
	uint64_t label = 0;
	int r = disk->label ? disk_label_read(disk->dir, &label) : 0;

	return r < 0 ? r : label == disk->label ? 0 : -EMEDIUMTYPE;
}

const char *disk_error_text(int err)
{
	if (err == -ENOMEDIUM)
		return "it is not mounted, or its label is gone";
	if (err == -EMEDIUMTYPE)
		return "another disk is mounted there (cfs disk add accepts a known one)";
	return err == -ETIMEDOUT ? "it does not answer" : strerror(-err);
}
