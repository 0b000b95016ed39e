/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/cvip_file.h"

#include <expat.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cluster/config/config_address.h"
#include "common/bytes.h"
#include "common/escape.h"
#include "common/input.h"

enum element {
	DOCUMENT,
	CVIPS,
	ROUTING,
	CVIP,
	IP_ADDR,
	GATEWAY,
	DIRECTOR,
	DIRECTOR_NUM,
	GARP_INTERFACE,
	SYNC_INTERFACE,
	SERVER,
	SERVER_NUM,
};

static const struct {
	const char *name;
	enum element parent;
	bool has_value; /* it holds text, and stands once in its parent */
} elements[] = {
	[DOCUMENT] = { "", DOCUMENT, false },
	[CVIPS] = { "cvips", DOCUMENT, false },
	[ROUTING] = { "routing", CVIPS, true },
	[CVIP] = { "cvip", CVIPS, false },
	[IP_ADDR] = { "ip_addr", CVIP, true },
	[GATEWAY] = { "gateway", CVIP, true },
	[DIRECTOR] = { "director_node", CVIP, false },
	[DIRECTOR_NUM] = { "node_num", DIRECTOR, true },
	[GARP_INTERFACE] = { "garp_interface", DIRECTOR, true },
	[SYNC_INTERFACE] = { "sync_interface", DIRECTOR, true },
	[SERVER] = { "real_server_node", CVIP, false },
	[SERVER_NUM] = { "node_num", SERVER, true },
};

struct reader {
	XML_Parser xml;
	const struct config *config;
	struct cvip_file *file;
	enum element at;
	unsigned long lines[ARRAY_LEN(elements)]; /* where each began; 0: not in this parent yet */
	char value[64];
	size_t len;
};

static void __attribute__((format(printf, 3, 4))) fail(struct reader *r, unsigned long line,
						       const char *format, ...)
{
	va_list args;

	if (r->file->error[0])
		return;
	r->file->error_line = line;
	va_start(args, format);
	vformat_line(r->file->error, sizeof(r->file->error), format, args);
	va_end(args);
	XML_StopParser(r->xml, XML_FALSE);
}

static unsigned long current_line(const struct reader *r)
{
#if XML_MAJOR_VERSION * 100 + XML_MINOR_VERSION >= 209
	return XML_GetCurrentLineNumber64(r->xml);
#else
	return XML_GetCurrentLineNumber(r->xml);
#endif
}

static struct cvip *current(const struct reader *r)
{
	return &r->file->cvips[r->file->nr_cvips - 1];
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
	struct reader *r = ctx;
	unsigned long line = current_line(r);
	enum element e = CVIPS;

	(void)attributes;
	while (e < ARRAY_LEN(elements) &&
	       (elements[e].parent != r->at || strcmp(elements[e].name, name) != 0))
		e++;
	if (e == ARRAY_LEN(elements) && r->at == DOCUMENT)
		fail(r, line, "the file begins with <%.40s>, not with <cvips>", name);
	else if (e == ARRAY_LEN(elements))
		fail(r, line, "<%.40s> cannot stand in <%s>", name, elements[r->at].name);
	else if (elements[e].has_value && r->lines[e])
		fail(r, line, "<%s> stands twice in <%s>", name, elements[r->at].name);
	else if (e == CVIP && r->file->nr_cvips == CONFIG_VIPS_MAX)
		fail(r, line, "a cluster can have at most %u addresses", CONFIG_VIPS_MAX);
	if (r->file->error[0])
		return;
	for (size_t child = CVIPS; child < ARRAY_LEN(elements); child++)
		r->lines[child] = elements[child].parent == e ? 0 : r->lines[child];
	r->lines[e] = line;
	r->at = e;
	r->len = 0;
	if (e == CVIP)
		r->file->cvips[r->file->nr_cvips++].line = line;
}

/* Expat gives the text in pieces. White space around a value is left out, however long it is. */
static void on_text(void *ctx, const char *text, int len)
{
	struct reader *r = ctx;
	unsigned long line = current_line(r);

	for (int i = 0; i < len; i++) {
		bool is_space = strchr(" \t\r\n", text[i]);

		if (!is_space && !elements[r->at].has_value)
			fail(r, line, "<%s> cannot hold text", elements[r->at].name);
		else if (!is_space && r->len == sizeof(r->value) - 1)
			fail(r, line, "the value of <%s> is too long", elements[r->at].name);
		else if ((!is_space || r->len) && r->len < sizeof(r->value) - 1)
			r->value[r->len++] = text[i];
	}
}

static void take_address(struct reader *r, const char *value)
{
	struct ip *ip = &current(r)->vip.ip;

	if (strchr(value, '/') || ip_parse(value, ip) || !config_ip_is_usable(ip))
		fail(r, r->lines[IP_ADDR], "'%s' is no address that a host can have", value);
	for (const struct cvip *other = r->file->cvips; other < current(r); other++)
		if (!ip_compare(&other->vip.ip, ip))
			fail(r, r->lines[IP_ADDR], "%s is given from line %lu on already", value,
			     other->line);
}

static void add_node(struct reader *r, struct wire_u32s *ids, uint32_t id)
{
	if (config_ids_have(ids, id))
		return;
	if (ids->n == WIRE_U32S_MAX)
		fail(r, r->lines[r->at], "an address can name at most %u nodes", WIRE_U32S_MAX);
	else
		ids->v[ids->n++] = id;
}

static void take_node(struct reader *r, const char *value)
{
	uint64_t id = 0;

	if (input_number(input_of(value), 1, UINT32_MAX, &id))
		fail(r, r->lines[r->at], "'%s' is no number of a node", value);
	else if (!config_node_by_id(r->config, (uint32_t)id))
		fail(r, r->lines[r->at], "the cluster has no node %s: cfs status shows the numbers",
		     value);
	add_node(r, &current(r)->servers, (uint32_t)id);
	if (r->at == DIRECTOR_NUM)
		add_node(r, &current(r)->vip.directors, (uint32_t)id);
}

/* An address has one name for the interface of all its nodes. */
static void take_interface(struct reader *r, const char *value)
{
	struct cvip *cvip = current(r);
	char *name = cvip->vip.interface;

	if (strlen(value) >= sizeof(cvip->vip.interface))
		fail(r, r->lines[r->at], "'%s' is too long for the name of an interface", value);
	cvip->has_mixed_interfaces |= name[0] && strcmp(name, value) != 0;
	snprintf(name, sizeof(cvip->vip.interface), "%.15s",
		 cvip->has_mixed_interfaces ? "" : value);
}

static void require(struct reader *r, enum element child)
{
	if (!r->lines[child])
		fail(r, r->lines[r->at], "<%s> lacks <%s>", elements[r->at].name,
		     elements[child].name);
}

static void on_end(void *ctx, const char *name)
{
	struct reader *r = ctx;
	const struct text value = input_trim(text_of(r->value, r->len));

	(void)name;
	if (r->file->error[0])
		return;
	r->value[text_len(value)] = 0;
	if (r->at == ROUTING && !input_is(value, "dr") && !input_is(value, "nat"))
		fail(r, r->lines[ROUTING], "<routing> must be DR or NAT, not '%s'", r->value);
	else if (r->at == ROUTING)
		r->file->forwarding = input_is(value, "nat") ? FORWARD_NAT : FORWARD_DIRECT;
	else if (r->at == IP_ADDR)
		take_address(r, r->value);
	else if (r->at == GATEWAY)
		current(r)->has_gateway = r->value[0];
	else if (r->at == DIRECTOR_NUM || r->at == SERVER_NUM)
		take_node(r, r->value);
	else if (r->at == GARP_INTERFACE && r->value[0])
		take_interface(r, r->value);
	else if (r->at == DIRECTOR || r->at == SERVER)
		require(r, r->at == DIRECTOR ? DIRECTOR_NUM : SERVER_NUM);
	else if (r->at == CVIPS)
		require(r, CVIP);
	if (r->at == CVIP) {
		require(r, IP_ADDR);
		require(r, DIRECTOR);
	}
	r->at = elements[r->at].parent;
	r->len = 0;
}

static void on_entity(void *ctx, const char *name, int is_parameter, const char *value, int len,
		      const char *base, const char *system_id, const char *public_id,
		      const char *notation)
{
	struct reader *r = ctx;

	(void)is_parameter, (void)value, (void)len, (void)base;
	(void)system_id, (void)public_id, (void)notation;
	fail(r, current_line(r), "the file declares the entity %.40s: write its value out", name);
}

static const char *remedy_of(enum XML_Error error)
{
	if (error == XML_ERROR_INVALID_TOKEN)
		return "; look for a stray < or &, and for text that is not UTF-8";
	return error == XML_ERROR_MISPLACED_XML_PI ? "; <?xml ...?> must come first" : "";
}

/* The <?xml ...?> declaration if only blanks and comments precede it; else an empty text. */
static struct text find_declaration(struct text rest)
{
	const char *end;

	for (rest = input_trim(rest); text_len(rest) > 6; rest = input_trim(rest)) {
		bool is_comment = !memcmp(rest.p, "<!--", 4);
		const char *closing = is_comment ? "-->" : "?>";

		end = memmem(rest.p, text_len(rest), closing, strlen(closing));
		if (!end || (!is_comment && memcmp(rest.p, "<?xml ", 6) != 0))
			break;
		if (!is_comment)
			return (struct text){ rest.p, end + strlen(closing) };
		rest.p = end + strlen(closing);
	}
	return (struct text){ rest.p, rest.p };
}

/* XML wants the declaration first, and people put comments above it. The lines keep their numbers.
 */
static bool parse_all(XML_Parser xml, const char *bytes, size_t len)
{
	const size_t mark = len - text_len(input_skip_bom(text_of(bytes, len)));
	const struct text declaration = find_declaration(text_of(bytes + mark, len - mark));
	const struct text parts[] = { { bytes, bytes + mark },
				      declaration,
				      { bytes + mark, declaration.p },
				      { declaration.end, bytes + len } };

	for (size_t i = 0; i < ARRAY_LEN(parts); i++)
		if (XML_Parse(xml, parts[i].p, (int)text_len(parts[i]),
			      i + 1 == ARRAY_LEN(parts)) != XML_STATUS_OK)
			return false;
	return true;
}

bool cvip_file_parse(const char *bytes, size_t len, const struct config *c, struct cvip_file *file)
{
	struct reader r = { XML_ParserCreate(NULL), c, file };

	memset(file, 0, sizeof(*file));
	if (!r.xml) {
		snprintf(file->error, sizeof(file->error), "there is no memory to read it");
		return false;
	}
	XML_SetUserData(r.xml, &r);
	XML_SetElementHandler(r.xml, on_start, on_end);
	XML_SetCharacterDataHandler(r.xml, on_text);
	XML_SetEntityDeclHandler(r.xml, on_entity);
	if (!parse_all(r.xml, bytes, len))
		fail(&r, current_line(&r), "this is not well-formed XML: %s%s",
		     XML_ErrorString(XML_GetErrorCode(r.xml)), remedy_of(XML_GetErrorCode(r.xml)));
	XML_ParserFree(r.xml);
	return !file->error[0];
}
