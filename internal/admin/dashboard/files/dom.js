// Functions that change the page. All texts are added as text, never as HTML.

import * as format from './format.js';

// narrow is set if the page was opened on a phone.
export const narrow = matchMedia('(max-width: 48rem)').matches;

const longest = 200; // the maximum length of a name, in characters

// Characters without a visible form, and those that change the direction of text.
// eslint-disable-next-line no-control-regex
const invisible = /[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

// visible returns a text in a form that the page can show: with at most limit characters, and without invisible ones.
export function visible(text, limit = longest) {
  text = String(text ?? '');
  const cut = text.length > limit;
  const shown = text.slice(0, limit).replace(invisible, (c) => '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0'));
  return cut ? `${shown}… (${text.length.toLocaleString('en')} characters)` : shown;
}

// whole is visible for reasons and advice, which are never cut: their end is often the step to take.
export const whole = (text) => visible(text, Infinity);

// element returns a new element with a class and children. Strings become text.
export function element(tag, className, ...children) {
  const made = document.createElement(tag);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

// setText changes the text of an element. If the text is already the same, setText does nothing: otherwise, screen
// readers would read it again, and selected text would lose its selection.
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

// linked returns a text as nodes, with a link for the section of the runbooks that it names.
function linked(text) {
  return text.split(/"([\w ,]+)" in docs\/runbooks\.md/).map((part, i) => {
    if (i % 2 === 0) return part;
    const link = element('a', '', `the runbook "${part}"`);
    link.href = `/dashboard/runbooks.html#${part.toLowerCase().replaceAll(',', '').replaceAll(' ', '-')}`;
    return link;
  });
}

// setMarked shows a whole text in which commands and settings are in backticks.
export function setMarked(node, text = '') {
  if (node.source === text) return;
  node.source = text;
  node.replaceChildren(...whole(text).split('`').flatMap((part, i) => (i % 2 ? element('code', '', part) : linked(part))));
}

export function setHidden(node, hidden) {
  if (node.hidden !== hidden) node.hidden = hidden;
}

// showEach makes the children of parent match a list. If an item with the same key was in the previous list, its child
// stays on the page. So the child does not lose the focus. make returns a new child for an item, with a function
// update(item).
export function showEach(parent, items, keyOf, make) {
  const before = parent.shown ?? new Map();
  const now = new Map();
  let next = parent.firstElementChild;
  for (const item of items) {
    const key = keyOf(item);
    const child = before.get(key) ?? make(item);
    before.delete(key);
    now.set(key, child);
    child.update(item);
    if (child === next) {
      next = next.nextElementSibling;
    } else {
      parent.insertBefore(child, next);
    }
  }
  for (const child of before.values()) child.remove();
  parent.shown = now;
}

// table returns a table with a function update(items). A column has a title, and either text(item) or
// fill(cell, item), which is called for each update. The first column names the row.
export function table(label, columns, keyOf) {
  const head = element('tr');
  head.setAttribute('role', 'row');
  for (const c of columns) {
    const cell = element('th', c.className, c.title);
    cell.scope = 'col';
    cell.setAttribute('role', 'columnheader');
    if (c.hint) cell.title = c.hint;
    head.append(cell);
  }
  const body = element('tbody');
  const made = element('table', '', element('thead', '', head), body);
  // The roles are explicit, because browsers forget them when the style shows a table as blocks.
  made.setAttribute('role', 'table');
  made.setAttribute('aria-label', label);
  for (const group of [made.tHead, body]) group.setAttribute('role', 'rowgroup');
  made.update = (items) => showEach(body, items, keyOf, () => row(columns));
  return made;
}

function row(columns) {
  const made = element('tr');
  made.setAttribute('role', 'row');
  const cells = columns.map((c, i) => {
    const cell = element(i === 0 ? 'th' : 'td', c.className);
    if (i === 0) cell.scope = 'row';
    cell.setAttribute('role', i === 0 ? 'rowheader' : 'cell');
    cell.dataset.title = c.title;
    return cell;
  });
  made.append(...cells);
  made.update = (item) => columns.forEach((c, i) => {
    if (c.fill) c.fill(cells[i], item);
    else setText(cells[i], c.text(item));
  });
  return made;
}

// shape returns a new SVG element.
export function shape(tag, attributes, ...children) {
  const made = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

// canvas returns an SVG whose coordinates are percentages of its box. Screen readers skip it.
export const canvas = (className, ...children) => shape('svg', { class: className, viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true' }, ...children);

// folded wraps an element that has a function update(items). It shows the first items, and the rest on request.
export function folded(content, first) {
  const more = element('button', 'more');
  const made = element('div', '', content, more);
  let items = [];
  let all = false;
  made.update = (list) => {
    items = list;
    content.update(all ? items : items.slice(0, first));
    setHidden(made, items.length === 0);
    setHidden(more, items.length <= first);
    setText(more, all ? 'Show fewer' : `Show all ${items.length}`);
  };
  more.type = 'button';
  more.addEventListener('click', () => {
    all = !all;
    made.update(items);
  });
  made.update([]);
  return made;
}

// stateColumn is a column for items with a word for their state, the time since, and a reason.
export const stateColumn = {
  title: 'State',
  className: 'state',
  fill(cell, item) {
    if (!cell.word) {
      [cell.word, cell.since, cell.reason] = ['word', 'since', 'reason'].map((name) => element('span', name));
      cell.append(cell.word, ' ', cell.since, cell.reason);
    }
    cell.dataset.state = item.word;
    setText(cell.word, item.word);
    setText(cell.since, item.since ? format.age(Date.now() - new Date(item.since)) : '');
    cell.since.title = item.since ? `since ${new Date(item.since).toLocaleString()}` : '';
    setText(cell.reason, whole(item.reason));
  },
};
