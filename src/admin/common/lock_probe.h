/* lock_probe.h: whether another process holds flock(2) on a file. Any thread; it never waits. */
#pragma once

enum lock_state { LOCK_IS_MISSING, LOCK_IS_FREE, LOCK_IS_HELD };

/* `operation`: LOCK_SH finds only an exclusive lock, and LOCK_EX any. */
enum lock_state lock_probe(const char *path, int operation);
