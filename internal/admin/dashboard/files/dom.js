// Functions that change the page. All texts are added as text, never as HTML.

const longest = 200; // the maximum length of a name or a message, in characters

// Characters without a visible form, and those that change the direction of text.
const invisible = /[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

// visible returns a text in a form that the page can show: with at most limit characters, and without invisible ones.
export function visible(text, limit = longest) {
  text = String(text ?? '');
  const cut = text.length > limit;
  const shown = text.slice(0, limit).replace(invisible, (c) => '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0'));
  return cut ? `${shown}… (${text.length.toLocaleString('en')} characters)` : shown;
}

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

// sparkline returns a small chart with a function update(values). Screen readers skip the chart, because the latest
// value is next to it as text.
export function sparkline() {
  const space = 'http://www.w3.org/2000/svg';
  const made = document.createElementNS(space, 'svg');
  const line = document.createElementNS(space, 'polyline');
  made.setAttribute('viewBox', '0 0 60 16');
  made.setAttribute('preserveAspectRatio', 'none');
  made.setAttribute('aria-hidden', 'true');
  made.setAttribute('class', 'sparkline');
  made.append(line);
  made.update = (values) => {
    const most = Math.max(...values, 1);
    line.setAttribute('points', values.map((v, i) => `${60 - values.length + i},${(15 - 14 * v / most).toFixed(1)}`).join(' '));
  };
  return made;
}
