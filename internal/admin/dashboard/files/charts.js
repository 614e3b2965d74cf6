// The charts of the last hour, and the events that they mark.

import { read } from './api.js';
import { canvas, element, narrow, setText, shape, showEach, visible } from './dom.js';
import * as format from './format.js';

const byID = (id) => document.getElementById(id);
const minute = 60_000;
const hour = 60 * minute;
const levels = ['ok', 'notice', 'warning', 'critical'];
const crowded = 16; // marks within this percentage of the axis share a flag
const listedMarks = narrow ? 2 : 6;

// A chart draws value and, dashed, second. top returns the end of the axis for the largest value.
const charts = [
  { id: 'commands', title: 'Commands/s', value: (p) => p.commands_per_second, format: format.count, top: rounded },
  { id: 'hits', title: 'Hit rate', value: (p) => p.hit_rate, format: format.percent, top: () => 1,
    detail: hitsDetail },
  { id: 'latency', title: 'Latency, 99 %', value: (p) => p.latency_p99_seconds, format: format.latency, top: (most) => rounded(most || 1e-3),
    second: (p) => p.latency_seconds, detail: (p) => (p.latency_seconds === null ? '' : `avg ${format.latency(p.latency_seconds)}`) },
  { id: 'errors', title: 'Errors/s', value: (p) => p.errors_per_second, format: format.count, top: (most) => rounded(Math.max(most, 1)),
    detail: (p) => (p.errors_per_second > 0 ? format.percent(p.errors_per_second / p.commands_per_second) : '') },
  { id: 'memory', title: 'Memory', value: (p) => p.memory_bytes, format: format.bytes, top: roundedBytes,
    second: (p) => p.memory_limit_bytes, detail: (p) => (p.memory_limit_bytes ? `of ${format.bytes(p.memory_limit_bytes)}` : '') },
];

function hitsDetail(p) {
  if (p.evictions_per_second > 0) return `${format.count(p.evictions_per_second)} evicted/s`;
  if (!p.hits_are_polls) return '';
  return p.hit_rate === null ? 'too few reads' : 'of busy servers';
}

let history = { step_seconds: 10, points: [], marks: [] };
let now = null; // the point for the last seconds
let pointed = null; // where the pointer is, from 0 (left) to 1 (right)

// rounded returns the next round number above n.
function rounded(n) {
  if (!(n > 0)) return 1;
  const unit = 10 ** Math.floor(Math.log10(n));
  return unit * [1, 1.5, 2, 3, 5, 8, 10].find((step) => step * unit >= n * 0.999);
}

function roundedBytes(n) {
  const unit = 2 ** (Math.floor(Math.log2(n || 1024)) - 2);
  return unit * (Math.floor(n / unit) + 1);
}

// flagsOf joins marks that are close to each other. Such a flag has the level of its worst mark.
function flagsOf(marks) {
  const flags = [];
  for (const m of marks) {
    const text = `${format.moment(new Date(m.at))} ${visible(m.text)}`;
    const last = flags.at(-1);
    if (last && m.x - last.x < crowded) {
      const worst = levels.indexOf(m.level) > levels.indexOf(last.level) ? m : last;
      Object.assign(last, { label: `${last.number}–${m.number}`, level: worst.level, text: `${last.text}\n${text}` });
    } else {
      flags.push({ ...m, label: String(m.number), text });
    }
  }
  return flags;
}

// runs returns the stretches of a line as lists of [x, y]. More than one missing value interrupts it.
function runs(points, value, x, top) {
  const list = [];
  points.filter((p) => value(p) !== null).forEach((p, i, known) => {
    if (i === 0 || p.at - known[i - 1].at > 2500 * history.step_seconds) list.push([]);
    list.at(-1).push([x(p.at).toFixed(2), (100 - 100 * value(p) / top).toFixed(1)]);
  });
  return list;
}

const lineOf = (list) => list.map((run) => `M${run.join('L')}h0`).join('');
const areaOf = (list) => list.map((run) => `M${run[0][0]},100L${run.join('L')}V100z`).join('');

function chartView(chart) {
  const [value, detail, scale, from, to] = ['value', 'detail', 'scale', '', ''].map((name) => element('span', name));
  const [area, second, line, events, cursor] = ['area', 'second', 'line', 'events', 'cursor'].map((name) => shape('path', { class: name }));
  const flags = element('div', 'flags');
  const plot = element('div', 'plot', canvas('', events, area, second, line, cursor), flags);
  plot.setAttribute('role', 'img');
  const point = (at) => {
    pointed = at;
    draw();
  };
  plot.addEventListener('pointermove', (e) => point((e.clientX - plot.getBoundingClientRect().left) / plot.clientWidth));
  plot.addEventListener('pointerleave', () => point(null));
  const made = element('article', 'card chart', element('div', 'name', element('h3', '', chart.title), scale), element('p', 'reading', value, ' ', detail), plot, element('p', 'axis', from, to));
  made.id = `chart-${chart.id}`;
  made.update = ({ points, shown, marks, span, x }) => {
    const known = points.map(chart.value).filter((v) => v !== null);
    const top = chart.top(Math.max(0, ...known, ...points.map((p) => chart.second?.(p) ?? 0)));
    const main = runs(points, chart.value, x, top);
    area.setAttribute('d', areaOf(main));
    line.setAttribute('d', lineOf(main));
    second.setAttribute('d', chart.second ? lineOf(runs(points, chart.second, x, top)) : '');
    cursor.setAttribute('d', shown === now ? '' : `M${x(shown.at)},0V100`);
    made.classList.toggle('flat', known.every((v) => v === 0));
    setText(value, chart.format(chart.value(shown)));
    setText(detail, chart.detail?.(shown) ?? '');
    setText(scale, known.length ? `0–${chart.format(top)}` : 'no data');
    setText(from, `−${span / minute} min`);
    setText(to, shown === now ? 'now' : format.moment(new Date(shown.at)));
    plot.setAttribute('aria-label', known.length ? `Between ${chart.format(Math.min(...known))} and ${chart.format(Math.max(...known))}` : 'No data');
    events.setAttribute('d', marks.map((m) => `M${m.x.toFixed(2)},0V100`).join(''));
    showEach(flags, flagsOf(marks), (m) => m.number, flagView);
  };
  return made;
}

function flagView() {
  const made = element('span', 'badge flag');
  made.update = (m) => {
    made.dataset.level = m.level;
    made.style.left = `${m.x}%`;
    made.title = m.text;
    setText(made, m.label);
  };
  return made;
}

function markView() {
  const [badge, time, text] = [element('span', 'badge'), element('span', 'about'), element('span')];
  const made = element('li', '', badge, time, text);
  made.update = (m) => {
    made.dataset.level = m.level;
    setText(badge, String(m.number));
    setText(time, format.moment(new Date(m.at)));
    setText(text, visible(m.text));
  };
  return made;
}

function draw() {
  if (!now) return;
  const age = now.at - Math.min(history.points[0]?.at ?? now.at, history.marks[0]?.at ?? now.at);
  const span = Math.min(hour, minute * Math.max(2, Math.ceil(age / minute))); // shorter for a young process
  const x = (at) => Math.min(100, 100 - 100 * (now.at - at) / span);
  const points = [...history.points.filter((p) => x(p.at) >= 0 && p.at < now.at), now];
  const marks = history.marks.filter((m) => x(m.at) >= 0).map((m, i) => ({ ...m, number: i + 1, x: x(m.at) }));
  const distance = (p) => Math.abs(x(p.at) - 100 * pointed);
  const shown = pointed === null ? now : points.reduce((a, b) => (distance(a) < distance(b) ? a : b));
  setText(byID('charts-title'), span === hour ? 'Last hour' : `Last ${span / minute} minutes`);
  showEach(byID('charts'), charts.map((chart) => ({ chart, points, shown, marks, span, x })), (c) => c.chart.id, (c) => chartView(c.chart));
  showEach(byID('marks'), marks.slice(-listedMarks), (m) => m.number, markView);
}

// showNow shows the point that /api/status has for the last seconds.
export function showNow(point) {
  now = point;
  draw();
}

// refresh reads and shows the history.
export async function refresh() {
  history = await read('/api/history');
  draw();
}
