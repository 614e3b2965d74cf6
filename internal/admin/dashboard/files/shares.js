// The picture of a pool: a bar with each server's share of the keys. During a move, ribbons lead to a second bar with the
// shares after it.

import { canvas, element, setHidden, setText, shape, showEach, visible } from './dom.js';
import * as format from './format.js';
import { keyOf } from './history.js';
import { paint } from './inks.js';

const steps = {
  preparing: 'Preparing', copying: 'Copying', switching: 'Switching', securing: 'Securing', sweeping: 'Deleting leftovers',
  searching: 'Searching for strays', rehoming: 'Bringing strays home', restoring: 'Restoring a backup',
};
const sum = (list, of) => list.reduce((total, item) => total + of(item), 0);

// sharesOf returns a part of the bar for each server with keys. Without shares, as for servers from DNS, keys are counted.
function sharesOf(servers) {
  const primaries = servers.filter((s) => !s.replica);
  const weight = primaries.some((s) => s.share > 0) ? (s) => s.share || 0 : (s) => s.keys ?? 0;
  const total = sum(primaries, weight);
  return primaries.filter((s) => weight(s) > 0).map((s) => ({ pool: s.pool, node: s.node, word: s.word, share: weight(s) / total, moving: 0 }));
}

// shifted returns the bars before and after a move. moving is the share that leaves or arrives.
function shifted(parts, shifts) {
  const before = parts.map((p) => ({ ...p, moving: p.share * Math.min(1, sum(shifts, (s) => (s.node === p.node && s.gives ? s.gives / s.stored : 0))) }));
  const after = before.map((p) => ({ ...p, share: p.share - p.moving, moving: 0 }));
  const perKey = sum(before, (p) => p.moving) / sum(shifts, (s) => s.takes ?? 0);
  for (const s of shifts.filter((one) => one.takes)) {
    if (!after.some((p) => p.node === s.node)) after.push({ pool: parts[0].pool, node: s.node, word: 'up', share: 0, moving: 0 });
    const taker = after.find((p) => p.node === s.node);
    taker.share += s.takes * perKey;
    taker.moving += s.takes * perKey;
  }
  return [before, after.filter((p) => p.share > 1e-9)];
}

// ends returns [left, right] of the moving share at the end of each part, in percent.
function ends(parts) {
  let right = 0;
  return parts.map((p) => {
    right += 100 * p.share;
    return [right - 100 * p.moving, right];
  }).filter(([a, b]) => b > a);
}

// ribbons returns the outline of the flows. Ringmain reports what each server gives and takes, not who gives to whom, so
// all ribbons pass through one bundle.
function ribbons(before, after) {
  const [from, to] = [ends(before), ends(after)];
  const width = sum(from, ([a, b]) => b - a);
  const fewer = from.length < to.length ? from : to;
  const centre = sum(fewer, ([a, b]) => (b - a) * (a + b) / 2) / width;
  const bundleAt = fewer.length > 1 ? 50 : fewer === from ? 0 : 100;
  return [[from, 0], [to, 100]].map(([list, y]) => {
    let next = centre - width / 2;
    const bend = (y + bundleAt) / 2;
    return list.map(([a, b]) => {
      const [c, d] = [next, next += b - a];
      return `M${a},${y}C${a},${bend} ${c},${bend} ${c},${bundleAt}H${d}C${d},${bend} ${b},${bend} ${b},${y}z`;
    }).join('');
  }).join('');
}

function partView() {
  const [name, share, moving] = [element('strong'), element('span', 'share'), element('span', 'moving')];
  const made = element('div', 'part', moving, element('span', 'label', name, ' ', share));
  made.update = (p) => {
    const figure = format.percent(p.share) + (p.word === 'up' ? '' : ` · ${p.word}`);
    made.dataset.state = p.word;
    paint(made, keyOf(p.pool, p.node));
    made.style.width = `${100 * p.share}%`;
    made.title = `${visible(p.node)}: ${figure}`;
    moving.style.width = `${100 * p.moving / p.share}%`;
    setText(name, visible(p.node));
    setText(share, figure);
  };
  return made;
}

function barView(label) {
  const made = element('div', 'bar');
  made.setAttribute('role', 'img');
  made.update = (parts) => {
    setHidden(made, parts.length === 0);
    made.setAttribute('aria-label', `${label}: ${parts.slice(0, 10).map((p) => `${visible(p.node)} ${format.percent(p.share)}`).join(', ')}`);
    showEach(made, parts, (p) => p.node, partView);
  };
  return made;
}

// sharesView returns the picture, with a function update(servers, move).
export function sharesView() {
  const [caption, now, next, outcome] = [element('p', 'caption'), barView('Shares of the keys'), barView('Shares after the move'), element('p', 'caption')];
  const path = shape('path', {});
  const flow = element('div', 'flow', canvas('', path));
  const [progress, step] = [element('progress'), element('span')];
  progress.setAttribute('aria-label', 'Progress of this step');
  const state = element('p', 'move', progress, step);
  const made = element('div', 'shares', caption, now, flow, next, outcome, state);
  made.update = (servers, move) => {
    const parts = sharesOf(servers);
    const underWay = parts.length > 0 && ['preparing', 'copying', 'switching'].includes(move?.phase) && move.shifts?.length > 0;
    const [before, after] = underWay ? shifted(parts, move.shifts) : [parts, []];
    setText(caption, parts.length ? 'Share of the keys' : '');
    now.update(before);
    next.update(after);
    setHidden(flow, !underWay);
    path.setAttribute('d', underWay ? ribbons(before, after) : '');
    setText(outcome, underWay ? `After the move of about ${format.things(sum(move.shifts, (s) => s.takes ?? 0), 'key')}` : '');
    setHidden(state, !steps[move?.phase]);
    if (state.hidden) return;
    progress.value = Math.min(1, move.examined / Math.max(1, move.total));
    setText(step, [steps[move.phase], ...move.copied ? [`${format.things(move.copied, 'key')} copied`] : [],
      ...move.rate ? [`limit ${format.count(move.rate)}/s`] : []].join(' · '));
  };
  return made;
}
