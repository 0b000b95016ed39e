/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Threads that encrypt and decrypt bulk data for a loop. The sockets stay with the loop, and so do
 * small messages, because waking a thread costs more than encrypting them.
 *
 * A TLS stream has one state for both directions, so a stream runs one job at a time. Meanwhile the
 * loop queues what the stream receives and sends. Only run_job() runs on a thread.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/worker.h"
#include "wire/tcp/tcp_internal.h"

enum {
	BULK_MIN = 32 << 10, /* less than this is not worth a job; below an RDMA message */
	JOB_SIZE = 512 << 10, /* plaintext that one job encrypts */
	PAUSE_FROM = 512 << 10, /* with this much queued, the socket is not read */
	QUEUE_MAX = 4 << 20, /* the loop waits for the job; only a queue pair gets this far */
	RECORD_SIZE = 16 << 10,
};

struct tls_thread {
	struct worker *worker; /* NULL: not needed so far */
	unsigned nr_jobs;
};

enum job_state { JOB_NONE, JOB_RUNNING, JOB_DELIVERING };

/* Exists while a stream has a job, or bytes that are queued for one. */
struct tcp_offload {
	struct stream *stream; /* NULL: detached */
	unsigned refs; /* the stream, each job, and each caller that runs handlers */
	enum job_state state;
	bool is_paused; /* the socket is not read */
	struct wire_writer queued; /* ciphertext for the next job */
	struct wire_writer unsent; /* plaintext that goes before the stream's `plain` */
	size_t unsent_done;

	/* The thread has these from start_job() until it posts `done`. It also reads `unsent`. */
	uv_sem_t done;
	struct tls_stream *tls;
	size_t encrypt_len; /* 0: the job decrypts `received` */
	struct wire_writer received, encrypted;
	uint8_t *frame; /* the first plaintext goes straight here, */
	size_t frame_space, frame_len;
	struct wire_writer decrypted; /* and the rest here */
	int status;
};

struct job {
	struct tcp_offload *offload;
	struct tls_thread *thread;
};

/* ---- on a thread ---- */

static int decrypt(struct tcp_offload *o)
{
	ssize_t n = 1;

	tls_stream_lend(o->tls, o->received.buf, o->received.len);
	while (n > 0 && o->frame_len < o->frame_space) {
		n = tls_stream_read(o->tls, o->frame + o->frame_len, o->frame_space - o->frame_len);
		o->frame_len += (size_t)MAX(n, 0);
	}
	while (n > 0) {
		uint8_t *to = wire_reserve(&o->decrypted, RECORD_SIZE);

		if (!to)
			return -ENOMEM;
		n = tls_stream_read(o->tls, to, RECORD_SIZE);
		o->decrypted.len -= RECORD_SIZE - (size_t)MAX(n, 0);
	}
	return (int)n;
}

static void job_returned(void *arg);

static void run_job(void *arg)
{
	struct job *job = arg;
	struct tcp_offload *o = job->offload;

	if (o->encrypt_len)
		o->status = tls_stream_write(o->tls, o->unsent.buf + o->unsent_done,
					     o->encrypt_len);
	else
		o->status = decrypt(o);
	uv_sem_post(&o->done);
	if (worker_back(job->thread->worker, job_returned, job) < 0)
		abort(); /* out of memory: the stream would wait for ever */
}

/* ---- the threads ---- */

int tcp_use_tls_threads(struct transport *base, unsigned nr)
{
	struct tcp *t = (struct tcp *)base;

	t->threads = calloc(nr, sizeof(*t->threads));
	t->nr_threads = t->threads ? nr : 0;
	return t->threads ? 0 : -ENOMEM;
}

void tcp_free_tls_threads(struct tcp *t)
{
	for (unsigned i = 0; i < t->nr_threads; i++)
		worker_free(t->threads[i].worker);
	free(t->threads);
}

/* A further thread starts when all are busy. The first one runs already. */
static struct tls_thread *least_busy_thread(struct tcp *t)
{
	struct tls_thread *best = t->threads;

	for (struct tls_thread *th = best + 1; th < t->threads + t->nr_threads; th++)
		if (th->nr_jobs < best->nr_jobs &&
		    (th->worker || !worker_new(t->loop, &th->worker)))
			best = th;
	return best;
}

/* ---- a stream's state ---- */

bool tcp_offload_is_allowed(const struct stream *s)
{
	return s->tcp->nr_threads && s->tls && s->secured && !s->other && !s->stays_on_loop;
}

/* False: the loop has to do the work itself. */
static bool attach(struct stream *s, size_t len)
{
	struct tcp *t = s->tcp;

	if (s->offload)
		return true;
	if (len < BULK_MIN || s->is_decrypting || !tcp_offload_is_allowed(s))
		return false;
	if (!t->threads->worker && worker_new(t->loop, &t->threads->worker) < 0)
		return false;
	s->offload = malloc(sizeof(*s->offload));
	if (!s->offload)
		return false;
	*s->offload = (struct tcp_offload){ .stream = s, .refs = 1, .tls = s->tls };
	uv_sem_init(&s->offload->done, 0);
	return true;
}

static void offload_unref(struct tcp_offload *o)
{
	if (--o->refs)
		return;
	wire_writer_release(&o->queued);
	wire_writer_release(&o->unsent);
	wire_writer_release(&o->received);
	wire_writer_release(&o->encrypted);
	wire_writer_release(&o->decrypted);
	uv_sem_destroy(&o->done);
	free(o);
}

static void detach(struct stream *s)
{
	s->offload->stream = NULL;
	offload_unref(s->offload);
	s->offload = NULL;
}

static void swap(struct wire_writer *a, struct wire_writer *b)
{
	struct wire_writer old_a = *a;

	*a = *b;
	*b = old_a;
}

static size_t nr_unsent(const struct tcp_offload *o)
{
	return o->unsent.len - o->unsent_done;
}

size_t tcp_offload_backlog(const struct stream *s)
{
	return s->offload ? nr_unsent(s->offload) : 0;
}

/* ---- jobs ---- */

static void start_job(struct stream *s, size_t encrypt_len)
{
	struct tcp_offload *o = s->offload;
	struct job *job = malloc(sizeof(*job));

	o->encrypt_len = encrypt_len;
	o->frame_len = o->decrypted.len = 0;
	o->state = JOB_RUNNING;
	o->refs++;
	tls_stream_set_output(s->tls, &o->encrypted);
	if (job) {
		*job = (struct job){ o, least_busy_thread(s->tcp) };
		job->thread->nr_jobs++;
	}
	if (!job || worker_do(job->thread->worker, run_job, job) < 0)
		abort(); /* out of memory, as in run_job() */
}

/* The job has ended: takes back the TLS state, and the ciphertext that the job has made. */
static void collect(struct stream *s)
{
	struct tcp_offload *o = s->offload;

	o->state = JOB_NONE;
	o->unsent_done += o->encrypt_len;
	tls_stream_set_output(s->tls, &s->wire);
	if (!s->wire.len)
		swap(&s->wire, &o->encrypted);
	else if (wire_put_bytes(&s->wire, o->encrypted.buf, o->encrypted.len) < 0)
		s->fill_error = -ENOMEM;
	o->encrypted.len = 0;
	if (o->encrypt_len && o->status < 0)
		s->fill_error = o->status;
}

/* Runs handlers, which may close the stream and so detach O. */
static void deliver_plaintext(struct stream *s, struct tcp_offload *o)
{
	o->state = JOB_DELIVERING;
	if (o->frame_len && tcp_stream_wants_bytes(s))
		tcp_stream_deliver(s, o->frame_len);
	if (tcp_stream_wants_bytes(s))
		tcp_stream_receive_plain(s, o->decrypted.buf, o->decrypted.len);
	if (o->status < 0 && tcp_stream_wants_bytes(s))
		tcp_stream_end(s, o->status, tls_stream_reason(s->tls));
	o->state = JOB_NONE;
}

/* Decrypts the queued ciphertext. That runs handlers if it is too little for a job. */
static void take_queued(struct stream *s, struct tcp_offload *o)
{
	int r = o->is_paused && tcp_stream_wants_bytes(s) ? tcp_stream_resume(s) : 0;

	if (r < 0)
		tcp_stream_end(s, r, uv_strerror(r));
	o->is_paused = false;
	swap(&o->received, &o->queued);
	o->queued.len = 0;
	if (!o->received.len || !tcp_stream_wants_bytes(s))
		return;
	if (o->received.len < BULK_MIN || s->stays_on_loop) {
		tcp_stream_decrypt(s, o->received.buf, o->received.len);
		return;
	}
	o->frame = s->ev->space(s->ctx, &o->frame_space);
	start_job(s, 0);
}

/* The directions take turns, so that neither starves. The caller has a reference to O. */
static void finish_job(struct stream *s, struct tcp_offload *o)
{
	bool has_decrypted = !o->encrypt_len;

	collect(s);
	if (has_decrypted)
		deliver_plaintext(s, o);
	if (has_decrypted && o->stream)
		tcp_stream_flush(s);
	if (o->stream && o->state == JOB_NONE)
		take_queued(s, o);
	if (!s->closing)
		tcp_stream_flush(s);
}

/* The loop may have waited for this job already, and started the next. */
static void job_returned(void *arg)
{
	struct job *job = arg;
	struct tcp_offload *o = job->offload;

	job->thread->nr_jobs--;
	free(job);
	if (o->stream && o->state == JOB_RUNNING && !uv_sem_trywait(&o->done))
		finish_job(o->stream, o);
	offload_unref(o);
}

/* Blocks the loop for the rest of the running job, whose return keeps its reference. */
static void wait_for_job(struct stream *s)
{
	uv_sem_wait(&s->offload->done);
	finish_job(s, s->offload);
}

/* ---- what the stream calls ---- */

bool tcp_offload_send(struct stream *s)
{
	size_t nr_plain = s->plain.len - s->plain_done;
	struct tcp_offload *o = attach(s, nr_plain) ? s->offload : NULL;

	if (!o)
		return false;
	if (o->state != JOB_NONE || s->is_decrypting)
		return true;
	if (!nr_unsent(o) && nr_plain >= BULK_MIN && !s->stays_on_loop) {
		swap(&o->unsent, &s->plain);
		o->unsent_done = s->plain_done;
		s->plain.len = s->plain_done = 0;
	}
	if (nr_unsent(o)) {
		start_job(s, MIN(nr_unsent(o), JOB_SIZE));
		return true;
	}
	if (!o->queued.len)
		detach(s);
	return false;
}

/* During a job all ciphertext is queued. Only markers could lie between its bytes. */
uint8_t *tcp_offload_space(struct stream *s, size_t len)
{
	struct tcp_offload *o = s->offload;
	uint8_t *p;

	if (!o || o->state != JOB_RUNNING || s->switchover.accepts_markers || s->joined)
		return NULL;
	p = wire_reserve(&o->queued, len);
	if (p)
		o->queued.len -= len;
	return p;
}

static int enqueue(struct wire_writer *queued, const uint8_t *p, size_t len)
{
	if (queued->cap - queued->len < len || p != queued->buf + queued->len)
		return wire_put_bytes(queued, p, len);
	queued->len += len;
	return 0;
}

bool tcp_offload_receive(struct stream *s, const uint8_t *p, size_t len)
{
	struct tcp_offload *o = attach(s, len) ? s->offload : NULL;

	/* Without a job nothing is queued. */
	if (!o || (o->state == JOB_NONE && (len < BULK_MIN || s->stays_on_loop)))
		return false;
	if (enqueue(&o->queued, p, len) < 0) {
		tcp_stream_end(s, -ENOMEM, "no memory");
	} else if (o->state == JOB_NONE) {
		take_queued(s, o);
	} else if (o->queued.len >= QUEUE_MAX) {
		wait_for_job(s);
	} else if (o->queued.len >= PAUSE_FROM) {
		o->is_paused = true;
		tcp_stream_pause(s);
	}
	return true;
}

void tcp_offload_drain(struct stream *s)
{
	s->stays_on_loop = true;
	while (s->offload && s->offload->state == JOB_RUNNING &&
	       (!s->offload->encrypt_len || s->offload->queued.len))
		wait_for_job(s);
}

void tcp_offload_cancel(struct stream *s)
{
	struct tcp_offload *o = s->offload;

	if (!o)
		return;
	if (o->state == JOB_RUNNING) {
		uv_sem_wait(&o->done);
		collect(s);
	}
	if (nr_unsent(o)) {
		struct wire_gap gap = {
			s->plain_done, { o->unsent.buf + o->unsent_done, (uint32_t)nr_unsent(o) }
		};

		if (wire_fill_gap(&s->plain, &gap) < 0)
			s->fill_error = -ENOMEM;
	}
	detach(s);
}
