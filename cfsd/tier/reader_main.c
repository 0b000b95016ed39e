/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-tier-read: see reader.h. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/tier/reader.h"
#include "cfsd/tier/s3_client.h"

static void answer(void *is_answered, const struct s3_outcome *outcome)
{
	struct reader_reply reply = { outcome->status, outcome->result.len };

	memcpy(reply.problem, outcome->problem, sizeof(reply.problem));
	if (reader_send(STDOUT_FILENO, &reply, sizeof(reply)))
		reader_send(STDOUT_FILENO, outcome->result.p, outcome->result.len);
	*(bool *)is_answered = true;
}

int main(int argc, char **argv)
{
	uv_loop_t *loop = uv_default_loop();
	struct s3_client *client;
	struct reader_request rq;

	if (argc != 2 || strcmp(argv[1], PACKAGE_VERSION) != 0 ||
	    isfdtype(STDOUT_FILENO, S_IFSOCK) != 1) {
		fputs("cfs-tier-read: only cfs export " PACKAGE_VERSION " runs this program\n",
		      stderr);
		return 2;
	}
	if (!loop || s3_client_new(loop, &client) < 0)
		return 1;
	while (reader_receive(STDOUT_FILENO, &rq, sizeof(rq))) {
		const struct object_request get = { OBJECT_GET, .name = rq.name };
		bool is_answered = false;
		const int r = s3_client_call(client, &rq.tier, &get, answer, &is_answered);

		if (r < 0)
			answer(&is_answered, &(struct s3_outcome){ r });
		while (!is_answered)
			uv_run(loop, UV_RUN_ONCE);
	}
	s3_client_free(client);
	uv_run(loop, UV_RUN_DEFAULT);
	return uv_loop_close(loop) < 0;
}
