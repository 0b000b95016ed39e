/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives the image and the volumes of a container the form in which all nodes find the same. */
#ifndef CFS_CLI_JOB_IMAGE_H
#define CFS_CLI_JOB_IMAGE_H

#include "cli/job/declare.h"

/*
 * Makes paths absolute, from the directory of D's file, and adds its digest to a registry's image.
 * An image keeps the digest that it has in OLD, which may be NULL.
 */
bool image_resolve(struct declaration *d, const struct config_job *old, struct unit_error *error);

#endif
