/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See ldb_env.h. This is C++ because LevelDB's C interface cannot make an environment. */
#include "common/leveldb/ldb_env.h"

#include <errno.h>
#include <fcntl.h>
#include <leveldb/comparator.h>
#include <leveldb/env.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <new>
#include <system_error>
#include <thread>

extern "C" {
#include "common/log.h"
}

namespace
{

using leveldb::Status;

/* Tables of all databases together keep a fifth of the process's descriptors at most. */
std::atomic<rlim_t> nr_kept;

bool may_keep_descriptor()
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) < 0 || nr_kept >= limit.rlim_cur / 5)
		return false;
	nr_kept++;
	return true;
}

Status read_failed(const std::string &path, int err)
{
	return Status::IOError(path + ": " LDB_ENV_READ_FAILED, strerror(err));
}

/* Bytes read, fewer than LEN only at the end of the file, or -errno. */
ssize_t read_all(int fd, char *buf, size_t len, uint64_t off)
{
	size_t done = 0;

	while (done < len) {
		ssize_t n = pread(fd, buf + done, len - done, static_cast<off_t>(off + done));

		if (n < 0 && errno != EINTR)
			return -errno;
		if (!n)
			break;
		if (n > 0)
			done += static_cast<size_t>(n);
	}
	return static_cast<ssize_t>(done);
}

struct TableFile : leveldb::RandomAccessFile {
	const std::string path;
	const int kept; /* -1: the file is opened for each read */

	TableFile(const std::string &name, int fd) : path(name), kept(fd)
	{
	}

	~TableFile() override
	{
		if (kept < 0)
			return;
		close(kept);
		nr_kept--;
	}

	Status Read(uint64_t off, size_t len, leveldb::Slice *ret_bytes, char *buf) const override
	{
		int fd = kept >= 0 ? kept : open(path.c_str(), O_RDONLY | O_CLOEXEC);
		ssize_t n = fd < 0 ? -errno : read_all(fd, buf, len, off);

		if (fd != kept)
			close(fd);
		*ret_bytes = leveldb::Slice(buf, n < 0 ? 0 : static_cast<size_t>(n));
		return n < 0 ? read_failed(path, static_cast<int>(-n)) : Status::OK();
	}
};

thread_local std::shared_ptr<std::mutex> turns_of_thread;

struct PreadEnv : leveldb::EnvWrapper {
	const std::shared_ptr<std::mutex> turns = turns_of_thread;

	explicit PreadEnv(leveldb::Env *base) : EnvWrapper(base)
	{
	}

	/* A database has one job at a time, and may be closed as soon as that returns. */
	void Schedule(void (*fn)(void *), void *arg) override
	{
		if (!turns) {
			target()->Schedule(fn, arg);
			return;
		}
		try {
			std::thread([fn, arg, lock = turns] {
				const std::lock_guard<std::mutex> held(*lock);

				fn(arg);
			}).detach();
		} catch (const std::system_error &) {
			target()->Schedule(fn, arg);
		}
	}

	Status NewRandomAccessFile(const std::string &path,
				   leveldb::RandomAccessFile **ret_file) override
	{
		int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);

		*ret_file = nullptr;
		if (fd < 0)
			return read_failed(path, errno);
		if (!may_keep_descriptor()) {
			close(fd);
			fd = -1;
		}
		*ret_file = new TableFile(path, fd);
		return Status::OK();
	}

	/*
	 * A read-only replica is opened through links to its tables. LevelDB reuses the number of a
	 * table that a crash left unfinished, and must not write through the link then.
	 */
	Status NewWritableFile(const std::string &path, leveldb::WritableFile **ret_file) override
	{
		char first;

		if (readlink(path.c_str(), &first, 1) >= 0 && unlink(path.c_str()) < 0)
			return Status::IOError(path, strerror(errno));
		return target()->NewWritableFile(path, ret_file);
	}
};

thread_local uint64_t nr_comparisons;

class CountingComparator : public leveldb::Comparator
{
	const leveldb::Comparator *plain = leveldb::BytewiseComparator();

	int Compare(const leveldb::Slice &a, const leveldb::Slice &b) const override
	{
		nr_comparisons++;
		return a.compare(b);
	}

	const char *Name() const override
	{
		return plain->Name();
	}

	void FindShortestSeparator(std::string *start, const leveldb::Slice &limit) const override
	{
		plain->FindShortestSeparator(start, limit);
	}

	void FindShortSuccessor(std::string *key) const override
	{
		plain->FindShortSuccessor(key);
	}
};

} // namespace

/* leveldb_comparator_t derives from Comparator alone, and the options use nothing else of it. */
leveldb_comparator_t *ldb_counting_comparator(void)
{
	static leveldb::Comparator *const comparator = new CountingComparator;

	return reinterpret_cast<leveldb_comparator_t *>(comparator);
}

uint64_t ldb_nr_comparisons(void)
{
	return nr_comparisons;
}

int ldb_env_new(leveldb_env_t **ret_env)
{
	leveldb_env_t *env = leveldb_create_default_env();
	leveldb::Env *ours;

	if (env->rep != leveldb::Env::Default() || !env->is_default) {
		log_error("store", "this LevelDB library has an unknown leveldb_env_t: "
				   "install version 1.23");
		leveldb_env_destroy(env);
		return -ENOTSUP;
	}
	ours = new (std::nothrow) PreadEnv(env->rep);
	if (!ours) {
		leveldb_env_destroy(env);
		return -ENOMEM;
	}
	/* leveldb_env_destroy() deletes an environment that is not the default one. */
	*env = { ours, false };
	*ret_env = env;
	return 0;
}

void ldb_env_compact_apart(void)
{
	turns_of_thread = std::make_shared<std::mutex>();
}

void ldb_env_free(leveldb_env_t *env)
{
	if (env)
		leveldb_env_destroy(env);
}
