/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * LevelDB keeps one background thread and one table of locks for the whole real process. Here each simulated process has its
 * own, which end when it is killed. Files are left to LevelDB's own code, whose system calls disk_calls.c answers. This is
 * C++ because LevelDB's C interface cannot make an environment.
 */
#include <leveldb/env.h>

#include <set>

extern "C" {
/* As in os.h, which is no C++. */
extern struct process *os_self;
void thread_start_soon(struct process *p, void (*fn)(void *arg), void *arg);

/* leveldb::Env::Default() */
leveldb::Env *__real__ZN7leveldb3Env7DefaultEv();
leveldb::Env *__wrap__ZN7leveldb3Env7DefaultEv();
}

namespace {

using leveldb::Status;

struct Lock : leveldb::FileLock {
	std::string path;
};

struct ProcessEnv : leveldb::EnvWrapper {
	process *const owner = os_self;
	ProcessEnv *const next;
	std::set<std::string> locked;

	explicit ProcessEnv(ProcessEnv *others) : EnvWrapper(__real__ZN7leveldb3Env7DefaultEv()), next(others) {}

	void Schedule(void (*fn)(void *), void *arg) override { thread_start_soon(owner, fn, arg); }

	Status LockFile(const std::string &path, leveldb::FileLock **ret_lock) override
	{
		if (!locked.insert(path).second)
			return Status::IOError("lock " + path, "already held by process");
		Lock *lock = new Lock;

		lock->path = path;
		*ret_lock = lock;
		return Status::OK();
	}

	Status UnlockFile(leveldb::FileLock *lock) override
	{
		locked.erase(static_cast<Lock *>(lock)->path);
		delete lock;
		return Status::OK();
	}

	/* Its diary has the real time in it, and LevelDB does without one. */
	Status NewLogger(const std::string &path, leveldb::Logger **) override { return Status::NotSupported(path); }
};

ProcessEnv *envs;

}

leveldb::Env *__wrap__ZN7leveldb3Env7DefaultEv()
{
	for (ProcessEnv *env = envs; env; env = env->next)
		if (env->owner == os_self)
			return env;
	return envs = new ProcessEnv(envs);
}
