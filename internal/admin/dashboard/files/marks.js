// What has happened to the servers: signs in a lane below each chart, and the list of their sentences.

import { element, folded, narrow, setHidden, setText, showEach, visible } from './dom.js';
import * as format from './format.js';

const levels = ['ok', 'notice', 'warning', 'critical'];
const crowded = narrow ? 8 : 4.5; // marks within this percentage of the axis share a sign

const textOf = (m) => visible(m.text, 300);
const identity = (m) => `${m.at} ${m.text}`;

// flagsOf joins marks that are close to each other. Such a flag has the level of its worst mark.
function flagsOf(marks, x) {
  const flags = [];
  for (const m of marks.filter((one) => x(one.at) >= 0)) {
    const last = flags.at(-1);
    const text = `${format.moment(new Date(m.at))} ${textOf(m)}`;
    if (last && x(m.at) - last.x < crowded) {
      last.text += `\n${text}`;
      if (levels.indexOf(m.level) > levels.indexOf(last.level)) last.level = m.level;
    } else {
      flags.push({ at: m.at, x: x(m.at), level: m.level, text });
    }
  }
  return flags;
}

function flagView() {
  const made = element('span', 'sign flag');
  made.update = (flag) => {
    made.dataset.level = flag.level;
    made.style.left = `${flag.x}%`;
    made.title = flag.text;
  };
  return made;
}

// laneView returns an element with a function update(marks, x). x turns a time into a percentage of the axis.
export function laneView() {
  const made = element('div', 'lane');
  made.update = (marks, x) => showEach(made, flagsOf(marks, x), (flag) => flag.at, flagView);
  return made;
}

let point = () => {};

// onPointing sets the function that gets the time of the mark under the pointer, or null.
export function onPointing(f) { point = f; }

function markView(m) {
  const text = element('span', '', element('time', 'about', format.moment(new Date(m.at))), ' ', textOf(m));
  const made = element('li', '', element('span', 'sign'), text);
  made.dataset.level = m.level;
  made.addEventListener('pointerenter', () => point(m.at));
  made.addEventListener('pointerleave', () => point(null));
  made.update = () => {}; // marks do not change
  return made;
}

const list = element('ol');
list.update = (marks) => showEach(list, marks, identity, markView);
const some = folded(list, narrow ? 3 : 5);
document.getElementById('marks').append(some);

// showMarks lists the marks, the newest first.
export function showMarks(marks) {
  const none = document.getElementById('marks-none');
  setText(none, 'No failure, move or reload in the last hour.');
  setHidden(none, marks.length > 0);
  some.update([...new Map(marks.map((m) => [identity(m), m])).values()].reverse());
}
