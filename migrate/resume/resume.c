/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/batch.h"
#include "migrate/resume/file_restore.h"
#include "migrate/resume/file_save.h"
#include "migrate/resume/resume.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/text_file.h"
#include "migrate/deputy/order.h"
#include "migrate/resume/identity.h"
#include "migrate/resume/launch.h"
#include "migrate/resume/open_files.h"
#include "migrate/resume/output.h"
#include "migrate/resume/real_step.h"
#include "migrate/resume/script.h"
#include "migrate/resume/script_dirs.h"
#include "migrate/resume/siblings.h"
#include "migrate/resume/srun.h"
#include "migrate/resume/step_signals.h"
#include "migrate/resume/timetable.h"

enum {
	TICK_MS = 200,
	SIGNAL_SPREAD_MS =
		200, /* A signal to a cgroup reaches all its processes within this time. */
	ASK_MS = 300000,
	ASK_AGAIN_MS = 20000,
	ASK_TRIES = 3,
	START_MS = 5000,
	DRAIN_MS = 2000,
	CLEAN_UP_MS = 20000,
	REQUEUE_MS = 60000,
	WARNING_EARLY_S = 60, /* Slurm may send the signal of --signal so much too soon. */
	REACTION_MS = 900000, /* A script that requeues itself after a signal does so this soon. */
};

#define DIRECT_STEP_REMEDY \
	"call srun without a path, and keep $CFS_RESUME_DIR/cfs-bin first in PATH"

struct run {
	const struct resume_options *options;
	char *files;
	struct resume_dir dir;
	struct file_watch watch;
	char **script_word; /* of batch_find_script() */
	struct output outputs[2];
	int output_results[2]; /* of the last output_copy() */
	int signals, sentinel;
	int started; /* of launch_job(); -1 once it has been read */
	int end_signal; /* that has told this run to end; 0: none */

	pid_t stub; /* 0: it has ended, */
	int status; /* with this wait status */
	bool has_run;
	uint32_t cpid;

	struct timetable times;
	pid_t saver; /* 0: no save is under way */
	bool is_saved; /* the result of the last one */
	bool has_progressed, has_failed; /* any of them */
	bool is_quiet; /* The save that is under way does not tell why it fails. */
	uint64_t heartbeat_ms;

	struct slurm_job slurm;
	struct slurm_state state;
	struct script script;
	uint64_t ask_ms;
	unsigned nr_unanswered;
	bool is_limit_handled;
	bool has_lost_step; /* The script may have gone on without the result of a step. */
	bool has_warned_of_step;
	long warning_s; /* of batch_warning_seconds() */
	int slurm_signal; /* Slurm has sent it to a whole script, which has not got it yet */
	struct step_signals steps;
	int step_signal; /* the same for the tasks that run in place */
	uint64_t signalled_ms; /* when the script last got such a signal; 0: never */
	bool is_fresh; /* It had no checkpoint. */
};

/* ---- events ---- */

static int open_signals(void)
{
	static const int wanted[] = { SIGCHLD, SIGHUP,	SIGINT, SIGTERM, SIGQUIT, SIGUSR1,
				      SIGUSR2, SIGALRM, SIGURG, SIGXCPU, SIGPIPE, SIGTSTP };
	struct sigaction action;
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_LEN(wanted); i++)
		if (!sigaction(wanted[i], NULL, &action) && action.sa_handler != SIG_IGN)
			sigaddset(&set, wanted[i]);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void signal_job(const struct run *r, int signo)
{
	if (r->stub)
		kill(r->stub, signo);
}

static void take_signal(struct run *r, const struct signalfd_siginfo *info)
{
	const int signo = (int)info->ssi_signo;

	if (signo == SIGHUP || signo == SIGINT || signo == SIGTERM) {
		r->end_signal = signo;
	} else if (signo == SIGTSTP && r->stub) {
		killpg(r->stub, SIGSTOP);
		raise(SIGSTOP);
		killpg(r->stub, SIGCONT);
	} else if (signo != SIGCHLD && signo != SIGPIPE) {
		if (r->script_word && !r->slurm_signal && (pid_t)info->ssi_pid == getppid())
			r->slurm_signal = signo;
		else
			signal_job(r, signo);
	}
}

static void reap_children(struct run *r)
{
	ssize_t len;
	int status;

	if (r->stub && waitpid(r->stub, &r->status, WNOHANG) > 0)
		r->stub = 0;
	if (r->saver && waitpid(r->saver, &status, WNOHANG) > 0) {
		r->saver = 0;
		r->is_saved = !status;
	}
	len = r->started < 0 ? -1 : read(r->started, &r->cpid, sizeof(r->cpid));
	if (len >= 0) {
		r->has_run = len;
		r->times.saved_ms = monotonic_ms();
		close(TAKE_FD(r->started));
	}
	script_poll(&r->script);
	if (r->script.is_held)
		r->end_signal = SIGTERM;
}

/* Until the job runs, a restart rewrites the spools. Output from changed input stays there. */
static void copy_output(struct run *r)
{
	for (size_t i = 0; r->has_run && !r->watch.reopened && i < 2; i++) {
		r->output_results[i] = output_copy(&r->outputs[i], !r->stub);
		if (r->output_results[i] == -EPIPE)
			signal_job(r, SIGPIPE);
	}
}

/* A script may search or copy its own output file. */
static void serve_opens(struct run *r)
{
	if (!r->watch.nr_opens)
		return;
	/* CRIU opens a saved job's files before that job runs. */
	for (size_t i = 0; (r->has_run || r->is_fresh) && !r->watch.reopened && i < 2; i++)
		output_catch_up(&r->outputs[i]);
	file_watch_allow_opens(&r->watch);
}

static uint64_t script_began_ns(const struct run *r)
{
	return r->script_word ? 0 : r->slurm.began_ns;
}

/*
 * A script that calls Slurm's srun by its path gets past real_step_run(). So it runs on when Slurm
 * kills the step, and after a restart that srun has the nodes and the job id of the first run.
 */
static void check_direct_steps(struct run *r)
{
	const bool has_ended = r->watch.has_ended_step;

	r->watch.has_ended_step = false;
	if (!r->watch.has_direct_step || !r->script_word || r->has_lost_step)
		return;
	r->has_lost_step = !r->is_fresh;
	if (r->is_fresh && has_ended) {
		const struct slurm_state state = slurm_ask(&r->slurm);

		r->has_lost_step = slurm_is_interrupting(&state);
	}
	if (r->has_lost_step)
		resume_dir_mark_lost_step(&r->dir);
	else if (!r->has_warned_of_step)
		print_error(
			"cfs run: warning: the job has called Slurm's srun directly, which would "
			"stop it after a restart: " DIRECT_STEP_REMEDY "\n");
	r->has_warned_of_step = true;
}

static void serve_files(struct run *r)
{
	struct file_save_conf conf = { r->options->scratch_max, r->files, r->script_word,
				       script_began_ns(r) };
	char problem[FILE_PROBLEM_MAX] = "";
	const bool is_stopped = file_watch_read(&r->watch);

	check_direct_steps(r);
	if (!is_stopped)
		return;
	if (r->watch.reopened || r->has_lost_step)
		file_watch_answer(&r->watch, -ESTALE);
	else if (r->script_word && real_step_is_running(r->dir.path))
		file_watch_answer(&r->watch, -LAUNCH_STEP_RUNS);
	else
		file_watch_answer(&r->watch, file_save(&r->watch, &conf, problem));
	if (*problem && !r->is_quiet)
		print_error("cfs run: warning: cannot save the job: %s\n", problem);
}

/* Waits for a tick at most, and does all that cannot wait for a decision. */
static void step(struct run *r)
{
	struct pollfd fds[] = { { r->signals, POLLIN },
				{ r->started, POLLIN },
				{ r->watch.sock, POLLIN },
				{ r->step_signal ? -1 : r->steps.sock, POLLIN },
				{ r->output_results[0] == -EAGAIN ? STDOUT_FILENO : -1, POLLOUT },
				{ r->output_results[1] == -EAGAIN ? STDERR_FILENO : -1, POLLOUT } };
	struct signalfd_siginfo info;

	poll(fds, ARRAY_LEN(fds),
	     r->output_results[0] > 0 || r->output_results[1] > 0 ? 0 : TICK_MS);
	while (read(r->signals, &info, sizeof(info)) > 0)
		take_signal(r, &info);
	reap_children(r);
	serve_files(r);
	serve_opens(r);
	if (r->script_word && r->stub && !r->step_signal)
		r->step_signal = step_signals_poll(&r->steps, &r->dir);
	if (monotonic_ms() >= r->heartbeat_ms) {
		r->heartbeat_ms = monotonic_ms() + RESUME_HEARTBEAT_MS;
		if (!resume_dir_heartbeat(&r->dir)) {
			print_error("cfs run: the lock on %s was lost, so another run may have the "
				    "job: this one ends\n",
				    r->dir.path);
			script_release(&r->script);
			exit(EXIT_LOST);
		}
	}
	copy_output(r);
}

/* Returns 0, or the error that keeps a part back. */
static int drain_output(struct run *r)
{
	const uint64_t until_ms = monotonic_ms() + DRAIN_MS;

	copy_output(r);
	for (size_t i = 0; i < 2; i++) {
		while (r->output_results[i] > 0 || r->output_results[i] == -EAGAIN) {
			if (r->end_signal && monotonic_ms() >= until_ms)
				return -EINTR;
			step(r);
		}
		if (r->outputs[i].is_file && fsync(r->outputs[i].to))
			return -errno;
		if (r->output_results[i] && r->output_results[i] != -EPIPE)
			return r->output_results[i];
	}
	return 0;
}

/* ---- saving ---- */

/* The job then has got the signal too, and what it does from there on is not worth keeping. */
static bool was_cgroup_signalled(const struct run *r)
{
	return poll(&(struct pollfd){ r->sentinel, POLLIN }, 1, SIGNAL_SPREAD_MS) > 0;
}

static bool save(struct run *r, bool is_last)
{
	const struct save_order order = { r->cpid, r->files, is_last, r->has_failed && !is_last };
	const uint64_t began_ms = monotonic_ms();
	struct timespec begun;
	int error;

	clock_gettime(CLOCK_REALTIME, &begun);
	r->is_saved = false;
	r->is_quiet = order.is_quiet;
	r->saver = launch_save(&r->dir, &order);
	while (r->saver > 0)
		step(r);
	error = r->saver;
	r->saver = 0;
	if (r->is_saved && !is_last && r->end_signal)
		r->is_saved = !was_cgroup_signalled(r);
	if (r->is_saved)
		error = resume_dir_commit(&r->dir, begun, is_last);
	if (error)
		print_error("cfs run: warning: cannot save the job in %s: %s\n", r->dir.path,
			    strerror(-error));
	r->has_failed = error || !r->is_saved;
	r->has_progressed |= !r->has_failed;
	resume_dir_discard_partial(&r->dir);
	r->times.saved_ms = monotonic_ms();
	if (r->times.saved_ms - began_ms > r->times.longest_ms)
		r->times.longest_ms = r->times.saved_ms - began_ms;
	return !r->has_failed;
}

/* ---- Slurm ---- */

/* Without an answer, the last one stays. */
static void ask_slurm(struct run *r)
{
	const struct slurm_state state = slurm_ask(&r->slurm);

	r->ask_ms = monotonic_ms() + (state.phase ? ASK_MS : ASK_AGAIN_MS);
	if (state.phase) {
		r->state = state;
		r->times.limit_ms = state.left_s == UINT64_MAX ?
					    0 :
					    monotonic_ms() + state.left_s * 1000;
	} else if (!r->state.phase && ++r->nr_unanswered == ASK_TRIES) {
		print_error("cfs run: warning: squeue does not tell the time limit of job %s, so "
			    "the job may not be requeued: "
			    "check that squeue works on this node\n",
			    r->slurm.id);
	}
}

/* The limit may have been raised since the last question. */
static bool is_near_limit(struct run *r)
{
	const uint64_t now_ms = monotonic_ms();

	if (!*r->slurm.id || r->is_limit_handled)
		return false;
	if (now_ms < r->ask_ms && now_ms < timetable_last_save(&r->times))
		return false;
	ask_slurm(r);
	/* squeue rounds to seconds. */
	return monotonic_ms() + 2000 >= timetable_last_save(&r->times);
}

/* A job that will continue needs no warning of its time limit. An undisturbed run has none. */
static bool is_saved_instead(struct run *r, bool may_be_warning)
{
	bool is_warning = may_be_warning && r->state.is_preempted;

	if (r->warning_s >= 0 && r->state.left_s <= (uint64_t)r->warning_s + WARNING_EARLY_S) {
		is_warning = true;
		r->warning_s = -1;
	}
	return is_warning && r->state.can_requeue && save(r, false);
}

static void pass_slurm_signal(struct run *r)
{
	if (r->warning_s >= 0)
		ask_slurm(r);
	if (!is_saved_instead(r, r->warning_s >= 0)) {
		signal_job(r, r->slurm_signal);
		r->signalled_ms = monotonic_ms();
	}
	r->slurm_signal = 0;
}

/* When Slurm ends the job, the script gets its own signal, and the tasks are saved with it. */
static void pass_step_signal(struct run *r)
{
	ask_slurm(r);
	if (r->state.phase <= SLURM_RUNNING && !is_saved_instead(r, true) &&
	    !was_cgroup_signalled(r)) {
		step_signals_send(&r->dir, r->step_signal);
		r->signalled_ms = monotonic_ms();
	}
	r->step_signal = 0;
}

/* Such a script has left its work to answer the signal, and expects to start from its top. */
static bool has_requeued_after_signal(const struct run *r, const struct slurm_state *state)
{
	return r->signalled_ms && monotonic_ms() < r->signalled_ms + REACTION_MS &&
	       state->phase == SLURM_REQUEUED && !state->is_preempted;
}

/* A command that differs in each run never finds its checkpoint. */
static bool starts_over_each_time(const struct run *r)
{
	if (!r->is_fresh || r->slurm.nr_restarts < 2 || siblings_count_saved(&r->dir, true) < 2)
		return false;
	print_error("cfs run: the job is not requeued, because its runs do not continue each "
		    "other: keep the command the same\n");
	return true;
}

static struct slurm_state ask_at_end(const struct run *r)
{
	const struct slurm_state state = slurm_ask(&r->slurm);

	if (slurm_requeues_at_end(&state))
		siblings_await_extra_run(&r->dir);
	return state;
}

/* True if Slurm will run the job again. A job that is never saved would be requeued for ever. */
static bool requeue(struct run *r)
{
	for (int i = 0; *r->slurm.id && i < ASK_TRIES; i++) {
		const struct slurm_state now = ask_at_end(r);

		if (now.phase == SLURM_REQUEUED)
			return true;
		if (!now.phase)
			continue;
		if (!r->has_progressed || !now.can_requeue ||
		    (now.phase != SLURM_RUNNING && now.phase != SLURM_TIMED_OUT))
			return false;
		if (starts_over_each_time(r))
			return false;
		if (slurm_requeue(&now))
			return true;
	}
	return false;
}

/* ---- the end ---- */

static void tell_of_checkpoint(const struct run *r)
{
	print_error("cfs run: the job's checkpoint stays: run the same command with --resume=%s to "
		    "continue it, or remove that directory\n",
		    r->options->dir ?: r->dir.path);
}

static void remove_directory(struct run *r, bool has_succeeded)
{
	const bool waits = has_succeeded && (siblings_awaits_extra_run(&r->dir) ||
					     siblings_count_unfinished(&r->dir, &r->slurm) > 1);

	if (!waits || fsync(r->outputs[0].spool) || fsync(r->outputs[1].spool) ||
	    siblings_mark_finished(&r->dir, &r->slurm))
		resume_dir_remove(&r->dir);
	siblings_remove_if_finished(&r->dir, &r->slurm);
}

/* Few scripts look at the status, and their later lines would take a half result for whole. */
static int end_script(const struct run *r)
{
	if (r->slurm.script)
		kill(r->slurm.script, SIGKILL);
	return EXIT_LOST;
}

/* The job has ended by itself. A signal, such as the OOM killer's, is no reason to start over. */
static int finish(struct run *r)
{
	const int status = WIFEXITED(r->status) ? WEXITSTATUS(r->status) :
						  128 + WTERMSIG(r->status);
	const bool was_killed = WIFSIGNALED(r->status) || status == 128 + SIGKILL;
	const int error = drain_output(r);
	bool is_delivered;

	if (error) {
		print_error("cfs run: cannot write the job's output: %s. All of it is in %s\n",
			    strerror(-error), r->dir.path);
		return status ?: EXIT_LOST;
	}
	if ((was_killed || !r->has_run) && resume_dir_checkpoint(&r->dir)) {
		tell_of_checkpoint(r);
		if (!r->has_run)
			end_script(r);
		return status;
	}
	is_delivered = script_dirs_deliver(&r->watch, script_began_ns(r));
	if (!status)
		ask_at_end(r);
	remove_directory(r, !status);
	return is_delivered ? status : end_script(r);
}

static void kill_job(struct run *r)
{
	if (r->stub)
		killpg(r->stub, SIGKILL);
	signal_job(r, SIGKILL);
	while (r->stub)
		step(r);
	if (!r->watch.reopened)
		drain_output(r);
}

static int refuse_to_continue(const struct run *r)
{
	tell_of_checkpoint(r);
	return end_script(r);
}

static int stop_for_changed_file(struct run *r)
{
	kill_job(r);
	file_restore_explain_change(r->watch.reopened->path);
	return refuse_to_continue(r);
}

static int stop_for_lost_step(struct run *r)
{
	if (r->has_run)
		kill_job(r);
	print_error("cfs run: the job is stopped, because it has called Slurm's srun directly, "
		    "during an interruption or after a restart: " DIRECT_STEP_REMEDY
		    ". Then remove %s and submit it again\n",
		    r->dir.path);
	return EXIT_LOST;
}

/* A whole batch script gets the signal that Slurm would send it, so that its traps run. */
static void cancel_job(struct run *r)
{
	const uint64_t until_ms = monotonic_ms() + CLEAN_UP_MS;

	resume_dir_discard_checkpoints(&r->dir);
	/* The deputy passes no SIGTERM on. */
	if (r->script_word)
		file_watch_answer(&r->watch, -FILE_REPORT_TERMINATE);
	while (r->script_word && r->stub && monotonic_ms() < until_ms)
		step(r);
	kill_job(r);
}

/* Ends this run, so that a later one continues the job. */
static int suspend(struct run *r)
{
	uint64_t until_ms = r->times.limit_ms + REQUEUE_MS;

	kill_job(r);
	if (requeue(r)) {
		until_ms = monotonic_ms() + REQUEUE_MS;
	} else if (!resume_dir_checkpoint(&r->dir)) {
		print_error("cfs run: warning: the job has no checkpoint, so its next run starts "
			    "from the beginning: check the files to which it appends\n");
	} else if (*r->slurm.id || isatty(STDERR_FILENO)) {
		tell_of_checkpoint(r);
	}
	/* The script must not get to its next command, so Slurm has to end it. */
	while (!r->end_signal && monotonic_ms() < until_ms)
		step(r);
	if (!r->end_signal)
		end_script(r);
	return 128 + (r->end_signal ?: SIGTERM);
}

static int obey_signal(struct run *r)
{
	const struct slurm_state state = ask_at_end(r);

	if ((!r->options->dir && state.phase == SLURM_CANCELLED) ||
	    has_requeued_after_signal(r, &state)) {
		cancel_job(r);
		remove_directory(r, false);
		return 128 + r->end_signal;
	}
	if (was_cgroup_signalled(r)) {
		print_error("cfs run: warning: the signal has reached the job too, so its work "
			    "since the last checkpoint is lost: "
			    "signal only cfs run, as systemd does with KillMode=mixed\n");
		return suspend(r);
	}
	/* The job runs a moment before its stub says so. */
	for (const uint64_t until_ms = monotonic_ms() + START_MS;
	     r->started >= 0 && monotonic_ms() < until_ms;)
		step(r);
	if (r->has_run && r->stub && save(r, true))
		return suspend(r);
	if (r->watch.reopened)
		return stop_for_changed_file(r);
	if (r->has_lost_step)
		return stop_for_lost_step(r);
	/* The loss of its files may have ended the job. */
	if (r->stub || !WIFEXITED(r->status) || file_watch_has_lost_tmp(&r->watch))
		return suspend(r);
	return finish(r);
}

static int supervise(struct run *r)
{
	for (step(r); r->stub && !r->end_signal && !r->watch.reopened && !r->has_lost_step;
	     step(r)) {
		if (!r->has_run)
			continue;
		if (r->slurm_signal) {
			pass_slurm_signal(r);
		} else if (r->step_signal) {
			pass_step_signal(r);
		} else if (is_near_limit(r)) {
			r->is_limit_handled = true;
			if (save(r, r->state.can_requeue) && r->state.can_requeue)
				return suspend(r);
		} else if (monotonic_ms() >= timetable_next_save(&r->times)) {
			save(r, false);
		}
	}
	if (!r->end_signal && (was_cgroup_signalled(r) || file_watch_has_lost_tmp(&r->watch)))
		step(r);
	if (r->watch.reopened)
		return stop_for_changed_file(r);
	if (r->has_lost_step)
		return stop_for_lost_step(r);
	return r->end_signal ? obey_signal(r) : finish(r);
}

/* ---- the start ---- */

/* In each run of a batch script, a pipe has a new reader that wants all output. */
static int open_outputs(struct run *r)
{
	const int error =
		output_open(&r->outputs[0], r->dir.fd, "stdout", STDOUT_FILENO, *r->slurm.id) ?:
			output_open(&r->outputs[1], r->dir.fd, "stderr", STDERR_FILENO,
				    *r->slurm.id);

	if (!error && !r->outputs[0].is_file && r->outputs[0].sent)
		print_error("cfs run: the output continues behind the %llu bytes of earlier runs\n",
			    (unsigned long long)r->outputs[0].sent);
	return error;
}

/* The first task of a step also speaks for those on other nodes, which cannot see srun. */
static bool may_get_output_twice(const struct run *r)
{
	const struct output *o = r->outputs;
	const bool is_first_task = r->slurm.nr_tasks > 1 && !r->slurm.rank;
	const bool out = o[0].repeats || (is_first_task && !o[0].is_file);
	const bool err = o[1].repeats || (is_first_task && !o[1].is_file);

	if ((o[0].repeats || o[1].repeats) && (r->slurm.script || !r->slurm.nr_tasks))
		return true;
	return (out || err) && srun_may_append(&r->slurm, out, err);
}

/* Slurm runs the whole batch script again. These of its effects can spoil a result. */
static void warn_of_rerun(struct run *r)
{
	if (r->is_fresh && r->slurm.nr_restarts && siblings_count_saved(&r->dir, false))
		print_error("cfs run: warning: this command starts from its beginning, and the job "
			    "has a checkpoint of another: "
			    "keep arguments and redirections the same in each run, and put several "
			    "steps into one script for --resume\n");
	if (r->is_fresh)
		return;
	if (may_get_output_twice(r))
		print_error("cfs run: warning: a pipe gets the output of earlier runs again, so a "
			    "reader that appends has it twice: redirect to a file with >\n");
}

/* False after saying why the job must not continue. */
static bool restore_files(struct run *r)
{
	const char *checkpoint = resume_dir_checkpoint(&r->dir);
	const bool is_other_job = identity_is_other_job(r->dir.path, &r->slurm);
	const struct file_restore_conf conf = {
		.ended_cleanly = !faccessat(r->dir.fd, "clean-end", F_OK, 0),
		.checks_closed = !r->options->accepts_changes && (is_other_job || !r->script_word),
		.is_other_job = is_other_job,
		.accepts_changes = r->options->accepts_changes,
		.script_began_ns = script_began_ns(r),
		.excluded = r->files,
	};
	int error;

	if (checkpoint && conf.checks_closed && r->script_word &&
	    !batch_is_same(&r->dir, *r->script_word)) {
		print_error("cfs run: the job is stopped, because its checkpoint is of another "
			    "batch script: submit %s/slurm_script again\n",
			    r->dir.path);
		return false;
	}
	if (checkpoint && conf.checks_closed && launch_has_other_input(&r->dir)) {
		file_restore_explain_change("standard input");
		return false;
	}
	r->watch.ignores_cluster_names = r->script_word;
	if (!checkpoint)
		return true;
	error = open_files_describe(&r->dir, checkpoint, &conf, &r->dir.open_files);
	if (error)
		print_error("cfs run: cannot read the checkpoint in %s: %s\n", r->dir.path,
			    strerror(-error));
	return !error && script_dirs_provide(&r->dir, conf.script_began_ns) &&
	       file_restore(&r->watch, checkpoint, &conf);
}

/* In a script with several commands, a later one may never have run. */
static const char *why_it_starts_over(const struct run *r)
{
	if (r->dir.was_used)
		return "cfs run: warning: the last run has left no checkpoint, so the job starts "
		       "from its beginning: check the files to which it appends\n";
	if (r->script_word && r->slurm.nr_restarts)
		return "cfs run: warning: the directory with the checkpoints of the job's earlier "
		       "runs is gone, so the job starts from its beginning: check the files to "
		       "which it appends\n";
	return NULL;
}

/* A command that has finished in an earlier run only delivers its output. */
static int start(struct run *r, int reports)
{
	const bool has_finished = siblings_take_finished(&r->dir, &r->slurm);
	int error = identity_record(&r->dir, &r->slurm) ?: open_outputs(r);

	if (!error && r->script_word) {
		r->warning_s = batch_warning_seconds(*r->script_word);
		error = batch_prepare(&r->dir, r->script_word);
	}
	r->signals = open_signals();
	if (error || r->signals < 0)
		return error ?: -errno;
	error = r->slurm.script ? script_trace(&r->script, r->slurm.script) : 0;
	if (error)
		print_error("cfs run: warning: cannot trace the batch script (%s), so a preemption "
			    "loses the work since the last checkpoint: "
			    "put exec before cfs run\n",
			    strerror(-error));
	r->times = (struct timetable){ monotonic_ms(), r->options->every_s * UINT64_C(1000) };
	r->is_fresh = !has_finished && !resume_dir_checkpoint(&r->dir);
	r->dir.notice = r->is_fresh ? why_it_starts_over(r) : NULL;
	error = r->is_fresh ? script_dirs_note(&r->dir, script_began_ns(r)) : 0;
	if (error)
		return error;
	if (*r->slurm.id)
		warn_of_rerun(r);
	for (size_t i = 0; i < 2; i++)
		if (r->outputs[i].is_file)
			file_watch_hold_opens(&r->watch, r->outputs[i].to);
	r->has_run = has_finished;
	r->stub = has_finished ? 0 : launch_job(r->options, &r->dir, reports, &r->started);
	return r->stub < 0 ? r->stub : 0;
}

int resume_run(const struct resume_options *options)
{
	_cleanup_free_ char *files = options->files ? realpath(options->files, NULL) : NULL;
	struct run r = { options, files, .script_word = batch_find_script(options->command),
			 .started = -1, .steps.sock = -1 };
	int reports, result;

	/* The enclosing job's checkpoints cover this command. */
	if (batch_enclosing_dir()) {
		execvp(*options->command, options->command);
		result = errno;
		print_error("cfs run: %s: %s\n", *options->command, strerror(result));
		return result == ENOENT ? 127 : 126;
	}
	if (options->files && !files) {
		print_error("cfs run: --files %s: %s\n", options->files, strerror(errno));
		return EXIT_LOST;
	}
	signal(SIGCHLD, SIG_DFL);
	r.slurm = slurm_find_job();
	r.sentinel = identity_claim(options, &r.slurm, &r.dir);
	if (r.sentinel < 0)
		return EXIT_LOST;
	if (files && path_is_within(r.dir.path, files)) {
		print_error("cfs run: --files %s would contain its own checkpoint: give "
			    "--resume=DIR outside it\n",
			    files);
		if (!resume_dir_checkpoint(&r.dir))
			resume_dir_remove(&r.dir);
		return EXIT_LOST;
	}
	if (resume_dir_has_lost_step(&r.dir))
		return stop_for_lost_step(&r);
	reports = file_watch_open(&r.watch, &r.dir);
	if (reports >= 0 && !restore_files(&r))
		return refuse_to_continue(&r);
	result = reports < 0 ? reports : start(&r, reports);
	cleanup_close_p(&reports);
	if (result < 0) {
		print_error("cfs run: --resume: %s: %s\n", r.dir.path, strerror(-result));
		return EXIT_LOST;
	}
	result = supervise(&r);
	step_signals_end(&r.steps);
	if (resume_dir_checkpoint(&r.dir))
		file_watch_flush(&r.watch, false);
	script_release(&r.script);
	return result;
}
