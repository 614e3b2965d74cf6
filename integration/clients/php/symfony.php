<?php
// Tests the two caches with tags of Symfony Cache, on phpredis: symfony.php HOST PORT sharded|whole STEP...
// The environment variable LOGIN can have the part of the URL before the host.

declare(strict_types=1);

require __DIR__ . '/kit_locks.php';
require '/usr/share/php/Symfony/Component/Cache/autoload.php';

use Psr\Log\AbstractLogger;
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Cache\Adapter\TagAwareAdapter;

// Symfony only logs the errors of Redis. This logger turns them into failures.
function logged($cache)
{
    $cache->setLogger(new class extends AbstractLogger {
        public function log($level, $message, array $context = []): void
        {
            throw new Error("$level: $message");
        }
    });
    return $cache;
}

// Checks the caches that $open returns. Each call of $open stands for a new request, which remembers nothing.
function check(callable $open): void
{
    $numbers = range(1, 60);
    $save = function (array $numbers, string $value) use ($open) {
        $cache = $open();
        foreach ($numbers as $n) {
            $cache->saveDeferred($cache->getItem("item$n")->set($value)->tag(['all', 'rest' . $n % 3]));
        }
        same($cache->commit(), true);
    };
    // Checks the values of all items. $want returns the value for a number, or null.
    $holds = function (callable $want) use ($open, $numbers) {
        $items = iterator_to_array($open()->getItems(array_map(fn ($n) => "item$n", $numbers)));
        same(array_map(fn ($n) => $items["item$n"]->get(), $numbers), array_map($want, $numbers));
    };

    $save($numbers, 'old');
    $holds(fn () => 'old');
    same($open()->invalidateTags(['rest0']), true);
    $holds(fn ($n) => $n % 3 ? 'old' : null);
    $save([3], 'new');
    same($open()->deleteItems(['item2', 'item5']), true);
    same($open()->invalidateTags(['rest1', 'unused']), true);
    $holds(fn ($n) => $n === 3 ? 'new' : ($n % 3 === 2 && $n > 5 ? 'old' : null));
    same($open()->invalidateTags(['all']), true);
    $holds(fn () => null);
    $save($numbers, 'again');
    $holds(fn () => 'again');
    same($open()->clear(), true);
    $holds(fn () => null);
}

$redis = RedisAdapter::createConnection('redis://' . getenv('LOGIN') . "$argv[1]:$argv[2]");

run([
    'sets' => fn () => check(fn () => logged(new RedisTagAwareAdapter($redis, 'sets'))),
    'versions' => fn () => check(fn () => new TagAwareAdapter(logged(new RedisAdapter($redis, 'versions')))),
]);
