<?php
// Tests Laravel's cache locks, and the scripts and transactions of its cache, on phpredis:
// laravel.php HOST PORT sharded|whole STEP...

declare(strict_types=1);

require __DIR__ . '/kit_locks.php';
require '/usr/share/php/Illuminate/Redis/autoload.php';
require '/usr/share/php/Illuminate/Cache/autoload.php';

use Illuminate\Cache\LuaScripts;
use Illuminate\Cache\RedisStore;
use Illuminate\Contracts\Cache\LockTimeoutException;
use Illuminate\Redis\RedisManager;

function store(): RedisStore
{
    global $argv;
    $manager = new RedisManager(null, 'phpredis', ['default' => ['host' => $argv[1], 'port' => $argv[2]]]);
    return new RedisStore($manager, 'lock:laravel');
}

$first = store();
$second = store();
$redis = $first->connection();

// Newer versions of Laravel than the one in Debian can extend a lock. A quorum knows the digest of their script. Redis gets one of our own.
$refresh = function (string $key, string $token, int $seconds) use ($redis) {
    $client = $redis->client();
    $reply = $client->evalSha('d5f94f1848f0c54fff99d99dbc4d54184a157c02', [$key, $token, $seconds], 1);
    if ($reply !== false || !str_starts_with($client->getLastError(), 'NOSCRIPT')) {
        return $reply;
    }
    return $redis->eval("return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('EXPIRE', KEYS[1], ARGV[2]) or 0", 1, $key, $token, $seconds);
};

run([
    'acquire' => function () use ($first, $redis) {
        $lock = $first->lock('acquire', 10);
        same($lock->get(), true);
        same($redis->get('lock:laravel:acquire'), $lock->owner());
        between(9000, $redis->pttl('lock:laravel:acquire'), 10000);
        // Cache::add is a script that sets a key only if it is missing.
        same($first->add('add', 7, 10), true);
        same($first->add('add', 8, 10), false);
        same($first->get('add'), '7');
    },

    // putMany is a transaction. This step needs split_transactions.
    'many' => function () use ($first) {
        $values = [];
        for ($i = 0; $i < 100; $i++) {
            $values["many$i"] = "value $i";
        }
        same($first->putMany($values, 60), true);
        same($first->many(array_keys($values)), $values);
    },

    'contend' => function () use ($first, $second) {
        $lock = $first->lock('contend', 10);
        same($lock->get(), true);
        same($second->lock('contend', 10)->get(), false);
        refused(LockTimeoutException::class, fn () => $second->lock('contend', 10)->betweenBlockedAttemptsSleepFor(50)->block(1));
        same($lock->release(), true);
        same($second->lock('contend', 10)->block(5, fn () => 'its turn'), 'its turn');
        same($second->lock('contend', 10)->get(fn () => 'again'), 'again');
    },

    'extend' => function () use ($first, $redis, $refresh) {
        $lock = $first->lock('extend', 5);
        same($lock->get(), true);
        same($refresh('lock:laravel:extend', $lock->owner(), 10), 1);
        between(6000, $redis->pttl('lock:laravel:extend'), 10000);
        same($refresh('lock:laravel:extend', 'another token', 10), 0);
        same($lock->release(), true);
    },

    'release' => function () use ($first, $second, $redis) {
        $lock = $first->lock('release', 10);
        same($lock->get(), true);
        // Another client may release the lock if it knows the owner's token.
        same($second->restoreLock('release', $lock->owner())->release(), true);
        same($redis->exists('lock:laravel:release'), 0);
        same($lock->release(), false);
        same($second->lock('release', 10)->get(), true);
    },

    'expiry' => function () use ($first, $second, $redis) {
        $lost = $first->lock('expiry', 1);
        same($lost->get(), true);
        $held = $second->lock('expiry', 10)->betweenBlockedAttemptsSleepFor(50);
        same($held->block(10), true);
        same($lost->release(), false);
        same($redis->get('lock:laravel:expiry'), $held->owner());
        between(1000, $redis->pttl('lock:laravel:expiry'), 10000);
        same($held->release(), true);
    },

    'stranger' => function () use ($first, $second, $redis) {
        $lock = $first->lock('stranger', 10);
        same($lock->get(), true);
        same($second->lock('stranger', 10)->release(), false);
        same($redis->eval(LuaScripts::releaseLock(), 1, 'lock:laravel:stranger', 'another token'), 0);
        same($redis->get('lock:laravel:stranger'), $lock->owner());
        same($lock->release(), true);
    },
]);
