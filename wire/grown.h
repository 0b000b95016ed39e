/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_WIRE_GROWN_H
#define CFS_WIRE_GROWN_H

/* The field `ask` of the message `grown`. An older mount takes anything but 0 for GROWN_OR_CUT. */
enum grown_kind {
	GROWN_TO_SIZE = 0,
	GROWN_OR_CUT = 1,
	GROWN_EARLIER =
		2, /* by a change that cuts nothing; the size may have changed again since */
};

#endif
