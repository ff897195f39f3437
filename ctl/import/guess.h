#ifndef CTL_IMPORT_GUESS_H
#define CTL_IMPORT_GUESS_H

#include "ctl/import/entry.h"

/*
 * Judges whether bare entries (entry.h) are plain or in base64. "blue" and "8080" are valid base64, so no single value tells.
 * The entries of an input are judged together. Begin with zeroed memory.
 */
struct guess {
	size_t entries, encoded_keys; /* of the bare entries */
	size_t encoded; /* values in base64 that is padded, or decodes to text */
	size_t not_base64, words; /* a word is valid base64 by accident */
	size_t jumbles; /* those of the words that nobody would write, such as "q8tZ" */
	size_t short_texts; /* four characters that decode to ASCII, but not to letters and digits alone */
	size_t foreign; /* those of the words that decode to text, such as "w6kx" */
	size_t opaque; /* long values in base64 that decode to binary data, and may be tokens */
	enum entry_form others; /* the form of the last entry that is not bare */
};

/* The text may be malformed. */
void guess_add(struct guess *g, struct bytes entry);
/* Returns the form of the bare entries, or ENTRY_BARE if that is in doubt. */
enum entry_form guess_form(const struct guess *g);
/* Do all their values look encoded, or all their keys? */
bool guess_values_are_encoded(const struct guess *g);
bool guess_keys_are_encoded(const struct guess *g);
/* Could their values be kept as well as decoded, with different results? */
bool guess_has_two_readings(const struct guess *g);

#endif
