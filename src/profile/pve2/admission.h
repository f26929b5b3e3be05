/* admission.h: limits the descriptors that clients of pve2 can occupy.
 *
 * libqb asks whether a client is admitted only after its first message, and waits for that without
 * a limit. So only the newest silent connections are kept, counted apart for root, www-data and
 * others, and www-data's admitted ones get a quarter of the descriptors. One thread at a time. */
#pragma once

void admission_add(int fd, bool admitted); /* libqb has begun to watch fd, and still owns it */
void admission_remove(int fd);
bool admission_has_room(void); /* for another client of www-data */
