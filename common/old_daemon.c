/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/old_daemon.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "proto/error_texts.h"
#include "proto/proto.h"

bool old_daemon_is_refused(const char *version)
{
	return isdigit((unsigned char)version[0]) && strverscmp(version, PROTO_OLDEST_RELEASE) < 0;
}

void old_daemon_explain(const char *version, int64_t pid, char *text, size_t size)
{
	snprintf(text, size,
		 "redmutexd %s (pid %jd) is too old for this client, which needs %s or "
		 "later" PROTO_TEXT_HINT
		 "stop the programs that hold locks, then restart the daemon",
		 version, (intmax_t)pid, PROTO_OLDEST_RELEASE);
}
