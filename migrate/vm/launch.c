/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/process/spawn.h"
#include "migrate/net/guest/guest_address.h"
#include "migrate/job/job_vm.h"
#include "migrate/vm/kvm.h"
#include "migrate/vm/qemu_output.h"
#include "migrate/vm/router.h"

enum { LIST_SIZE = 32768, LIST_TIMEOUT_MS = 3000 };

/* ---- what this node has ---- */

static const char *find_qemu(void)
{
	static const char *const paths[] = { "/usr/local/bin/" VM_QEMU, "/usr/bin/" VM_QEMU };

	for (size_t i = 0; i < ARRAY_LEN(paths); i++)
		if (!access(paths[i], X_OK))
			return paths[i];
	return NULL;
}

/* QEMU's machine types. It answers within a few hundredths of a second; else the list is empty. */
static struct text list_machines(char buf[LIST_SIZE])
{
	const char *args[] = { find_qemu(), "-machine", "help", NULL };
	size_t len = 0;
	ssize_t n = -1;
	int ends[2];
	pid_t pid;

	if (!args[0] || pipe2(ends, O_CLOEXEC))
		return text_of(buf, 0);
	pid = spawn_without_loop(args[0], args, ends[1], true);
	close(ends[1]);
	while (len < LIST_SIZE &&
	       TEMP_FAILURE_RETRY(
		       poll(&(struct pollfd){ ends[0], POLLIN, 0 }, 1, LIST_TIMEOUT_MS)) > 0 &&
	       (n = read(ends[0], buf + len, LIST_SIZE - len)) > 0)
		len += (size_t)n;
	close(ends[0]);
	if (pid > 0) {
		kill(pid, SIGKILL);
		(void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
	}
	return text_of(buf, n ? 0 : len);
}

/* Without a list, QEMU itself will say what is wrong. */
static bool lacks_machine(struct text list, const struct vm_spec *spec)
{
	return text_len(list) && !qemu_output_has_machine(list, vm_spec_machine(spec));
}

static struct kvm_offer kvm_for(const struct msg_job_start_req *job)
{
	return kvm_probe(&(struct rights){ job->cred.uid, job->cred.gid, job->groups });
}

static const char *why_no_kvm(const struct vm_start *start)
{
	const struct kvm_offer offer = kvm_for(&start->job);

	return kvm_why_not(&offer, &start->spec);
}

/* Leaves out the machine type. */
static bool can_run(const struct vm_start *start, char ret_reason[REASON_MAX])
{
	const char *no_kvm = vm_spec_has_kvm(&start->spec) ? why_no_kvm(start) : NULL;
	const char *arch = vm_spec_arch(&start->spec), *firmware = vm_spec_firmware(&start->spec);

	if (strcmp(arch, VM_ARCH))
		format_line(ret_reason, REASON_MAX,
			    "cpu architecture is " VM_ARCH ", but the virtual machine needs %s: "
			    "choose a node with the same architecture",
			    arch);
	else if (!find_qemu())
		format_line(ret_reason, REASON_MAX,
			    VM_QEMU " is not installed: install the package " VM_QEMU_PACKAGE
				    ", or choose another node");
	else if (firmware && access(firmware, R_OK))
		format_line(ret_reason, REASON_MAX,
			    "%s is missing: install the package qemu-efi-aarch64, or give --kernel",
			    firmware);
	else if (no_kvm)
		format_line(ret_reason, REASON_MAX,
			    "the virtual machine needs KVM, but %s: choose another node", no_kvm);
	else
		return true;
	return false;
}

static bool has_machine(struct text list, const struct vm_spec *spec, char ret_reason[REASON_MAX])
{
	if (!lacks_machine(list, spec))
		return true;
	format_line(ret_reason, REASON_MAX,
		    "its QEMU lacks the machine type %s: install a version that has it, or choose "
		    "another node",
		    vm_spec_machine(spec));
	return false;
}

bool vm_fits_node(const struct vm_start *start, char ret_reason[REASON_MAX])
{
	char buf[LIST_SIZE];

	return can_run(start, ret_reason) &&
	       has_machine(list_machines(buf), &start->spec, ret_reason);
}

/* ---- the start ---- */

/* QEMU fails without the file, and says so. */
static void file_passed(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)ctx;
	(void)rep;
	(void)fd;
	if (status)
		log_warn("migrate", "cannot pass a descriptor to a virtual machine: %s",
			 strerror(-status));
}

static int exec_in_job(struct guest *g, const struct vm_start *start, int tap, jobctl_done done,
		       void *ctx)
{
	_cleanup_close_ int request = -1, listener = -1;
	int r = vm_create(g, start, &request, &listener);

	r = r	  ?:
		    jobctl_ask(g->jc, JOB_VM_FILE, JOB_ARGS(.vm_fd = VM_FD_MONITOR), listener,
			       file_passed, NULL);
	if (!r && tap >= 0)
		r = jobctl_ask(g->jc, JOB_VM_FILE, JOB_ARGS(.vm_fd = VM_FD_TAP), tap, file_passed,
			       NULL);
	if (start->spec.incoming)
		return r     ?:
			       jobctl_ask(g->jc, JOB_VM_RECEIVE, JOB_ARGS(.exec.pid = g->root),
					  request, done, ctx);
	return r     ?:
		       jobctl_ask(g->jc, JOB_EXEC, JOB_ARGS(.exec.pid = g->job.root + 1), request,
				  done, ctx);
}

static bool launch(struct guest *g, struct vm_start start, jobctl_done done, void *ctx,
		   char ret_reason[REASON_MAX])
{
	const struct guest_address *address = guest_address_of(g);
	char addresses[JOB_IPS_TEXT_MAX];
	_cleanup_close_ int tap = -1;
	int r;

	tap = address ? router_create(address->link, start.job.cred.uid) : -1;
	if (address && tap < 0) {
		format_line(ret_reason, REASON_MAX,
			    "cannot connect the virtual machine to its address: %s: the kernel "
			    "needs the modules tun and nft_fwd_netdev",
			    strerror(-tap));
		return false;
	}
	start.spec.qemu = find_qemu();
	start.spec.addresses = address ? job_ips_format(&address->ips, addresses) : NULL;
	r = exec_in_job(g, &start, tap, done, ctx);
	if (r)
		format_line(ret_reason, REASON_MAX, "cannot start QEMU: %s", strerror(-r));
	return !r;
}

/* An older node would refuse another type, so the first one stays for as long as QEMU has it. */
static bool choose_machine(struct vm_spec *spec, bool may_differ, char type[VM_MACHINE_SIZE],
			   char ret_reason[REASON_MAX])
{
	char buf[LIST_SIZE];
	const struct text list = list_machines(buf);

	if (spec->machine &&
	    !strcmp(spec->machine + strlen(vm_spec_family(spec)), VM_MACHINE_FIRST))
		spec->machine = NULL;
	else if (!spec->machine && lacks_machine(list, spec) &&
		 qemu_output_next_machine(list, vm_spec_family(spec), type))
		spec->machine = type;
	if (!spec->machine || may_differ)
		return has_machine(list, spec, ret_reason);
	format_line(ret_reason, REASON_MAX,
		    "the machine type %s needs cluster level %d: run `cfs upgrade`", spec->machine,
		    VM_LEVEL_HARDWARE);
	return false;
}

static void choose_mode(struct vm_start *start, bool may_differ)
{
	struct vm_spec *spec = &start->spec;

	if (!spec->accel || vm_spec_has_kvm(spec)) {
		const struct kvm_offer offer = kvm_for(&start->job);

		spec->gic = may_differ ? kvm_choose_gic(&offer) : NULL;
		if (!spec->accel)
			spec->no_kvm = kvm_why_not(&offer, spec);
		spec->accel = spec->no_kvm ? "tcg" : "kvm";
	}
	if (!vm_spec_has_kvm(spec))
		spec->gic = NULL;
	if (!spec->migration)
		spec->migration = vm_spec_has_kvm(spec) ? "live" : "stop";
}

bool vm_boot(struct guest *g, const struct msg_job_start_req *req, jobctl_done done, void *ctx,
	     char ret_reason[REASON_MAX])
{
	const bool may_differ = g->svc->config->level >= VM_LEVEL_HARDWARE;
	char reason[REASON_MAX] = VM_UNKNOWN_SPEC, type[VM_MACHINE_SIZE];
	struct vm_start start = { .job = *req };

	if (!vm_spec_parse(&req->argv, &start.spec) && !start.spec.incoming) {
		choose_mode(&start, may_differ);
		if (can_run(&start, reason) &&
		    choose_machine(&start.spec, may_differ, type, reason) &&
		    launch(g, start, done, ctx, reason))
			return true;
	}
	format_line(ret_reason, REASON_MAX, "%s: %s",
		    service_node_name(g->svc, g->svc->conf.node_id), reason);
	return false;
}

bool vm_launch_incoming(struct guest *g, struct vm_start start, jobctl_done done, void *ctx,
			char ret_reason[REASON_MAX])
{
	start.spec.incoming = "yes";
	return can_run(&start, ret_reason) && launch(g, start, done, ctx, ret_reason);
}
