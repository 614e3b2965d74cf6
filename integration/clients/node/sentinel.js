// Counts with ioredis or node-redis in Sentinel mode until it is killed. Arguments: the library, which also names the counter, and the
// sentinels.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');

const [name, ...addresses] = process.argv.slice(2);
const sentinels = addresses.map((address) => address.split(':')).map(([host, port]) => ({ host, port: Number(port) }));
const timeout = 2000;

function report(error) {
  console.log(String(error));
}

const libraries = {
  async ioredis() {
    const Redis = require('ioredis');
    const client = new Redis({ name: 'mymaster', sentinels, connectionName: name, failoverDetector: true, sentinelCommandTimeout: timeout });
    return client.on('error', report);
  },

  // It hears of a failover from one sentinel only, and needs the pings to notice that this one hangs.
  async 'node-redis'() {
    const { createSentinel } = require('redis');
    const client = createSentinel({
      name: 'mymaster',
      sentinelRootNodes: sentinels,
      nodeClientOptions: { name },
      sentinelClientOptions: { pingInterval: timeout / 4, socket: { socketTimeout: timeout } },
      replicaPoolSize: 1,
    });
    await client.on('error', report).connect();
    await client.get(name);
    return client;
  },
};

async function main() {
  const client = await libraries[name]();
  for (;;) {
    await client.incr(name).catch(report);
    await sleep(200);
  }
}

main();
