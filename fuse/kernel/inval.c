/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Each tree has a crew: a list, and threads as they are needed. All threads of a tree without a server may be blocked, so trees
 * share none. The lock is held for list work only.
 *
 * What is about one inode is done in order (but see must_wait()), other inodes do not wait for it:
 * a notification may wait for a READ, that for another mount's pages,
 * and that mount in the same way for ours of another file. What a READ itself waits for therefore has two crews of its own. That is rare and
 * has a limit of time, so these two serve all trees.
 */
#include "fuse/kernel/inval.h"

#define FUSE_USE_VERSION 314
#include <errno.h>
#include <fuse_lowlevel.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/config/junction.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/worker.h"
#include "fuse/kernel/attach.h"
#include "fuse/kernel/prune.h"

enum { THREADS_MAX = 32 }; /* of a crew */
/* Names are dealt with by a few threads only: each may wait long for a directory, and pages must not wait behind them. */
enum { NAME_LANES = 4 };
/* Notices of growth of one inode that may be under way together. Each can block a thread. */
enum { GROWTHS_MAX = 8 };

struct item {
	struct item *next;
	uint64_t ino;
	const char *name; /* to expire in DIR; INO is its lane then */
	uint64_t dir;
	struct prune prune; /* If this has an inode, INO is its lane. */
	bool asks;
	bool *ret_believed; /* May be NULL. */
	uint64_t *ret_size; /* If this is set, the kernel's size is only read into it. */
	struct statx *ret_st; /* The same for all of its attributes. */
	bool unmounts; /* It is about no inode. */
	uint64_t size; /* 0: its pages are dropped; else it has become so long */
	bool *ret_known;
	off_t off, len; /* the pages to drop; zeros: all; off -1: none */
	mailbox_fn done;
	void *ctx;
};

struct notifier {
	struct inval *iv;
	struct crew *crew;
	pthread_t thread;
	_Atomic uint32_t number; /* of the thread, as requests have it */
	uint64_t ino;		 /* that it is at, under the lock; 0: none */
	bool sleeps;		 /* under the lock, too */
	bool tells_growth;	 /* the same */
	pthread_cond_t wake;
};

struct crew {
	struct crew *next;
	size_t nr_threads;	   /* the loop's */
	struct item *head, **tail; /* under the lock */
	bool stop;		   /* under the lock, too */
	struct notifier threads[THREADS_MAX];
};

struct inval {
	struct fuse_session *se;
	const char *dir;
	struct mailbox *mb;
	struct crew *crews, *by_tag[JUNCTION_TAGS], *askers, *peekers, *pruners; /* the loop's */
	_Atomic uint32_t pruner; /* the thread that has pruned last */
	pthread_mutex_t lock;
};

/*
 * A notice of growth sets the size and may then wait for a READ, which waits for the end of an
 * appended record, whose next part waits for its own notice. These notices only ever raise the
 * size, so they need no order among themselves.
 */
static bool must_wait(const struct crew *c, const struct item *it)
{
	size_t nr_growths = 0;

	for (size_t i = 0; i < THREADS_MAX && it->ino; i++) {
		if (c->threads[i].ino != it->ino)
			continue;
		if (!it->size || !c->threads[i].tells_growth || ++nr_growths == GROWTHS_MAX)
			return true;
	}
	for (const struct item *before = c->head; nr_growths && before != it; before = before->next)
		if (before->ino == it->ino && !before->size)
			return true;
	return false;
}

static bool wake_one(struct crew *c)
{
	for (struct notifier *n = c->threads; n < c->threads + THREADS_MAX; n++) {
		if (!n->sleeps)
			continue;
		n->sleeps = false;
		pthread_cond_signal(&n->wake);
		return true;
	}
	return false;
}

/* Who is done with an inode looks at the list next, so nobody needs to be woken for what waited behind it. */
static struct item *next_item(struct notifier *n)
{
	struct inval *iv = n->iv;
	struct crew *c = n->crew;
	LOCK_SCOPE(&iv->lock);

	for (n->ino = 0; !c->stop; pthread_cond_wait(&n->wake, &iv->lock)) {
		struct item **at = &c->head, *it;

		while ((it = *at) && must_wait(c, it))
			at = &it->next;
		n->sleeps = !it;
		if (!it)
			continue;
		*at = it->next;
		if (!*at)
			c->tail = at;
		n->ino = it->ino;
		n->tells_growth = it->size;
		/* Further notices of growth may have waited for the same item as this one. */
		if (n->tells_growth && *at)
			wake_one(c);
		return it;
	}
	return NULL;
}

/*
 * Of what the daemon can say only content raises the size that the kernel knows. But any byte that we gave it could be older than
 * what a process here has put into the page meanwhile. So the byte cannot be read: the kernel sets the size first, fails with EFAULT,
 * and leaves the page as it is (fuse_notify_store(); tests/lib/sharing.c would notice a kernel that does otherwise).
 */
static void store_end(struct inval *iv, struct item *it)
{
	struct fuse_notify_store_out arg = { .nodeid = it->ino, .offset = it->size - 1, .size = 1 };
	struct fuse_out_header head = { .len = sizeof(head) + sizeof(arg) + 1, .error = FUSE_NOTIFY_STORE };
	struct iovec iov[] = { { &head, sizeof(head) }, { &arg, sizeof(arg) }, { NULL, 1 } };

	*it->ret_known = writev(fuse_session_fd(iv->se), iov, 3) >= 0 || errno != ENOENT;
}

/* Versions of libfuse disagree about the function for this, and older headers lack the flag. */
static void expire_name(struct inval *iv, const struct item *it)
{
	struct {
		uint64_t parent;
		uint32_t namelen, flags;
	} arg = { it->dir, (uint32_t)strlen(it->name), 1 /* FUSE_EXPIRE_ONLY */ };
	struct fuse_out_header h = { .len = (uint32_t)(sizeof(h) + sizeof(arg)) + arg.namelen + 1, .error = FUSE_NOTIFY_INVAL_ENTRY };
	struct iovec iov[] = { { &h, sizeof(h) }, { &arg, sizeof(arg) }, { (void *)it->name, arg.namelen + 1 } };

	if (writev(fuse_session_fd(iv->se), iov, 3) < 0 && errno != ENOENT)
		log_debug("inval", "cannot expire the name %s in the kernel's cache: %s", it->name, strerror(errno));
}

static void carry_out(struct inval *iv, struct item *it)
{
	struct statx st;

	if (it->name) {
		expire_name(iv, it);
		return;
	}
	if (it->prune.ino) {
		prune_name(iv->dir, &it->prune, &iv->pruner);
		return;
	}
	if (it->asks || it->ret_size || it->ret_st) {
		bool believed = attach_look(iv->dir, it->ino, it->asks, &st);

		if (it->ret_believed)
			*it->ret_believed = believed;
		if (it->ret_st)
			*it->ret_st = st;
		if (it->ret_size)
			*it->ret_size = st.stx_size;
		return;
	}
	if (it->unmounts) {
		if (umount2(iv->dir, MNT_DETACH) < 0)
			log_warn("inval", "cannot unmount %s: %s", iv->dir, strerror(errno));
		return;
	}
	if (it->size) {
		store_end(iv, it);
		return;
	}
	/* -ENOENT: the kernel does not have the inode; anything else means the mount is going away. */
	fuse_lowlevel_notify_inval_inode(iv->se, it->ino, it->off, it->len);
}

static void *run(void *arg)
{
	struct notifier *n = arg;
	struct inval *iv = n->iv;

	n->number = (uint32_t)gettid();
	for (struct item *it; (it = next_item(n));) {
		carry_out(iv, it);
		if (it->done)
			mailbox_post(iv->mb, it->done, it->ctx);
		free(it);
	}
	return NULL;
}

static int add_thread(struct inval *iv, struct crew *c)
{
	struct notifier *n = &c->threads[c->nr_threads];
	int r;

	n->iv = iv;
	n->crew = c;
	pthread_cond_init(&n->wake, NULL);
	r = worker_start_plain(run, n, &n->thread);
	c->nr_threads += !r;
	return r;
}

static int add_crew(struct inval *iv, struct crew **ret_crew)
{
	struct crew *c = calloc(1, sizeof(*c));
	int r;

	if (!c)
		return -ENOMEM;
	c->tail = &c->head;
	r = add_thread(iv, c);
	if (r < 0) {
		free(c);
		return r;
	}
	c->next = iv->crews;
	iv->crews = *ret_crew = c;
	return 0;
}

/* Who cannot get a crew shares the first one from then on, which keeps its notifications in order. */
static struct crew *crew_at(struct inval *iv, struct crew **place)
{
	if (!*place && add_crew(iv, place) < 0)
		*place = iv->by_tag[0];
	return *place;
}

static struct crew *crew_of(struct inval *iv, uint64_t fuse_ino)
{
	return crew_at(iv, &iv->by_tag[junction_tag_of(fuse_ino)]);
}

int inval_new(struct fuse_session *se, const char *dir, struct mailbox *mb, struct inval **ret_inval)
{
	struct inval *iv = calloc(1, sizeof(*iv));
	int r;

	if (!iv)
		return -ENOMEM;
	iv->se = se;
	iv->dir = dir;
	iv->mb = mb;
	pthread_mutex_init(&iv->lock, NULL);
	r = add_crew(iv, &iv->by_tag[0]);
	if (r) {
		free(iv);
		return r;
	}
	*ret_inval = iv;
	return 0;
}

static void crew_free(struct crew *c)
{
	for (struct notifier *n = c->threads; n < c->threads + c->nr_threads; n++) {
		pthread_cond_signal(&n->wake);
		pthread_join(n->thread, NULL);
		pthread_cond_destroy(&n->wake);
	}
	for (struct item *it = c->head, *next; it; it = next) {
		next = it->next;
		free(it);
	}
	free(c);
}

/* False: it has work, and goes on. */
static bool stop_if_idle(struct inval *iv, struct crew *c)
{
	LOCK_SCOPE(&iv->lock);

	c->stop = !c->head;
	for (size_t i = 0; i < c->nr_threads; i++)
		c->stop &= c->threads[i].sleeps;
	return c->stop;
}

void inval_dismiss(struct inval *iv, uint32_t tag)
{
	struct crew *c = iv->by_tag[tag];

	if (!c || c == iv->by_tag[0] || !stop_if_idle(iv, c))
		return;
	iv->by_tag[tag] = NULL;
	LL_DELETE(iv->crews, c);
	crew_free(c);
}

void inval_free(struct inval *iv)
{
	if (!iv)
		return;
	{
		LOCK_SCOPE(&iv->lock);
		for (struct crew *c = iv->crews; c; c = c->next)
			c->stop = true;
	}
	for (struct crew *c; (c = iv->crews); crew_free(c))
		iv->crews = c->next;
	pthread_mutex_destroy(&iv->lock);
	free(iv);
}

/* False: all threads are busy with other inodes. */
static bool hand_over(struct inval *iv, struct crew *c, struct item *it)
{
	LOCK_SCOPE(&iv->lock);
	*c->tail = it;
	c->tail = &it->next;
	return must_wait(c, it) || wake_one(c);
}

static void push(struct inval *iv, struct crew *c, struct item *it)
{
	/* Without one more thread it only has to wait. */
	if (!hand_over(iv, c, it) && c->nr_threads < THREADS_MAX)
		add_thread(iv, c);
}

static void give(struct inval *iv, struct crew *c, const struct item *what)
{
	struct item *it = calloc(1, sizeof(*it));

	if (!it) {
		/* Not told: as if the notification had failed. */
		if (what->done)
			what->done(what->ctx);
		return;
	}
	*it = *what;
	push(iv, c, it);
}

static void tell(struct inval *iv, const struct item *what)
{
	give(iv, crew_of(iv, what->ino), what);
}

void inval_pages(struct inval *iv, uint64_t fuse_ino, mailbox_fn done, void *ctx)
{
	tell(iv, &(struct item){ .ino = fuse_ino, .done = done, .ctx = ctx });
}

void inval_range(struct inval *iv, uint64_t fuse_ino, uint64_t start, uint64_t end, mailbox_fn done,
		 void *ctx)
{
	struct item it = { .ino = fuse_ino, .done = done, .ctx = ctx };

	it.off = start < end ? (off_t)start : -1;
	it.len = end < INT64_MAX ? (off_t)(end - start) : 0;
	tell(iv, &it);
}

bool inval_attr(struct inval *iv, uint64_t fuse_ino)
{
	return fuse_lowlevel_notify_inval_inode(iv->se, fuse_ino, -1, 0) != -ENOENT;
}

int inval_name(struct inval *iv, uint64_t fuse_dir, const char *name, mailbox_fn done, void *ctx)
{
	struct item *it = malloc(sizeof(*it));

	if (!it)
		return -ENOMEM;
	*it = (struct item){ .ino = UINT64_MAX - fuse_dir % NAME_LANES, .name = name, .dir = fuse_dir, .done = done, .ctx = ctx };
	push(iv, crew_of(iv, fuse_dir), it);
	return 0;
}

void inval_grown(struct inval *iv, uint64_t fuse_ino, uint64_t size, bool *ret_known, mailbox_fn done, void *ctx)
{
	*ret_known = false;
	tell(iv, &(struct item){ .ino = fuse_ino, .size = size, .ret_known = ret_known, .done = done, .ctx = ctx });
}

bool inval_lower_growth(struct inval *iv, uint64_t fuse_ino, uint64_t size, const void *ctx)
{
	const struct crew *c = crew_of(iv, fuse_ino);
	struct item *it;
	LOCK_SCOPE(&iv->lock);

	LL_SEARCH_SCALAR(c->head, it, ctx, ctx);
	if (!it || !it->size)
		return false;
	it->size = size;
	it->off = -1; /* With size 0 it drops only the attributes. */
	return true;
}

void inval_ask(struct inval *iv, uint64_t fuse_ino, bool *ret_believed, mailbox_fn done, void *ctx)
{
	tell(iv, &(struct item){ .ino = fuse_ino, .asks = true, .ret_believed = ret_believed, .done = done, .ctx = ctx });
}

void inval_ask_now(struct inval *iv, uint64_t fuse_ino, mailbox_fn done, void *ctx)
{
	give(iv, crew_at(iv, &iv->askers), &(struct item){ .ino = fuse_ino, .asks = true, .done = done, .ctx = ctx });
}

void inval_peek(struct inval *iv, uint64_t fuse_ino, uint64_t *ret_size, mailbox_fn done, void *ctx)
{
	*ret_size = 0;
	give(iv, crew_at(iv, &iv->peekers), &(struct item){ .ino = fuse_ino, .ret_size = ret_size, .done = done, .ctx = ctx });
}

void inval_stat(struct inval *iv, uint64_t fuse_ino, struct statx *ret_st, mailbox_fn done,
		void *ctx)
{
	const struct item it = { .ino = fuse_ino, .ret_st = ret_st, .done = done, .ctx = ctx };

	*ret_st = (struct statx){ 0 };
	give(iv, crew_at(iv, &iv->peekers), &it);
}

void inval_prune(struct inval *iv, const struct prune *p)
{
	give(iv, crew_at(iv, &iv->pruners), &(struct item){ .ino = UINT64_MAX, .prune = *p });
}

bool inval_is_pruning(const struct inval *iv, uint32_t thread)
{
	return iv && thread && iv->pruner == thread;
}

bool inval_is_asking(struct inval *iv, uint32_t thread)
{
	for (const struct crew *c = iv && thread && thread != iv->pruner ? iv->crews : NULL; c; c = c->next)
		for (size_t i = 0; i < c->nr_threads; i++)
			if (c->threads[i].number == thread)
				return true;
	return false;
}

void inval_unmount(struct inval *iv, mailbox_fn done, void *ctx)
{
	tell(iv, &(struct item){ .unmounts = true, .done = done, .ctx = ctx });
}
