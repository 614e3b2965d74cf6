// The pools with their servers.

import { change, read, Refusal } from './api.js';
import { propose } from './change.js';
import { element, folded, narrow, setHidden, setText, showEach, stateColumn, table, visible } from './dom.js';
import * as format from './format.js';
import { membersView } from './members.js';
import { replicasView } from './replicas.js';
import { sharesView } from './shares.js';

const hashSlots = 16384;
const shareAge = 60_000; // milliseconds until shares are read again
const firstRows = narrow ? 5 : 10;

// shares has, for each pool, the shares of its servers (list), and when (at) and for which state (layout) they were read.
const shares = new Map();
let latest = null; // the arguments of show
let figures = new Map(); // by keyOf

const keyOf = (pool, node) => JSON.stringify([pool, node]);

// Narrower screens leave out the columns of the class wide, and phones also those of the class medium.
const columns = [
  { title: 'Server', text: (s) => visible(s.node) },
  { title: 'Address', className: 'address', text: (s) => visible(s.address) },
  stateColumn,
  { title: 'Share', className: 'number wide', hint: 'Part of the keys that belong to the server', text: (s) => format.percent(s.share) },
  { title: 'Keys', className: 'number medium', text: (s) => format.count(s.keys) },
  { title: 'Memory', className: 'number memory', fill: fillMemory },
  { title: 'Hit rate', className: 'number medium', text: (s) => format.percent(s.hit_rate) },
  { title: 'Evicted/s', className: 'number wide', text: (s) => format.count(s.evictions_per_second) },
  { title: 'Requests/s', className: 'number medium', text: (s) => format.count(s.commands_per_second) },
  { title: 'Latency', className: 'number medium', hint: '99 % of the replies were at least this fast, estimated', fill: fillLatency },
  { title: 'Pending', className: 'number wide', hint: 'Requests without a reply yet', text: (s) => format.count(s.in_flight) },
  { title: 'Errors/s', className: 'number medium', fill: fillErrors },
  { title: 'Action', className: 'action', fill: fillAction },
];

function fillMemory(cell, s) {
  if (!cell.level) {
    [cell.level, cell.value] = [element('span'), element('span', 'value')];
    cell.append(element('span', 'meter', cell.level), cell.value);
  }
  const { memory_bytes: used, memory_limit_bytes: limit } = s;
  setHidden(cell.firstChild, !limit);
  cell.dataset.state = s.word;
  cell.level.style.width = `${Math.min(100, 100 * used / limit)}%`;
  cell.title = limit ? `${format.percent(used / limit)} of ${format.bytes(limit)}` : '';
  setText(cell.value, format.bytes(used));
}

function fillLatency(cell, s) {
  setText(cell, format.latency(s.latency_p99_seconds));
  cell.title = `average ${format.latency(s.latency_seconds)}`;
}

function fillErrors(cell, s) {
  setText(cell, format.count(s.errors_per_second));
  cell.classList.toggle('failing', s.errors_per_second > 0 && s.errors_per_second >= s.commands_per_second / 100);
}

function fillAction(cell, s) {
  if (!cell.button) {
    cell.button = element('button');
    cell.button.type = 'button';
    cell.button.addEventListener('click', () => proposeFor(cell.server));
    cell.append(cell.button);
  }
  cell.server = s;
  const verb = s.word === 'drained' ? 'Undrain' : 'Drain';
  setText(cell.button, verb);
  cell.button.setAttribute('aria-label', `${verb} ${visible(s.node)}`);
  setHidden(cell.button, !s.managed || (s.state !== 'up' && s.word !== 'drained'));
}

function proposeFor(s) {
  const name = `${visible(s.pool)}/${visible(s.node)}`;
  const path = `/api/pools/${encodeURIComponent(s.pool)}/nodes/${encodeURIComponent(s.node)}`;
  if (s.word === 'drained') {
    propose({ title: `Undrain ${name}?`, verb: 'Undrain', run: () => change(`${path}/undrain`), done: `${name} is back in use.`,
      text: 'The server gets its keys back.' });
  } else {
    propose({ title: `Drain ${name}?`, verb: 'Drain', run: () => change(`${path}/drain`), done: `${name} is drained: the other servers have taken over its keys.`,
      text: 'Its keys move to the other servers, or are missing at first with moves.keys: forget. The server stays out of use until you undrain it.' });
  }
}

function poolView(pool) {
  const [title, about, picture, members] = [element('h3'), element('p', 'about'), sharesView(), membersView()];
  const servers = folded(table(`Servers of pool ${visible(pool.name)}`, columns, (s) => s.node), firstRows);
  const replicas = replicasView();
  const made = element('article', 'card pool', element('div', 'title', title, about), picture, servers, replicas, members);
  made.update = (p) => {
    const list = (p.servers ?? []).map((s) => described(p, s));
    setText(title, visible(p.name));
    const up = list.filter((s) => s.state === 'up').length;
    const failsOver = list.some((s) => s.replication);
    const otherwise = failsOver ? 'fails over to replicas' : 'does not reroute';
    const rule = p.on_node_down === 'reroute' ? 'reroutes if one fails' : otherwise;
    setText(about, [`${up} of ${format.things(list.length, failsOver ? 'node' : 'server')} up`, rule, ...cluster(p.cluster)].join(' · '));
    picture.update(list, p.move);
    servers.classList.toggle('fixed', !p.managed);
    servers.update(list.length > firstRows ? list.toSorted((a, b) => (a.word === 'up') - (b.word === 'up')) : list);
    replicas.update(p);
    members.update(p);
  };
  return made;
}

function cluster(state) {
  if (!state) return [];
  return [`Redis Cluster with ${state.hash_slots} of ${hashSlots} hash slots`, format.things(state.replicas, 'replica')];
}

// described returns all that the page shows of a server.
function described(pool, planned) {
  const s = planned.unusable ? { ...planned, ...planned.unusable, state: 'down' } : planned;
  const share = pool.cluster ? (s.hash_slots ?? 0) / hashSlots : shares.get(pool.name)?.list.get(s.node);
  const made = {
    ...figures.get(keyOf(pool.name, s.node)), ...s, word: s.state, pool: pool.name, managed: Boolean(pool.managed), share: share ?? NaN,
  };
  if (s.state === 'rerouted' && s.reason === 'is drained') return { ...made, word: 'drained', reason: '' };
  if (s.state !== 'up') return made;
  const memory = latest[1].findings.find((f) => f.kind.endsWith('full') && f.pool === pool.name && f.nodes.includes(s.node));
  if (memory) return { ...made, word: memory.kind.replace('_', ' '), since: null, reason: '' };
  return s.replication?.copies === 1 ? { ...made, word: 'one copy', since: null, reason: '' } : { ...made, reason: '' };
}

// show updates the section with the pools. status and stats are the replies of /api/status and /api/stats.
export function show(pools, status, stats) {
  latest = [pools, status, stats];
  const pending = new Map(stats.servers.map((s) => [keyOf(s.pool, s.node), s.in_flight]));
  figures = new Map(status.servers.map((s) => [keyOf(s.pool, s.node), { ...s, in_flight: pending.get(keyOf(s.pool, s.node)) }]));
  showEach(document.getElementById('pools'), pools, (p) => p.name, poolView);
}

// readShares reads the shares of at most one pool, because Ringmain has to compute them.
export async function readShares(pools) {
  for (const p of pools) {
    const layout = JSON.stringify([(p.servers ?? []).map((s) => [s.node, s.state]), p.move?.phase]);
    const known = shares.get(p.name);
    if (p.cluster || (known && known.layout === layout && Date.now() - known.at < shareAge)) continue;
    const entry = { list: known?.list ?? new Map(), at: Date.now(), layout };
    shares.set(p.name, entry);
    try {
      const answer = await read(`/api/pools/${encodeURIComponent(p.name)}/servers`);
      entry.list = new Map();
      // While a server is replaced, two entries have its name.
      for (const s of answer.servers ?? []) entry.list.set(s.name, (entry.list.get(s.name) ?? 0) + s.share);
      show(...latest);
    } catch (e) {
      if (!(e instanceof Refusal)) throw e;
      entry.at = Infinity; // shares are not known for servers from DNS
    }
    return;
  }
}
