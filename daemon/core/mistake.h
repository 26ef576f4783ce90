/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_MISTAKE_H
#define REDMUTEXD_CORE_MISTAKE_H
/*
 * Deliberate mistakes, which prove that the simulation would notice such bugs. They exist only in
 * the copy of the core that is compiled with CORE_MISTAKES. Elsewhere CORE_MISTAKE(name) is false.
 */
#include <stdbool.h>

#ifdef CORE_MISTAKES

enum core_mistake {
	CORE_MISTAKE_none,
#define MISTAKE(name, text) CORE_MISTAKE_##name,
#include "core/mistakes.def"
#undef MISTAKE
	N_CORE_MISTAKES
};

/* The mistake that is switched on. The test program defines and sets it. */
extern enum core_mistake core_mistake_on;

#endif

/* With CORE_MISTAKES_OFF, scripts/coverage leaves out the branches that only a mistake takes. */
#if defined(CORE_MISTAKES) && !defined(CORE_MISTAKES_OFF)
#define CORE_MISTAKE(name) (core_mistake_on == CORE_MISTAKE_##name)
#else
#define CORE_MISTAKE(name) false
#endif

/* Deliberate mistakes in stores and in serve/, which tests/torture has to notice. */
#ifdef DAEMON_MISTAKES

enum daemon_mistake {
	DAEMON_MISTAKE_none,
#define MISTAKE(name, text) DAEMON_MISTAKE_##name,
#include "core/mistakes_outside.def"
#undef MISTAKE
	N_DAEMON_MISTAKES
};

extern enum daemon_mistake daemon_mistake_on;

#define DAEMON_MISTAKE(name) (daemon_mistake_on == DAEMON_MISTAKE_##name)

#else

#define DAEMON_MISTAKE(name) false

#endif
#endif
