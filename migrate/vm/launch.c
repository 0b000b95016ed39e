/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/kvm.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#ifdef __x86_64__
#include <cpuid.h>
#endif

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "migrate/net/guest/guest_address.h"
#include "migrate/job/job_vm.h"
#include "migrate/process/rights.h"
#include "migrate/vm/router.h"

/* ---- what this node has ---- */

static const char *find_qemu(void)
{
	static const char *const paths[] = { "/usr/local/bin/" VM_QEMU, "/usr/bin/" VM_QEMU };

	for (size_t i = 0; i < ARRAY_LEN(paths); i++)
		if (!access(paths[i], X_OK))
			return paths[i];
	return NULL;
}

/* Without VT-x or AMD-V a /dev/kvm may still exist, but it cannot run an ordinary guest. */
static bool may_virtualize(void)
{
#ifdef __x86_64__
	enum { VMX = 1 << 5, SVM = 1 << 2 };
	unsigned a, b, c, d;

	return (__get_cpuid(1, &a, &b, &c, &d) && c & VMX) ||
	       (__get_cpuid(0x80000001, &a, &b, &c, &d) && c & SVM);
#else
	return true;
#endif
}

static int try_kvm(void *ctx)
{
	_cleanup_close_ int kvm = open("/dev/kvm", O_RDWR | O_CLOEXEC);
	_cleanup_close_ int machine = kvm < 0 ? -1 : ioctl(kvm, KVM_CREATE_VM, 0);

	(void)ctx;
	return machine < 0 ? -errno : 0;
}

/* NULL if the user of JOB can use KVM. */
static const char *why_no_kvm(const struct msg_job_start_req *job)
{
	const struct rights user = { job->cred.uid, job->cred.gid, job->groups };

	if (!may_virtualize())
		return "the node's processor has neither VT-x nor AMD-V";
	switch (rights_use(&user, try_kvm, NULL)) {
	case 0:
		return NULL;
	case -EACCES:
		return "the user is not in the group of /dev/kvm";
	case -ENOENT:
		return "the node has no /dev/kvm";
	default:
		return "the node's /dev/kvm does not work";
	}
}

bool vm_fits_node(const struct vm_start *start, char ret_reason[REASON_MAX])
{
	const char *no_kvm = vm_spec_has_kvm(&start->spec) ? why_no_kvm(&start->job) : NULL;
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

	if (!vm_fits_node(&start, ret_reason))
		return false;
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

static void choose_mode(struct vm_start *start)
{
	struct vm_spec *spec = &start->spec;

	if (!spec->accel) {
		spec->no_kvm = why_no_kvm(&start->job);
		spec->accel = spec->no_kvm ? "tcg" : "kvm";
	}
	if (!spec->migration)
		spec->migration = vm_spec_has_kvm(spec) ? "live" : "stop";
}

bool vm_boot(struct guest *g, const struct msg_job_start_req *req, jobctl_done done, void *ctx,
	     char ret_reason[REASON_MAX])
{
	char reason[REASON_MAX] = VM_UNKNOWN_SPEC;
	struct vm_start start = { .job = *req };

	if (!vm_spec_parse(&req->argv, &start.spec) && !start.spec.incoming) {
		choose_mode(&start);
		if (launch(g, start, done, ctx, reason))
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
	return launch(g, start, done, ctx, ret_reason);
}
