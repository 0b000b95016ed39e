/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/proc.h"

enum { PIECE = 256 << 10, HEADER = 4096, KEPT = 16 << 20 };

/* ---- the record ---- */

static void read_header(struct output *o)
{
	uint8_t h[32];

	if (pread(o->record, h, sizeof(h), 0) != sizeof(h))
		return;
	o->first_at = get_le64(h);
	o->first_len = MIN(get_le64(h + 8), PIECE);
	o->first_hash = get_le64(h + 16);
	o->foreign = get_le64(h + 24);
}

static int write_header(const struct output *o)
{
	uint8_t h[32];

	put_le64(h, o->first_at);
	put_le64(h + 8, o->first_len);
	put_le64(h + 16, o->first_hash);
	put_le64(h + 24, o->foreign);
	return file_write_all(o->record, h, sizeof(h), 0);
}

static int cut_record(struct output *o, uint64_t sent)
{
	o->sent = sent;
	return ftruncate(o->record, (off_t)(HEADER + sent)) ? -errno : 0;
}

static int note_sent(struct output *o, const char *bytes, size_t len)
{
	const uint64_t at = o->at;
	const uint64_t position = o->is_file ? (uint64_t)lseek(o->to, 0, SEEK_CUR) - len : at;
	const bool header_changes = !at || position - at != o->foreign;

	o->sent = o->at += len;
	o->foreign = position - at;
	if (!at) {
		o->first_at = position;
		o->first_len = len;
		o->first_hash = XXH3_64bits(bytes, len);
	}
	if (at / KEPT != o->at / KEPT && at > (uint64_t)2 * KEPT)
		fallocate(o->record, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, HEADER,
			  (off_t)(at - (uint64_t)2 * KEPT));
	return file_write_all(o->record, bytes, len, HEADER + at) ?:
		       header_changes				  ? write_header(o) :
								    0;
}

/* ---- a new run ---- */

/* Slurm empties a job's output file for each run, and a crash can lose the end of one. */
static uint64_t count_in_file(const struct output *o, uint64_t size)
{
	_cleanup_close_ int fd = open(FD_PATH(o->to), O_RDONLY | O_CLOEXEC);
	static char first[PIECE];

	if (size < o->first_at + o->first_len)
		return 0;
	if (fd >= 0 && (pread(fd, first, o->first_len, (off_t)o->first_at) < 0 ||
			XXH3_64bits(first, o->first_len) != o->first_hash))
		return 0;
	return MIN(o->sent, size - MIN(size, o->foreign));
}

int output_open(struct output *o, int dir, const char *name, int to, bool repeats)
{
	const int flags = O_CREAT | O_NOFOLLOW | O_CLOEXEC;
	char record_name[NAME_MAX];
	struct stat stream, record;

	snprintf(record_name, sizeof(record_name), "%s.sent", name);
	*o = (struct output){ to, openat(dir, name, O_RDONLY | flags, 0600),
			      openat(dir, record_name, O_RDWR | flags, 0600) };
	if (o->spool < 0 || o->record < 0 || fstat(to, &stream) || fstat(o->record, &record))
		return -errno;
	read_header(o);
	o->is_file = S_ISREG(stream.st_mode);
	o->sent = (uint64_t)MAX(record.st_size - HEADER, 0);
	o->repeats = repeats && !o->is_file && o->sent;
	if (o->is_file)
		o->sent = count_in_file(o, (uint64_t)stream.st_size);
	else if (repeats)
		o->sent = 0;
	o->at = o->sent - MIN(o->sent, KEPT);
	return cut_record(o, o->sent);
}

/* ---- copying ---- */

/* A program that prints times does not repeat itself. From the line that differs, all is sent. */
static int skip_repeated(struct output *o, const char *bytes, size_t len, bool is_complete)
{
	static char old[PIECE];
	const ssize_t old_len = pread(o->record, old, len, (off_t)(HEADER + o->at));
	const char *line_end;
	size_t same = 0, whole;

	if (old_len < 0)
		return -errno;
	while (same < (size_t)old_len && old[same] == bytes[same])
		same++;
	line_end = memrchr(bytes, '\n', same);
	whole = line_end ? (size_t)(line_end + 1 - bytes) : 0;
	if (o->at + same == o->sent || (same == len && !whole && (is_complete || len == PIECE))) {
		o->at += same;
		return 1;
	}
	o->at += whole;
	return same == len ? whole > 0 : cut_record(o, o->at) ?: 1;
}

static int send_bytes(struct output *o, const char *bytes, size_t len)
{
	size_t done = 0;
	int r = -EAGAIN;

	while (done < len && poll(&(struct pollfd){ o->to, POLLOUT }, 1, 0) > 0) {
		const ssize_t n = write(o->to, bytes + done,
					o->is_file ? len - done : MIN(len - done, PIPE_BUF));

		if (n < 0) {
			r = -errno;
			break;
		}
		done += (size_t)n;
	}
	return done ? note_sent(o, bytes, done) ?: 1 : r;
}

int output_copy(struct output *o, bool is_complete)
{
	static char bytes[PIECE];
	struct stat st;
	ssize_t len;

	if (fstat(o->spool, &st))
		return -errno;
	/* `echo >/dev/stderr` empties a file. */
	if ((uint64_t)st.st_size < o->spool_size) {
		o->spool_size = o->at = 0;
		return cut_record(o, 0) ?: 1;
	}
	o->spool_size = (uint64_t)st.st_size;
	len = o->at < o->spool_size ? pread(o->spool, bytes, sizeof(bytes), (off_t)o->at) : 0;
	if (len <= 0)
		return len ? -errno : 0;
	return o->at < o->sent ? skip_repeated(o, bytes, (size_t)len, is_complete) :
				 send_bytes(o, bytes, (size_t)len);
}

void output_catch_up(struct output *o)
{
	int r = o->is_file ? output_copy(o, false) : 0;

	for (const uint64_t size = o->spool_size; r > 0 && o->at < size;)
		r = output_copy(o, false);
}
