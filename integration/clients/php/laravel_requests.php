<?php
// A Laravel application that gets, puts and forgets cached values until it is killed: laravel_requests.php NAME HOST PORT...
//
// Its cache has the settings of a new project, and each request connects to one of the ports. It prints "ok" for each 100 requests, and
// "FAIL reason" for each error or old value. Its keys begin with NAME, and nobody else may write them.

declare(strict_types=1);

require __DIR__ . '/kit_locks.php';
require '/usr/share/php/Illuminate/Redis/autoload.php';
require '/usr/share/php/Illuminate/Cache/autoload.php';

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Redis\RedisManager;

[, $name, $host] = $argv;
$ports = array_slice($argv, 3);

// What each key may still have. A key that was missing must stay so until it is put.
$latest = [];

$requests = [
    'get' => function (Repository $cache, string $key) use (&$latest) {
        $value = $cache->get($key);
        if ($value === null) {
            unset($latest[$key]);
        }
        same($value, $latest[$key] ?? null);
    },
    'put' => function (Repository $cache, string $key, string $value) use (&$latest) {
        $latest[$key] = $value;
        same($cache->put($key, $value, 300), true);
    },
    'forever' => function (Repository $cache, string $key, string $value) use (&$latest) {
        $latest[$key] = $value;
        same($cache->forever($key, $value), true);
    },
    'forget' => function (Repository $cache, string $key) use (&$latest) {
        unset($latest[$key]);
        $cache->forget($key);
    },
];

for ($n = 1; ; $n++) {
    $request = ['get', 'get', 'put', 'forever', 'forget'][random_int(0, 4)];
    $key = "$name:" . random_int(0, 29);
    $redis = new RedisManager(null, 'phpredis', [
        'options' => ['prefix' => 'laravel_database_'],
        'cache' => ['host' => $host, 'port' => $ports[array_rand($ports)], 'database' => '1'],
    ]);
    try {
        $requests[$request](new Repository(new RedisStore($redis, 'laravel_cache', 'cache')), $key, "value $n");
        // phpredis throws nothing for some errors, which Laravel then takes for a miss.
        same($redis->connection('cache')->client()->getLastError(), null);
        $redis->connection('cache')->disconnect();
    } catch (Throwable $e) {
        echo "FAIL $request $key: ", get_class($e), ': ', $e->getMessage(), "\n";
    }
    if ($n % 100 === 0) {
        echo "ok\n";
    }
    usleep(10000);
}
