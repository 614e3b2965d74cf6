'use strict';
// Tests the mutexes of redis-semaphore; see kit.js. Its first argument is the port of a second instance of the application,
// instead of single or cluster.

const Redis = require('ioredis');
const { Mutex, RedlockMutex } = require('redis-semaphore');
const { kind: otherPort, host, port, same, between, pause, run } = require('./kit');

const clients = [new Redis(port, host), new Redis(Number(otherPort), host)];
const [first, second] = clients;
const defaults = { lockTimeout: 120000, acquireAttemptsLimit: 1, refreshInterval: 0 };
const mutex = (client, name, options) => new Mutex(client, name, { ...defaults, ...options });
const redlockMutex = (client, name, options) => new RedlockMutex([client], name, { ...defaults, ...options });

// Returns a step that runs with both kinds of mutex.
const withBoth = (step) => async () => {
  await step(mutex);
  await step(redlockMutex);
};

run({
  contend: withBoth(async (create) => {
    const held = create(first, 'contend');
    await held.acquire();
    between(60000, await second.pttl('mutex:contend'), 120000);
    const rival = create(second, 'contend');
    same(await rival.tryAcquire(), false);
    await held.release();
    same(await rival.tryAcquire(), true);
    await rival.release();
    same(await first.get('mutex:contend'), null);
  }),

  // The second instance takes the lock over, and then refreshes it in the background.
  extend: withBoth(async (create) => {
    const held = create(first, 'extend', { lockTimeout: 30000 });
    await held.acquire();
    const heir = create(second, 'extend', { identifier: held.identifier, acquiredExternally: true, refreshInterval: 50 });
    same(await heir.tryAcquire(), true);
    let before = await first.pttl('mutex:extend');
    between(60000, before, 120000);
    for (let left; (left = await first.pttl('mutex:extend')) <= before; before = left) {
      await pause(10);
    }
    await heir.release();
    same(await first.get('mutex:extend'), null);
  }),

  owner: withBoth(async (create) => {
    const held = create(first, 'owner');
    await held.acquire();
    const stranger = create(second, 'owner', { identifier: 'another token', acquiredExternally: true });
    same(await stranger.tryAcquire(), false);
    await stranger.release();
    same(await second.get('mutex:owner'), held.identifier);
    await held.release();
  }),

  keep: () => mutex(first, 'report').acquire(),
}, async () => clients.forEach((c) => c.disconnect()));
