<?php
// Counts with Predis in Sentinel mode until it is killed. Arguments: the counter's name, and the sentinels.

declare(strict_types=1);

error_reporting(E_ALL & ~E_DEPRECATED); // Predis 1.1 is older than PHP 8.1
require '/usr/share/php/Predis/Autoloader.php';
Predis\Autoloader::register();

$name = $argv[1];
$sentinels = array_map(fn (string $address) => "tcp://$address", array_slice($argv, 2));
while (true) {
    // A client forgets each sentinel that has failed, so an error ends it, as it would end a web request.
    $client = new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster']);
    try {
        $client->get($name); // only reads before the first write go to a replica
        echo 'read from ', $client->getConnection()->getCurrent(), "\n";
        while (true) {
            $client->client('setname', $name); // Predis has no option for it, and reconnects by itself
            $client->incr($name);
            usleep(200_000);
        }
    } catch (Predis\PredisException $e) {
        echo get_class($e), ': ', $e->getMessage(), "\n";
    }
    usleep(200_000);
}
