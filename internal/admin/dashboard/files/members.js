// The proxies that manage a pool together.

import { element, folded, narrow, setHidden, setText, showEach, visible } from './dom.js';

function memberView() {
  const [state, name, role] = [element('span', 'word'), element('span', 'address'), element('span', 'about')];
  const made = element('li', '', state, ' ', name, ' ', role);
  made.update = (m) => {
    made.dataset.state = m.state;
    setText(state, m.state);
    setText(name, visible(m.name));
    setText(role, [...m.coordinator ? ['coordinator'] : [], ...m.self ? ['this proxy'] : []].join(', '));
  };
  return made;
}

function describe({ view, fleet }) {
  if (!view.epoch) return 'waiting for the first plan';
  const plan = `plan ${view.epoch}`;
  if (!fleet) return `this proxy follows ${visible(view.coordinator)} · ${plan}`;
  if (!fleet.store_answers) return `the store does not answer · ${plan}`;
  return `${fleet.members.filter((m) => m.state === 'live').length} live · ${plan}`;
}

// membersView returns an element with a function update(pool). It is hidden unless the pool has a fleet.
export function membersView() {
  const [about, list] = [element('p', 'about'), element('ul')];
  list.update = (members) => showEach(list, members, (m) => m.name, memberView);
  const some = folded(list, narrow ? 3 : 9);
  const made = element('div', 'members', element('div', 'title', element('h4', '', 'Fleet'), about), some);
  const order = ['silent', 'unknown', 'live', 'gone'];
  made.update = (pool) => {
    setHidden(made, !pool.view);
    if (!pool.view) return;
    setText(about, describe(pool));
    some.update((pool.fleet?.members ?? []).toSorted((a, b) => order.indexOf(a.state) - order.indexOf(b.state)));
  };
  return made;
}
