/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_balance.h"

#include <stdio.h>

#include "cluster/config/config_apply.h"
#include "common/by_id.h"
#include "common/input.h"

enum { PROCESS_NAME_LEN = 15 };

bool config_node_takes_jobs(const struct config_node *n)
{
	return n->state == NODE_UP && n->use != NODE_DRAINED && n->use != NODE_WITNESS;
}

bool config_node_balances(const struct config *c, const struct config_node *n)
{
	return c->balancing_is_off == n->is_balancing_exception;
}

bool balance_program_is_valid(const char *program)
{
	for (const char *p = program; *p; p++)
		if ((unsigned char)*p < ' ' || *p == 0x7f)
			return false;
	return *program && (*program == '/' || !strchr(program, '/'));
}

const char *balance_programs_find(const char *programs, const char *program)
{
	struct text rest = input_of(programs), line;

	while (text_line(&rest, &line))
		if (text_is(line, program))
			return line.p;
	return NULL;
}

bool balance_programs_match(const char *programs, const char *path, const char *name)
{
	struct text rest = input_of(programs), line;

	while (text_line(&rest, &line)) {
		if (text_is(line, path) || text_is(line, basename(path)))
			return true;
		if (text_len(line) > PROCESS_NAME_LEN)
			line.end = line.p + PROCESS_NAME_LEN;
		if (*line.p != '/' && text_is(line, name))
			return true;
	}
	return false;
}

int apply_balance_switch(struct config *c, const struct cmd_balance_switch *cmd)
{
	struct config_node *n = BY_ID_FIND(c->nodes, c->nr_nodes, cmd->node);

	if (c->level < CONFIG_BALANCE_LEVEL)
		return -EOPNOTSUPP;
	if (cmd->node && !n)
		return -ENOENT;
	if (n) {
		n->is_balancing_exception = c->balancing_is_off == !!cmd->on;
		return 0;
	}
	c->balancing_is_off = !cmd->on;
	for (size_t i = 0; i < c->nr_nodes; i++)
		c->nodes[i].is_balancing_exception = false;
	return 0;
}

int apply_balance_program(struct config *c, const struct cmd_balance_program *cmd)
{
	char *list = c->balanced_programs;
	const char *line = balance_programs_find(list, cmd->program);
	const size_t used = strlen(list), len = strlen(cmd->program) + 1;

	if (c->level < CONFIG_BALANCE_LEVEL)
		return -EOPNOTSUPP;
	if (!balance_program_is_valid(cmd->program))
		return -EINVAL;
	if (line && !cmd->listed)
		memmove(list + (line - list), line + len, strlen(line + len) + 1);
	if (line || !cmd->listed)
		return 0;
	if (used + len >= sizeof(c->balanced_programs))
		return -EMLINK;
	snprintf(list + used, len + 1, "%s\n", cmd->program);
	return 0;
}

bool config_balance_is_default(const struct config *c)
{
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].is_balancing_exception)
			return false;
	return !c->balancing_is_off && !*c->balanced_programs;
}

void config_balance_put(struct wire_writer *w, const struct config *c)
{
	const char *programs = c->balanced_programs;

	wire_put_str(w, &programs);
	wire_put_u8(w, &(uint8_t){ c->balancing_is_off });
	for (size_t i = 0; i < c->nr_nodes; i++)
		wire_put_u8(w, &(uint8_t){ c->nodes[i].is_balancing_exception });
}

int config_balance_get(struct wire_reader *r, struct config *c)
{
	char *list = c->balanced_programs;

	if (r->p == r->end)
		return 0;
	if (get_long_text(r, list, sizeof(c->balanced_programs)) ||
	    (*list && list[strlen(list) - 1] != '\n') || get_flag(r, &c->balancing_is_off))
		return -EBADMSG;
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (get_flag(r, &c->nodes[i].is_balancing_exception))
			return -EBADMSG;
	return r->p == r->end && config_balance_is_default(c) ? -EBADMSG : 0;
}
