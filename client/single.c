/* SPDX-License-Identifier: MIT */
/*
 * The command and the daemon in one program, for machines on which nothing is installed. It is the
 * daemon if its name is `redmutexd`, or if its first argument is `daemon`.
 */
#include "config.h"

#include "client/single.h"

#include <link.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/process.h"

#ifdef HAVE_TLS
#include <openssl/opensslv.h>
#define TLS_LIBRARY OPENSSL_VERSION_TEXT
#else
#define TLS_LIBRARY "none"
#endif

static char daemon_name[] = "redmutexd";

/*
 * Makes the relocated constants read-only, such as tables of functions. That is the job of the
 * dynamic linker, and musl omits it in a static program.
 */
static int protect_relro(struct dl_phdr_info *program, size_t, void *)
{
	const uintptr_t page_mask = ~((uintptr_t)sysconf(_SC_PAGESIZE) - 1);

	for (size_t i = 0; i < program->dlpi_phnum; i++) {
		const ElfW(Phdr) *segment = &program->dlpi_phdr[i];
		const uintptr_t address = program->dlpi_addr + segment->p_vaddr;
		const uintptr_t start = address & page_mask;
		const uintptr_t end = (address + segment->p_memsz) & page_mask;

		if (segment->p_type != PT_GNU_RELRO)
			continue;
		if (mprotect((void *)start, end - start, PROT_READ) < 0)
			perror("redmutex: warning: cannot make relocations read-only");
	}
	return 1; /* the program is the first object */
}

static int run_daemon(int argc, char **argv)
{
	argv[0] = daemon_name; /* an upgrade runs the file again with these arguments */
	process_set_name(daemon_name);
	return redmutexd_main(argc, argv);
}

static void add_to_help(void)
{
	puts("redmutex daemon [OPTION...] runs redmutexd in the foreground.");
}

static void add_to_version(void)
{
	puts("single binary (command and daemon), built without libsystemd");
	puts("TLS: " TLS_LIBRARY);
}

static int run_command(int argc, char **argv)
{
	const char *word = argc > 1 ? argv[1] : "";

	if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 ||
	    (argc == 2 && strcmp(word, "help") == 0))
		atexit(add_to_help);
	if (strcmp(word, "--version") == 0 || strcmp(word, "-V") == 0)
		atexit(add_to_version);
	return redmutex_main(argc, argv);
}

int main(int argc, char **argv)
{
	const char *slash = strrchr(argv[0], '/');

	dl_iterate_phdr(protect_relro, NULL);
	if (strcmp(slash ? slash + 1 : argv[0], daemon_name) == 0)
		return run_daemon(argc, argv);
	if (argc > 1 && strcmp(argv[1], "daemon") == 0)
		return run_daemon(argc - 1, argv + 1);
	if (argc == 3 && strcmp(argv[1], "help") == 0 && strcmp(argv[2], "daemon") == 0) {
		argv[2] = "--help";
		return run_daemon(argc - 1, argv + 1);
	}
	return run_command(argc, argv);
}
