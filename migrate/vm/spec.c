/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/spec.h"

#include <errno.h>
#include <limits.h>
#include <stddef.h>

#include "common/bytes.h"
#include "common/input.h"
#include "wire/text.h"

#define ARM64_UEFI "/usr/share/qemu-efi-aarch64/QEMU_EFI.fd"
#define PC "pc-i440fx-"
#define VIRT "virt-"
#define KEY(name) { #name "=", offsetof(struct vm_spec, name) }

static const struct {
	const char *prefix;
	size_t offset;
} keys[] = {
	KEY(disk),     KEY(format), KEY(memory),    KEY(cpus),	KEY(kernel),  KEY(initrd),
	KEY(append),   KEY(accel),  KEY(migration), KEY(quiet), KEY(qemu),    KEY(addresses),
	KEY(incoming), KEY(no_kvm), KEY(hide_bios), KEY(arch),	KEY(machine), KEY(gic),
};

static const char **value_of(struct vm_spec *spec, size_t key)
{
	return (const char **)((char *)spec + keys[key].offset);
}

bool vm_spec_is_command(const struct wire_blob *argv)
{
	return argv->len >= sizeof(VM_COMMAND) && !memcmp(argv->p, VM_COMMAND, sizeof(VM_COMMAND));
}

static bool take_word(struct vm_spec *spec, const char *word)
{
	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		const size_t len = strlen(keys[i].prefix);

		if (!strncmp(word, keys[i].prefix, len)) {
			*value_of(spec, i) = word + len;
			return strlen(word + len) < PATH_MAX;
		}
	}
	return false;
}

static bool is(const char *value, const char *word)
{
	return value && !strcmp(value, word);
}

static bool is_number(const char *value, uint64_t min, uint64_t max)
{
	uint64_t n;

	return value && text_u64(input_of(value), &n) && n >= min && n <= max;
}

static bool is_valid(const struct vm_spec *s)
{
	return s->disk && *s->disk == '/' && (is(s->format, "raw") || is(s->format, "qcow2")) &&
	       is_number(s->memory, VM_MEMORY_MIN, VM_MEMORY_MAX) &&
	       is_number(s->cpus, 1, VM_CPUS_MAX) &&
	       (!s->arch || is(s->arch, "x86_64") || is(s->arch, "aarch64")) &&
	       (!s->machine || vm_machine_is_of(s->machine, vm_spec_family(s))) &&
	       (!s->gic || (is(s->gic, "2") && is(s->arch, "aarch64"))) &&
	       (!s->accel || vm_spec_has_kvm(s) || is(s->accel, "tcg")) &&
	       (!s->migration || vm_spec_is_live(s) || is(s->migration, "stop"));
}

int vm_spec_parse(const struct wire_blob *argv, struct vm_spec *ret_spec)
{
	const char *words = argv->p;
	struct vm_spec spec = { 0 };

	if (!argv->len || words[argv->len - 1])
		return -EINVAL;
	for (size_t at = strlen(words) + 1; at < argv->len; at += strlen(words + at) + 1)
		if (!take_word(&spec, words + at))
			return -EINVAL;
	if (!is_valid(&spec))
		return -EINVAL;
	*ret_spec = spec;
	return 0;
}

int vm_spec_put(struct wire_writer *w, const char *program, const struct vm_spec *spec)
{
	struct vm_spec copy = *spec;

	text_put(w, program, strlen(program) + 1);
	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		const char *value = *value_of(&copy, i);

		if (!value)
			continue;
		text_put(w, keys[i].prefix, strlen(keys[i].prefix));
		text_put(w, value, strlen(value) + 1);
	}
	return w->err;
}

const char *vm_spec_arch(const struct vm_spec *spec)
{
	return spec->arch ?: "x86_64";
}

const char *vm_spec_family(const struct vm_spec *spec)
{
	return is(spec->arch, "aarch64") ? VIRT : PC;
}

const char *vm_spec_machine(const struct vm_spec *spec)
{
	if (spec->machine)
		return spec->machine;
	return is(spec->arch, "aarch64") ? VIRT VM_MACHINE_FIRST : PC VM_MACHINE_FIRST;
}

bool vm_machine_is_of(const char *type, const char *family)
{
	const size_t len = strlen(type), prefix = strlen(family);

	return len > prefix && len < VM_MACHINE_SIZE && !strncmp(type, family, prefix) &&
	       strspn(type + prefix, "0123456789.") == len - prefix;
}

const char *vm_spec_firmware(const struct vm_spec *spec)
{
	return is(spec->arch, "aarch64") && !spec->kernel ? ARM64_UEFI : NULL;
}

bool vm_spec_has_kvm(const struct vm_spec *spec)
{
	return is(spec->accel, "kvm");
}

bool vm_spec_is_live(const struct vm_spec *spec)
{
	return is(spec->migration, "live");
}
