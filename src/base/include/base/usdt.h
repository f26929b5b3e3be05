/* usdt.h: static probes for tracers (bpftrace, perf, SystemTap), provider "coterie": one instruction that does nothing until somebody
 * attaches to it. Without <sys/sdt.h> at build time there are none. Arguments are integers and pointers that are at hand anyway, without
 * side effects. docs/internals/probes.md lists them. Not for pure folders. Any thread. */
#pragma once

#ifdef COTERIE_USDT
#include <sys/sdt.h>
#define USDT1(name, a) DTRACE_PROBE1(coterie, name, a)
#define USDT2(name, a, b) DTRACE_PROBE2(coterie, name, a, b)
#define USDT3(name, a, b, c) DTRACE_PROBE3(coterie, name, a, b, c)
#define USDT4(name, a, b, c, d) DTRACE_PROBE4(coterie, name, a, b, c, d)
#else /* what is only traced stays used */
#define USDT1(name, a) ((void)sizeof(a))
#define USDT2(name, a, b) ((void)sizeof(a), (void)sizeof(b))
#define USDT3(name, a, b, c) ((void)sizeof(a), (void)sizeof(b), (void)sizeof(c))
#define USDT4(name, a, b, c, d) ((void)sizeof(a), (void)sizeof(b), (void)sizeof(c), (void)sizeof(d))
#endif
