'use strict';
// An application on BullMQ, with two queues; see jobs_kit_test.go. Every other job is the parent of two in the other queue.

const assert = require('node:assert');
const fs = require('node:fs');
const readline = require('node:readline');
const { setTimeout: pause } = require('node:timers/promises');
const { FlowProducer, Queue, Worker } = require('bullmq');

const [role, url, folder] = process.argv.slice(2);
const { hostname, port, password } = new URL(url);
const options = { connection: { host: hostname, port: Number(port), password: password || undefined } };

// BullMQ's manual asks for such a listener.
const logged = (emitter) => emitter.on('error', (e) => console.error(String(e)));

async function run(job) {
  const { number } = job.data;
  assert.deepStrictEqual(Object.values(await job.getChildrenValues()), number % 2 ? [number * 2, number * 2] : []);
  fs.appendFileSync(`${folder}/begun`, `${number}\n`);
  while (fs.existsSync(`${folder}/hold`)) await pause(50);
  fs.appendFileSync(`${folder}/ran`, `${number}\n`);
}

async function produce() {
  const queue = logged(new Queue('main', options));
  const flows = logged(new FlowProducer(options));
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const data = { number: Number(line) };
    const child = { name: 'double', queueName: 'parts', data };
    try {
      await (data.number % 2 ? flows.add({ name: 'run', queueName: 'main', data, children: [child, child] }) : queue.add('run', data));
      console.log('accepted');
    } catch (e) {
      console.log(JSON.stringify(String(e)));
    }
  }
}

if (role === 'work') {
  logged(new Worker('main', run, options));
  logged(new Worker('parts', async (job) => job.data.number * 2, options));
} else {
  produce().then(() => process.exit());
}
