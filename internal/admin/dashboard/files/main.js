// Reads the state of Ringmain every second, and shows it.

import { setAccess } from './access.js';
import * as activity from './activity.js';
import { hasToken, read } from './api.js';
import * as charts from './charts.js';
import './config.js';
import { element, setHidden, setText, showEach, visible } from './dom.js';
import * as format from './format.js';
import * as pools from './pools.js';
import * as quorums from './quorums.js';
import * as status from './status.js';
import * as where from './where.js';

const interval = 1000; // milliseconds
const pause = 5000; // milliseconds between two calls of activity.refresh

const byID = (id) => document.getElementById(id);
let lastReply = Date.now();
let lastRest = 0; // when activity.refresh was last called
let hadToken = false;
let version = '';

// refresh reads and shows the current state once.
async function refresh() {
  const [state, stats, verdict] = await Promise.all(['pools', 'stats', 'status'].map((what) => read(`/api/${what}`)));
  if (version && version !== stats.version) location.reload(); // this page may not fit the new version
  version = stats.version;
  setAccess(stats);
  status.show(verdict);
  charts.showNow(verdict.now, pools.show(state.pools, verdict, stats));
  where.show();
  showSummary(stats);
  lastReply = Date.now();
  refreshRest(state.pools).catch(() => {}); // if this fails, the page is still useful
}

async function refreshRest(list) {
  const work = [pools.readShares(list), charts.refresh().then(pools.showAgain)];
  const due = Date.now() - lastRest >= pause || hasToken() !== hadToken;
  if (due || !byID('quorums-section').hidden) work.push(quorums.refresh());
  if (due) {
    [lastRest, hadToken] = [Date.now(), hasToken()];
    work.push(activity.refresh());
  }
  await Promise.all(work);
}

function showSummary(stats) {
  setText(byID('instance'), `${visible(stats.version)} · ${location.host}`);
  showEach(byID('summary'), [
    ['Clients', format.count(stats.clients.connected)],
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
    status.hide();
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
