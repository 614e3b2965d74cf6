// The field that finds the server of a key.

import { mayWatch, watchingNeedsToken } from './access.js';
import { hasToken, read } from './api.js';
import { forgetToken, propose } from './change.js';
import { element, setHidden, setText, visible } from './dom.js';

const [field, button, answer] = ['where-key', 'where-button', 'where-answer'].map((id) => document.getElementById(id));

// show offers the field if the page can get an answer.
export function show() { setHidden(document.getElementById('where'), !mayWatch()); }

function sentence(key, p) {
  const made = element('p', '', element('code', '', visible(key)));
  if (p.quorum) {
    made.append(' belongs to quorum ', element('strong', '', visible(p.quorum)), `, by ${visible(p.pattern)}.`);
  } else if (!p.node) {
    made.append(` has no node in pool ${visible(p.pool)} at the moment.`);
  } else {
    made.append(p.home ? ' is rerouted to ' : ' belongs to ', element('strong', '', visible(`${p.pool}/${p.node}`)), p.address ? ` at ${visible(p.address)}` : '');
    made.append(p.home ? ` while ${visible(p.home)} is out` : '', p.state && p.state !== 'up' ? `, which is ${p.state}.` : '.');
    if (p.anchored) made.append(' It is not spread.');
    if (p.hashed && p.hashed !== key) made.append(' Its hash tag is ', element('code', '', visible(p.hashed)), '.');
  }
  return made;
}

async function find() {
  const asked = field.value;
  const { key, places } = await read(`/api/where?key=${encodeURIComponent(asked.toWellFormed())}`);
  if (field.value === asked) answer.replaceChildren(...places.map((p) => sentence(key, p)));
}

function ask() {
  if (field.value === '') return;
  if (watchingNeedsToken() && !hasToken()) {
    propose({ title: 'Find a key', verb: 'Find', done: '', run: find, text: 'Clients of this Ringmain need a login, so keys are only looked up with the token.' });
    return;
  }
  find().catch((e) => {
    if (e.unauthorized) forgetToken();
    setText(answer, visible(e.message));
  });
}

button.addEventListener('click', ask);
field.addEventListener('input', () => answer.replaceChildren());
field.addEventListener('keydown', (e) => {
  if (e.key !== 'Enter') return;
  e.preventDefault(); // or the key would also reach the dialog
  ask();
});
