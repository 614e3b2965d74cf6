// Shows what clients do, and what has happened. If clients need a login, only users with the token
// can see this.

import { mayWatch, watchingNeedsToken } from './access.js';
import { hasToken, read } from './api.js';
import { forgetToken, propose } from './change.js';
import { folded, narrow, setHidden, setText, table, visible } from './dom.js';
import * as format from './format.js';

const byID = (id) => document.getElementById(id);

const events = table('Recent events', [
  { title: 'Time', className: 'time', text: (e) => format.moment(new Date(e.at)) },
  { title: 'Event', className: 'event', fill: fillEvent },
], (e) => e.key);

function fillEvent(cell, e) {
  if (cell.firstChild) return; // events do not change
  cell.dataset.level = e.level;
  cell.title = visible([e.text, ...(e.details ?? []).map((detail) => detail.join('='))].join(' '), 1000); // as in the log
  cell.append(visible(e.sentence, 1000));
}

const slow = table('Slow commands', [
  { title: 'Time', className: 'time', text: (c) => format.moment(new Date(c.at)) },
  { title: 'Duration', className: 'number', text: (c) => format.latency(c.seconds) },
  { title: 'Command', className: 'code', text: (c) => visible(c.args.map(quoted).join(' '), 400) },
  { title: 'Client', className: 'field', text: (c) => visible([c.name, c.address].filter(Boolean).join(' ')) },
], (c) => c.key);

// quoted puts an argument in quotes if it would be unclear without them.
const quoted = (arg) => (/^([^\s"]+|\.\.\. \(\d+ more arguments\))$/.test(arg) ? arg : JSON.stringify(arg));

const clients = table('Clients', [
  { title: 'Address', text: (c) => visible(c.address) },
  { title: 'Name', className: 'field', text: (c) => visible(c.name) },
  { title: 'Account', className: 'field', text: (c) => visible(c.user) },
  { title: 'Library', className: 'field', text: (c) => visible(c.library) },
  { title: 'Last command', className: 'field', text: (c) => visible(c.command) },
  { title: 'Connected', className: 'number', text: (c) => format.age(c.age_seconds * 1000) },
  { title: 'Idle', className: 'number', text: (c) => format.age(c.idle_seconds * 1000) },
  { title: 'Buffers', className: 'number', hint: 'Requests and replies that Ringmain holds for the client', text: (c) => format.bytes(c.bytes) },
], (c) => c.id);

const keyColumn = { title: 'Key', className: 'code', text: (k) => visible(k.key) + (k.more_bytes ? `… (${k.more_bytes} more bytes)` : '') };
const commandsColumn = { title: 'Commands/s', className: 'number', text: (k) => format.count(k.commands / k.seconds) };
const bytesColumn = { title: 'Traffic/s', className: 'number', text: (k) => format.bytes(k.bytes / k.seconds) };
const sizeColumn = { title: 'Size', className: 'number', hint: 'Average size of a command with its reply', text: (k) => format.bytes(k.bytes / k.commands) };
const byName = (k) => `${k.more_bytes} ${k.key}`;
const hot = table('Keys with the most commands', [keyColumn, commandsColumn, sizeColumn], byName);
const big = table('Keys with the most bytes', [keyColumn, bytesColumn, sizeColumn], byName);

const lists = {}; // by the id of their place on the page
for (const [id, content] of Object.entries({ events, hot, big, slow, clients })) {
  lists[id] = folded(content, narrow ? 5 : 12);
  byID(id).append(lists[id]);
}
for (const section of byID('activity').children) section.open = !narrow;

// refresh reads and shows the activity, unless this needs the token and the page does not know it.
export async function refresh() {
  const allowed = !watchingNeedsToken() || (mayWatch() && hasToken());
  setHidden(byID('login'), allowed || !mayWatch());
  setHidden(byID('closed'), mayWatch());
  setHidden(byID('activity'), !allowed);
  if (!allowed) return;
  try {
    const [happened, keys, slowlog, connected] = await Promise.all(['events', 'keys', 'slowlog', 'clients'].map((what) => read(`/api/${what}`)));
    showList('events', withKeys(happened.events));
    const covered = Math.max(keys.seconds, 1);
    for (const [id, list] of [['hot', keys.by_commands], ['big', keys.by_bytes]]) {
      showList(id, list.map((k) => ({ ...k, seconds: covered })));
    }
    setText(byID('keys-note'), keys.by_commands.length ? `Within the last ${format.age(covered * 1000)}` : 'There was no traffic in the last minutes.');
    showList('slow', withKeys(slowlog.commands));
    showList('clients', connected.clients.toSorted((a, b) => b.bytes - a.bytes || a.id - b.id));
    const shown = connected.clients.length;
    setText(byID('clients-note'), shown < connected.connected ? `${shown} of ${format.count(connected.connected)}, those with the largest buffers first` : '');
  } catch (e) {
    if (!e.unauthorized) throw e;
    forgetToken(); // the token is no longer valid
  }
}

function showList(id, items) {
  const none = byID(`${id}-none`);
  if (none) setHidden(none, items.length > 0);
  lists[id].update(items);
}

// withKeys gives each item of a list a key. The key stays the same when newer items are added
// before this one.
function withKeys(items) {
  const seen = new Map();
  return items.toReversed().map((item) => {
    const text = JSON.stringify(item);
    seen.set(text, (seen.get(text) ?? 0) + 1);
    return { ...item, key: `${seen.get(text)} ${text}` };
  }).reverse();
}

byID('login-button').addEventListener('click', () => propose({
  title: 'Show what clients do', verb: 'Show', done: '', run: () => read('/api/events'),
  text: 'Clients of this Ringmain need a login, so the names of keys and clients are only shown with the token.',
}));
