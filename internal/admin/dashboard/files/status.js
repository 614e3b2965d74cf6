// The line at the top: what is wrong, and what to do.

import { element, folded, narrow, setHidden, setMarked, setText, showEach } from './dom.js';

const byID = (id) => document.getElementById(id);
const levels = { ok: 'OK', notice: 'Note', warning: 'Warning', critical: 'Problem' };

const list = element('ul');
list.update = (findings) => showEach(list, findings, (f) => JSON.stringify([f.kind, f.pool, f.quorum]), findingView);
const others = folded(list, narrow ? 1 : 3);
byID('findings').append(others);

function findingView() {
  const [level, text, action] = [element('span', 'word'), element('span'), element('span', 'about')];
  const made = element('li', '', level, ' ', text, ' ', action);
  made.update = (f) => {
    made.dataset.state = f.level;
    setText(level, levels[f.level]);
    setMarked(text, f.text);
    setMarked(action, f.action);
  };
  return made;
}

// show shows a reply of /api/status.
export function show({ findings: [first, ...rest] }) {
  byID('status').dataset.level = first.level;
  setHidden(byID('status'), false);
  // Screen readers announce only this, because the figures in the text change every second.
  setText(byID('status-level'), first.level === 'ok' ? levels.ok : `${levels[first.level]}: ${first.kind.replaceAll('_', ' ')}`);
  setMarked(byID('status-text'), first.text);
  setMarked(byID('status-action'), first.action);
  others.update(rest);
  byID('quorums-section').classList.toggle('first', Boolean(first.quorum));
  document.title = first.level === 'ok' ? 'Ringmain' : `${levels[first.level]} · Ringmain`;
}

// hide removes a verdict that may no longer be true.
export function hide() {
  setHidden(byID('status'), true);
  document.title = 'No reply · Ringmain';
}
