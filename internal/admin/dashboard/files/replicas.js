// The replicas that Ringmain sets up for the nodes of a pool.

import { element, folded, narrow, setHidden, setText, showEach, visible, whole } from './dom.js';
import * as format from './format.js';
import { keyOf } from './history.js';
import { paint } from './inks.js';
import { savingClause } from './saving.js';

// setbacksClause says how often a replica has been dropped, and why, unless its reason does.
function setbacksClause({ setbacks, condition }) {
  if (!setbacks || (setbacks.count === 1 && !setbacks.pause_seconds)) return '';
  const cause = setbacks.condition?.code === condition?.code ? '' : `, last cause: it ${whole(setbacks.reason)}`;
  return `dropped ${format.things(setbacks.count, 'time')}${cause}`;
}

function replicaView({ pool, node }) {
  const state = element('span', 'word');
  const address = element('span', 'address');
  const about = element('span', 'about');
  const made = element('li', '', element('span', 'swatch'), element('strong', '', visible(node)), ' ', address, ' ', state, ' ', about);
  made.update = (r) => {
    paint(made, keyOf(pool, node));
    made.dataset.state = r.state;
    setText(state, r.state.replaceAll('_', ' '));
    setText(address, visible(r.address));
    const lag = r.lag_bytes === undefined ? '' : `lag ${format.bytes(r.lag_bytes)}`;
    const saving = r.state === 'out' && !r.saving ? '' : savingClause(r);
    setText(about, [visible(r.zone), lag, saving, whole(r.reason), setbacksClause(r)].filter(Boolean).join(' · '));
  };
  return made;
}

// stateOf returns the state of a replica. While its node is down, nobody checks whether it is still in sync.
function stateOf(replica, node, pool) {
  if (replica.stalls) return 'stalls_its_node';
  if (pool.slowReplicas.includes(replica.address)) return 'slow';
  return node.state === 'down' && replica.state === 'in_sync' ? 'was_in_sync' : replica.state;
}

// replicasView returns an element with a function update(pool). It is hidden unless a node has replicas.
export function replicasView() {
  const about = element('p', 'about');
  const list = element('ul');
  list.update = (replicas) => showEach(list, replicas, (r) => JSON.stringify([r.node, r.address]), replicaView);
  const some = folded(list, narrow ? 3 : 9);
  const made = element('div', 'members replicas', element('div', 'title', element('h4', '', 'Replicas'), about), some);
  const order = ['stalls_its_node', 'out', 'slow', 'was_in_sync', 'joining', 'awaited', 'in_sync'];
  made.update = (pool) => {
    const nodes = (pool.servers ?? []).filter((s) => s.replication);
    const replicas = nodes.flatMap((s) => s.replication.replicas.map((r) => ({ ...r, state: stateOf(r, s, pool), pool: pool.name, node: s.node })));
    setHidden(made, replicas.length === 0);
    const inSync = nodes.flatMap((s) => s.replication.replicas.filter((r) => r.state === 'in_sync' && s.state !== 'down')).length;
    const failovers = nodes.reduce((sum, s) => sum + s.replication.failovers, 0);
    setText(about, `${inSync} of ${replicas.length} in sync · ${format.things(failovers, 'failover')}`);
    some.update(replicas.toSorted((a, b) => order.indexOf(a.state) - order.indexOf(b.state)));
  };
  return made;
}
