/* SPDX-License-Identifier: GPL-2.0-or-later */
/* IPv4 and IPv6 addresses, with the length of a network prefix. */
#ifndef CFS_COMMON_IP_H
#define CFS_COMMON_IP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define IP_TEXT_MAX 52

struct ip {
	uint8_t family; /* AF_INET or AF_INET6; 0: no address */
	uint8_t prefix; /* in bits */
	uint8_t bytes[16]; /* in network order; the unused ones are 0 */
};

/* 4 or 16; 0 for another family. */
size_t ip_size(int family);
/* BYTES has ip_size(FAMILY) bytes. The prefix is the whole address. */
struct ip ip_from_bytes(int family, const void *bytes);
/* "ADDRESS" or "ADDRESS/PREFIX". 0 or -EINVAL. */
int ip_parse(const char *text, struct ip *ret_ip);
/* Without the prefix. Returns RET_TEXT. */
const char *ip_format(const struct ip *ip, char ret_text[IP_TEXT_MAX]);
#define IP_TEXT(ip) ip_format((ip), (char[IP_TEXT_MAX]){ 0 })
/* Orders by family, then by address. Ignores the prefixes. */
int ip_compare(const struct ip *a, const struct ip *b);
bool ip_in_network(const struct ip *ip, const struct ip *network);
/* The lowest and the highest address with the prefix of NETWORK. */
struct ip ip_first(const struct ip *network);
struct ip ip_last(const struct ip *network);
/* Adds 1. False if IP was the highest address of its family. */
bool ip_next(struct ip *ip);

#endif
