/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs run --vm reads from the header of a disk image. */
#ifndef CFS_CLI_PROCESS_VM_IMAGE_H
#define CFS_CLI_PROCESS_VM_IMAGE_H

/* The format of DISK by its name. Prints why and returns NULL if its contents suggest another. */
const char *vm_image_format(const char *verb, const char *disk);
/* Warns if the qcow2 image at the absolute path DISK needs a file outside CFS. */
void vm_image_check_backing(const char *verb, const char *disk);

#endif
