'use strict';
// Tests BullMQ; see kit.js. Its first argument selects the settings: "defaults", or "tags" for a prefix with a hash tag, which
// keeps all keys on one server.

const { FlowProducer, Queue, QueueEvents, UnrecoverableError, Worker } = require('bullmq');
const { ask, done, host, kind, pause, port, refused, run, same, sharded } = require('./kit');

const options = { connection: { host, port } };
if (kind === 'tags') options.prefix = '{bull}';

const open = [];

// Creates an object of BullMQ. The program closes it at the end.
function part(Class, ...words) {
  const made = new Class(...words);
  made.on('error', () => {}); // ignored, because the call that failed returns the error, too
  open.push(made);
  return made;
}

const range = (n) => Array.from({ length: n }, (_, i) => i);

run({
  // A single script writes a job and its queue. It fails if they are on different servers.
  async refused() {
    const queue = part(Queue, 'refused', options);
    if (sharded && kind === 'defaults') {
      same((await refused(queue.add('job', {}))).message, "CROSSSLOT Keys in request don't hash to the same slot (see RINGMAIN EXPLAIN). To keep these keys on one node, set the pool's spread to the prefixes of other keys only");
    } else {
      same((await queue.add('job', {})).id, '1');
    }
  },

  // Checks results, priorities, retries, failures, delayed jobs and progress. Events report when a job has finished.
  async work() {
    const queue = part(Queue, 'work', options);
    const events = part(QueueEvents, 'work', options);
    await events.waitUntilReady();
    const finished = [];
    const handlers = {
      double: async (job) => job.data.n * 2,
      order: async (job) => finished.push(job.data.n),
      never: async () => {
        throw new UnrecoverableError('on purpose');
      },
      third: async (job) => {
        if (job.attemptsMade < 2) throw new Error('again');
        await job.updateProgress(50);
        return job.attemptsMade;
      },
      late: async () => Date.now(),
    };
    const ordered = await queue.addBulk([3, 1, 2].map((n) => ({ name: 'order', data: { n }, opts: { priority: n } })));
    const progress = new Promise((resolve) => events.once('progress', ({ data }) => resolve(data)));
    part(Worker, 'work', (job) => handlers[job.name](job), options);
    await Promise.all(ordered.map((job) => job.waitUntilFinished(events, 30000)));
    same(finished, [1, 2, 3]);

    part(Worker, 'work', (job) => handlers[job.name](job), { ...options, concurrency: 10 });
    const due = Date.now() + 500;
    const late = await queue.add('late', {}, { delay: 500 });
    const third = await queue.add('third', {}, { attempts: 3, backoff: { type: 'exponential', delay: 50 } });
    const never = await queue.add('never', {}, { attempts: 3 });
    const jobs = await queue.addBulk(range(200).map((n) => ({ name: 'double', data: { n } })));
    same(await Promise.all(jobs.map((job) => job.waitUntilFinished(events, 30000))), range(200).map((n) => n * 2));
    same(await third.waitUntilFinished(events, 30000), 2);
    same(await progress, 50);
    same((await refused(never.waitUntilFinished(events, 30000))).message, 'on purpose');
    same((await late.waitUntilFinished(events, 30000)) >= due, true);
    same(await queue.getJobCounts('completed', 'failed', 'waiting', 'active', 'delayed'), {
      completed: 205, failed: 1, waiting: 0, active: 0, delayed: 0,
    });
  },

  // Runs jobs while the test changes and restarts the servers.
  async outlast() {
    const queue = part(Queue, 'outlast', options);
    const events = part(QueueEvents, 'outlast', options);
    await events.waitUntilReady();
    const worker = part(Worker, 'outlast', async (job) => job.data.n * 2, options);
    const refusals = []; // a worker survives every error, but one Redis would not have sent these
    for (const emitter of [events, worker]) {
      emitter.on('error', (e) => e.name === 'ReplyError' && !e.message.startsWith('LOADING') && refusals.push(e.message));
    }
    const jobs = [];
    const enqueue = async () => jobs.push(await queue.add('double', { n: jobs.length }));
    const runSome = async () => {
      await enqueue();
      await enqueue();
      for (const job of jobs) same(await job.waitUntilFinished(events, 30000), job.data.n * 2);
    };
    const awaitIdle = () => {
      ask('operate', 'idle');
      return done();
    };
    await runSome();
    for (const [operation, busy] of [['add', false], ['remove', false], ['add', true], ['remove', true], ['restart', false]]) {
      await awaitIdle();
      ask('operate', operation);
      const ended = done().then(() => true);
      while (busy && !(await Promise.race([ended, pause(250)]))) await enqueue();
      await ended;
      if (operation !== 'restart') await awaitIdle();
      await runSome();
    }
    same([worker.isRunning(), refusals], [true, []]);
  },

  // Jobs arrive during ten failovers. One whose pop was under way at a crash counts as stalled, and runs later.
  async failovers() {
    const queue = part(Queue, 'failovers', options);
    const waiting = new Set();
    const quickly = { ...options, lockDuration: 2000, stalledInterval: 500, maxStalledCount: 100 };
    const worker = part(Worker, 'failovers', async (job) => waiting.delete(job.data.n), quickly);
    const refusals = [];
    worker.on('error', (e) => e.name === 'ReplyError' && refusals.push(e.message));
    let count = 0;
    const enqueue = () => {
      waiting.add(++count);
      return queue.add('note', { n: count }); // the library repeats it after a lost connection
    };
    const round = ['kill', 'switch', 'lag', 'restart', 'kill'];
    for (const operation of [...round, ...round]) {
      ask('operate', operation);
      const ended = done().then(() => true);
      while (!(await Promise.race([ended, pause(30)]))) await enqueue();
      await enqueue();
      for (let tries = 0; waiting.size > 0 && tries < 3000; tries++) await pause(20);
      same([operation, [...waiting], worker.isRunning(), refusals], [operation, [], true, []]);
    }
  },

  // A job waits for other jobs, its children. They are in another queue.
  async flow() {
    const events = part(QueueEvents, 'parents', options);
    await events.waitUntilReady();
    part(Worker, 'children', async (job) => job.data.n * 2, options);
    part(Worker, 'parents', async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b), options);
    const { job } = await part(FlowProducer, options).add({
      name: 'sum', queueName: 'parents', children: range(10).map((n) => ({ name: 'double', data: { n }, queueName: 'children' })),
    });
    same(await job.waitUntilFinished(events, 30000), 90);
  },

  // drain removes the waiting and delayed jobs, and obliterate all keys of the queue.
  async emptied() {
    const queue = part(Queue, 'emptied', options);
    const fill = () => queue.addBulk(range(10).map((n) => ({ name: 'job', data: { n }, opts: { delay: (n % 2) * 60000 } })));
    await fill();
    await queue.drain(true);
    same(await queue.getJobCounts('waiting', 'delayed'), { waiting: 0, delayed: 0 });
    await fill();
    await queue.obliterate();
    same(await queue.getJobs(), []);
  },

  // A scheduler adds a job every 100 ms.
  async periodic() {
    const queue = part(Queue, 'periodic', options);
    let runs = 0;
    const third = new Promise((resolve) => {
      part(Worker, 'periodic', async () => ++runs === 3 && resolve(), options);
    });
    await queue.upsertJobScheduler('tick', { every: 100 }, { name: 'tick' });
    await third;
    same(await queue.removeJobScheduler('tick'), true);
  },

  // If a worker loses the lock of its job, another worker runs the job.
  async stalled() {
    const events = part(QueueEvents, 'stalled', options);
    await events.waitUntilReady();
    const first = part(Worker, 'stalled', null, { ...options, lockDuration: 100 });
    const job = await part(Queue, 'stalled', options).add('job', {});
    same((await first.getNextJob('token')).id, job.id);
    part(Worker, 'stalled', async () => 'again', { ...options, stalledInterval: 100 });
    same(await job.waitUntilFinished(events, 30000), 'again');
  },

  // Only 2 jobs may start within 200 ms. So the start of 5 jobs takes at least two such periods.
  async limited() {
    const queue = part(Queue, 'limited', options);
    const events = part(QueueEvents, 'limited', options);
    await events.waitUntilReady();
    const jobs = await queue.addBulk(range(5).map((n) => ({ name: 'now', data: { n } })));
    part(Worker, 'limited', async () => Date.now(), { ...options, limiter: { max: 2, duration: 200 } });
    const times = await Promise.all(jobs.map((job) => job.waitUntilFinished(events, 30000)));
    same(Math.max(...times) - Math.min(...times) >= 300, true);
  },
}, () => Promise.all(open.map((made) => made.close())));
