/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/goto.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "migrate/client/order.h"

int cli_goto(const char *verb, const char *at, const struct msg_goto_req *req, unsigned flags)
{
	const struct order_conf conf = { .verb = verb, .node = at, .type = MSG_goto, .request = req, .flags = flags };
	struct run_answer answer;
	_cleanup_close_ int sock = order_ask(&conf, &answer);

	return sock < 0 ? answer.error : 0;
}

int cli_parse_pid(const char *verb, const char *text, uint32_t *ret_pid)
{
	uint64_t pid;

	if (input_number(input_of(text), 1, INT32_MAX, &pid) < 0) {
		print_error("cfs %s: %s is not a pid: give a number from 1 to %d\n", verb, text, INT32_MAX);
		return -EINVAL;
	}
	*ret_pid = (uint32_t)pid;
	return 0;
}
