/* examples.h: translates between the commands of an example in version 0.4.0 and those of today,
 * which call coterie-adapter. It works on texts, and keeps all other lines. Any thread.
 * The results are to g_free. */
#pragma once

/* Returns NULL unless the definition has the old example's `reload`. Then each command that is
 * still the old example's is replaced. */
char *examples_update(const char *name, const char *text);

/* The definition for a node of 0.4.0, which lacks coterie-adapter. If a command has no old form,
 * the result has an unknown key that names the remedy, so that the node refuses it at once. */
char *examples_for_0_4(const char *name, const char *text);
