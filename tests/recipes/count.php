<?php
// SPDX-License-Identifier: MIT
// The default client of check_counting.py.

declare(strict_types=1);

require __DIR__ . '/../../examples/protocol/ProcessLock.php';

function increment(string $file): void
{
    $lock = ProcessLock::acquire('counter', waitMs: 60_000) ?? throw new LockError('the lock is busy');
    try {
        $number = (int) file_get_contents($file);
        usleep(5000);
        $lock->check();
        file_put_contents($file, $number + 1);
    } finally {
        $lock->release();
    }
}

while (($line = fgets(STDIN)) !== false) {
    for ($i = 0; $i < (int) $line; $i++) {
        increment($argv[1]);
    }
    echo "done\n";
}
