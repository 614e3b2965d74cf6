// Reads the state of Ringmain every second, and shows it.

import * as activity from './activity.js';
import { hasToken, read } from './api.js';
import './config.js';
import { element, setHidden, setText, showEach, visible } from './dom.js';
import * as format from './format.js';
import * as pools from './pools.js';
import * as quorums from './quorums.js';
import { Rates } from './rates.js';

const interval = 1000; // milliseconds
const pause = 5000; // milliseconds between two calls of quorums.refresh and activity.refresh

const byID = (id) => document.getElementById(id);
const commands = new Rates();
let lastReply = Date.now();
let lastRest = 0; // when quorums.refresh and activity.refresh were last called
let hadToken = false;
let version = '';

// refresh reads and shows the current state once.
async function refresh() {
  const [state, stats] = await Promise.all([read('/api/pools'), read('/api/stats')]);
  if (version && version !== stats.version) location.reload(); // this page may not fit the new version
  version = stats.version;
  pools.addStats(stats);
  pools.show(state.pools);
  showSummary(stats);
  lastReply = Date.now();
  refreshRest(state.pools, stats.activity_needs_token).catch(() => {}); // if this fails, the page is still useful
}

async function refreshRest(list, needsToken) {
  await pools.readShares(list);
  if (Date.now() - lastRest < pause && hasToken() === hadToken) return;
  [lastRest, hadToken] = [Date.now(), hasToken()];
  await Promise.all([quorums.refresh(needsToken), activity.refresh(needsToken)]);
}

function showSummary(stats) {
  const results = stats.commands.results;
  commands.add({
    at: Date.parse(stats.at), requests: stats.commands.duration.count, seconds: stats.commands.duration.seconds,
    buckets: stats.commands.duration.buckets, errors: results.clusterdown + results.uncertain,
  });
  const now = commands.now(stats.latency_bounds_seconds);
  setText(byID('instance'), `${visible(stats.version)} · ${location.host}`);
  showEach(byID('summary'), [
    ['Clients', format.count(stats.clients.connected)],
    ['Commands/s', format.count(now.requests)],
    ['Failed/s', format.count(now.errors)],
    ['Average', format.latency(now.average)],
    ['99 %', format.latency(now.slowest)],
    ['Buffers', `${format.bytes(stats.buffers.bytes)} of ${format.bytes(stats.buffers.limit_bytes)}`],
  ], ([name]) => name, figure);
}

function figure([name]) {
  const value = element('dd');
  const made = element('div', '', element('dt', '', name), value);
  made.update = ([, text]) => setText(value, text);
  return made;
}

// showOutage says since when Ringmain has not replied. Screen readers do not read the age aloud,
// because it changes every second.
function showOutage(failed) {
  if (failed) {
    setText(byID('outage-text'), `Ringmain has not replied since ${format.moment(new Date(lastReply))}. The page shows the state before that, and keeps trying.`);
    setText(byID('outage-age'), `(${format.age(Date.now() - lastReply)})`);
  }
  setHidden(byID('outage'), !failed);
  byID('main').classList.toggle('old', failed);
}

async function run() {
  for (;;) {
    const started = Date.now();
    try {
      await refresh();
      showOutage(false);
    } catch {
      showOutage(true);
    }
    await new Promise((resolve) => { setTimeout(resolve, Math.max(100, interval - (Date.now() - started))); });
    if (document.hidden) {
      await new Promise((resolve) => { document.addEventListener('visibilitychange', resolve, { once: true }); });
      lastReply = Date.now(); // the page has requested nothing while it was hidden
    }
  }
}

run();
