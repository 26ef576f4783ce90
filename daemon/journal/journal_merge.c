/* SPDX-License-Identifier: MIT */
/* Moves the entries of one state file into another. */
#include "config.h"

#include "journal/journal.h"

/* Gives the empty file @to the origin of @from, as if @from had been renamed. */
static void inherit_origin(struct journal_file *to, const struct journal_file *from)
{
	struct journal_origin origin = *from->space.origin;

	if (origin.commit != origin_sum(&origin)) /* unknown, as in release 0.3.0 */
		origin = to->here;
	origin.device = to->here.device;
	origin.inode = to->here.inode;
	origin.path = to->here.path;
	origin.commit = origin_sum(&origin);
	space_put_origin(&to->space, &origin);
	to->is_copy = false;
	to->is_earlier_boot = from->is_earlier_boot;
	to->hides_processes = from->hides_processes;
	to->journal.is_new = false;
}

bool journal_merge(struct journal_file *to, const struct journal_file *from)
{
	if (from->is_copy || journal_is_empty(from))
		return true;
	/* Recovery would leave the entries of a copy alone, so nothing is lost with them. */
	if (to->is_copy)
		journal_clear(to);
	if (journal_is_empty(to))
		inherit_origin(to, from);
	for (uint32_t number = 1; number <= space_n_cells(&from->space); number++)
		if (!space_copy_entry(&to->space, &from->space, number))
			return false;
	return journal_flush(to);
}
