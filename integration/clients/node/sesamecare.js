'use strict';
// Tests @sesamecare-oss/redlock; see kit.js. Its first argument is the port of a second instance of the application, instead of
// single or cluster.

const Redis = require('ioredis');
const { Redlock, Lock } = require('@sesamecare-oss/redlock');
const { kind: otherPort, host, port, same, between, pause, refused, run } = require('./kit');

// The clients have selected different databases, which the library ignores.
const clients = [new Redis(port, host), new Redis(Number(otherPort), host, { db: 1 })];
const [inZero, inOne] = clients;
const [first, second] = clients.map((client) => new Redlock([client], { retryCount: 0 }));

const refuses = async (promise) => same((await refused(promise)).name, 'ExecutionError');

run({
  async contend() {
    const held = await first.acquire(['lock:contend', 'lock:too'], 120000);
    between(60000, await inZero.pttl('lock:too'), 120000);
    await refuses(second.acquire(['lock:free', 'lock:contend'], 120000));
    same(await inZero.get('lock:free'), null);
    await held.release();
    await (await second.acquire(['lock:contend'], 120000)).release();
  },

  async extend() {
    const lock = await (await second.acquire(['lock:extend'], 30000)).extend(120000);
    between(60000, await inZero.pttl('lock:extend'), 120000);
    await lock.release();
    // With this threshold, the library extends the lock within a second.
    await first.using(['lock:extend'], 120000, { automaticExtensionThreshold: 118500 }, async (signal, context) => {
      while (context.extensions === 0 && !signal.aborted) {
        await pause(10);
      }
      same(signal.aborted, false);
      await refuses(second.acquire(['lock:extend'], 120000));
    });
    same(await inZero.get('lock:extend'), null);
  },

  async owner() {
    const lock = await first.acquire(['lock:owner'], 120000);
    const stranger = new Lock(second, lock.resources, 'another token', [], lock.expiration);
    await refuses(stranger.extend(120000));
    await refuses(stranger.release());
    await lock.release();
    await refuses(lock.release());
  },

  async database() {
    const lock = await new Redlock([inZero], { db: 1 }).acquire(['lock:database'], 120000);
    same([await inZero.get('lock:database'), await inOne.get('lock:database')], [null, lock.value]);
    await lock.release();
    same(await inOne.get('lock:database'), null);
  },

  keep: () => first.acquire(['lock:report'], 120000),
}, async () => clients.forEach((c) => c.disconnect()));
