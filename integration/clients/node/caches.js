'use strict';
// Calls Keyv and cache-manager for a test, which sends the requests. See cacheRequest in frameworks_caches_test.go.

const readline = require('node:readline');
const { default: KeyvRedis } = require('@keyv/redis');
const { createCache } = require('cache-manager');
const { Keyv } = require('keyv');

const ttl = 600_000;

const libraries = {
  Keyv(keyv, keys, value) {
    const each = (call) => () => Promise.all(keys.map(call));
    return {
      get: each((key) => keyv.get(key)),
      getMany: () => keyv.getMany(keys),
      set: each((key) => keyv.set(key, value)),
      setMany: () => keyv.setMany(keys.map((key) => ({ key, value, ttl }))),
      delete: each((key) => keyv.delete(key)),
      deleteMany: () => keyv.deleteMany(keys),
      async others() {
        await Promise.all(keys.slice(2).map((key) => keyv.set(key, 1)));
        const found = new Set();
        for await (const [key] of keyv.iterator()) {
          found.add(key);
        }
        return [await keyv.hasMany(keys), await keyv.has(keys[0]), keys.map((key) => found.has(key))];
      },
      clear: () => keyv.clear(),
    };
  },
  CacheManager(keyv, keys, value) {
    const cache = createCache({ stores: [keyv], ttl });
    const each = (call) => () => Promise.all(keys.map(call));
    return {
      get: each((key) => cache.get(key)),
      getMany: () => cache.mget(keys),
      set: each((key) => cache.set(key, value)),
      setMany: () => cache.mset(keys.map((key) => ({ key, value }))),
      delete: each((key) => cache.del(key)),
      deleteMany: () => cache.mdel(keys),
      others: async () => [await cache.wrap(keys[0], () => 1), await cache.wrap(keys[0], () => 2)],
      clear: () => cache.clear(),
    };
  },
};

// The connections stay open, as those of a server do. Keyv only emits the errors of Redis.
const stores = new Map();
let failure;

function storeOf(namespace, port) {
  const name = `${namespace} ${port}`;
  if (!stores.has(name)) {
    const keyv = new Keyv({ store: new KeyvRedis(`redis://127.0.0.1:${port}`), namespace });
    keyv.on('error', (e) => (failure ??= e));
    stores.set(name, keyv);
  }
  return stores.get(name);
}

async function serve() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const { library, port, call, keys, value } = JSON.parse(line);
    const result = await libraries[library](storeOf(library, port), keys, value)[call]().catch((e) => (failure ??= e));
    console.log(JSON.stringify(failure ? { error: String(failure) } : { result: result ?? null }));
    failure = undefined;
  }
}

serve();
