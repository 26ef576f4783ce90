/* SPDX-License-Identifier: MIT */
/* Links between locks and their holders. */
#include "config.h"

#include "core/data/holder.h"

void holder_init(struct holder *holder, const struct holder_class *class, enum holder_kind kind)
{
	*holder = (struct holder){.class = class, .kind = kind};
	TAILQ_INIT(&holder->owned);
	TAILQ_INIT(&holder->acquired);
}

void holder_tie_lock(struct lock *lock, struct holder *owner, struct holder *acquirer)
{
	lock->owner = owner;
	TAILQ_INSERT_TAIL(&owner->owned, lock, owned_entry);
	owner->n_owned++;
	lock->acquirer = acquirer;
	if (acquirer) {
		TAILQ_INSERT_TAIL(&acquirer->acquired, lock, acquired_entry);
		acquirer->n_acquired++;
	}
}

void holder_forget_acquirer(struct lock *lock)
{
	if (!lock->acquirer)
		return;
	TAILQ_REMOVE(&lock->acquirer->acquired, lock, acquired_entry);
	lock->acquirer->n_acquired--;
	lock->acquirer = NULL;
}

void holder_untie_lock(struct lock *lock)
{
	struct holder *owner = lock->owner;

	holder_forget_acquirer(lock);
	lock->owner = NULL;
	TAILQ_REMOVE(&owner->owned, lock, owned_entry);
	if (--owner->n_owned == 0 && owner->class && owner->class->idle)
		owner->class->idle(owner);
}
