// The pools with their servers.

import { change, read, Refusal } from './api.js';
import { propose } from './change.js';
import { element, setHidden, setText, showEach, sparkline, table, visible } from './dom.js';
import * as format from './format.js';
import { Rates } from './rates.js';

const hashSlots = 16384;
const shareAge = 60_000; // milliseconds until shares are read again

const rates = new Map(); // by pool and server
// shares has, for each pool, the names of its servers, their shares of the keys (list), and the time when these were read (at).
const shares = new Map();
let bounds = [];

const keyOf = (pool, node) => JSON.stringify([pool, node]);
const isDrained = (server) => server.state === 'rerouted' && server.reason === 'is drained';

// addStats stores the counters of the servers.
export function addStats(stats) {
  bounds = stats.latency_bounds_seconds;
  const known = new Set();
  for (const s of stats.servers) {
    const key = keyOf(s.pool, s.node);
    known.add(key);
    if (!rates.has(key)) rates.set(key, new Rates());
    const r = rates.get(key);
    r.add({ at: Date.parse(stats.at), requests: s.requests.count, seconds: s.requests.seconds, buckets: s.requests.buckets, errors: s.errors });
    r.inFlight = s.in_flight;
  }
  for (const key of rates.keys()) if (!known.has(key)) rates.delete(key);
}

const columns = [
  { title: 'Server', text: (s) => visible(s.node) },
  { title: 'State', className: 'state', fill: fillState },
  { title: 'Share', className: 'number', hint: 'Part of the keys that belong to the server', text: (s) => format.percent(s.share) },
  { title: 'Requests/s', className: 'number', fill: fillRequests },
  { title: 'Average', className: 'number', hint: 'Average time until the server has replied', text: (s) => format.latency(s.now.average) },
  { title: '99 %', className: 'number', hint: '99 % of the replies were at least this fast, estimated', text: (s) => format.latency(s.now.slowest) },
  { title: 'Pending', className: 'number', hint: 'Requests without a reply yet', text: (s) => format.count(s.inFlight) },
  { title: 'Errors/s', className: 'number', hint: 'Connections that failed or were lost, and requests without a reply in time', text: (s) => format.count(s.now.errors) },
  { title: 'Action', className: 'action', fill: fillAction },
];

function fillState(cell, s) {
  if (!cell.word) {
    cell.word = element('span', 'word');
    cell.since = element('span', 'since');
    cell.reason = element('span', 'reason');
    cell.append(cell.word, ' ', cell.since, cell.reason);
  }
  const since = new Date(s.since);
  const word = isDrained(s) ? 'drained' : s.state;
  cell.dataset.state = word;
  setText(cell.word, word);
  setText(cell.since, format.age(Date.now() - since));
  cell.since.title = `since ${since.toLocaleString()}`;
  setText(cell.reason, isDrained(s) || s.state === 'up' ? '' : visible(s.reason));
}

function fillRequests(cell, s) {
  if (!cell.chart) {
    cell.chart = sparkline();
    cell.value = element('span');
    cell.append(cell.chart, cell.value);
  }
  cell.chart.update(s.perSecond);
  setText(cell.value, format.count(s.now.requests));
}

function fillAction(cell, s) {
  if (!cell.button) {
    cell.button = element('button');
    cell.button.type = 'button';
    cell.button.addEventListener('click', () => proposeFor(cell.server));
    cell.append(cell.button);
  }
  cell.server = s;
  const verb = isDrained(s) ? 'Undrain' : 'Drain';
  setText(cell.button, verb);
  cell.button.setAttribute('aria-label', `${verb} ${visible(s.node)}`);
  setHidden(cell.button, !s.reroutes || (s.state !== 'up' && !isDrained(s)));
}

function proposeFor(s) {
  const name = `${visible(s.pool)}/${visible(s.node)}`;
  const path = `/api/pools/${encodeURIComponent(s.pool)}/nodes/${encodeURIComponent(s.node)}`;
  if (isDrained(s)) {
    propose({ title: `Undrain ${name}?`, verb: 'Undrain', run: () => change(`${path}/undrain`), done: `${name} is back in use.`,
      text: 'The server gets its keys back. Values that have changed in the meantime are missing there.' });
  } else {
    propose({ title: `Drain ${name}?`, verb: 'Drain', run: () => change(`${path}/drain`), done: `${name} is drained: the other servers have taken over its keys.`,
      text: 'The other servers take over its keys, which are empty there at first. The server stays out of use until you undrain it, or until Ringmain restarts.' });
  }
}

function poolView(pool) {
  const made = element('article', 'pool');
  const title = element('h3');
  const about = element('p', 'about');
  const trouble = element('p', 'notice');
  const servers = table(`Servers of pool ${visible(pool.name)}`, columns, (s) => s.node);
  made.append(title, about, trouble, servers);
  made.update = (p) => {
    const list = p.servers ?? [];
    setText(title, visible(p.name));
    const up = list.filter((s) => s.state === 'up').length;
    const rule = p.on_node_down === 'reroute' ? 'other servers take over while one is down' : 'keys of a server that is down return errors';
    setText(about, [`${up} of ${format.things(list.length, 'server')} up`, rule, ...fleet(p.view), ...cluster(p.cluster)].join(' · '));
    const notices = [p.trouble, p.differs, p.outlook].filter(Boolean);
    setText(trouble, notices.map((n) => visible(n, 1000)).join(' · '));
    setHidden(trouble, notices.length === 0);
    servers.classList.toggle('fixed', p.on_node_down !== 'reroute');
    servers.update(list.map((s) => withRates(p, s)));
  };
  return made;
}

// fleet describes what several proxies have agreed on about a pool.
function fleet(view) {
  if (!view) return [];
  if (!view.epoch) return ['waiting for the decision of the proxies'];
  const permit = view.permit_seconds > 0 ? [] : ['not served here: the servers have not renewed the permit of this proxy'];
  return [view.decides ? 'this proxy decides' : `${visible(view.coordinator)} decides`, `view ${view.epoch}`, ...permit];
}

function cluster(state) {
  if (!state) return [];
  return [`Redis Cluster with ${state.hash_slots} of ${hashSlots} hash slots`, format.things(state.replicas, 'replica')];
}

function withRates(pool, s) {
  const r = rates.get(keyOf(pool.name, s.node));
  const share = pool.cluster ? (s.hash_slots ?? 0) / hashSlots : shares.get(pool.name)?.list.get(s.node);
  return {
    ...s, pool: pool.name, reroutes: pool.on_node_down === 'reroute', share: share ?? NaN,
    now: r?.now(bounds) ?? { requests: NaN, errors: NaN, average: NaN, slowest: NaN }, perSecond: r?.perSecond ?? [], inFlight: r?.inFlight ?? NaN,
  };
}

// show updates the section with the pools.
export function show(pools) {
  showEach(document.getElementById('pools'), pools, (p) => p.name, poolView);
}

// readShares reads the shares of at most one pool, because Ringmain has to compute them.
export async function readShares(pools) {
  for (const p of pools) {
    const names = JSON.stringify((p.servers ?? []).map((s) => s.node));
    const known = shares.get(p.name);
    if (p.cluster || (known && known.names === names && Date.now() - known.at < shareAge)) continue;
    const entry = { list: new Map(), at: Date.now(), names };
    shares.set(p.name, entry);
    try {
      const answer = await read(`/api/pools/${encodeURIComponent(p.name)}/servers`);
      entry.list = new Map((answer.servers ?? []).map((s) => [s.name, s.share]));
    } catch (e) {
      if (!(e instanceof Refusal)) throw e;
      entry.at = Infinity; // shares are not known for servers from DNS
    }
    return;
  }
}
