/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-unix: one end of a relay (docs/design/unix-sockets.md). The home end holds a job's real Unix
 * sockets, on the node where they were. The job end holds the far sides of their stand-ins, on the
 * node where the job runs. Each pair of descriptors is a channel.
 *
 * Life of an end: waiting for the verdict on the move that made it -> running -> over, when no
 * channel is left. A job end is frozen for the next move, and a new one continues from its image.
 * One thread, one epoll loop; all channels are edge-triggered.
 */
#ifndef CFS_MIGRATE_UNIX_RELAY_H
#define CFS_MIGRATE_UNIX_RELAY_H

#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <uthash.h>

#include "migrate/files/homefs/proxy_request.h"
#include "migrate/job/job_tty.h"
#include "migrate/plan/plan_relay.h"
#include "migrate/process/rights.h"
#include "migrate/unix/control.h"
#include "migrate/unix/inbox.h"

enum {
	CHANNEL_WINDOW = 256 << 10, /* what may wait in the other end's inbox */
	CHANNEL_CHUNK = 64 << 10, /* of a stream, read at once */
	CHANNEL_MESSAGE_MAX = 1 << 20,
	CHANNEL_PASSED_MAX = 16, /* descriptors in one message */
	RELAY_PASSED_MAX = 1000, /* passed descriptors that are open */
	LISTENER_WAITING_MAX = 64, /* accepted at home, and not yet in the stand-in's queue */
	CHANNEL_NULL = 0, /* as the id of a passed descriptor: /dev/null */
};

#define CHANNEL_OF_JOB 0x80000000u /* in the id of a channel that the job end has opened */

/* The numbers of the next three enums are wire format. */
enum frame_type {
	FRAME_OPEN = 1, /* from home: struct channel_spec */
	FRAME_DATA, /* u32 user and group of the sender; blob of passed channels; the bytes */
	FRAME_CREDIT, /* u64: the offset up to which the data is delivered */
	FRAME_EOF, /* no more data comes */
	FRAME_STOP, /* no more data can be delivered */
	FRAME_CLOSE, /* the sender has dropped the channel: deliver the rest, then close */
	FRAME_RETURNED, /* to home: the job has the real descriptor again */
	FRAME_SETTINGS, /* to home: of a terminal (job_tty.h) */
	FRAME_SIZE, /* from home: u32 rows and columns of a terminal */
	FRAME_RIGHTS, /* to home: u32 mode, owner and group of a listener's file; -1: unchanged */
	FRAME_PAUSE, /* to home: read and accept nothing */
	FRAME_PAUSED,
	FRAME_RESUME,
	FRAME_RETIRE, /* to home: accept the clients that wait, then close the listener */
	FRAME_TAKEN, /* to home, for a listener: one of its connections does not wait any more */
	FRAME_UNLINKED, /* to home: the job has removed a listener's file */
	FRAME_REOPENED, /* from a new home end: u32 its pid; real_fd, real_dev and real_ino */
	/* For proxies. In place of a channel, the first two have the number of the probe. */
	FRAME_PROBE, /* to home: str path of a socket */
	FRAME_PROBED, /* from home: u32 errno of a connect(2); owner and group of the file */
	FRAME_CONNECT, /* to home: struct channel_spec, with the path to connect to */
	FRAME_CONNECTED, /* from home: as FRAME_REOPENED */
	/* For the sockets that the job binds. The first three have a u32 and a channel_spec. */
	FRAME_BIND, /* to home */
	FRAME_BOUND, /* from home: the number is its pid, or -errno without a spec */
	FRAME_RENAMED, /* from home: the file has another path */
	FRAME_LISTENS, /* to home: u32 backlog; ends CHANNEL_EARLY */
	FRAME_INPUT_ENDS, /* to home: u64 offset up to which the job has read a terminal's input */
};

enum channel_kind {
	CHANNEL_LISTENER = 1,
	CHANNEL_SOCKET,
	CHANNEL_PIPE, /* at home also a FIFO */
	CHANNEL_FILE, /* a regular file, for which a pipe stands in */
	CHANNEL_TERMINAL,
	CHANNEL_PROCESS, /* a client; the data are the numbers of the signals that it gets */
};

enum channel_flags {
	/* Others may read it too, so home takes data out of it only when the job has read that. */
	CHANNEL_SHARED = 1 << 0,
	CHANNEL_SIGNALS = 1 << 1, /* a listener whose clients get a CHANNEL_PROCESS */
	/* A listener whose file only the job could reach. The new socket replaces it for good. */
	CHANNEL_REPLACED = 1 << 2,
	CHANNEL_WAITING = 1 << 3, /* a connection for which FRAME_TAKEN is not sent yet */
	CHANNEL_UNLINKED = 1 << 4, /* a listener whose file the job has removed */
	CHANNEL_REOPENS = 1 << 5, /* a listener that a new home end can bind again */
	CHANNEL_BOUND_AWAY = 1 << 6, /* a listener that the job has bound away from home */
	CHANNEL_EARLY = 1 << 7, /* such a one that does not listen yet in the job */
};

/* What both ends know of a channel. */
struct channel_spec {
	uint32_t kind, flags;
	uint32_t type; /* of a socket: SOCK_STREAM, ... */
	uint32_t access; /* O_RDONLY, O_WRONLY or O_RDWR */
	uint32_t listener; /* the channel that accepted it; 0: none */
	uint32_t process; /* the channel of its client; 0: none */
	uint32_t number; /* a listener's backlog, a terminal's number, a process's pid */
	uint32_t mode, owner, group; /* of a listener's file */
	uint32_t size; /* of a terminal: rows << 16 | columns */
	uint32_t real_fd; /* in the home end */
	uint64_t real_dev, real_ino;
	union {
		struct rights peer; /* of a connection */
		/* Of a listener: owner, group and mode of each directory in `path`. It is encoded
		   as `peer`, so that older ends pass it on. */
		struct {
			uint32_t unused[2];
			struct wire_u32s list;
		} dirs;
	};
	uint8_t settings[JOB_TTY_SETTINGS];
	struct sockaddr_un name; /* of a listener */
	uint32_t name_len;
	char *path; /* of a listener's file, or of the server of a proxy; NULL: none */
};

/* What the job has set on its descriptor. */
struct fd_options {
	uint32_t flags, send_buffer;
	uint64_t receive_timeout_us, send_timeout_us;
};

/* What a job end has created in the job's view to give a listener its name. */
struct name_changes {
	bool is_mounted;
	bool has_set_aside; /* the file that had the name */
	uint64_t file_ino; /* of a file to remove; 0: none */
	unsigned nr_dirs;
};

struct channel {
	uint32_t id;
	struct channel_spec spec;
	int fd; /* -1: not connected yet, or a listener at the job end */
	int file; /* O_PATH: the file of the listener; -1 */
	int given; /* job end: the job's side, until it is handed over; home: bound anew; -1 */
	uint64_t given_dev, given_ino; /* 0 for a connection that the job accepts */
	struct name_changes changes;
	uint32_t seen_owner, seen_group; /* job end: of `file`, at the last look */
	uint64_t listener_ino; /* job end: the socket to connect to */
	unsigned remount_tries; /* job end: left to mount a listener over its new file */
	uint64_t bound_ms; /* job end: when CHANNEL_EARLY began */
	int reopen_error; /* home: the last one that was logged */
	unsigned nr_waiting; /* home: a listener's connections without their FRAME_TAKEN */
	/* Home: what was sent of a shared descriptor. Of a file, only where that began. */
	uint8_t *peeked;
	uint64_t peeked_at;

	bool can_read, can_write, hung_up; /* from epoll */
	bool wants_input; /* false for a terminal that the job has not made raw */
	bool has_lost_keys; /* home: the job has given its terminal back with unread input */
	bool read_ended, write_failed; /* told by FRAME_EOF and FRAME_STOP */
	bool got_eof, got_stop, got_close;
	bool is_shut_down; /* for writing */
	bool was_reset;
	bool is_returned; /* job end: the job gets the real descriptor */
	bool is_passed_on; /* job end: the job has left, and a second relay has the stand-in */
	bool is_dead; /* freed after this round */

	struct inbox inbox;
	uint64_t credited; /* the last FRAME_CREDIT that was sent */
	uint64_t sent, credit;
	UT_hash_handle hh;
};

enum relay_state { RELAY_NEW, RELAY_WAITING, RELAY_RUNNING, RELAY_FROZEN, RELAY_OVER };

struct proxy;
struct relay_end;

/* How channel_io.c notifies job_end.c, which is above it: the job_end_*() of the same names. */
struct job_end_callbacks {
	void (*connect)(struct relay_end *e, struct channel *c);
	void (*look)(struct relay_end *e);
	void (*look_at_terminal)(struct relay_end *e, struct channel *c);
};

struct relay_end {
	bool is_home;
	enum relay_state state;
	const char *job;
	uint64_t id; /* from the number of the move that created the relay */
	uint64_t move; /* whose verdict it waits for */
	uint32_t generation; /* of the job end: the number of the job's moves */
	uint32_t node, peer_node;
	struct rights user;
	pid_t home_pid;

	int epoll, control;
	bool control_is_full;
	uint64_t now_ms;
	struct link link;
	uint64_t heard_ms; /* when the last packet came */
	bool peer_is_gone;
	bool awaits_home; /* job end: the peer is gone, and a new one may come */
	bool has_reopened; /* home: it is such a new one */
	uint64_t reopen_at_ms; /* when to ask for it again */
	bool is_paused; /* home: by FRAME_PAUSE; job end: FRAME_PAUSED has come */
	bool has_proxies; /* so it lasts without channels; home: as long as the job end */
	bool look_soon; /* a channel waits for something that causes no event */

	struct channel *channels;
	uint32_t last_id;
	unsigned nr_passed; /* channels that are no listener and no plain connection */

	const struct job_end_callbacks *job_end; /* at home only `connect`: proxy_connect() */

	/* The job end alone. */
	int job_pidfd, job_root, job_mounts, job_pids;
	uint64_t job_ended_ms; /* 0: it runs */
	uint32_t full_listener; /* its queue had no room in this round */
	int stand_ins; /* the socket at which CRIU fetches them; -1 */
	struct relay_control request; /* not answered yet; op 0: none */
	int request_fds[2];
	uint64_t request_deadline_ms;
	unsigned pauses; /* FRAME_PAUSE without their FRAME_PAUSED */
	bool wants_pause;
	char reason[512]; /* why the request has failed */
	struct proxy *proxies; /* that of the last RELAY_PROXY first */
	int proxy_dir;
	uint32_t nr_probes;
	bool is_probing; /* the link has FRAME_PROBE or FRAME_BIND for the request */
	uint32_t binding; /* the channel of a FRAME_BIND without an answer; 0: none */
	struct proxy_bind binder; /* of the last RELAY_PROXY */
};

#define FOREACH_CHANNEL(e, c) for (struct channel *c = (e)->channels; c; c = c->hh.next)

/* ---- relay.c: the loop ---- */

/* Serves the relay until it is over. Returns 0 or -errno. */
int relay_run(struct relay_end *e);

/* ---- end.c: what every part needs ---- */

int relay_watch(struct relay_end *e, int fd, uint32_t events, void *tag);
void relay_put(struct relay_end *e, enum frame_type type, uint32_t channel, const void *body,
	       size_t len);
/* To cfs-migrated, without waiting. 0 or -errno. */
int relay_send_control(struct relay_end *e, struct iovec *iov, size_t nr);
/* Answers e->request: with e->reason if STATUS is an error, else with DATA. 0 or -errno. */
int relay_reply(struct relay_end *e, int status, const void *data, size_t len);
/* Sets e->reason, and returns ERROR. */
int relay_fail(struct relay_end *e, int error, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* For descriptions that others use too: returns what to give to nonblocking_end(). */
int nonblocking_begin(int fd);
void nonblocking_end(int fd, int flags);

/* ---- channel.c: the life of a channel ---- */

/* Takes over SPEC->path. NULL: no memory. */
struct channel *channel_new(struct relay_end *e, uint32_t id, struct channel_spec *spec);
/* NULL if there is none, or it is dead. */
struct channel *channel_find(const struct relay_end *e, uint32_t id);
uint32_t channel_next_of_job(struct relay_end *e); /* the id for a new one */
/* Takes over FD. */
void channel_attach(struct relay_end *e, struct channel *c, int fd);
/* Drops it, and tells the other end. */
void channel_close(struct relay_end *e, struct channel *c);
/* The same with a log line. */
void channel_cut(struct relay_end *e, struct channel *c, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* Job end: lets home accept another connection in place of C. */
void channel_stop_waiting(struct relay_end *e, struct channel *c);
/* Closes this end's copies of the passed descriptors. */
void channel_drop_passed(struct relay_end *e, struct wire_blob passed);
void channels_free_dead(struct relay_end *e);
bool channel_is_connection(const struct channel *c);

/* ---- frames.c: the frames for a channel ---- */

void channel_take_frame(struct relay_end *e, struct link_frame *f);

/* ---- channel_io.c: data between descriptors and the link ---- */

/* Does what can be done without waiting. True: there may be more to read. */
bool channel_serve(struct relay_end *e, struct channel *c, bool may_read);
/* Job end: reads all that the job has written, whatever the window is. */
void channel_drain(struct relay_end *e, struct channel *c);
/* Job end: at least as many bytes as the job has not read; 0 if it has read all. */
uint64_t channel_unread_bound(const struct channel *c);
/* Job end: if the terminal C has been raw, tells home how much of its input the job has read. */
void channel_end_typing(struct relay_end *e, const struct channel *c);

/* ---- shared.c: descriptors at home that other processes may read too ---- */

/* Like read(2) of CHANNEL_CHUNK bytes, but the data stays. The length, or -errno. */
ssize_t shared_peek(struct channel *c, uint8_t *buf);
/* The job has read LEN more bytes, so they are taken out. Cuts C if they are not there. */
void shared_consume(struct relay_end *e, struct channel *c, size_t len);

/* ---- senders.c: who has sent a message ---- */

/* Has the kernel name the sender of all that C receives on SOCK, where that is of use. */
void senders_ask(const struct relay_end *e, const struct channel *c, int sock);
/* Undoes that, before the job gets the real socket. */
void senders_stop_asking(const struct channel *c, int sock);
/* The sender of MSG, which C has received. */
struct sender sender_of(const struct relay_end *e, const struct channel *c, struct msghdr *msg);
/*
 * Sends MSG in the name of FROM. Its control buffer must have room for a struct ucred after
 * msg_controllen. The length, or -errno.
 */
ssize_t sender_send(const struct relay_end *e, int sock, struct msghdr *msg, struct sender from);

/* ---- home_end.c ---- */

/* RELAY_START_HOME. Drops root's rights for good. 0 or -errno. */
int home_end_start(struct relay_end *e);
/* The same for RELAY_REOPEN. */
int home_end_start_again(struct relay_end *e, struct wire_reader *request);
/* Returns the pid of SOCK's peer, or 0. */
pid_t home_end_read_peer(const struct relay_end *e, int sock, struct rights *ret_peer);
void home_end_accept(struct relay_end *e, struct channel *listener);
void home_end_retire(struct relay_end *e, struct channel *listener);
/* Opens a channel for FD, which a client has passed over VIA. False: VIA was cut. */
bool home_end_take_passed(struct relay_end *e, struct channel *via, int fd, uint32_t *ret_id);
/* Tells the job end of terminals whose size has changed. */
void home_end_look(struct relay_end *e);
void home_end_set_rights(struct channel *listener, struct wire_reader *body);
void home_end_remove_file(const struct channel *listener);

/* ---- reopen.c: listeners that outlive their home end ---- */

/* The first home end: notes what a later one needs, for a listener that the node can reach. */
void reopen_prepare(struct channel *c);
bool reopen_is_for(const struct channel *c);
/* Job end: sends RELAY_REOPEN if that is due. */
void reopen_ask(struct relay_end *e);
/* Job end: FRAME_REOPENED. */
void reopen_take_frame(struct relay_end *e, struct link_frame *f);
/* Makes the channels of a RELAY_REOPEN, as root. 0 or -errno. */
int reopen_start(struct relay_end *e, struct wire_reader *rd);
/* Home: binds and listens. Without CHANNEL_REOPENS the name must be free. 0 or -errno. */
int reopen_listen(struct relay_end *e, struct channel *c);
/* Home: listens at the name of C, unless it does already. */
void reopen_look(struct relay_end *e, struct channel *c);

/* ---- job_end.c ---- */

/* RELAY_START_JOB. Fills TERMINALS for the reply. 0 or -errno. */
int job_end_start(struct relay_end *e, struct wire_writer *terminals);
/* The first RELAY_PROXY: starts without channels, and without a home end. 0 or -errno. */
int job_end_start_empty(struct relay_end *e);
void job_end_give_stand_ins(struct relay_end *e);
/* The move is committed. */
void job_end_begin(struct relay_end *e);
/* FRAME_OPEN has come for C. */
void job_end_open(struct relay_end *e, struct channel *c);
void job_end_connect(struct relay_end *e, struct channel *c);
/* Finds what causes no event: closed listeners, changes of their files, new terminal settings. */
void job_end_look(struct relay_end *e);
void job_end_look_at_terminal(struct relay_end *e, struct channel *c);

/* ---- stand_in.c: what the job gets in place of a real descriptor ---- */

/* Sets c->fd and c->given; for a process, only c->fd. 0 or -errno. */
int stand_in_make(struct relay_end *e, struct channel *c);
/* Connects to the listener C->file or C->spec.name as the real client. A descriptor, or -errno. */
int stand_in_connect(struct relay_end *e, const struct channel *c);

/* ---- handover.c: the old job end during a move ---- */

void handover_pause(struct relay_end *e);
void handover_freeze(struct relay_end *e);
/* Goes on with e->request. */
void handover_step(struct relay_end *e);
/* The move is off. */
void handover_resume(struct relay_end *e);

/* ---- state.c: specs and images ---- */

void spec_encode(const struct channel_spec *spec, struct wire_writer *w);
int spec_decode(struct wire_reader *rd, struct channel_spec *ret_spec);
void options_read(int fd, struct fd_options *ret_options);
void options_apply(int fd, const struct fd_options *o);

/* The job's descriptor of a channel, as the image has it. */
struct image_fd {
	uint64_t dev, ino; /* 0: the job holds none */
	struct fd_options options;
	bool is_idle; /* nothing is under way, so the real descriptor can replace it */
};

void image_begin(const struct relay_end *e, const struct link *link, struct wire_writer *w);
/* UNREAD is that of inbox_save(), and so are the errors. */
int image_add(const struct channel *c, const struct image_fd *held, uint64_t unread,
	      struct wire_writer *w);
/* Both use the directory of e->request, and need root's rights. 0 or -errno. */
int image_write(const struct relay_end *e, uint32_t home_node, const struct wire_writer *w);
int image_read(struct relay_end *e,
	       int (*each)(struct relay_end *e, struct channel *c, const struct image_fd *held));
/* The file of e->request. 0 or -errno. */
int request_list_read(const struct relay_end *e, struct relayed_fds *list);
int request_list_write(const struct relay_end *e, const struct relayed_fds *list);

#endif
