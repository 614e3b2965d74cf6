// The pools with their servers.

import { mayChange } from './access.js';
import { change, read, Refusal } from './api.js';
import { propose } from './change.js';
import { element, folded, narrow, setHidden, setMarked, setText, showEach, stateColumn, table, visible } from './dom.js';
import * as format from './format.js';
import { keyOf } from './history.js';
import { hasInk, paint } from './inks.js';
import { membersView } from './members.js';
import { replicasView } from './replicas.js';
import { savingClause, savingOf } from './saving.js';
import { sharesView } from './shares.js';

const hashSlots = 16384;
const shareAge = 60_000; // milliseconds until shares are read again
const firstRows = narrow ? 5 : 10;

// shares has, for each pool, the shares of its servers (list), and when (at) and for which state (layout) they were read.
const shares = new Map();
let latest = null; // the arguments of show
let figures = new Map(); // by keyOf

const setups = {
  cache: 'Forgets rather than fails',
  durable: 'Keeps every key, also when servers come and go',
  'pass-through': 'The owner of the servers keeps control of them',
};

// The findings that are the state of a server that is up, the gravest first.
const notedKinds = ['full', 'slow', 'nearly_full', 'emptied', 'from_dump', 'unsaved', 'strays', 'one_copy', 'failed_over'];

// Narrower screens leave out the columns of the class wide, and phones also those of the class medium.
const columns = [
  { title: 'Node', fill: fillName },
  { title: 'Address', className: 'address', text: (s) => (s.address === s.node ? '' : visible(s.address)) },
  stateColumn,
  { title: 'Saves', className: 'saving', hint: 'How the server keeps its data across a restart', fill: fillSaving },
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

function fillName(cell, s) {
  if (!cell.firstChild) cell.append(element('span', 'swatch'), visible(s.node));
  paint(cell, keyOf(s.pool, s.node));
}

function fillSaving(cell, s) {
  setText(cell, narrow ? savingClause(s) : savingOf(s));
  cell.classList.toggle('failing', Boolean(s.save_failed));
}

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
  setText(cell.button, s.verb);
  cell.button.setAttribute('aria-label', `${s.verb} ${visible(s.node)}`);
  setHidden(cell.button, s.verb === '');
}

// verbFor returns the label of a server's button, or "" if Ringmain would refuse its request.
function verbFor(pool, s) {
  if (!pool.managed || !mayChange()) return '';
  if (s.word === 'drained') return pool.no_undrain ? '' : 'Undrain';
  return s.state === 'up' && !pool.no_drain ? 'Drain' : '';
}

// maintenance says why a managed pool has no buttons, and what to use instead.
function maintenance(pool, servers) {
  if (!pool.managed) return '';
  const node = `${pool.name}/NODE`;
  const hints = [];
  if (servers.some((s) => s.replication?.copies > 1) && !(pool.view && !pool.fleet?.store_answers)) {
    hints.push(`Before you stop a primary, run \`ringmain failover ${node}\`, or \`ringmain failover --from HOST\` for a whole machine.`);
  }
  if (pool.no_drain) {
    hints.push(`No node can be drained here: ${pool.no_drain}.`);
  } else if (!mayChange()) {
    hints.push(`To take a node out of use, run \`ringmain drain ${node}\`. With \`admin.token_file\`, this page has a button for it.`);
  }
  return hints.join(' ');
}

function proposeFor(s) {
  const name = `${visible(s.pool)}/${visible(s.node)}`;
  const path = `/api/pools/${encodeURIComponent(s.pool)}/nodes/${encodeURIComponent(s.node)}`;
  if (s.word === 'drained') {
    propose({ title: `Undrain ${name}?`, verb: 'Undrain', run: () => change(`${path}/undrain`), done: `${name} is back in use.`,
      text: 'The node gets its keys back.' });
  } else {
    propose({ title: `Drain ${name}?`, verb: 'Drain', run: () => change(`${path}/drain`), done: `${name} is drained: the other nodes have taken over its keys.`,
      text: 'Its keys move to the other nodes, or are missing at first with moves.keys: forget. The node stays out of use until you undrain it.' });
  }
}

function poolView(pool) {
  const [title, about, picture, members] = [element('h3'), element('p', 'about'), sharesView(), membersView()];
  const servers = folded(table(`Nodes of pool ${visible(pool.name)}`, columns, (s) => s.node), firstRows);
  const replicas = replicasView();
  const [setup, hint] = [element('span', 'setup'), element('p', 'hint about')];
  const made = element('article', 'card pool', element('div', 'title', title, setup, about), picture, servers, replicas, members, hint);
  made.update = (p) => {
    const list = p.servers;
    setText(title, visible(p.name));
    setText(setup, p.setup);
    setup.title = setups[p.setup];
    const nodes = list.filter((s) => !s.replica);
    const up = nodes.filter((s) => s.state === 'up').length;
    const failsOver = list.some((s) => s.replication);
    const waits = p.on_node_down === 'wait' ? 'commands wait for a node that is down' : 'does not reroute';
    const otherwise = failsOver ? 'fails over to replicas' : waits;
    const rule = p.on_node_down === 'reroute' ? 'reroutes if one fails' : otherwise;
    setText(about, [`${up} of ${format.things(nodes.length, 'node')} up`, rule, ...cluster(p.cluster), ...spread(p.spread), ...lastBackup(p.backups)].join(' · '));
    picture.update(list, p.move);
    servers.classList.toggle('fixed', list.every((s) => s.verb === ''));
    servers.update(list.length > firstRows ? list.toSorted((a, b) => interest(b) - interest(a)) : list);
    replicas.update(p);
    members.update(p);
    setMarked(hint, maintenance(p, list));
  };
  return made;
}

// interest orders a long table: first the servers in trouble, then those that stand out in the charts.
const interest = (s) => (s.word === 'up' ? Number(hasInk(keyOf(s.pool, s.node))) : 2);

function cluster(state) {
  if (!state) return [];
  return [`Redis Cluster with ${state.hash_slots} of ${hashSlots} hash slots`, format.things(state.replicas, 'replica')];
}

function lastBackup(backups) {
  if (!backups?.last_success) return [];
  return [`last backup ${format.moment(new Date(backups.last_success))}`];
}

// spread says which keys are hashed, and where the others are.
function spread(setting) {
  if (!setting) return [];
  const shown = 5;
  const { prefixes, anchor } = setting;
  if (prefixes.length === 0) return [`all keys stay on ${visible(anchor)}`];
  const more = prefixes.length > shown ? ` and ${prefixes.length - shown} more` : '';
  return [`spreads ${prefixes.slice(0, shown).map((p) => visible(p)).join(', ')}${more}`, `all other keys stay on ${visible(anchor)}`];
}

// waitingClause says how many commands wait for a server, and for how long the oldest has. It is empty if none waits.
function waitingClause(waits = []) {
  if (waits.length === 0) return '';
  const commands = waits.reduce((sum, w) => sum + w.commands, 0);
  return `${format.things(commands, 'command')} waiting for ${Math.floor(waits[0].seconds)} s`;
}

// described returns all that the page shows of a server.
function described(pool, planned) {
  const s = planned.unusable ? { ...planned, ...planned.unusable, state: 'down' } : planned;
  const share = pool.cluster ? (s.hash_slots ?? 0) / hashSlots : shares.get(pool.name)?.list.get(s.node);
  const made = {
    ...figures.get(keyOf(pool.name, s.node)), ...s, word: s.state, pool: pool.name, share: share ?? NaN,
  };
  if (s.state === 'rerouted' && s.condition?.code === 'drained') return { ...made, word: 'drained', reason: '' };
  if (s.state === 'rerouted' && s.condition?.code === 'about_to_stop') return { ...made, word: 'stopping', reason: '' };
  const waiting = waitingClause(made.waits);
  if (s.state !== 'up') return { ...made, reason: [s.reason, waiting].filter(Boolean).join(' · ') };
  const isFound = (kind) => latest[1].findings.some((f) => f.kind === kind && f.pool === pool.name && f.nodes?.includes(s.node));
  const holds = (kind) => (kind === 'one_copy' ? s.replication?.copies === 1 : isFound(kind));
  const [word, ...more] = notedKinds.filter(holds).map((kind) => kind.replace('_', ' '));
  if (waiting) return { ...made, word: 'waiting', since: null, reason: [waiting, word, ...more].filter(Boolean).join(', ') };
  return word ? { ...made, word, since: null, reason: more.join(', ') } : { ...made, reason: '' };
}

// show updates the section with the pools. status and stats are the replies of /api/status and /api/stats. It returns the
// servers of all pools, as described.
export function show(pools, status, stats) {
  latest = [pools, status, stats];
  figures = new Map(status.servers.map((s) => [keyOf(s.pool, s.node), s]));
  for (const { pool, node, in_flight, saving, save_failed, waits } of stats.servers) {
    figures.set(keyOf(pool, node), { ...figures.get(keyOf(pool, node)), in_flight, saving, save_failed, waits });
  }
  const slowIn = (p) => status.findings.find((f) => f.kind === 'slow_replica' && f.pool === p.name)?.addresses ?? [];
  const shown = pools.map((p) => ({ ...p, slowReplicas: slowIn(p), servers: (p.servers ?? []).map((s) => described(p, s)) }));
  for (const p of shown) for (const s of p.servers) s.verb = verbFor(p, s);
  showEach(document.getElementById('pools'), shown, (p) => p.name, poolView);
  return shown.flatMap((p) => p.servers);
}

// showAgain repeats the latest show, for new shares or colours.
export function showAgain() { show(...latest); }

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
      showAgain();
    } catch (e) {
      if (!(e instanceof Refusal)) throw e;
      entry.at = Infinity; // shares are not known for servers from DNS
    }
    return;
  }
}
