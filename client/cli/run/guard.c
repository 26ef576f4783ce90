/* SPDX-License-Identifier: MIT */
/*
 * The guard of `redmutex run`: acquires the locks, starts the command, and ends the command's work
 * before a lease is over. Its parent is the front: see run.h.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <syslog.h>

#include "client/cli/run/run.h"

enum {
	/* SIGTERM is sent when this time or a third of the lease is left, whichever is less. */
	EXPIRING_MS = 5000,
	/* SIGKILL is sent when this time or a twentieth of the lease is left, whichever is less. */
	SPARE_MS = 100,
	HUNG_UP_GRACE_MS = 250, /* --grace at most: a stopping daemon keeps the lock only 1 s */
	LINGER_MS = 100,	/* how long the command's children get to exit right after it */
	SEARCH_MS = 500,	/* between two searches for services or background work */
	WAITED_MS = 10,	    /* after a longer wait for a lock, check whether the front is stopped */
	KILL_AGAIN_MS = 20, /* between two SIGKILLs: the tree may have forked since the last one */
};

static struct {
	int front_fd;  /* -1: the front has left, and this process is in the background */
	int signal_fd; /* for SIGCHLD; other signals count only if the front relays them */

	bool ended; /* the command has ended; what it has started may go on */
	bool alone; /* no child is left */
	int status; /* of the command, from waitpid(2) */

	bool front_ended;
	bool interrupted;  /* the front has got SIGINT, SIGQUIT, SIGTERM or SIGHUP */
	bool lost;	   /* a lock is lost, or about to be */
	bool pointless;	   /* a lock is lost, with --on-lost=kill: start nothing, end all work */
	char reason[384];  /* the message about the loss, until it is written */
	int64_t look_us;   /* when to look at the leases again */
	int64_t kill_us;   /* when SIGKILL is due; INT64_MAX: it is not */
	int64_t search_us; /* when to search for services or background work */
	int group_signo;   /* the last signal that was sent to the whole group */
	int64_t group_us;  /* when group_signo came */
} guard = {.kill_us = INT64_MAX};

static void report(int event, int value)
{
	const struct run_report report = {event, value};

	send(guard.front_fd, &report, sizeof(report), MSG_NOSIGNAL);
}

/* ---- the end of a lock ---- */

/* Exempts services from the locks, unless --children covers them or the work is being ended. */
static void leave_services(enum tree_look look)
{
	if (look == TREE_ALL && (guard.front_ended || WIFSIGNALED(guard.status)))
		look = TREE_AFTER_SIGNAL;
	if (!guard.pointless && cmd.rest != CMD_AWAIT_REST)
		tree_leave_services(guard.ended ? 0 : run.command, look);
}

/* A lock is lost or about to expire: ends the command. If the command has already exited, its
 * background work is spared: it may be an application that a deployment has started. */
static void lose(const char *name, const char *reason, int64_t grace_ms)
{
	if (guard.lost)
		return;
	guard.lost = true;
	if (guard.front_fd < 0)
		syslog(LOG_WARNING, "%s: %s; what %s has left in the background goes on", name,
		       reason, run.argv[0]);
	if (guard.ended && cmd.rest != CMD_AWAIT_REST)
		return;
	snprintf(guard.reason, sizeof(guard.reason), "%s: %s%s", name, reason,
		 cmd.ignore_loss ? "; the command goes on without it" : "");
	if (cmd_tell("%s", guard.reason))
		guard.reason[0] = '\0';
	if (cmd.ignore_loss)
		return;
	leave_services(TREE_ALL);
	guard.pointless = true;
	guard.kill_us = after_ms(grace_ms);
	tree_signal(SIGTERM);
}

static void on_lost(redmutex_t *rm, const struct redmutex_event *event, void *arg)
{
	int64_t grace_ms = cmd.grace_ms;

	(void)rm, (void)arg;
	if (strcmp(event->reason, "expired") == 0 || strcmp(event->reason, "unavailable") == 0)
		grace_ms = 0;
	else if (strcmp(event->reason, "shutdown") == 0 ||
		 strcmp(event->reason, "disconnected") == 0)
		grace_ms = least(grace_ms, HUNG_UP_GRACE_MS);
	lose(event->name, text_of("the lock was lost: %s", event->reason).s, grace_ms);
}

/*
 * Ends the command before a lease is over. The guard uses its own clock, since a daemon that hangs
 * sends no warning. It looks again after half of the time that is left: by then redmutex_check()
 * knows of a renewal.
 */
static void check_leases(void)
{
	guard.look_us = INT64_MAX;
	for (unsigned i = 0; i < run.n_locks && !guard.lost && !cmd.ignore_loss; i++) {
		const struct redmutex_lock *lock = &run.locks[i].lock;
		const int64_t margin_ms = least(lock->ttl_ms / 3, EXPIRING_MS);
		int64_t left_ms;

		if (!run.locks[i].held)
			continue;
		if (redmutex_check(cmd.rm, lock->lock, &left_ms) < 0)
			left_ms = 0;
		if (left_ms <= margin_ms)
			lose(run.locks[i].name,
			     cmd.lock.renew == REDMUTEX_RENEW_YES
				     ? "the lease runs out and is not renewed: ending the command"
				     : "the lease runs out and is not renewed: ending the command; "
				       "with --renew the lock lasts as long as the command",
			     left_ms - least(lock->ttl_ms / 20, SPARE_MS));
		guard.look_us = least(guard.look_us, after_ms((left_ms - margin_ms) / 2 + 1));
	}
}

/* ---- signals ---- */

/* Reads a signal from the front. Return: as cmd_signal_next(); SIGKILL: the front is dead. */
static int read_signal(void)
{
	int signo;
	const ssize_t n = recv(guard.front_fd, &signo, sizeof(signo), MSG_DONTWAIT);

	return n > 0 ? signo : n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : SIGKILL;
}

/* The `stop` of struct cmd_wait: lets the front stop, and returns when it continues. */
static void pause_front(void)
{
	struct pollfd front = {.fd = guard.front_fd, .events = POLLIN};
	int signo;

	report(RUN_MAY_STOP, 0);
	do
		poll(&front, 1, -1);
	while ((signo = read_signal()) != SIGKILL && signo != SIGCONT);
}

/* --children: signals the processes that the command has left. They may have their own session
 * and ignore Ctrl-C, so the signals of the keyboard become SIGTERM. */
static void signal_children(int signo)
{
	if (cmd.rest == CMD_AWAIT_REST)
		tree_signal(signo == SIGINT || signo == SIGQUIT ? SIGTERM : signo);
}

/* Forwards a signal from the front to the command, unless its whole process group has got it. */
static void pass_on(void)
{
	const int relayed = read_signal(), signo = abs(relayed);
	pid_t group;

	guard.front_ended |= signo == SIGKILL;
	if (signo == 0 || guard.front_ended)
		return;
	if (relayed < 0)
		report(RUN_MAY_STOP, 0);
	guard.interrupted |=
		signo == SIGINT || signo == SIGQUIT || signo == SIGTERM || signo == SIGHUP;
	if (guard.ended) {
		signal_children(signo);
		return;
	}
	/* timeout(1) signals `run`, then its group. Only one signal goes to the command. */
	if (signo == guard.group_signo && redmutex_now_us() < guard.group_us + RUN_GROUP_MS * 1000)
		return;
	if (!run_witness_saw(signo)) {
		kill(run.command, signo);
		return;
	}
	group = getpgid(run.command);
	if (group > 0 && group != run.group) /* it made its own group, as timeout(1) does */
		kill(-group, signo);
	else if (signo == SIGCONT) /* a relayed stop may have come after the group's SIGCONT */
		kill(run.command, signo);
	guard.group_signo = signo;
	guard.group_us = redmutex_now_us();
}

/* ---- the command ---- */

/* Kills the witness, after moving it out of the front's process group. Its exit could otherwise
 * orphan that group, as under cron: the kernel then sends SIGHUP if a process in it is stopped. */
static void end_witness(void)
{
	if (run.witness > 0)
		setpgid(run.witness, run.guard);
	if (run.witness > 0 && kill(run.witness, SIGKILL) == 0)
		waitpid(run.witness, NULL, 0);
	run.witness = 0;
}

static void reap(void)
{
	struct signalfd_siginfo info;
	int status;
	pid_t pid;

	if (read(guard.signal_fd, &info, sizeof(info)) < 0)
		return;
	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (pid == run.witness) /* killed with its group */
			run.witness = 0;
		if (pid != run.command)
			continue;
		guard.ended = true;
		guard.status = status;
		guard.search_us = after_ms(LINGER_MS);
		end_witness();
		/* If the whole group got SIGKILL, the front dies next: kill all work despite -o. */
		if (cmd.rest == CMD_LEAVE_REST && status == SIGKILL && !guard.pointless)
			guard.front_ended = poll(&(struct pollfd){guard.front_fd, POLLRDHUP, 0}, 1,
						 RUN_ANSWER_MS) > 0;
		if (guard.interrupted && status != 0)
			signal_children(SIGTERM);
	}
	guard.alone = pid < 0 && errno == ECHILD;
}

/* Has all work ended that the locks cover? */
static bool is_over(void)
{
	const int rest = guard.pointless ? CMD_AWAIT_REST : (int)cmd.rest;

	if (!guard.ended)
		return false;
	if (guard.alone || rest == CMD_LEAVE_REST || (rest == CMD_HOLD_FOR_REST && guard.lost))
		return true;
	leave_services(TREE_ALL);
	return tree_find(NULL) == 0;
}

/* Replaces inherited descriptors by /dev/null: the reader of a pipe would otherwise see no EOF. */
static void close_inherited(void)
{
	const int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
	glob_t paths = {0};

	glob("/proc/self/fd/*", GLOB_NOSORT, NULL, &paths);
	for (size_t i = 0; i < paths.gl_pathc; i++) {
		const int fd = atoi(paths.gl_pathv[i] + strlen("/proc/self/fd/"));

		if (fcntl(fd, F_GETFD) == 0) /* no FD_CLOEXEC: so it is inherited */
			dup2(null_fd, fd);
	}
	globfree(&paths);
}

/* The command has left work in the background: lets the front end, and keeps the locks. */
static void go_on(void)
{
	const struct process *rest;
	const size_t n = tree_find(&rest);

	if (guard.front_fd < 0 || guard.pointless || cmd.rest != CMD_HOLD_FOR_REST || n == 0)
		return;
	if (!cmd.quiet)
		cmd_tell("%s stays locked: %s has ended and left %s (pid %d)%s at work; see "
			 "--children and -o",
			 run.locks[0].name, run.argv[0], rest->comm, (int)rest->pid,
			 n > 1 ? " and others" : "");
	report(RUN_GOES_ON, guard.status);
	kill(run.front, SIGCHLD);
	close(guard.front_fd);
	guard.front_fd = -1;
	close_inherited();
	if (chdir("/") < 0)
		syslog(LOG_WARNING, "/: %m");
}

static void supervise(void)
{
	struct pollfd fds[3] = {
		{.events = POLLIN}, {.events = POLLIN}, {.fd = guard.signal_fd, .events = POLLIN}};

	while (!guard.front_ended && !is_over()) {
		const int64_t next_us = least(guard.look_us, least(guard.kill_us, guard.search_us));

		fds[0].fd = redmutex_fd(cmd.rm); /* negative once the connection is lost */
		fds[1].fd = guard.front_fd;
		if (poll(fds, 3, cmd_timeout(next_us)) < 0)
			continue;
		/* The locks come first: the command must not run without them. */
		if (fds[0].fd >= 0 && fds[0].revents != 0)
			redmutex_dispatch(cmd.rm);
		if (redmutex_now_us() >= guard.look_us)
			check_leases();
		if (redmutex_now_us() >= guard.kill_us) {
			tree_signal(SIGKILL);
			guard.kill_us = after_ms(KILL_AGAIN_MS);
		}
		if (fds[2].revents != 0)
			reap();
		if (fds[1].revents != 0)
			pass_on();
		if (redmutex_now_us() < guard.search_us || guard.front_ended)
			continue;
		guard.search_us = after_ms(SEARCH_MS);
		if (!guard.ended)
			leave_services(TREE_CHILDREN);
		else if (!is_over())
			go_on();
	}
	end_witness();
}

/* ---- the locks ---- */

/* Releases all locks. Return: false: the daemon answered that one of them was no longer held. */
static bool release_all(void)
{
	bool held = true;

	for (struct cmd_wait *wait = run.locks; wait < run.locks + run.n_locks; wait++) {
		wait->done = true;
		if (wait->held && redmutex_check(cmd.rm, wait->lock.lock, NULL) == 0)
			cmd_sent(wait, redmutex_release_async(cmd.rm, wait->name, wait->lock.lock,
							      cmd_on_answer, wait, NULL));
	}
	for (unsigned i = 0; i < run.n_locks && cmd_await(&run.locks[i]) != REDMUTEX_ETIMEDOUT; i++)
		held = held && run.locks[i].error != REDMUTEX_EUNLOCK_FAIL;
	return held;
}

/* Waits for one lock. Return: false: it was not acquired, and guard.status is set. */
static bool acquire(struct cmd_wait *wait)
{
	struct process front;

	wait->fd = guard.front_fd;
	wait->next_signal = read_signal;
	wait->stop = pause_front;
	wait->pointless = &guard.pointless;
	wait->front = run.front;
	wait->nested = cmd_is_nested(wait->name);
	while (cmd_wait(wait) && !guard.pointless) {
		if (wait->nested || redmutex_now_us() - wait->begun_us < WAITED_MS * 1000 ||
		    !process_read(wait->front, &front) || !front.stopped)
			return true;
		/* The front got SIGSTOP, which it can't relay: free the lock until it continues. */
		cmd_give_back(wait);
		pause_front();
	}
	guard.status = (guard.pointless ? EXIT_LOST : cmd_wait_failed(wait)) << 8;
	if (wait->signo != 0)
		guard.status = wait->signo;
	return false;
}

/* Acquires the locks one after the other, and starts the command. Return: as acquire(). */
static bool start(void)
{
	for (unsigned i = 0; i < run.n_locks; i++)
		if (!acquire(&run.locks[i]))
			return false;
	if (cmd.verbose)
		cmd_tell("getting the lock%s took %.6f seconds", run.n_locks > 1 ? "s" : "",
			 (double)(redmutex_now_us() - cmd.begun_us) / 1e6);
	check_leases();
	run_set_environment();
	guard.status = (guard.pointless ? EXIT_LOST : run_start_command()) << 8;
	return run.command > 0;
}

void run_guard(int front_fd, int signal_fd)
{
	guard.front_fd = front_fd;
	guard.signal_fd = signal_fd;
	run.guard = getpid();
	prctl(PR_SET_NAME, RUN_GUARD_NAME);
	strncpy(cmd.title, RUN_GUARD_NAME, cmd.title_size); /* also erases the rest of the title */
	if (run.group != 0)
		setpgid(0, 0);
	redmutex_take_over(cmd.rm);
	/* The user's own daemon may end before the command: the next one takes over the lock. */
	if (cmd.user) {
		cmd.lock.owner = REDMUTEX_OWNER_PID;
		cmd.lock.owner_pid = run.guard;
	}
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	redmutex_on_lost(cmd.rm, on_lost, NULL);
	if (!start()) { /* don't test the status: with -E 0 it is 0 without a lock */
		for (struct cmd_wait *wait = run.locks; wait < run.locks + run.n_locks; wait++)
			if (wait->held && redmutex_check(cmd.rm, wait->lock.lock, NULL) == 0)
				cmd_give_back(wait);
		end_witness();
		report(RUN_ENDED, guard.status);
		return;
	}
	cmd.nothing_ran = false;
	report(RUN_STARTED, run.command);
	tree_leave(run.witness);
	guard.search_us = after_ms(SEARCH_MS);
	supervise();
	if (guard.front_ended) {
		leave_services(TREE_ALL);
		tree_kill();
		return;
	}
	if ((!release_all() && !cmd.ignore_loss) || guard.pointless)
		guard.status = EXIT_LOST << 8;
	if (guard.reason[0] != '\0')
		cmd_complain("%s", guard.reason);
	report(RUN_ENDED, guard.status);
}
