/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/children.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "common/text_file.h"

#define CHILDREN_FILE "/proc/thread-self/children"

pid_t children_first(void)
{
	return (pid_t)text_file_number(CHILDREN_FILE, "", 10);
}

void children_signal(int signo)
{
	struct text_file list = text_file_open(CHILDREN_FILE, ' ');

	while (text_file_next(&list)) {
		const pid_t pid = (pid_t)strtol(list.line, NULL, 10);

		if (pid > 0)
			kill(pid, signo);
	}
	text_file_close(&list);
}

/* The children of each one that dies become ours. */
void children_kill_all(void)
{
	do
		children_signal(SIGKILL);
	while (waitpid(-1, NULL, __WALL) > 0);
}
