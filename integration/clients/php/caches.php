<?php
// Calls Laravel's cache and Symfony's caches with tags for a test, which sends the requests. See cacheRequest in frameworks_caches_test.go.

declare(strict_types=1);

require __DIR__ . '/kit_locks.php';
require '/usr/share/php/Illuminate/Redis/autoload.php';
require '/usr/share/php/Illuminate/Cache/autoload.php';
require '/usr/share/php/Symfony/Component/Cache/autoload.php';

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Redis\RedisManager;
use Psr\Log\AbstractLogger;
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Cache\Adapter\TagAwareAdapter;

// A key such as name.2.17 has the tag "group2".
function tagOf(string $key): string
{
    return 'group' . explode('.', $key)[1];
}

function laravel(int $port): Repository
{
    $redis = new RedisManager(null, 'phpredis', [
        'options' => ['prefix' => 'laravel_database_'],
        'cache' => ['host' => '127.0.0.1', 'port' => $port, 'database' => '1'],
    ]);
    return new Repository(new RedisStore($redis, 'laravel_cache', 'cache'));
}

function laravelCalls(Repository $cache, array $keys, string $value): array
{
    return [
        'get' => fn () => array_map(fn ($key) => $cache->get($key), $keys),
        'getMany' => fn () => array_values($cache->many($keys)),
        'set' => fn () => array_map(fn ($key) => $cache->put($key, $value, 600), $keys),
        'setMany' => fn () => $cache->putMany(array_fill_keys($keys, $value), 600),
        'delete' => fn () => array_map(fn ($key) => $cache->forget($key), $keys),
        'deleteMany' => fn () => $cache->deleteMultiple($keys),
        'others' => fn () => [
            $cache->add($keys[0], 1, 600), $cache->add($keys[0], 2, 600), $cache->increment($keys[0], 5), $cache->has($keys[0]),
            $cache->remember($keys[1], 600, fn () => 3), $cache->pull($keys[1]), $cache->putMany(array_fill_keys($keys, 4)), $cache->many($keys),
        ],
        'clear' => fn () => $cache->flush(),
    ];
}

// Laravel reaches a tagged value only through its tags, so each key needs a call of its own.
function laravelTagCalls(Repository $cache, array $keys, string $value): array
{
    $each = fn (callable $call) => fn () => array_map(fn ($key) => $call($cache->tags([tagOf($key)]), $key), $keys);
    return [
        'get' => $each(fn ($tagged, $key) => $tagged->get($key)),
        'getMany' => $each(fn ($tagged, $key) => $tagged->many([$key])[$key]),
        'set' => $each(fn ($tagged, $key) => $tagged->forever($key, $value)),
        'setMany' => $each(fn ($tagged, $key) => $tagged->putMany([$key => $value], 600)),
        'delete' => $each(fn ($tagged, $key) => $tagged->forget($key)),
        'deleteMany' => $each(fn ($tagged, $key) => $tagged->deleteMultiple([$key])),
        'invalidate' => fn () => $cache->tags([tagOf($keys[0])])->flush(),
    ];
}

// Symfony only logs the errors of Redis, so its logger throws them.
function symfony(string $class, int $port, string $namespace)
{
    $cache = new $class(RedisAdapter::createConnection("redis://127.0.0.1:$port"), $namespace);
    $cache->setLogger(new class extends AbstractLogger {
        public function log($level, $message, array $context = []): void
        {
            throw new Error("$level: $message");
        }
    });
    return $cache;
}

function symfonyCalls($cache, array $keys, string $value): array
{
    $item = fn ($key) => $cache->getItem($key)->set($value)->tag(['all', tagOf($key)]);
    return [
        'get' => fn () => array_map(fn ($key) => $cache->getItem($key)->get(), $keys),
        'getMany' => function () use ($cache, $keys) {
            $items = iterator_to_array($cache->getItems($keys));
            return array_map(fn ($key) => $items[$key]->get(), $keys);
        },
        'set' => fn () => array_map(fn ($key) => $cache->save($item($key)), $keys),
        'setMany' => fn () => [array_map(fn ($one) => $cache->saveDeferred($one), array_map($item, $keys)), $cache->commit()],
        'delete' => fn () => array_map(fn ($key) => $cache->deleteItem($key), $keys),
        'deleteMany' => fn () => $cache->deleteItems($keys),
        'others' => fn () => [$cache->get($keys[0], fn () => 1), $cache->get($keys[0], fn () => 2), $cache->hasItem($keys[0]), $cache->hasItem($keys[1])],
        'invalidate' => fn () => $cache->invalidateTags([tagOf($keys[0]), 'unused']),
        'clear' => fn () => $cache->clear(),
    ];
}

// Each request opens its cache anew, as a web request does.
while ($line = fgets(STDIN)) {
    ['library' => $library, 'port' => $port, 'call' => $call, 'keys' => $keys, 'value' => $value] = json_decode($line, true);
    try {
        $calls = match ($library) {
            'Laravel' => laravelCalls(laravel($port), $keys, $value),
            'LaravelTags' => laravelTagCalls(laravel($port), $keys, $value),
            'SymfonySets' => symfonyCalls(symfony(RedisTagAwareAdapter::class, $port, 'sets'), $keys, $value),
            'SymfonyVersions' => symfonyCalls(new TagAwareAdapter(symfony(RedisAdapter::class, $port, 'versions')), $keys, $value),
        };
        $reply = ['result' => $calls[$call]()];
    } catch (Throwable $e) {
        $reply = ['error' => get_class($e) . ': ' . $e->getMessage()];
    }
    unset($calls);
    echo json_encode($reply), "\n";
}
