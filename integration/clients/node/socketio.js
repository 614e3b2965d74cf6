'use strict';
// Tests socket.io with its Redis adapters: socketio.js SECOND_PORT HOST PORT sharded|whole STEP...
//
// Three instances of an application connect to PORT, and two to SECOND_PORT. Each instance has one browser. Each step runs
// the same checks with another adapter or client library.

const http = require('node:http');
const { once } = require('node:events');
const { Server } = require('socket.io');
const { io: connect } = require('socket.io-client');
const { createAdapter, createShardedAdapter } = require('@socket.io/redis-adapter');
const { createClient } = require('redis');
const { Redis } = require('ioredis');
const kit = require('./kit');

const secondPort = Number(kit.kind);
const ports = [kit.port, kit.port, kit.port, secondPort, secondPort];
const patience = 60000; // ms; only a failing step waits so long

const nodeRedis = (port) => createClient({ socket: { host: kit.host, port } }).connect();
const ioredis = async (port) => {
  const client = new Redis({ host: kit.host, port });
  await once(client, 'ready');
  return client;
};
const classic = (pub, sub, key) => createAdapter(pub, sub, { key, requestsTimeout: patience });
const sharded = (pub, sub, channelPrefix) => createShardedAdapter(pub, sub, { channelPrefix, subscriptionMode: 'static' });

async function startInstance(number, library, adapter, key) {
  const [pub, sub] = [await library(ports[number]), await library(ports[number])];
  const web = http.createServer();
  const io = new Server(web, { adapter: adapter(pub, sub, key) });
  await sub.ping(); // the adapter does not wait for its subscriptions, but they come before this reply
  io.on('who', (answer) => answer(number));
  io.on('connection', (socket) => {
    socket.data.number = number;
    socket.join(number % 2 ? 'odd' : 'even');
  });
  await once(web.listen(0, '127.0.0.1'), 'listening');

  const browser = connect(`http://127.0.0.1:${web.address().port}`, { transports: ['websocket'], timeout: patience });
  const news = kit.inbox();
  browser.on('news', news.put);
  browser.on('who', (answer) => answer(number));
  await once(browser, 'connect');
  return {
    io,
    number,
    news,
    async stop() {
      browser.close();
      await io.close();
      await sub.ping(); // the adapter has unsubscribed
      await Promise.all([pub.quit(), sub.quit()]);
    },
  };
}

// Checks that each instance reaches all others, and their browsers.
async function check(instances) {
  const all = instances.map(({ number }) => number);
  const numbersOf = (sockets) => sockets.map((socket) => socket.data.number).sort();
  for (const { io, number } of instances) {
    kit.same(await io.of('/').adapter.serverCount(), all.length);
    kit.same(numbersOf(await io.fetchSockets()), all);
    kit.same(numbersOf(await io.in('odd').fetchSockets()), all.filter((n) => n % 2));
    kit.same((await io.serverSideEmitWithAck('who')).sort(), all.filter((n) => n !== number));
    kit.same((await io.timeout(patience).emitWithAck('who')).sort(), all);
    io.emit('news', number);
    for (const { news } of instances) {
      kit.same(await news.next(), [number]);
    }
  }
}

const step = (key, library, adapter) => async () => {
  const instances = [];
  try {
    for (const number of ports.keys()) {
      instances.push(await startInstance(number, library, adapter, key));
    }
    await check(instances);
    await instances.pop().stop();
    await check(instances);
  } finally {
    await Promise.all(instances.map((instance) => instance.stop()));
  }
};

kit.run(
  {
    'node-redis': step('first', nodeRedis, classic),
    ioredis: step('second', ioredis, classic),
    sharded: step('third', nodeRedis, sharded),
  },
  () => process.exit(), // the adapters leave timers behind
);
