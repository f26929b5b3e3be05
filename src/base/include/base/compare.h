/* compare.h: comparison functions that order strings by their bytes, as strcmp does. Pure. */
#pragma once

/* For an array of strings, with qsort or g_ptr_array_sort: `a` and `b` point to its elements. */
int compare_string_elements(const void *a, const void *b);
/* For the keys of a GTree: `a` and `b` are the strings. */
int compare_string_keys(const void *a, const void *b, void *unused);
