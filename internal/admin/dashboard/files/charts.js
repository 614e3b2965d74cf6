// The charts, and the choice of what they show.

import { element, setHidden, setText, visible } from './dom.js';
import * as format from './format.js';
import { emptyHistory, extended, keyOf, ranges } from './history.js';
import { assignInks } from './inks.js';
import { onChoice, showLegend } from './legend.js';
import { onPointing, showMarks } from './marks.js';
import { chartView } from './plot.js';

const byID = (id) => document.getElementById(id);

// A chart draws a field of the points. top returns the end of the axis for the largest value. second is the name and the field of
// a dashed line beside the total. withTotal adds the total to the servers' lines.
const charts = [
  { id: 'commands', title: 'Commands/s', field: 'commands_per_second', format: format.count, top: roundedCount, detail: () => 'in total' },
  { id: 'latency', title: 'Latency, 99 %', field: 'latency_p99_seconds', format: format.latency, top: (most) => rounded(most || 1e-3),
    second: ['Average', 'latency_seconds'], detail: latencyDetail },
  { id: 'errors', title: 'Errors/s', field: 'errors_per_second', format: format.count, top: roundedCount,
    withTotal: true, // some errors have no server
    detail: (p) => (p.errors_per_second > 0 ? format.percent(p.errors_per_second / p.commands_per_second) : '') },
  { id: 'keys', title: 'Keys', field: 'keys', format: format.count, top: roundedCount, detail: () => 'in total' },
  { id: 'memory', title: 'Memory', field: 'memory_bytes', format: format.bytes, top: roundedBytes,
    second: ['Limit', 'memory_limit_bytes'], detail: (p) => (p.memory_limit_bytes ? `of ${format.bytes(p.memory_limit_bytes)}` : '') },
  { id: 'hits', title: 'Hit rate', field: 'hit_rate', format: format.percent, top: () => 1, detail: hitsDetail },
];

// latencyDetail names a slow server, whose few replies may not show in the total.
function latencyDetail(p, servers) {
  const slow = servers.find((s) => s.word === 'slow' && s.latency_p99_seconds);
  if (slow) return `${visible(slow.node)}: ${format.latency(slow.latency_p99_seconds)}`;
  return p.latency_seconds === null ? '' : `avg ${format.latency(p.latency_seconds)}`;
}

function hitsDetail(p) {
  if (p.evictions_per_second > 0) return `${format.count(p.evictions_per_second)} evicted/s`;
  return p.hit_rate === null ? 'no GET or MGET' : '';
}

// rounded returns the next number from n on that is round, and has a round half.
function rounded(n) {
  const unit = 10 ** Math.floor(Math.log10(n));
  return unit * [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10].find((step) => step * unit >= n * 0.999);
}

function roundedCount(n) { return rounded(Math.max(n, 2)); }

function roundedBytes(n) {
  const unit = 1024 ** Math.floor(Math.log2(n || 1024) / 10);
  const top = rounded((n || 1024) / unit);
  if (top > 800) return unit * 1024;
  return unit * (top > 1 && top < 2 ? 2 : top); // or the half would have an odd number of a smaller unit
}

let history = emptyHistory(ranges[0]);
let now = null; // the point for the last seconds
let words = new Map(); // the state of each server, by its key
let chosen = ''; // the key of the server that the user has singled out
let pointed = null; // the time that the user points at
let drawn = ''; // what the charts show, see draw
let reading = false;

const views = charts.map((chart) => chartView(chart, point));
byID('charts').append(...views);

function point(at) {
  pointed = at;
  if (drawn) for (const view of views) view.showCursor(at);
}

// wantedRange returns the range that the address names, or else the longest one that the life of the process mostly fills.
function wantedRange() {
  const named = ranges.find((r) => location.hash === `#range=${r.id}`);
  const age = history.began ? now.at - history.began : 0;
  return named ?? ranges.findLast((r) => age >= 0.7 * r.span) ?? ranges[0];
}

// draw does nothing unless something has changed, because the lines of many servers are costly.
function draw() {
  if (!now) return;
  const { range, points, marks } = history;
  const total = byID('view-total').checked;
  const end = Math.max(points.at(-1)?.at ?? now.at, marks.at(-1)?.at ?? 0);
  const state = JSON.stringify([range.id, end, points.length, marks.length, total, chosen, [...words]]);
  if (state === drawn) return;
  drawn = state;
  const severalPools = history.lines.some((l) => l.pool !== history.lines[0].pool);
  const lines = history.lines.map((l) => ({
    ...l, name: visible(severalPools ? `${l.pool}/${l.node}` : l.node), word: words.get(l.key) ?? 'gone', chosen: l.key === chosen,
  }));
  assignInks(lines, [chosen, ...[...words.keys()].filter((key) => words.get(key) !== 'up')]);
  const x = (at) => 100 - 100 * (end - at) / range.span;
  for (const view of views) view.draw({ ...history, lines, total, end, x });
  point(pointed);
  setText(byID('charts-title'), range.title);
  byID(`range-${range.id}`).checked = true;
  byID('charts').classList.toggle('total', total);
  setHidden(byID('legend'), total);
  showLegend(lines);
  showMarks(marks);
}

// showNow shows the point that /api/status has for the last seconds. Each server has its pool, its node and a word for its state.
export function showNow(latest, servers) {
  now = latest;
  words = new Map(servers.map((s) => [keyOf(s.pool, s.node), s.word]));
  for (const view of views) view.showNow(now, servers);
  draw();
}

// refresh reads and shows what is new in the history.
export async function refresh() {
  if (reading || !now) return;
  reading = true;
  try {
    do {
      const range = wantedRange();
      history = await extended(range === history.range ? history : emptyHistory(range), now.at);
    } while (wantedRange() !== history.range);
  } finally {
    reading = false;
  }
  draw();
}

for (const range of ranges) {
  const input = Object.assign(element('input', 'unseen'), { type: 'radio', name: 'range', id: `range-${range.id}` });
  input.addEventListener('click', () => location.replace(`#range=${range.id}`)); // also if it is checked, so that the range stays
  byID('ranges').append(element('label', '', input, range.label));
}
window.addEventListener('hashchange', () => refresh().catch(() => {})); // the next refresh tries again
byID('views').addEventListener('change', draw);
onPointing(point);
onChoice((key) => {
  chosen = key;
  draw();
});
