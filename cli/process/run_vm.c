/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/run_vm.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/quantity.h"
#include "cli/lib/units.h"
#include "cli/process/vm_image.h"
#include "common/escape.h"
#include "common/input.h"
#include "migrate/job/spec.h"
#include "migrate/move/load.h"
#include "migrate/plan/plan.h"

#define DEFAULT_MEMORY "1073741824"

/* ---- options ---- */

static const char *choose(struct argp_state *state, const char *option, const char *arg,
			  const char *one, const char *other)
{
	if (input_is(input_of(arg), one))
		return one;
	if (!input_is(input_of(arg), other))
		usage_error(state, "%s %s: give %s or %s", option, arg, one, other);
	return other;
}

static void take_memory(struct run_vm *vm, char *arg, struct argp_state *state)
{
	uint64_t bytes = 0;

	arg = quantity_join(state, arg, units_parse_size, !vm->spec.disk);
	if (units_parse_size(arg, &bytes) || bytes < VM_MEMORY_MIN || bytes > VM_MEMORY_MAX)
		usage_error(state, "--memory %s: give a size from 8M to 512G, with its unit", arg);
	snprintf(vm->memory, sizeof(vm->memory), "%" PRIu64, bytes);
	vm->spec.memory = vm->memory;
}

static void take_machine(struct run_vm *vm, const char *arg, struct argp_state *state)
{
	const char *family = vm_spec_family(&(struct vm_spec){ .arch = VM_ARCH });

	if (!vm_machine_is_of(arg, family))
		usage_error(state, "--machine %s: give a type with its version, such as %s10.0",
			    arg, family);
	vm->spec.machine = arg;
}

static error_t take_option(struct run_vm *vm, int key, char *arg, struct argp_state *state)
{
	switch (key) {
	case RUN_VM_MEMORY:
		take_memory(vm, arg, state);
		break;
	case RUN_VM_CPUS:
		snprintf(vm->cpus, sizeof(vm->cpus), "%" PRIu64,
			 quantity_number(state, "--cpus", arg, 1, VM_CPUS_MAX));
		vm->spec.cpus = vm->cpus;
		break;
	case RUN_VM_MACHINE:
		take_machine(vm, arg, state);
		break;
	case RUN_VM_FORMAT:
		vm->spec.format = choose(state, "--format", arg, "raw", "qcow2");
		break;
	case RUN_VM_KERNEL:
		vm->spec.kernel = arg;
		break;
	case RUN_VM_INITRD:
		vm->spec.initrd = arg;
		break;
	case RUN_VM_APPEND:
		vm->spec.append = arg;
		break;
	case RUN_VM_ACCEL:
		vm->spec.accel = choose(state, "--accel", arg, "kvm", "tcg");
		break;
	case RUN_VM_MIGRATION:
		vm->spec.migration = choose(state, "--migration", arg, "live", "stop");
		break;
	default:
		return ARGP_ERR_UNKNOWN;
	}
	vm->has_options = true;
	return 0;
}

static void check_options(const struct run_vm *vm, struct argp_state *state)
{
	if (vm->has_options && !vm->is_wanted)
		usage_error(state, "an option is for virtual machines only: put --vm before the "
				   "disk, or leave that option out");
	if (vm->is_wanted && !vm->spec.disk)
		usage_error(state, "--vm: the disk is missing");
	if ((vm->spec.initrd || vm->spec.append) && !vm->spec.kernel)
		usage_error(state, "--initrd and --append need --kernel");
	if (vm->spec.append && strlen(vm->spec.append) > VM_APPEND_MAX)
		usage_error(state, "--append: give at most %d bytes", VM_APPEND_MAX);
}

error_t run_vm_parse(struct run_vm *vm, int key, char *arg, struct argp_state *state)
{
	switch (key) {
	case RUN_VM:
		vm->is_wanted = true;
		return 0;
	case ARGP_KEY_ARG:
		if (vm->spec.disk)
			usage_error(state, "%s: --vm takes only one disk", arg);
		vm->spec.disk = arg;
		return 0;
	case ARGP_KEY_END:
		check_options(vm, state);
		return 0;
	default:
		return take_option(vm, key, arg, state);
	}
}

/* ---- files ---- */

/* Replaces *PATH, if there is one, with its absolute name in BUF. */
static bool resolve(const char **path, int access_mode, char buf[PATH_MAX])
{
	const char *problem = NULL;
	struct plan_devs cfs;
	struct stat st;

	if (!*path)
		return true;
	plan_devs_read(getpid(), "fuse.cfs", &cfs);
	if (!realpath(*path, buf) || stat(buf, &st) || access(buf, access_mode))
		problem = strerror(errno);
	else if (!S_ISREG(st.st_mode) || !st.st_size)
		problem = "it is empty or no regular file: give an image file";
	else if (!plan_devs_has(&cfs, st.st_dev))
		problem = "it is not on a CFS filesystem: copy it to /cluster";
	if (problem)
		print_error("cfs run: %s: %s\n", *path, problem);
	*path = buf;
	return !problem;
}

/* SeaBIOS would reset the terminal, erase it and turn its line wrap off. */
static void hide_bios(struct vm_spec *spec)
{
	spec->hide_bios = "yes";
	if (!spec->kernel && !spec->quiet)
		print_error("cfs run: the BIOS screen is hidden; if the guest does not boot, "
			    "append `| cat` to see it\n");
}

/* Each node opens the streams anew. It would read a file again, and QEMU needs all three. */
static void adapt_streams(struct run_spec *job)
{
	if (job->std[0].kind == STDFD_FILE)
		job->std[0] = (struct wire_stdfd){ .kind = STDFD_RELAY, .path = "" };
	for (int i = 0; i < 3; i++)
		if (job->std[i].kind == STDFD_CLOSED)
			job->std[i].kind = STDFD_NULL;
	job->start.in = job->std[0];
	job->start.out = job->std[1];
	job->start.err = job->std[2];
}

int run_vm_describe(const struct run_vm *vm, struct run_spec *job, struct order_conf *order)
{
	char disk[PATH_MAX], kernel[PATH_MAX], initrd[PATH_MAX];
	struct wire_writer words = { 0 };
	struct vm_spec spec = vm->spec;

	if (!resolve(&spec.disk, R_OK | W_OK, disk) || !resolve(&spec.kernel, R_OK, kernel) ||
	    !resolve(&spec.initrd, R_OK, initrd))
		return -1;
	spec.format = spec.format ?: vm_image_format("run", disk);
	if (!spec.format)
		return -1;
	spec.memory = spec.memory ?: DEFAULT_MEMORY;
	spec.cpus = spec.cpus ?: "1";
	spec.quiet = order->show_pid && !isatty(STDERR_FILENO) ? "yes" : NULL;
	if (!strcmp(spec.format, "qcow2") && !spec.quiet)
		vm_image_check_backing("run", disk);
	if (isatty(STDOUT_FILENO))
		hide_bios(&spec);
	spec.arch = VM_ARCH;
	if (vm_spec_put(&words, VM_COMMAND, &spec)) {
		print_error("cfs run: out of memory\n");
		return -1;
	}
	job->start.argv = (struct wire_blob){ words.buf, (uint32_t)words.len };
	job->start.env.len = 0;
	job->start.cwd = "/";
	job->has_local_cwd = false;
	adapt_streams(job);
	order->if_no_command = "the node refuses, because " VM_TOO_OLD;
	return 0;
}
