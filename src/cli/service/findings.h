/* findings.h: the local changes in a service's targets, as a report has them. Main thread only. */
#pragma once

#include "rollout/report.h"

/* Sets `changed` and `added`. After false, `doctor` and `service diff` show the problem. */
bool findings_read_local(const struct definition *d, struct findings *f);
/* Lines for people on all but `missing`, each with what to do about it. They are safe to show. */
GPtrArray *findings_lines(const char *service, const struct findings *f);
