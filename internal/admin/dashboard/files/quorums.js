// The quorums with their servers, and the locks.

import { mayWatch, watchingNeedsToken } from './access.js';
import { hasToken, read } from './api.js';
import { propose } from './change.js';
import { element, setHidden, setText, showEach, stateColumn, table, visible } from './dom.js';
import * as format from './format.js';

const byID = (id) => document.getElementById(id);

const columns = [{ title: 'Server', className: 'address', text: (s) => visible(s.node) }, stateColumn];

function quorumView(quorum) {
  const [title, about] = [element('h3'), element('p', 'about')];
  const servers = table(`Servers of quorum ${visible(quorum.name)}`, columns, (s) => s.node);
  const made = element('article', 'card quorum', element('div', 'title', title, about), servers);
  made.update = (q) => {
    setText(title, visible(q.name));
    setText(about, `${q.voting} of ${q.servers.length} servers may vote, ${q.majority} must agree`);
    servers.update(q.servers.map((s) => ({ ...s, word: s.state })));
  };
  return made;
}

const locks = table('Locks', [
  { title: 'Lock', text: (l) => visible(l.key) + (l.database ? ` (database ${l.database})` : '') },
  { title: 'Quorum', className: 'field', text: (l) => visible(l.quorum) },
  { title: 'Time left', className: 'number', hint: 'Until the lock ends, if its holder does not extend it', text: (l) => format.age(l.seconds_left * 1000) },
  { title: 'Fencing number', className: 'number', text: (l) => (l.fence ? String(l.fence) : '–') },
  { title: 'Servers', className: 'number', hint: 'Servers that store the lock', text: (l) => String(l.servers) },
  { title: 'Waiting', className: 'number', hint: 'Clients of this Ringmain that wait for the lock', text: (l) => format.count(l.waiting) },
], (l) => JSON.stringify([l.quorum, l.key]));
locks.className = 'card';
byID('locks').append(locks);
setHidden(locks, true);

// refresh reads and shows the quorums.
export async function refresh() {
  setHidden(byID('locks-button'), !mayWatch());
  const { quorums } = await read('/api/quorums');
  setHidden(byID('quorums-section'), quorums.length === 0);
  showEach(byID('quorums'), quorums, (q) => q.name, quorumView);
}

async function listLocks() {
  const list = await read('/api/locks');
  setHidden(locks, list.locks.length === 0);
  locks.update(list.locks);
  const more = list.held > list.locks.length ? `, the first ${list.locks.length} are shown` : '';
  setText(byID('locks-note'), `${format.things(list.held, 'lock')} at ${format.moment(new Date())}${more}`);
}

// To find the locks, the servers have to search all their keys. So the page only lists them when
// the user clicks this button.
byID('locks-button').addEventListener('click', () => {
  if (watchingNeedsToken() && !hasToken()) {
    propose({ title: 'List locks', verb: 'List', done: '', run: listLocks,
      text: 'Clients of this Ringmain need a login, so the names of locks are only shown with the token.' });
    return;
  }
  setText(byID('locks-note'), 'Searching…');
  listLocks().catch((e) => setText(byID('locks-note'), visible(e.message)));
});
