<?php
// SPDX-License-Identifier: MIT

declare(strict_types=1);

final class LockError extends RuntimeException
{
}

/**
 * A lock that this process owns, so that it survives restarts, stops and crashes of redmutexd.
 *
 * This is an example to copy or translate; doc/own-client.md explains it. It needs 64-bit PHP 8.
 */
final class ProcessLock
{
    private const REPLY_TIMEOUT_MS = 10_000; // for all attempts of a request, on top of its wait
    private const RETRY_PAUSE_US = 50_000;
    private const EACCES = 13;

    /** @var array<int, array<string, self>> By PID and token, so that a forked child leaves its parent's locks alone. */
    private static array $held = [];

    private function __construct(private string $encodedName, private string $token)
    {
    }

    /**
     * Returns null if the lock is still busy after $waitMs.
     *
     * With $ttlMs, the lock ends after that time at the latest. Otherwise it lasts until release() or the process's exit.
     */
    public static function acquire(string $name, int $waitMs = 0, ?int $ttlMs = null): ?self
    {
        $encodedName = rawurlencode($name);
        $pid = getmypid();
        $id = random_int(1, PHP_INT_MAX);
        $startMs = self::nowMs();
        $waitEndMs = $startMs + $waitMs;
        $deadlineMs = $waitEndMs + self::REPLY_TIMEOUT_MS;
        $lease = $ttlMs === null ? 'renew=yes' : "ttl=$ttlMs renew=no";
        $request = "ACQUIRE $encodedName owner=pid:$pid $lease id=$id";
        $since = '';
        do {
            $socket = self::connect($deadlineMs);
            $leftMs = max($waitEndMs - self::nowMs(), 0);
            $reply = self::askOnce($socket, "$request wait=$leftMs$since", $deadlineMs);
            // With since= and the same id=, a repeat gets the lock whose reply was lost.
            $since = ' since=' . ($startMs * 1000);
        } while ($reply === null);

        if (str_starts_with($reply, 'ERR already_locked ')) {
            return null;
        }
        [, $token] = explode(' ', self::requireOk($reply));
        $lock = new self($encodedName, $token);
        self::$held[$pid][$token] = $lock;
        return $lock;
    }

    /** Tells whether the lock is busy, on any host. */
    public static function exists(string $name): bool
    {
        [$reply] = self::ask('EXISTS ' . rawurlencode($name));
        return str_starts_with(self::requireOk($reply), 'OK true');
    }

    /** Throws unless the lock is held, and its lease covers a step of work that takes $stepMs. */
    public function check(int $stepMs = 1000): void
    {
        $sentMs = self::nowMs();
        [$reply] = self::ask("INFO $this->encodedName $this->token");
        preg_match('/ ttl=(\d+)/', self::requireOk($reply), $ttl);
        $leaseEndMs = $sentMs + (int) $ttl[1];
        if (self::nowMs() + $stepMs > $leaseEndMs) {
            throw new LockError('the lease would end during the next step');
        }
    }

    /** Throws if the lock was lost, or if it cannot be released and so may still be held. */
    public function release(): void
    {
        if (!isset(self::$held[getmypid()][$this->token])) {
            return; // this is a second call, or a forked child
        }
        [$reply, $attempts] = self::ask("RELEASE $this->encodedName $this->token");
        unset(self::$held[getmypid()][$this->token]); // only now, so that a call without a reply can be repeated
        if (str_starts_with($reply, 'ERR unavailable ')) {
            return; // the daemon releases the lock as soon as Redis is back
        }
        if (str_starts_with($reply, 'ERR unlock_fail ') && $attempts > 1) {
            return; // an earlier attempt has succeeded, but its reply was lost
        }
        self::requireOk($reply);
    }

    /** exit() and fatal errors skip "finally", and a PHP-FPM worker would keep the locks after its request. */
    public static function releaseLeftovers(): void
    {
        foreach (self::$held[getmypid()] ?? [] as $lock) {
            try {
                try {
                    session_write_close(); // PHP itself would save the session after the release
                } finally {
                    $lock->release();
                }
            } catch (Throwable $error) {
                error_log("while releasing '$lock->encodedName': {$error->getMessage()}");
            }
        }
    }

    /** @return array{string, int} The reply, and how often the request was sent. */
    private static function ask(string $request): array
    {
        $deadlineMs = self::nowMs() + self::REPLY_TIMEOUT_MS;
        for ($attempts = 1;; $attempts++) {
            $reply = self::askOnce(self::connect($deadlineMs), $request, $deadlineMs);
            if ($reply !== null) {
                return [$reply, $attempts];
            }
        }
    }

    /**
     * Closes the socket, and returns the reply. If the request must be repeated, pauses and returns null.
     *
     * @param resource $socket
     */
    private static function askOnce($socket, string $request, int $deadlineMs): ?string
    {
        @fwrite($socket, "$request\n"); // if this fails, so does the read
        do {
            // By default, PHP would stop reading after 60 s.
            $leftMs = max($deadlineMs - self::nowMs(), 1);
            stream_set_timeout($socket, 0, $leftMs * 1000);
            $line = (string) @fgets($socket);
        } while (str_starts_with($line, 'EVENT '));
        fclose($socket);

        if (!str_ends_with($line, "\n") || str_starts_with($line, 'ERR shutting_down ')) {
            usleep(self::RETRY_PAUSE_US);
            return null;
        }
        return rtrim($line);
    }

    /** @return resource */
    private static function connect(int $deadlineMs)
    {
        $path = self::socketPath();
        $errno = 0;
        $reason = 'no reply';
        while (self::nowMs() < $deadlineMs && $errno !== self::EACCES) {
            $socket = @stream_socket_client("unix://$path", $errno, $reason);
            if ($socket !== false) {
                return $socket;
            }
            usleep(self::RETRY_PAUSE_US);
        }
        throw new LockError("cannot reach redmutexd at $path: $reason");
    }

    private static function socketPath(): string
    {
        // The service's locks may be local, and would then not exclude the programs that use this URL.
        if (self::variable('REDMUTEX_URL') !== false) {
            throw new LockError('REDMUTEX_URL is set, but this client works only with the system service');
        }
        $path = self::variable('REDMUTEX_SOCKET') ?: '/run/redmutexd/redmutexd.sock';
        if ($path === 'user') {
            throw new LockError('this client does not support REDMUTEX_SOCKET=user');
        }
        return $path;
    }

    private static function variable(string $name): string|false
    {
        return $_ENV[$name] ?? getenv($name); // frameworks load .env files into $_ENV
    }

    private static function requireOk(string $reply): string
    {
        if (!str_starts_with($reply, 'OK')) {
            throw new LockError($reply);
        }
        return $reply;
    }

    private static function nowMs(): int
    {
        return intdiv(hrtime(true), 1_000_000); // a monotonic clock; PHP has no CLOCK_BOOTTIME
    }
}

// Load this file before your framework: PHP skips a shutdown function if an earlier one exits.
register_shutdown_function([ProcessLock::class, 'releaseLeftovers']);
