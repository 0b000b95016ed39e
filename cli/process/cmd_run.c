/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs run: starts a command on a node as a job, is its terminal end wherever it moves, and ends with its status. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/quantity.h"
#include "cli/lib/units.h"
#include "cli/process/run_vm.h"
#include "common/escape.h"
#include "common/ip.h"
#include "common/process/crlf.h"
#include "migrate/client/order.h"
#include "migrate/client/run_spec.h"
#include "migrate/deputy/restart.h"
#include "migrate/job/spec.h"
#include "migrate/process/mobility.h"
#include "migrate/resume/resume.h"

enum { OPTION_RESUME = 0x200, OPTION_EVERY, OPTION_FILES, OPTION_SCRATCH, OPTION_WITH_CHANGES };
enum { SCRATCH_DEFAULT = 1 << 30 };

struct args {
	const char *node;
	bool show_pid, tty, balance, lock;
	bool pair;
	uint32_t epoch_ms;
	char **command;
	uint32_t restarts;
	struct run_vm vm;
	bool resumes;
	struct resume_options resume;
	char addresses[2 * IP_TEXT_MAX]; /* as in job_start_ip; "": none */
};

static void add_address(struct argp_state *state, const char *text, struct args *a)
{
	size_t len = strlen(a->addresses);
	bool is_auto = !strcmp(text, "auto");
	struct ip ip, other;

	if (!is_auto && (strchr(text, '/') || ip_parse(text, &ip)))
		usage_error(state, "--ip %s: give an IPv4 or IPv6 address without a prefix, or auto", text);
	if (len && (is_auto || ip_parse(a->addresses, &other) || other.family == ip.family))
		usage_error(state, "--ip %s: give auto alone, or at most one IPv4 and one IPv6 address", text);
	snprintf(a->addresses + len, sizeof(a->addresses) - len, "%s%s", len ? " " : "", is_auto ? text : IP_TEXT(&ip));
}

static void check_pair(struct argp_state *state, struct args *a)
{
	const char *other = a->tty ? "--tty" : a->lock ? "--lock" : a->vm.is_wanted ? "--vm" : NULL;

	if (a->epoch_ms && !a->pair)
		usage_error(state, "--epoch applies to a pair: add --pair");
	if (a->pair && other)
		usage_error(state, "--pair does not work with %s: give only one", other);
	if (a->pair && !a->epoch_ms)
		a->epoch_ms = PAIR_EPOCH_DEFAULT_MS;
}

static void check_resume(struct argp_state *state, const struct args *a)
{
	struct stat st;

	if (!a->resumes && (a->resume.every_s || a->resume.files))
		usage_error(state, "%s applies to checkpoints: add --resume", a->resume.files ? "--files" : "--every");
	if (!a->resumes && (a->resume.scratch_max || a->resume.accepts_changes))
		usage_error(state, "%s applies to checkpoints: add --resume", a->resume.accepts_changes ? "--with-changes" : "--scratch");
	if (!a->resumes)
		return;
	if (a->node || a->balance || a->tty || a->pair || a->restarts || *a->addresses || a->vm.is_wanted)
		usage_error(state, "--resume runs a plain job on this node: leave out --node, --balance, --tty, --pair, --restart, --ip and --vm");
	if (!a->resume.dir && strchr(*a->command, '/') && !stat(*a->command, &st) && S_ISDIR(st.st_mode))
		usage_error(state, "%s is no command: give the directory as --resume=%s", *a->command, *a->command);
	if (!strcmp(basename(*a->command), "srun"))
		usage_error(state, "--resume cannot save what srun starts: write srun cfs run --resume COMMAND");
	if (a->resume.dir ? !*a->resume.dir : !getenv("SLURM_JOB_ID"))
		usage_error(state, "--resume has no directory for its checkpoints: give --resume=DIR, or run it in a Slurm job");
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'i':
		add_address(state, arg, a);
		return 0;
	case 'e':
		a->epoch_ms = (uint32_t)quantity_number(state, "--epoch", arg, PAIR_EPOCH_MIN_MS, PAIR_EPOCH_MAX_MS);
		return 0;
	case 'r':
		a->restarts = arg ? (uint32_t)quantity_number(state, "--restart", arg, 0, RESTARTS_MAX) : RESTARTS_DEFAULT;
		return 0;
	case OPTION_RESUME:
		a->resumes = true;
		a->resume.dir = arg;
		return 0;
	case OPTION_EVERY:
		a->resume.every_s = (unsigned)quantity_time(state, "--every", arg, true);
		return 0;
	case OPTION_SCRATCH:
		arg = quantity_join(state, arg, units_parse_size, 1);
		if (units_parse_size(arg, &a->resume.scratch_max) || a->resume.scratch_max < 1 << 20)
			usage_error(state, "--scratch %s: give a size of at least 1M, such as 500M or 20G", arg);
		return 0;
	case ARGP_KEY_ARG:
		if (a->vm.is_wanted)
			return run_vm_parse(&a->vm, key, arg, state);
		if (a->restarts && *arg && !arg[strspn(arg, "0123456789")])
			usage_error(state, "%s is no command: give the limit as --restart=%s", arg, arg);
		/* All from here on is the command's. */
		a->command = &state->argv[state->next - 1];
		state->next = state->argc;
		return 0;
	case ARGP_KEY_END:
		if (!a->command && !a->vm.is_wanted)
			argp_error(state, "the command is missing");
		if (a->balance && a->lock)
			argp_error(state, "--balance lets the job move, and --lock forbids that: give only one");
		check_resume(state, a);
		check_pair(state, a);
		return run_vm_parse(&a->vm, key, arg, state);
	default:
		return run_vm_parse(&a->vm, key, arg, state);
	}
}

/* The job inherits these settings from this process. */
static int set_mobility(const struct args *a)
{
	struct mobility m = mobility_of(getpid());
	int r;

	if (!a->balance && !a->lock)
		return 0;
	m.balance = a->balance ? MOBILITY_BALANCED : m.balance;
	m.is_locked = a->lock;
	r = mobility_set(getpid(), m);
	if (r)
		print_error("cfs run: %s: %s\n", a->lock ? "--lock" : "--balance", mobility_explain(r));
	return r;
}

/* A user would expect the file to be complete after a takeover. */
static void warn_of_relayed_file(const struct run_spec *spec)
{
	struct stat st;

	if (spec->std[1].kind == STDFD_RELAY && !fstat(1, &st) && S_ISREG(st.st_mode))
		print_error("cfs run: warning: the job's further output is lost if this node dies: append it to a file in /cluster with >>\n");
}

/* False if the command cannot start. The node would only say that a file is missing. */
static bool check_line_ends(char *const *command, bool may_warn)
{
	const struct script_fault fault = crlf_check_command(command[0]);

	if (fault.is_fatal || (fault.text && may_warn))
		print_error("cfs run: %s%s: %s\n", fault.is_fatal ? "" : "warning: ", command[0], fault.text);
	while (command[1])
		command++;
	if (may_warn && crlf_ends_word(*command))
		print_error("cfs run: warning: the last argument " CRLF_IN_ARGUMENT "\n");
	return !fault.is_fatal;
}

static int run(const struct args *a)
{
	static struct run_spec spec; /* kilobytes of paths */
	struct order_conf conf = { .verb = "run", .node = a->node, .type = MSG_job_start, .request = &spec.start, .show_pid = a->show_pid };
	int e = run_spec_init(&spec, a->command ? a->command : (char *[]){ NULL }, a->tty, !a->restarts && !a->pair && !a->vm.is_wanted);

	if (e) {
		print_error("cfs run: %s\n", e == -ENOTTY ? "--tty: none of standard input, output and error is a terminal" :
					     e == -ESTALE || e == -ENOENT ? "the working directory was renamed or removed: enter it again with cd" :
									    strerror(-e));
		return EXIT_LOST;
	}
	if (a->vm.is_wanted && run_vm_describe(&a->vm, &spec, &conf))
		return EXIT_LOST;
	for (int i = 0; i < 3; i++)
		if (spec.std[i].kind == STDFD_RELAY || spec.std[i].kind == STDFD_STDOUT)
			conf.streams |= 1u << i;
	/* A script reads standard error as data if the pid goes there, or if it is joined with standard output. */
	conf.may_warn = isatty(2) || (!a->show_pid && (spec.std[2].kind == STDFD_RELAY || spec.std[2].kind == STDFD_FILE));
	if (a->command && !check_line_ends(a->command, conf.may_warn))
		return 126;
	if (spec.has_local_cwd && conf.may_warn)
		conf.local_cwd = spec.start.cwd;
	/* As cfs-job does it (relay_tty()). */
	if (spec.tty >= 0)
		conf.tty = (unsigned)(spec.std[0].kind == STDFD_TTY) | (spec.std[1].kind == STDFD_RELAY ? 1u << 2 : 1u << 1);
	/* A terminal is read when it is our turn, and stays ours. */
	conf.plain = conf.streams & 1 && isatty(0);
	conf.tty |= conf.plain;
	if (a->pair && conf.may_warn)
		warn_of_relayed_file(&spec);
	spec.start.epoch_ms = a->epoch_ms;
	conf.level = a->pair ? PAIR_START_LEVEL : 0;
	conf.flags = a->epoch_ms << ORDER_EPOCH_SHIFT;
	return *a->addresses || a->restarts ? order_wrapped_job(&conf, a->addresses, a->restarts) : order_job(&conf);
}

int cmd_run(int argc, char **argv)
{
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "node", 'n', "NODE", 0, "The node on which the job starts, or best for the least loaded one [this node]", .text = &a.node },
		{ "balance", 'b', NULL, 0, "Let the job move by itself to where it runs faster", .flag = &a.balance },
		{ "lock", 'l', NULL, 0, "Pin the job to its node", .flag = &a.lock },
		{ "ip", 'i', "ADDRESS|auto", 0, "Give the job an address of its own, which moves with it; see cfs ip", 0 },
		{ "restart", 'r', "N", OPTION_ARG_OPTIONAL, "Start the job again on another node if it fails or its node dies, at most N times [5]", 0 },
		{ "pair", 'P', NULL, 0, "Keep a standby copy on another node, which continues the job if its node dies", .flag = &a.pair },
		{ "epoch", 'e', "MS", 0, "With --pair: update the standby every MS milliseconds, 100 to 2000; output waits that long [500]", 0 },
		{ "tty", 't', NULL, 0, "Connect the job to this terminal", .flag = &a.tty },
		{ "pid", 'p', NULL, 0, "Print the job's cluster pid on standard error", .flag = &a.show_pid },
		{ NULL, 0, NULL, 0, "Jobs that continue in a later run:", 0 },
		{ "resume", OPTION_RESUME, "DIR", OPTION_ARG_OPTIONAL, "Save the job in DIR now and then and when it is told to end, and continue it from there; Slurm jobs need no DIR", 0 },
		{ "every", OPTION_EVERY, "TIME", 0, "Save it at this interval [30s at first, doubling up to 30m]", 0 },
		{ "files", OPTION_FILES, "DIR", 0, "Also save this directory, with the files that the job has closed", .text = &a.resume.files },
		{ "scratch", OPTION_SCRATCH, "SIZE", 0, "Save up to SIZE of the files that the job has written on this node's own disks [1G]", 0 },
		{ "with-changes", OPTION_WITH_CHANGES, NULL, 0, "Continue with files of the cluster that have changed since the checkpoint", .flag = &a.resume.accepts_changes },
		{ NULL, 0, NULL, 0, "Virtual machines; see cfs-vm(7):", 0 },
		{ "vm", RUN_VM, NULL, 0, "Boot DISK, an image in /cluster, with QEMU; the job's input and output are the serial console", 0 },
		{ "memory", RUN_VM_MEMORY, "SIZE", 0, "The guest's memory, such as 512M or 4G [1G]", 0 },
		{ "cpus", RUN_VM_CPUS, "N", 0, "The guest's processors [1]", 0 },
		{ "machine", RUN_VM_MACHINE, "TYPE", 0, "QEMU's machine type, such as pc-i440fx-10.0 [that of QEMU 7.2]", 0 },
		{ "format", RUN_VM_FORMAT, "raw|qcow2", 0, "The format of DISK [qcow2 if its name ends in .qcow2, else raw]", 0 },
		{ "kernel", RUN_VM_KERNEL, "FILE", 0, "Boot this Linux kernel, and not the boot loader on DISK", 0 },
		{ "initrd", RUN_VM_INITRD, "FILE", 0, "The initial RAM disk for --kernel", 0 },
		{ "append", RUN_VM_APPEND, "TEXT", 0, "The command line for --kernel", 0 },
		{ "accel", RUN_VM_ACCEL, "kvm|tcg", 0, "Use KVM, or emulate the processor [KVM if it is usable]", 0 },
		{ "migration", RUN_VM_MIGRATION, "live|stop", 0, "Copy the memory while the guest runs, or while it is paused [live with KVM, else stop]", 0 },
		/* These abbreviations were unique in version 0.2.0. */
		{ "r", 'r', "N", OPTION_ARG_OPTIONAL | OPTION_HIDDEN, "", 0 },
		{ "re", 'r', "N", OPTION_ARG_OPTIONAL | OPTION_HIDDEN, "", 0 },
		{ "res", 'r', "N", OPTION_ARG_OPTIONAL | OPTION_HIDDEN, "", 0 },
		{ "e", 'e', "MS", OPTION_HIDDEN, "", 0 },
		{ "f", RUN_VM_FORMAT, "FORMAT", OPTION_HIDDEN, "", 0 },
		{ 0 },
	};

	cli_parse(argc, argv, options, parse,
		  "Starts a command as a job that can move, relays its input and output, and ends "
		  "with its exit status.\v"
		  "The exit status is 128 + N if signal N ended the job, 127 if there is no such "
		  "command, 126 if the command cannot be run, and 125 if the job could not be "
		  "started for another reason, or was lost.",
		  &a);
	if (a.vm.is_wanted)
		crlf_strip_arguments(argc, argv);
	if (getenv("CFS_JOB_NAME")) {
		print_error("cfs run: a job that a declared job starts can outlive it, and then run twice: run the command directly, or unset CFS_JOB_NAME\n");
		return EXIT_LOST;
	}
	a.lock |= a.resumes;
	if (set_mobility(&a))
		return EXIT_LOST;
	if (!a.resumes)
		return run(&a);
	a.resume.command = a.command;
	a.resume.scratch_max = a.resume.scratch_max ?: SCRATCH_DEFAULT;
	a.resume.show_pid = a.show_pid;
	return check_line_ends(a.command, true) ? resume_run(&a.resume) : 126;
}
