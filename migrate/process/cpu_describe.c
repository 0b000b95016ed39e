/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What this node's processor offers to programs. The source is CPUID and not /proc/cpuinfo, because
 * programs ask CPUID, which still shows features that the kernel was told to hide.
 */
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/bytes.h"
#include "migrate/process/cpu.h"

static void add_word(char text[CPU_TEXT_MAX], const char *word)
{
	size_t used = strlen(text);

	snprintf(text + used, CPU_TEXT_MAX - used, " %s", word);
}

static void add_number(char text[CPU_TEXT_MAX], const char *prefix, int number)
{
	char word[32];

	snprintf(word, sizeof(word), "%s%d", prefix, number);
	add_word(text, word);
}

#ifdef __x86_64__
#include <cpuid.h>

enum { EAX, EBX, ECX, EDX };
/* Bits of XCR0: the register states that the kernel has enabled. */
enum { AVX = 0x4, MPX = 0x8, AVX512 = 0xe0, AMX = 0x60000, APX = 0x80000 };
#define OSXSAVE (1u << 27)
#define EXT 0x80000001u

/*
 * The instructions beyond the x86-64 baseline that an unprivileged program can execute, named as in
 * /proc/cpuinfo. Hints about speed (erms, fsrm) and instructions that other processors treat as
 * no-ops (hle, cldemote, mpx, ibt) are left out.
 */
static const struct feature {
	const char *name;
	uint32_t leaf, subleaf;
	uint8_t reg, bit;
	uint32_t states; /* without these the instructions fault */
} features[] = {
	{ "pni", 1, 0, ECX, 0, 0 },
	{ "pclmulqdq", 1, 0, ECX, 1, 0 },
	{ "ssse3", 1, 0, ECX, 9, 0 },
	{ "fma", 1, 0, ECX, 12, AVX },
	{ "cx16", 1, 0, ECX, 13, 0 },
	{ "sse4_1", 1, 0, ECX, 19, 0 },
	{ "sse4_2", 1, 0, ECX, 20, 0 },
	{ "movbe", 1, 0, ECX, 22, 0 },
	{ "popcnt", 1, 0, ECX, 23, 0 },
	{ "aes", 1, 0, ECX, 25, 0 },
	{ "xsave", 1, 0, ECX, 27, 0 },
	{ "avx", 1, 0, ECX, 28, AVX },
	{ "f16c", 1, 0, ECX, 29, AVX },
	{ "rdrand", 1, 0, ECX, 30, 0 },
	{ "fsgsbase", 7, 0, EBX, 0, 0 },
	{ "bmi1", 7, 0, EBX, 3, 0 },
	{ "avx2", 7, 0, EBX, 5, AVX },
	{ "bmi2", 7, 0, EBX, 8, 0 },
	{ "rtm", 7, 0, EBX, 11, 0 },
	{ "avx512f", 7, 0, EBX, 16, AVX512 },
	{ "avx512dq", 7, 0, EBX, 17, AVX512 },
	{ "rdseed", 7, 0, EBX, 18, 0 },
	{ "adx", 7, 0, EBX, 19, 0 },
	{ "avx512ifma", 7, 0, EBX, 21, AVX512 },
	{ "clflushopt", 7, 0, EBX, 23, 0 },
	{ "clwb", 7, 0, EBX, 24, 0 },
	{ "avx512pf", 7, 0, EBX, 26, AVX512 },
	{ "avx512er", 7, 0, EBX, 27, AVX512 },
	{ "avx512cd", 7, 0, EBX, 28, AVX512 },
	{ "sha_ni", 7, 0, EBX, 29, 0 },
	{ "avx512bw", 7, 0, EBX, 30, AVX512 },
	{ "avx512vl", 7, 0, EBX, 31, AVX512 },
	{ "avx512vbmi", 7, 0, ECX, 1, AVX512 },
	{ "ospke", 7, 0, ECX, 4, 0 },
	{ "waitpkg", 7, 0, ECX, 5, 0 },
	{ "avx512_vbmi2", 7, 0, ECX, 6, AVX512 },
	{ "gfni", 7, 0, ECX, 8, 0 },
	{ "vaes", 7, 0, ECX, 9, AVX },
	{ "vpclmulqdq", 7, 0, ECX, 10, AVX },
	{ "avx512_vnni", 7, 0, ECX, 11, AVX512 },
	{ "avx512_bitalg", 7, 0, ECX, 12, AVX512 },
	{ "avx512_vpopcntdq", 7, 0, ECX, 14, AVX512 },
	{ "rdpid", 7, 0, ECX, 22, 0 },
	{ "movdiri", 7, 0, ECX, 27, 0 },
	{ "movdir64b", 7, 0, ECX, 28, 0 },
	{ "avx512_4vnniw", 7, 0, EDX, 2, AVX512 },
	{ "avx512_4fmaps", 7, 0, EDX, 3, AVX512 },
	{ "avx512_vp2intersect", 7, 0, EDX, 8, AVX512 },
	{ "serialize", 7, 0, EDX, 14, 0 },
	{ "tsxldtrk", 7, 0, EDX, 16, 0 },
	{ "amx_bf16", 7, 0, EDX, 22, AMX },
	{ "avx512_fp16", 7, 0, EDX, 23, AVX512 },
	{ "amx_tile", 7, 0, EDX, 24, AMX },
	{ "amx_int8", 7, 0, EDX, 25, AMX },
	{ "sha512", 7, 1, EAX, 0, AVX },
	{ "sm3", 7, 1, EAX, 1, AVX },
	{ "sm4", 7, 1, EAX, 2, AVX },
	{ "rao_int", 7, 1, EAX, 3, 0 },
	{ "avx_vnni", 7, 1, EAX, 4, AVX },
	{ "avx512_bf16", 7, 1, EAX, 5, AVX512 },
	{ "cmpccxadd", 7, 1, EAX, 7, 0 },
	{ "amx_fp16", 7, 1, EAX, 21, AMX },
	{ "avx_ifma", 7, 1, EAX, 23, AVX },
	{ "avx_vnni_int8", 7, 1, EDX, 4, AVX },
	{ "avx_ne_convert", 7, 1, EDX, 5, AVX },
	{ "amx_complex", 7, 1, EDX, 8, AMX },
	{ "avx_vnni_int16", 7, 1, EDX, 10, AVX },
	{ "avx10", 7, 1, EDX, 19, AVX512 },
	{ "apx", 7, 1, EDX, 21, APX },
	{ "xsaveopt", 0xd, 1, EAX, 0, 0 },
	{ "xsavec", 0xd, 1, EAX, 1, 0 },
	{ "xgetbv1", 0xd, 1, EAX, 2, 0 },
	{ "lahf_lm", EXT, 0, ECX, 0, 0 },
	{ "abm", EXT, 0, ECX, 5, 0 },
	{ "sse4a", EXT, 0, ECX, 6, 0 },
	{ "xop", EXT, 0, ECX, 11, AVX },
	{ "fma4", EXT, 0, ECX, 16, AVX },
	{ "tbm", EXT, 0, ECX, 21, 0 },
	{ "mwaitx", EXT, 0, ECX, 29, 0 },
	{ "rdtscp", EXT, 0, EDX, 27, 0 },
	{ "3dnowext", EXT, 0, EDX, 30, 0 },
	{ "3dnow", EXT, 0, EDX, 31, 0 },
	{ "clzero", 0x80000008u, 0, EBX, 0, 0 },
	{ "rdpru", 0x80000008u, 0, EBX, 4, 0 },
};

static const struct {
	const char *name;
	uint32_t bits;
} states[] = {
	{ "avx-state", AVX },
	{ "mpx-state", MPX },
	{ "avx512-state", AVX512 },
	{ "apx-state", APX },
};

static uint32_t enabled_states(void)
{
	unsigned a, b, c, d;

	if (!__get_cpuid(1, &a, &b, &c, &d) || !(c & OSXSAVE))
		return 0;
	__asm__ volatile("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
	return a;
}

static void add_features(char text[CPU_TEXT_MAX])
{
	uint32_t enabled = enabled_states(), leaf = 0, subleaf = 0;
	unsigned r[4] = { 0 };

	for (const struct feature *f = features; f < features + ARRAY_LEN(features); f++) {
		/* CPUID traps in a virtual machine, so each leaf is read once. */
		if ((f->leaf != leaf || f->subleaf != subleaf) &&
		    !__get_cpuid_count(f->leaf, f->subleaf, &r[EAX], &r[EBX], &r[ECX], &r[EDX]))
			memset(r, 0, sizeof(r));
		leaf = f->leaf;
		subleaf = f->subleaf;
		if (r[f->reg] >> f->bit & 1 && (enabled & f->states) == f->states)
			add_word(text, f->name);
	}
	for (size_t i = 0; i < ARRAY_LEN(states); i++)
		if ((enabled & states[i].bits) == states[i].bits)
			add_word(text, states[i].name);
}

#else

/* The bits of AT_HWCAP and AT_HWCAP2, named as in /proc/cpuinfo. "-": it is no instruction set. */
#define HWCAP_NAMES \
	"fp asimd - aes pmull sha1 sha2 crc32 atomics fphp asimdhp cpuid asimdrdm jscvt fcma " \
	"lrcpc dcpop sha3 sm3 sm4 asimddp sha512 sve asimdfhm dit uscat ilrcpc flagm - sb " \
	"paca pacg"
#define HWCAP2_NAMES \
	"dcpodp sve2 sveaes svepmull svebitperm svesha3 svesm4 flagm2 frint svei8mm svef32mm " \
	"svef64mm svebf16 i8mm bf16 dgh rng bti mte ecv afp rpres mte3 sme"

/* A bit without a name is called PREFIX and its number. Other nodes compare these words. */
static void add_bits(char text[CPU_TEXT_MAX], const char *prefix, unsigned long bits, char *names)
{
	for (int i = 0; bits; i++, bits >>= 1) {
		const char *name = strsep(&names, " ");

		if (bits & 1 && !name)
			add_number(text, prefix, i);
		else if (bits & 1 && *name != '-')
			add_word(text, name);
	}
}

/* The return addresses on a stack are signed with it. The kernel emulates the register. */
static const char *signing_algorithm(void)
{
	enum { APA = 0xf0, API = 0xf00 };
	uint64_t isar1;

	__asm__ volatile("mrs %0, id_aa64isar1_el1" : "=r"(isar1));
	return isar1 & APA ? "pac-qarma5" : isar1 & API ? "pac-impdef" : "pac-qarma3";
}

/* On arm64 programs learn the features from the auxiliary vector. */
static void add_features(char text[CPU_TEXT_MAX])
{
	int sve = prctl(PR_SVE_GET_VL, 0, 0, 0, 0);

	add_bits(text, "hwcap.", getauxval(AT_HWCAP), (char[]){ HWCAP_NAMES });
	add_bits(text, "hwcap2.", getauxval(AT_HWCAP2), (char[]){ HWCAP2_NAMES });
	/* A running loop relies on the length of the vectors, so longer ones will not do either. */
	if (sve > 0)
		add_number(text, "sve-bits=", 8 * (sve & PR_SVE_VL_LEN_MASK));
	if (getauxval(AT_HWCAP) & HWCAP_PACA)
		add_word(text, signing_algorithm());
}

#endif

void cpu_describe(char ret_text[CPU_TEXT_MAX])
{
	struct utsname u;

	snprintf(ret_text, CPU_TEXT_MAX, "%s", uname(&u) ? "unknown" : u.machine);
	if (getpagesize() != 4096)
		add_number(ret_text, CPU_PAGES_KEY, getpagesize() >> 10);
	add_features(ret_text);
}
