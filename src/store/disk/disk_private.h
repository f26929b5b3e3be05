/* disk_private.h (private to store): what disk.c, disk_info.c and the probe know about the machine under a path. */
#pragma once

#include "store/device.h"
#include "store/disk.h"

/* The directory in /sys of the block device under `path`, partition resolved to its disk for the queue's limits: ret_device has "stat",
 * ret_queue has "queue/". -ENODEV: none (network, overlay, tmpfs, several devices behind one). */
#define DISK_SYS_PATH 256
errint_t disk_block_of(const char *path, char ret_device[DISK_SYS_PATH], char ret_queue[DISK_SYS_PATH]);
errint_t disk_sys_read(const char *dir, const char *name, char *ret, size_t size); /* one small file, trailing newline cut */
errint_t disk_info_of(const char *path, struct disk_info *ret);

/* Of files of disk_system(). */
int disk_fd(struct disk_file *f);
void disk_swap_fds(struct disk_file *a, struct disk_file *b);
