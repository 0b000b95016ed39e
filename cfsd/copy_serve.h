/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_COPY_SERVE_H
#define CFS_CFSD_COPY_SERVE_H

#include "cfsd/request.h"

void copy_serve_keys(struct request *r);
void copy_serve_data(struct request *r);

#endif
