/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SUPPORT_FAILURE_H
#define REDMUTEXD_TESTS_SUPPORT_FAILURE_H
/*
 * Include this instead of <check.h>. An assertion that fails in a fixture or any other helper is
 * then reported at the test's own line, and the calls that led to it follow the message.
 *
 * The lines come from the stack. Without -g or addr2line(1), the assertion's line is reported.
 */
#include <check.h>
#include <link.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <unwind.h>

enum { FAILURE_CALLS_MAX = 32, FAILURE_TEXT_SIZE = 4000 /* Check allows 4 KiB */ };

/* A fixture may set this, to add a cause to each message. Weak, so that a program has one copy. */
__attribute__((weak)) void (*failure_explain)(FILE *message);

struct failure_call {
	char function[128];
	char file[128]; /* begins with tests/ */
	int line;
};

/* The first object is the program itself. */
static inline int failure_note_base(struct dl_phdr_info *object, size_t, void *base)
{
	*(size_t *)base = object->dlpi_addr;
	return 1;
}

static inline _Unwind_Reason_Code failure_add_address(struct _Unwind_Context *frame, void *command)
{
	size_t base = 0;

	dl_iterate_phdr(failure_note_base, &base);
	/* The return address itself may belong to the next line. */
	fprintf(command, " %zx", (size_t)_Unwind_GetIP(frame) - 1 - base);
	return _URC_NO_REASON;
}

/* Return: a pipe with two lines for each call, its function and its location, or NULL. */
static inline FILE *failure_open_stack(void)
{
	char text[FAILURE_TEXT_SIZE] = "";
	FILE *command = fmemopen(text, sizeof(text) - 1, "w");

	if (!command)
		return NULL;
	fprintf(command, "addr2line 2>/dev/null -f -i -e /proc/%d/exe", (int)getpid());
	_Unwind_Backtrace(failure_add_address, command);
	fclose(command);
	return popen(text, "r");
}

/* Parses PATH:LINE. Return: false unless that is in a test or a fixture. */
static inline bool failure_parse_location(struct failure_call *call, const char *location)
{
	const char *file = NULL;

	for (const char *at = strstr(location, "/tests/"); at; at = strstr(at + 1, "/tests/"))
		file = at + 1;
	if (!file)
		return false;
	return sscanf(file, "%127[^:]:%d", call->file, &call->line) == 2;
}

/* Lists the calls from the assertion up to the test, or its setup. Return: their number. */
static inline int failure_list_calls(struct failure_call calls[FAILURE_CALLS_MAX])
{
	FILE *stack = failure_open_stack();
	char location[4096];
	int n = 0;

	if (!stack)
		return 0;
	while (n < FAILURE_CALLS_MAX) {
		char *function = calls[n].function;

		if (fscanf(stack, "%127s %4095[^\n]", function, location) != 2)
			break;
		/* Go by the function, since addr2line 2.40 can name the wrong file for a header. */
		if (strcmp(function, "suite_run") == 0)
			break;
		/* gcc can split a function, and attributes the inner call to its first line. */
		if (n > 0 && strcmp(function, calls[n - 1].function) == 0)
			continue;
		if (strcmp(function, "failure_report") == 0)
			n = 0;
		else if (failure_parse_location(&calls[n], location))
			n++;
	}
	pclose(stack);
	return n;
}

[[noreturn]] __attribute__((format(printf, 4, 5))) static inline void failure_report(
	const char *file, int line, const char *assertion, const char *format, ...)
{
	const int srcdir_len = (int)(strlen(__FILE__) - strlen("tests/support/failure.h"));
	struct failure_call calls[FAILURE_CALLS_MAX];
	char text[FAILURE_TEXT_SIZE] = "", test_file[4096];
	FILE *message = fmemopen(text, sizeof(text) - 1, "w");
	va_list args;
	int n_calls;

	if (!message)
		_ck_assert_failed(file, line, assertion, NULL);
	va_start(args, format);
	if (format)
		vfprintf(message, format, args);
	else
		fputs(assertion, message);
	va_end(args);
	if (failure_explain)
		failure_explain(message);

	n_calls = failure_list_calls(calls);
	for (int i = 0; i < n_calls - 1; i++)
		fprintf(message, "\n  in %s() at %s:%d", calls[i].function, calls[i].file,
			calls[i].line);
	fclose(message);
	if (n_calls > 0) {
		snprintf(test_file, sizeof(test_file), "%.*s%s", srcdir_len, __FILE__,
			 calls[n_calls - 1].file);
		file = test_file;
		line = calls[n_calls - 1].line;
	}
	_ck_assert_failed(file, line, assertion, "%s", text);
}
#define _ck_assert_failed failure_report /* for ck_assert() and its relatives */

/* The optimizer would turn a test's last call into a jump, which takes the test off the stack. */
#ifdef __clang__
#define NO_TAIL_CALLS __attribute__((disable_tail_calls))
#else
#define NO_TAIL_CALLS __attribute__((optimize("no-optimize-sibling-calls")))
#endif

#undef START_TEST
#define START_TEST(test)                                                                           \
	NO_TAIL_CALLS static void test##_fn(int _i);                                               \
	static const TTest test[] = {                                                              \
		{.name = #test, .fn = test##_fn, .file = __FILE__, .line = __LINE__}};             \
	static void test##_fn([[maybe_unused]] int _i)

#endif
