/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What ldb_log.h promises. LevelDB numbers every change, so records that are missing are noticed also when a log simply ends too
 * early and the next one is there. The manifest is a log, too, of which every record is synced; it says from which number on
 * logs are still needed.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/boot.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/leveldb/ldb_log.h"
#include "common/leveldb/ldb_synced.h"
#include "common/leveldb/ldb_table.h"
#include "common/log.h"

enum { BATCH_HEADER = 12, OP_DELETE = 0 };
#define FILE_BYTES_MAX ((size_t)2 << 30)

int ldb_boot(uint64_t *ret_boot)
{
	char id[BOOT_ID_LEN];
	int r = boot_id(id);

	if (r < 0)
		return r;
	id[8] = 0; /* a dash */
	*ret_boot = strtoul(id, NULL, 16) | (uint64_t)1 << 32;
	return 0;
}

void ldb_mark(struct ldb_place durable, uint64_t boot, char ret_key[LDB_MARK_LEN])
{
	ret_key[0] = 0;
	put_le64(ret_key + 1, durable.log);
	put_le64(ret_key + 9, durable.at);
	put_le64(ret_key + 17, boot);
}

uint64_t ldb_log_number(const char *name)
{
	char *end;
	unsigned long long n = strtoull(name, &end, 10);

	return end != name && !strcmp(end, ".log") ? n : 0;
}

enum { LOG_NAME_SIZE = 32 };
/* Valid until the enclosing block ends. */
#define LOG_NAME(number) log_name((char[LOG_NAME_SIZE]){ 0 }, number)

static const char *log_name(char buf[LOG_NAME_SIZE], uint64_t number)
{
	snprintf(buf, LOG_NAME_SIZE, "%06" PRIu64 ".log", number);
	return buf;
}

/* ---- the manifest ---- */

static bool skip_text(const uint8_t **p, const uint8_t *end)
{
	uint64_t len;

	if (!ldb_get_varint(p, end, &len) || len > (uint64_t)(end - *p))
		return false;
	*p += len;
	return true;
}

enum { TAG_FIRST_LOG = 2, TAG_DELETED_TABLE = 6, TAG_NEW_TABLE = 7 };

struct manifest {
	uint64_t *deleted; /* tables; 0 stands for one that has only changed its level */
	size_t nr_deleted;
	uint64_t first_log; /* that LevelDB will read */
};

#define MANIFEST_SCOPE(name) _cleanup_free_ struct manifest name = { 0 }

/* One change of the set of files. */
static void read_edit(const struct ldb_record *rec, struct manifest *m)
{
	/* Per tag: n a number, t a text. */
	static const char *const fields[] = { "", "t", "n", "n", "n", "nt", "nn", "nnntt", "", "n" };
	const uint8_t *p = rec->data, *end = p + rec->len;
	const size_t nr_before = m->nr_deleted;
	uint64_t tag, n[3] = { 0 };

	while (ldb_get_varint(&p, end, &tag) && tag < ARRAY_LEN(fields)) {
		for (const char *f = fields[tag]; *f; f++)
			if (*f == 'n' ? !ldb_get_varint(&p, end, &n[f - fields[tag]]) : !skip_text(&p, end))
				return;
		if (tag == TAG_FIRST_LOG)
			m->first_log = n[0];
		if (tag == TAG_DELETED_TABLE)
			(void)ARRAY_ADD(m->deleted, m->nr_deleted, n[1]);
		for (size_t i = nr_before; tag == TAG_NEW_TABLE && i < m->nr_deleted; i++)
			if (m->deleted[i] == n[1])
				m->deleted[i] = 0;
	}
}

static int cut(const char *dir, const char *name, size_t at)
{
	_cleanup_free_ char *path = NULL;
	_cleanup_close_ int fd = -1;

	if (asprintf(&path, "%s/%s", dir, name) < 0)
		return -ENOMEM;
	fd = open(path, O_WRONLY | O_CLOEXEC);
	return fd < 0 || ftruncate(fd, (off_t)at) < 0 || fsync(fd) < 0 ? -errno : 0;
}

static int damaged(const char *dir, const char *name, uint64_t at)
{
	log_error("store", "%s/%s is damaged at byte %" PRIu64, dir, name, at);
	return -EBADMSG;
}

static int missing(const char *dir, const char *name)
{
	log_error("store", "%s is damaged: its file %s is missing", dir, name);
	return -EBADMSG;
}

/* What CURRENT holds. */
static bool is_manifest_line(const char *text, size_t len)
{
	static const char prefix[] = "MANIFEST-";
	const size_t at = sizeof(prefix) - 1;

	return !strncmp(text, prefix, at) && at + strspn(text + at, "0123456789") == len - 1 &&
	       text[len - 1] == '\n';
}

/* *ret_gap: where the last record is torn, or SIZE_MAX. */
static int read_manifest(const char *dir, const char *name, struct manifest *m, size_t *ret_gap)
{
	_cleanup_free_ char *buf = NULL;
	struct ldb_reader reader;
	struct ldb_record rec;
	size_t len, gap = SIZE_MAX;
	int r = file_load(dir, name, FILE_BYTES_MAX, &buf, &len), found;

	if (r < 0)
		return r;
	ldb_reader_init(&reader, buf, len);
	while ((found = ldb_reader_next(&reader, &rec)) > 0 && !r) {
		if (found == LDB_GAP && gap == SIZE_MAX && rec.is_damaged)
			r = damaged(dir, name, rec.start);
		else if (found == LDB_GAP && gap == SIZE_MAX)
			gap = rec.start;
		else if (found == LDB_RECORD && gap != SIZE_MAX)
			r = damaged(dir, name, gap);
		else if (found == LDB_RECORD)
			read_edit(&rec, m);
	}
	ldb_reader_release(&reader);
	*ret_gap = gap;
	return r < 0 ? r : found;
}

/* ---- the logs ---- */

/* One or two; but an opening that failed leaves one, too, and on a full disk there can be many of those. */
struct logs {
	uint64_t *numbers;
	size_t nr;
	bool has_older; /* there is also one that is not needed any more */
};

static int compare(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static int find_logs(const char *dir, uint64_t first, struct logs *ret_logs)
{
	_cleanup_dir_ DIR *d = file_open_dir(dir);
	const struct dirent *e;
	int r = 0;

	if (!d)
		return -errno;
	while (!r && (r = file_next_entry(d, &e)) > 0) {
		uint64_t n = ldb_log_number(e->d_name);

		r = n && n >= first ? ARRAY_ADD(ret_logs->numbers, ret_logs->nr, n) : 0;
		ret_logs->has_older |= n && n < first;
	}
	if (ret_logs->nr)
		qsort(ret_logs->numbers, ret_logs->nr, sizeof(uint64_t), compare);
	return r;
}

int ldb_sync_names(const char *dir, uint64_t *known)
{
	struct logs newer = { 0 };
	int r = find_logs(dir, *known + 1, &newer);

	if (!r && newer.nr)
		r = file_sync_dir(dir);
	if (!r && newer.nr)
		*known = newer.numbers[newer.nr - 1];
	free(newer.numbers);
	return r;
}

struct judge {
	enum ldb_synced synced;
	uint64_t boot;
	struct ldb_place durable; /* by the marks */
	bool this_boot;		  /* the last mark is of it: no power was lost since */
	uint64_t next;		  /* number of the next change; 0: nothing was seen yet */
	struct ldb_place end;	  /* of what was seen so far */
	/* from the first gap on */
	bool gap, more;		  /* and whole records behind it */
	bool is_damaged;	    /* the gap's own bytes say so */
	struct ldb_place lost, cut; /* where what is missing was; where the logs are to end */
};

static bool is_before(struct ldb_place a, struct ldb_place b)
{
	return a.log < b.log || (a.log == b.log && a.at < b.at);
}

static void see_gap(struct judge *j, struct ldb_place lost, struct ldb_place cut)
{
	if (j->gap)
		return;
	j->gap = true;
	j->lost = lost;
	j->cut = cut;
}

static void see_mark(struct judge *j, const struct ldb_record *rec)
{
	const uint8_t *op = rec->data + BATCH_HEADER;
	struct ldb_place durable;

	if (rec->len < BATCH_HEADER + 2 + LDB_MARK_LEN || op[0] != OP_DELETE || op[1] != LDB_MARK_LEN || op[2])
		return;
	durable = (struct ldb_place){ get_le64(op + 3), get_le64(op + 11) };
	j->this_boot = get_le64(op + 19) == j->boot;
	if (is_before(j->durable, durable))
		j->durable = durable;
}

static void see_record(struct judge *j, struct ldb_place at, const struct ldb_record *rec)
{
	uint64_t number = get_le64(rec->data);

	see_mark(j, rec);
	if (j->next && number != j->next)
		see_gap(j, j->end, at);
	j->more |= j->gap;
	j->next = number + get_le32(rec->data + 8);
}

/* Was what is missing on the disk once? */
static bool is_damage(const struct judge *j)
{
	return j->is_damaged || j->this_boot ||
	       (j->synced == LDB_SYNCED_ALL ? j->more : is_before(j->lost, j->durable));
}

static int see_log(struct judge *j, const char *dir, uint64_t number)
{
	_cleanup_free_ char *buf = NULL;
	struct ldb_reader reader;
	struct ldb_record rec;
	size_t len;
	int r = file_load(dir, LOG_NAME(number), FILE_BYTES_MAX, &buf, &len), found;

	if (r < 0)
		return r;
	ldb_reader_init(&reader, buf, len);
	while ((found = ldb_reader_next(&reader, &rec)) > 0) {
		struct ldb_place at = { number, rec.start };

		j->is_damaged |= !j->gap && rec.is_damaged;
		if (found == LDB_RECORD && rec.len >= BATCH_HEADER)
			see_record(j, at, &rec);
		else
			see_gap(j, at, at);
		j->end = (struct ldb_place){ number, reader.pos };
	}
	ldb_reader_release(&reader);
	return found;
}

/* The newest first: what is left if the power goes now is judged in the same way. */
static int cut_logs(struct ldb_place end, const char *dir, const struct logs *logs)
{
	int r = 0;

	for (size_t i = logs->nr; !r && i > 0 && logs->numbers[i - 1] >= end.log; i--)
		r = cut(dir, LOG_NAME(logs->numbers[i - 1]), logs->numbers[i - 1] == end.log ? end.at : 0);
	return r;
}

static int mend_logs(const char *dir, struct judge j, const struct logs *logs)
{
	int r = 0;

	for (size_t i = 0; !r && i < logs->nr; i++)
		r = see_log(&j, dir, logs->numbers[i]);
	if (r < 0 || !j.gap)
		return r;
	if (is_damage(&j))
		r = damaged(dir, LOG_NAME(j.cut.log), j.cut.at);
	else
		log_warn("store", "%s/%s: power was lost while this log was written: truncating it "
				  "at byte %" PRIu64, dir, LOG_NAME(j.cut.log), j.cut.at);
	return r < 0 ? r : cut_logs(j.cut, dir, logs);
}

/*
 * LevelDB does not notice that the log named by the manifest is gone. It removes a log only after
 * the manifest's next record and the next log's name are durable. So either that log was lost, or
 * the manifest's last record.
 */
static int check_first_log(const char *dir, uint64_t first, const struct logs *logs)
{
	if (!first || logs->has_older || (logs->nr && logs->numbers[0] == first))
		return 0;
	return missing(dir, LOG_NAME(first));
}

/* Log SYNCED.log was durable up to SYNCED.at. The manifest says when it may be gone. */
static int check_synced_length(const char *dir, uint64_t first, struct ldb_place synced)
{
	const char *name = LOG_NAME(synced.log);
	char path[PATH_MAX];
	struct stat st;

	if (!synced.log || synced.log < first)
		return 0;
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	if (stat(path, &st) < 0)
		return errno == ENOENT ? missing(dir, name) : -errno;
	return (uint64_t)st.st_size < synced.at ? damaged(dir, name, (uint64_t)st.st_size) : 0;
}

static bool holds_keys(const char *dir, const char *name)
{
	const char *suffix = strrchr(name, '.');
	char path[PATH_MAX];
	struct stat st;

	if (!ldb_log_number(name) && (!suffix || strcmp(suffix, ".ldb")))
		return false;
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return stat(path, &st) < 0 || st.st_size;
}

/* Without CURRENT, LevelDB would begin an empty database and remove the tables that it finds. */
static int check_is_new(const char *dir)
{
	_cleanup_dir_ DIR *d = file_open_dir(dir);
	const struct dirent *e;
	int r;

	if (!d)
		return errno == ENOENT ? 0 : -errno;
	while ((r = file_next_entry(d, &e)) > 0 && !holds_keys(dir, e->d_name))
		;
	return r > 0 ? missing(dir, "CURRENT") : r;
}

int ldb_mend(const char *dir, uint64_t boot, enum ldb_synced synced)
{
	_cleanup_free_ char *name = NULL;
	struct judge j = { .synced = synced, .boot = boot };
	struct logs logs = { 0 };
	MANIFEST_SCOPE(m);
	size_t len, gap = SIZE_MAX;
	int r = file_load(dir, "CURRENT", 64, &name, &len);

	if (r == -ENOENT)
		return check_is_new(dir);
	if (r == -EFBIG || (!r && !is_manifest_line(name, len))) {
		log_error("store", "%s/CURRENT is damaged: it names no manifest", dir);
		return -EIO;
	}
	if (r < 0)
		return r;
	name[len - 1] = 0;
	r = read_manifest(dir, name, &m, &gap);
	if (r == -ENOENT)
		return missing(dir, name);
	if (!r)
		r = find_logs(dir, m.first_log, &logs);
	if (!r)
		r = check_first_log(dir, m.first_log, &logs);
	if (synced == LDB_SYNCED_MARKED)
		j.durable = ldb_synced_read(dir);
	if (!r)
		r = check_synced_length(dir, m.first_log, j.durable);
	if (!r)
		r = mend_logs(dir, j, &logs);
	if (!r && gap != SIZE_MAX)
		r = cut(dir, name, gap);
	free(logs.numbers);
	return r;
}

/* ---- before a repair ---- */

void ldb_cut_at_power_loss(const char *dir, uint64_t boot)
{
	struct judge j = { .synced = LDB_SYNCED_MARKED, .boot = boot, .durable = ldb_synced_read(dir) };
	struct logs logs = { 0 };

	if (find_logs(dir, 0, &logs) == 0)
		mend_logs(dir, j, &logs);
	free(logs.numbers);
}

void ldb_remove_merged_tables(const char *dir)
{
	_cleanup_free_ char *name = NULL;
	char path[PATH_MAX];
	MANIFEST_SCOPE(m);
	size_t len, gap;

	if (file_load(dir, "CURRENT", 64, &name, &len) < 0 || !is_manifest_line(name, len))
		return;
	name[len - 1] = 0;
	if (read_manifest(dir, name, &m, &gap) < 0)
		return;
	for (size_t i = 0; i < m.nr_deleted; i++)
		if (m.deleted[i] && snprintf(path, sizeof(path), "%s/%06" PRIu64 ".ldb", dir, m.deleted[i]) < PATH_MAX)
			unlink(path);
}

static bool has_whole_manifest(const char *dir)
{
	_cleanup_free_ char *name = NULL, *buf = NULL;
	struct ldb_reader reader;
	struct ldb_record rec;
	size_t len, end = 0;

	if (file_load(dir, "CURRENT", 64, &name, &len) < 0 || !is_manifest_line(name, len))
		return false;
	name[len - 1] = 0;
	if (file_load(dir, name, FILE_BYTES_MAX, &buf, &len) < 0)
		return false;
	ldb_reader_init(&reader, buf, len);
	while (ldb_reader_next(&reader, &rec) == LDB_RECORD)
		end = reader.pos;
	ldb_reader_release(&reader);
	return len && end == len;
}

/* A gap that a power loss explains does not count, because the logs will end there. */
static bool has_whole_logs(const char *dir)
{
	struct judge j = { .synced = LDB_SYNCED_MARKED, .durable = ldb_synced_read(dir) };
	struct logs logs = { 0 };
	int r = ldb_boot(&j.boot);

	if (!r)
		r = find_logs(dir, 0, &logs);
	if (!r)
		r = logs.nr ? check_synced_length(dir, logs.numbers[0], j.durable) : -ENOENT;
	for (size_t i = 0; !r && i < logs.nr; i++)
		r = see_log(&j, dir, logs.numbers[i]);
	free(logs.numbers);
	return !r && !(j.gap && is_damage(&j));
}

static bool has_whole_tables(const char *dir)
{
	_cleanup_dir_ DIR *d = file_open_dir(dir);
	const struct dirent *e;
	int r;

	if (!d)
		return false;
	while ((r = file_next_entry(d, &e)) > 0) {
		const char *suffix = strrchr(e->d_name, '.');
		_cleanup_free_ char *buf = NULL;
		size_t len;

		if (!suffix || strcmp(suffix, ".ldb") != 0)
			continue;
		if (file_load(dir, e->d_name, FILE_BYTES_MAX, &buf, &len) < 0 ||
		    !ldb_table_is_intact(buf, len))
			return false;
	}
	return !r;
}

bool ldb_lacks_only_manifest(const char *dir)
{
	return !has_whole_manifest(dir) && has_whole_logs(dir) && has_whole_tables(dir);
}

static int void_in_log(const char *dir, uint64_t number)
{
	_cleanup_free_ char *buf = NULL;
	_cleanup_close_ int fd = -1;
	struct ldb_reader reader;
	const char *name = LOG_NAME(number);
	char path[PATH_MAX];
	size_t len, at;
	int r;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	r = file_load(dir, name, FILE_BYTES_MAX, &buf, &len);
	if (r < 0)
		return r;
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	ldb_reader_init(&reader, buf, len);
	while (!r && ldb_reader_next_damaged(&reader, &at)) {
		log_error("store", "%s: the record at byte %zu fails its checksum, and the repair "
			  "leaves its changes out", path, at);
		if (pwrite(fd, &(uint8_t){ LDB_VOID_TYPE }, 1, (off_t)at) < 0)
			r = -errno;
	}
	ldb_reader_release(&reader);
	return r;
}

int ldb_void_damaged_records(const char *dir)
{
	struct logs logs = { 0 };
	int r = find_logs(dir, 0, &logs);

	for (size_t i = 0; !r && i < logs.nr; i++)
		r = void_in_log(dir, logs.numbers[i]);
	free(logs.numbers);
	return r;
}

static void correct_file(const char *dir, const char *name)
{
	_cleanup_free_ char *buf = NULL;
	_cleanup_close_ int fd = -1;
	struct ldb_reader reader;
	char path[PATH_MAX];
	size_t len, bit;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	if (file_load(dir, name, FILE_BYTES_MAX, &buf, &len) < 0)
		return;
	fd = open(path, O_WRONLY | O_CLOEXEC);
	ldb_reader_init(&reader, buf, len);
	for (size_t last = SIZE_MAX; fd >= 0 && ldb_reader_next_flipped(&reader, &bit) && reader.pos != last; last = reader.pos) {
		buf[bit / 8] ^= (char)(1 << bit % 8);
		if (pwrite(fd, buf + bit / 8, 1, (off_t)(bit / 8)) < 0 || fdatasync(fd) < 0)
			break;
		log_error("store", "%s: corrected a flipped bit in byte %zu. Check this node's disk", path, bit / 8);
	}
	ldb_reader_release(&reader);
}

void ldb_correct_flipped_bits(const char *dir)
{
	_cleanup_dir_ DIR *d = file_open_dir(dir);

	DIR_FOREACH(d, e)
		if (ldb_log_number(e->d_name) || !strncmp(e->d_name, "MANIFEST-", 9))
			correct_file(dir, e->d_name);
}

void ldb_restore_current(const char *dir)
{
	_cleanup_free_ char *current = NULL;
	_cleanup_dir_ DIR *d = file_open_dir(dir);
	char line[NAME_MAX + 2];
	size_t nr = 0, len;

	DIR_FOREACH(d, e)
		if (!strncmp(e->d_name, "MANIFEST-", 9) && !nr++)
			snprintf(line, sizeof(line), "%s\n", e->d_name);
	if (nr != 1 || (!file_load(dir, "CURRENT", 64, &current, &len) && len == strlen(line) && !strcmp(current, line)))
		return;
	if (!file_replace(dir, "CURRENT", line, strlen(line), 0600))
		log_error("store", "%s/CURRENT was damaged, and names the only manifest again. Check this node's disk", dir);
}
