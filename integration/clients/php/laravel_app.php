<?php
// Tests Laravel's locks and its rate limiter with the prefixes of a new project:
// laravel_app.php VERSION phpredis|predis DATABASE OTHER_PORT HOST PORT sharded|whole STEP...
//
// A second instance of the application uses OTHER_PORT. The code is always that of Debian's Laravel.

declare(strict_types=1);

require __DIR__ . '/kit_locks.php';
require '/usr/share/php/Illuminate/Redis/autoload.php';
require '/usr/share/php/Illuminate/Cache/autoload.php';
require_once '/usr/share/php/Predis/autoload.php';

use Illuminate\Cache\RateLimiter;
use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Contracts\Cache\LockTimeoutException;
use Illuminate\Redis\RedisManager;

// The prefixes of the connection and of the cache.
const PREFIXES = [
    8 => ['laravel_database_', 'laravel_cache:'],
    10 => ['laravel_database_', 'laravel_cache_:'],
    11 => ['laravel_database_', 'laravel_cache_'],
    12 => ['laravel-database-', 'laravel-cache-'],
];

// Like the store of Laravel 11 and later, this one adds no colon to its prefix.
class Store extends RedisStore
{
    public function setPrefix($prefix)
    {
        $this->prefix = $prefix;
    }
}

[$version, $driver, $database, $otherPort] = array_splice($argv, 1, 4);

$application = function (string $port) use ($argv, $version, $driver, $database): Repository {
    $server = ['host' => $argv[1], 'port' => $port];
    $store = new Store(new RedisManager(null, $driver, [
        'options' => ['prefix' => PREFIXES[$version][0]],
        'locks' => $server + ['database' => $database],
        'cache' => $server + ['database' => '1'],
    ]), PREFIXES[$version][1], 'cache');
    return new Repository($store->setLockConnection('locks'));
};
$first = $application($argv[2]);
$second = $application($otherPort);

run([
    'contend' => function () use ($first, $second) {
        $lock = $first->lock('lock:contend', 120);
        same($lock->get(), true);
        between(60, $second->lockConnection()->ttl($second->getPrefix() . 'lock:contend'), 120);
        same($second->lock('lock:contend', 120)->get(), false);
        refused(LockTimeoutException::class, fn () => $second->lock('lock:contend', 120)->block(0));
        same($lock->release(), true);
        same($second->lock('lock:contend', 120)->block(10, fn () => 'its turn'), 'its turn');
        same($first->lock('lock:contend', 120)->get(fn () => 'again'), 'again');
    },

    'owner' => function () use ($first, $second) {
        $lock = $first->lock('lock:owner', 120);
        same($lock->get(), true);
        same($second->lock('lock:owner', 120)->release(), false);
        $isOwner = fn ($lock) => (fn () => $this->isOwnedByCurrentProcess())->call($lock); // public in later versions
        same([$isOwner($lock), $isOwner($second->lock('lock:owner', 120))], [true, false]);
        same($second->restoreLock('lock:owner', $lock->owner())->release(), true);
        same([$isOwner($lock), $lock->release()], [false, false]);
    },

    'force' => function () use ($first, $second) {
        $lost = $first->lock('lock:force', 120);
        same($lost->get(), true);
        $held = $second->lock('lock:force', 120);
        $held->forceRelease();
        same([$held->get(), $lost->release(), $held->release()], [true, false, true]);
    },

    'limit' => function () use ($first, $second) {
        $limiters = [new RateLimiter($first), new RateLimiter($second)];
        $limiters[0]->clear('login');
        $allowed = array_map(fn ($i) => $limiters[$i % 2]->attempt('login', 3, fn () => true, 600), range(0, 4));
        same($allowed, [true, true, true, false, false]);
        between(1, $limiters[1]->availableIn('login'), 600);
    },

    'keep' => fn () => same($first->lock('lock:report', 120)->get(), true),
]);
