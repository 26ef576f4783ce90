/* SPDX-License-Identifier: MIT */
/* Log lines to standard error or to systemd's journal. */
#include "config.h"

#include "util/log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

constexpr int TEXT_MAX = 2048; /* bytes of a formatted text; a longer one is cut */
constexpr int WORD_MAX = 16;   /* room for the longest prefix, "warning: ", and the LF */
constexpr int STAMP_MAX = 64;  /* room for the time, the name and the pid */

static const struct {
	const char *word;
	int priority; /* syslog(3)'s number for it */
} levels[] = {
	[LOG_LEVEL_ERROR] = {"error", LOG_ERR},
	[LOG_LEVEL_WARNING] = {"warning", LOG_WARNING},
	[LOG_LEVEL_INFO] = {"info", LOG_INFO},
	[LOG_LEVEL_DEBUG] = {"debug", LOG_DEBUG},
};

static enum log_level wanted_level = LOG_LEVEL_INFO;
static bool is_serving;
static bool is_stamped;	    /* nobody else adds the time and the name to a line */
static bool is_copied;	    /* standard error also gets the lines for journald */
static int journal_fd = -1; /* a socket for journald; -1: write to standard error */

void log_set_level(enum log_level level)
{
	wanted_level = level;
}

bool log_wants(enum log_level level)
{
	return level <= wanted_level;
}

void log_serve(void)
{
	is_serving = true;
}

void log_open(void)
{
	/* JOURNAL_STREAM identifies journald's stream. Check that standard error still is that. */
	const char *stream = getenv("JOURNAL_STREAM");
	unsigned long long device, inode;
	struct stat st;

	if (stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
	    fstat(STDERR_FILENO, &st) == 0 && st.st_dev == device && st.st_ino == inode)
		log_to_journal();
}

void log_to_journal(void)
{
	if (journal_fd < 0)
		journal_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	is_copied = false;
}

void log_to_both(void)
{
	log_to_journal();
	is_copied = true;
}

int log_to_file(const char *path)
{
	const int fd =
		open(path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0600);

	if (fd < 0)
		return -errno;
	dup2(fd, STDERR_FILENO);
	close(fd);
	if (journal_fd >= 0)
		close(journal_fd);
	journal_fd = -1;
	is_stamped = true;
	return 0;
}

/* Return: the length. */
static size_t stamp_write(char out[STAMP_MAX])
{
	const time_t now = time(NULL);
	struct tm tm;
	const size_t n = gmtime_r(&now, &tm) ? strftime(out, STAMP_MAX / 2, "%FT%TZ ", &tm) : 0;

	return n + (size_t)snprintf(out + n, STAMP_MAX / 2, "redmutexd[%d]: ", (int)getpid());
}

/*
 * Copies text with everything that is not printable ASCII as \xNN, so that no client can forge a
 * line or control the terminal of a reader. @out: has room for 4 * len + 1 bytes
 */
static size_t text_escape(char *out, const char *text, size_t len)
{
	char *at = out;

	for (size_t i = 0; i < len; i++) {
		if (text[i] >= ' ' && text[i] <= '~')
			*at++ = text[i];
		else
			at += sprintf(at, "\\x%02x", (unsigned char)text[i]);
	}
	return (size_t)(at - out);
}

/* Uses a single write(2), so that lines of processes that share a terminal or pipe do not mix. */
static void line_write(enum log_level level, const char *text, size_t len)
{
	char line[STAMP_MAX + WORD_MAX + 4 * TEXT_MAX];
	size_t n = is_stamped ? stamp_write(line) : 0;

	n += (size_t)snprintf(line + n, WORD_MAX, "%s: ", levels[level].word);
	n += text_escape(line + n, text, len);
	if (n > PIPE_BUF - 1)
		n = PIPE_BUF - 1;
	line[n++] = '\n';
	while (write(STDERR_FILENO, line, n) < 0 && errno == EINTR)
		continue;
}

/* Can standard error take a line at once? Also true on an error, which write(2) then meets. */
static bool is_ready(void)
{
	struct pollfd fd = {.fd = STDERR_FILENO, .events = POLLOUT};

	return poll(&fd, 1, 0) != 0;
}

static void stderr_write(enum log_level level, const char *text, size_t len)
{
	static unsigned n_lost;
	char note[80];

	if (!is_serving) {
		line_write(level, text, len);
		return;
	}
	if (n_lost > 0 && is_ready()) {
		snprintf(note, sizeof(note),
			 "%u log lines were dropped because the output was blocked", n_lost);
		n_lost = 0;
		line_write(LOG_LEVEL_WARNING, note, strlen(note));
	}
	if (is_ready())
		line_write(level, text, len);
	else
		n_lost++;
}

/*
 * Sends a datagram of journald's native protocol (https://systemd.io/JOURNAL_NATIVE_PROTOCOL/).
 * sd_journal_sendv(3) is not used, since it blocks if journald hangs.
 *
 * Return: false if the datagram could not be sent.
 */
static bool journal_write(enum log_level level, const struct log_about *about, const char *text,
			  size_t len)
{
	static const struct sockaddr_un journald = {.sun_family = AF_UNIX,
						    .sun_path = "/run/systemd/journal/socket"};
	char message[4 * TEXT_MAX + 1], fields[4 * TEXT_MAX + 2048];
	size_t n;

	message[text_escape(message, text, len)] = '\0';
	n = (size_t)sprintf(fields, "MESSAGE=%s\nPRIORITY=%d\nSYSLOG_IDENTIFIER=redmutexd\n",
			    message, levels[level].priority);
	if (about && about->mutex)
		n += (size_t)sprintf(fields + n, "MUTEX=%.512s\n", about->mutex);
	if (about && about->store)
		n += (size_t)sprintf(fields + n, "STORE=%.1024s\n", about->store);
	if (about && about->pid)
		n += (size_t)sprintf(fields + n, "PID=%d\n", about->pid);
	return sendto(journal_fd, fields, n, MSG_DONTWAIT | MSG_NOSIGNAL,
		      (const struct sockaddr *)&journald, sizeof(journald)) == (ssize_t)n;
}

void log_write(enum log_level level, const struct log_about *about, const char *format, ...)
{
	char text[TEXT_MAX + 1];
	int saved = errno;
	va_list args;
	size_t len;

	if (!log_wants(level))
		return;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	len = strlen(text);
	if (journal_fd < 0 || !journal_write(level, about, text, len) || is_copied)
		stderr_write(level, text, len);
	errno = saved;
}
