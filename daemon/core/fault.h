/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_FAULT_H
#define REDMUTEXD_CORE_FAULT_H
/*
 * Deliberate mistakes, which prove that the simulation would notice such faults. They exist only in
 * the copy of the core that is compiled with CORE_FAULTS. Elsewhere CORE_FAULT(name) is false.
 */
#include <stdbool.h>

#ifdef CORE_FAULTS

enum core_fault {
	CORE_FAULT_none,
#define FAULT(name, text) CORE_FAULT_##name,
#include "core/faults.def"
#undef FAULT
	N_CORE_FAULTS
};

/* The mistake that is switched on. The test program defines and sets it. */
extern enum core_fault core_fault_on;

#endif

/* With CORE_FAULTS_OFF, scripts/coverage leaves out the branches that only a mistake takes. */
#if defined(CORE_FAULTS) && !defined(CORE_FAULTS_OFF)
#define CORE_FAULT(name) (core_fault_on == CORE_FAULT_##name)
#else
#define CORE_FAULT(name) false
#endif

/* Deliberate mistakes in stores and in serve/, which tests/torture has to notice. */
#ifdef DAEMON_FAULTS

enum daemon_fault {
	DAEMON_FAULT_none,
#define FAULT(name, text) DAEMON_FAULT_##name,
#include "core/faults_outside.def"
#undef FAULT
	N_DAEMON_FAULTS
};

extern enum daemon_fault daemon_fault_on;

#define DAEMON_FAULT(name) (daemon_fault_on == DAEMON_FAULT_##name)

#else

#define DAEMON_FAULT(name) false

#endif
#endif
