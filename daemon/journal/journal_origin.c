/* SPDX-License-Identifier: MIT */
/* Recognizes the machine that wrote a state file. */
#include "config.h"

#include "journal/journal_origin.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The hash of a file's first line; the hash of "" if the file can't be read. */
static uint64_t line_hash(const char *directory, const char *name)
{
	char path[512], line[128] = "";
	FILE *in;

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	in = fopen(path, "re");
	if (in && !fgets(line, sizeof(line), in))
		*line = '\0';
	if (in)
		fclose(in);
	return journal_hash(line);
}

/* Hashes the addresses of physical network cards only: bridges and containers get random ones. */
static void find_cards(uint64_t cards[ORIGIN_CARDS_MAX])
{
	const uint64_t permanent = journal_hash("0\n");
	unsigned n = 0;
	glob_t found;

	if (glob("/sys/class/net/*/device/net/*", 0, NULL, &found) != 0)
		return;
	for (size_t i = 0; i < found.gl_pathc && n < ORIGIN_CARDS_MAX; i++)
		if (line_hash(found.gl_pathv[i], "addr_assign_type") == permanent)
			cards[n++] = line_hash(found.gl_pathv[i], "address");
	globfree(&found);
}

static uint64_t namespace_id(const char *path)
{
	struct stat status;

	return stat(path, &status) == 0 ? status.st_ino : 0;
}

void origin_find(struct journal_origin *here, const char *path, int fd,
		 const unsigned char boot[JOURNAL_BOOT_SIZE])
{
	char host_name[256] = "";
	struct stat status = {0};

	fstat(fd, &status);
	gethostname(host_name, sizeof(host_name) - 1);
	*here = (struct journal_origin){
		.device = status.st_dev,
		.inode = status.st_ino,
		.path = journal_hash(path),
		.machine_id = line_hash("/etc", "machine-id"),
		.host_name = journal_hash(host_name),
		.pid_namespace = namespace_id("/proc/self/ns/pid"),
		.net_namespace = namespace_id("/proc/self/ns/net"),
	};
	memcpy(here->boot, boot, sizeof(here->boot));
	find_cards(here->cards);
	here->commit = origin_sum(here);
}

uint64_t origin_sum(const struct journal_origin *origin)
{
	return journal_checksum(origin->boot, sizeof(*origin) - sizeof(origin->commit));
}

static bool is_known(const struct journal_origin *file)
{
	return file->commit != 0 && file->commit == origin_sum(file);
}

/* Tells apart two machines with the same machine id. */
static bool same_hardware(const struct journal_origin *file, const struct journal_origin *here)
{
	/* A container has no network card of its own, so compare the host names. */
	if (!file->cards[0] || !here->cards[0])
		return file->host_name == here->host_name;
	for (unsigned i = 0; i < ORIGIN_CARDS_MAX && file->cards[i]; i++)
		for (unsigned j = 0; j < ORIGIN_CARDS_MAX; j++)
			if (file->cards[i] == here->cards[j])
				return true;
	return false;
}

bool origin_is_earlier_boot(const struct journal_origin *file, const struct journal_origin *here)
{
	return is_known(file) && memcmp(file->boot, here->boot, sizeof(file->boot)) != 0;
}

bool origin_is_elsewhere(const struct journal_origin *file, const struct journal_origin *here)
{
	if (!is_known(file))
		return false;
	/* The same boot and inode mean this machine, even if its host name has changed. */
	if (!origin_is_earlier_boot(file, here) && file->device == here->device &&
	    file->inode == here->inode)
		return false;
	/* A moved file keeps its path or its inode. A copy for a second daemon keeps neither. */
	return (file->path != here->path && file->inode != here->inode) ||
	       file->machine_id != here->machine_id || !same_hardware(file, here);
}

bool origin_hides_processes(const struct journal_origin *file, const struct journal_origin *here)
{
	return is_known(file) && !origin_is_earlier_boot(file, here) &&
	       file->pid_namespace != here->pid_namespace;
}
