// The legend of the charts. Its buttons, and a list if there are many servers, single out the line of one server.

import { element, setHidden, setText, showEach } from './dom.js';
import * as format from './format.js';
import { hasInk, paint } from './inks.js';

const byID = (id) => document.getElementById(id);
const [list, others, picker] = ['legend-servers', 'legend-others', 'legend-picker'].map(byID);

let choose = () => {};

// onChoice sets the function that gets the key of the chosen server, or "" for none.
export function onChoice(f) { choose = f; }

picker.addEventListener('change', () => choose(picker.value));

function entryView({ key }) {
  const [name, word] = [element('span'), element('span', 'word')];
  const made = element('button', '', element('span', 'swatch'), name, ' ', word);
  made.type = 'button';
  made.addEventListener('click', () => choose(made.getAttribute('aria-pressed') === 'true' ? '' : key));
  made.update = (line) => {
    paint(made, key);
    made.setAttribute('aria-pressed', String(line.chosen));
    made.dataset.state = line.word;
    setText(name, line.name);
    setText(word, line.word);
    setHidden(word, line.word === 'up');
  };
  return made;
}

function optionView({ key }) {
  const made = element('option');
  made.value = key;
  made.update = ({ name }) => setText(made, name);
  return made;
}

// showLegend shows lines, each with its key, name and word, and whether it is chosen.
export function showLegend(lines) {
  const inked = lines.filter((l) => hasInk(l.key));
  const rest = lines.length - inked.length;
  showEach(list, inked, (l) => l.key, entryView);
  setHidden(others, rest === 0);
  setHidden(picker, rest === 0);
  setText(others.lastElementChild, format.things(rest, inked.length ? 'other node' : 'node'));
  showEach(picker, [{ key: '', name: 'Single out a server…' }, ...rest ? lines : []], (l) => l.key, optionView);
  const chosen = lines.find((l) => l.chosen)?.key ?? '';
  if (picker.value !== chosen) picker.value = chosen;
}
