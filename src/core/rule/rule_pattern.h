/* rule_pattern.h: patterns for one name. Private to core.
 *
 *   *  ?  [a-z]  [!a-z]   as in the shell, by bytes; a leading dot is not special
 *   {a,b}                 alternatives, which may hold patterns but no further braces
 *   <number>  <u32>       a positive decimal without leading zeros; the second below 2^32
 *   <label>               letters, digits and inner hyphens, as in a host name
 *   \xNN  \c              the byte NN; the punctuation character c
 *
 * Matching follows all alternatives at once, so no pattern takes exponential time. */
#pragma once

#include "core/op.h"

const char *pattern_fault(struct op_name pattern);               /* NULL: it is valid */
bool pattern_match(struct op_name pattern, struct op_name name); /* the pattern must be valid */
bool pattern_is_literal(struct op_name pattern);                 /* it matches only its own text */
