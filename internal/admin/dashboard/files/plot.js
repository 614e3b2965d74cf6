// One chart: its figure, axes and lines, and the values at the time that the user points at.

import { canvas, element, setHidden, setText, shape, showEach } from './dom.js';
import * as format from './format.js';
import { hasInk, paint } from './inks.js';
import { laneView } from './marks.js';

const listedValues = 6; // in the readout
const steps = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageDown: -10, PageUp: 10, Home: -Infinity, End: Infinity };

const highest = (values) => values.reduce((most, v) => Math.max(most, v ?? 0), 0);
const isKnown = (v) => v !== null;

// pathOf returns the outline of values, one for each point. More than one missing value interrupts it.
function pathOf(values, { points, step, x }, top) {
  let path = '';
  let last = -Infinity;
  values.forEach((value, i) => {
    if (value === null) return;
    const { at } = points[i];
    const place = `${x(at).toFixed(2)},${(100 - 100 * value / top).toFixed(1)}`;
    path += at - last > 2.5 * step ? `M${place}h0` : `L${place}`;
    last = at;
  });
  return path;
}

// linesOf returns what a chart draws. Each line has a key, a name, values, and a kind, which is its class.
function linesOf(chart, { points, lines, total }) {
  const ofPoints = (kind, name, field) => ({ key: name, kind, name, values: points.map((p) => p[field]) });
  if (total) return [...chart.second ? [ofPoints('second', ...chart.second)] : [], ofPoints('line', 'Total', chart.field)];
  const servers = lines.map((l) => ({ ...l, kind: 'line', values: l[chart.field] }));
  return chart.withTotal ? [ofPoints('second', 'Total', chart.field), ...servers] : servers;
}

function lineView() {
  const made = shape('path', {});
  made.update = ({ key, kind, chosen, path }) => {
    paint(made, key);
    made.setAttribute('class', chosen ? `${kind} chosen` : kind);
    made.setAttribute('d', path);
  };
  return made;
}

// ticksOf returns the times in the range at which the axis has a label. Narrow charts leave out the minor ones.
function ticksOf({ range, end, x }) {
  const ticks = [];
  for (let n = Math.ceil((end - range.span) / range.tick); n * range.tick <= end; n++) {
    ticks.push({ at: n * range.tick, x: x(n * range.tick), minor: n % 2 === 1 });
  }
  return ticks;
}

function tickView({ at, minor }) {
  const made = element('span', minor ? 'minor' : '', format.clock(new Date(at)));
  made.update = ({ x }) => {
    made.style.left = `${x}%`;
    setHidden(made, x > 95); // it would reach beyond the chart
  };
  return made;
}

function valueView() {
  const [name, value] = [element('span', 'name'), element('strong')];
  const made = element('li', '', element('span', 'swatch'), name, value);
  made.update = (v) => {
    paint(made, v.key);
    setText(name, v.name);
    setText(value, v.text);
  };
  return made;
}

// valuesAt returns the highest values of the lines at an index, and that of the chosen line.
function valuesAt(chart, lines, index) {
  const known = lines.filter((l) => isKnown(l.values[index])).sort((a, b) => b.values[index] - a.values[index]);
  return known.filter((l, i) => i < listedValues || l.chosen).map((l) => ({ ...l, text: chart.format(l.values[index]) }));
}

// summaryOf describes the lines for screen readers.
function summaryOf(chart, lines) {
  const peaks = lines.filter((l) => l.kind === 'line' && l.values.some(isKnown)).map((l) => ({ name: l.name, value: highest(l.values) }));
  const listed = peaks.sort((a, b) => b.value - a.value).slice(0, 3).map((p) => `${p.name} ${chart.format(p.value)}`);
  return listed.length ? `Highest values: ${listed.join(', ')}` : 'No data';
}

// chartView returns a chart with the functions showNow(point, servers), draw(view) and showCursor(at). view is a history with
// end, x(at) and total. The chart calls point with the time that the user points at, or with null.
export function chartView(chart, point) {
  const [value, detail] = [element('span', 'value'), element('span', 'detail')];
  const [grid, crowd, cursor] = ['grid', 'crowd', 'cursor'].map((name) => shape('path', { class: name }));
  const paths = shape('g', {});
  const [time, values] = [element('p', 'about'), element('ul')];
  const readout = element('div', 'readout', time, values);
  const empty = element('p', 'empty');
  const plot = element('div', 'plot', canvas('', grid, crowd, paths, cursor), empty, readout);
  const scale = element('div', 'scale', element('span'), element('span'), element('span'));
  const [lane, axis, summary] = [laneView(), element('div', 'axis'), element('p', 'unseen')];
  const heading = element('div', 'reading', element('h3', '', chart.title), value, detail);
  const made = element('article', 'card chart', heading, summary, scale, plot, lane, axis);
  made.id = `chart-${chart.id}`;
  for (const part of [scale, lane, axis]) part.setAttribute('aria-hidden', 'true');
  plot.tabIndex = 0;
  plot.setAttribute('role', 'slider');
  plot.setAttribute('aria-label', `${chart.title}: time`);
  setHidden(readout, true);

  let view = null;
  let lines = [];
  let active = false; // the pointer or the focus is on this chart
  const indexAt = (at) => view.points.reduce((best, p, i) => (Math.abs(p.at - at) < Math.abs(view.points[best].at - at) ? i : best), 0);
  let index = 0; // of the point at the cursor
  const pointAt = (at) => {
    active = at !== null;
    point(at);
  };
  const pointAtIndex = (i) => pointAt(view?.points[Math.max(0, Math.min(i, view.points.length - 1))]?.at ?? null);
  const follow = (e) => {
    const fromRight = (plot.getBoundingClientRect().right - e.clientX) / plot.clientWidth;
    if (view) pointAt(view.end - fromRight * view.range.span);
  };
  plot.addEventListener('pointerdown', follow);
  plot.addEventListener('pointermove', follow);
  plot.addEventListener('pointerleave', (e) => e.pointerType === 'touch' || pointAt(null)); // a touch lasts until the blur
  plot.addEventListener('focus', () => active || pointAtIndex(Infinity));
  plot.addEventListener('blur', () => active && pointAt(null));
  plot.addEventListener('keydown', (e) => {
    if (e.key === 'Escape') pointAt(null);
    if (!(e.key in steps)) return;
    e.preventDefault();
    pointAtIndex(index + steps[e.key]);
  });

  made.showNow = (now, servers) => {
    setText(value, chart.format(now[chart.field]));
    setText(detail, chart.detail?.(now, servers) ?? '');
  };

  made.draw = (next) => {
    view = next;
    lines = linesOf(chart, view);
    const most = highest(lines.map((l) => highest(l.values)));
    const top = chart.top(most);
    made.classList.toggle('flat', most === 0);
    const drawn = lines.map((l) => ({ ...l, path: pathOf(l.values, view, top) }));
    const standsAlone = (l) => !l.node || hasInk(l.key);
    crowd.setAttribute('d', drawn.filter((l) => !standsAlone(l)).map((l) => l.path).join(''));
    showEach(paths, drawn.filter(standsAlone).sort((a, b) => Boolean(a.chosen) - Boolean(b.chosen)), (l) => l.key, lineView);
    made.classList.toggle('singled', lines.some((l) => l.chosen));
    const hasData = drawn.some((l) => l.path !== '');
    setText(empty, hasData ? '' : 'No data');
    [top, top / 2, 0].forEach((v, i) => setText(scale.children[i], v === 0 ? '0' : chart.format(v)));
    scale.classList.toggle('unused', !hasData);
    const ticks = ticksOf(view);
    grid.setAttribute('d', `M0,0H100M0,50H100${ticks.map((t) => `M${t.x.toFixed(2)},0V100`).join('')}`);
    showEach(axis, ticks, (t) => `${t.at} ${t.minor}`, tickView);
    lane.update(view.marks, view.x);
    setText(summary, summaryOf(chart, lines));
  };

  made.showCursor = (at) => {
    const shown = at !== null && view.points.length > 0 && view.x(at) >= 0;
    index = shown ? indexAt(at) : view.points.length - 1;
    const pointed = view.points[index];
    const x = shown ? view.x(pointed.at) : 0;
    cursor.setAttribute('d', shown ? `M${x.toFixed(2)},0V100` : '');
    setHidden(readout, !shown || !active);
    made.classList.toggle('active', active);
    plot.setAttribute('aria-valuenow', shown ? x.toFixed(0) : '100');
    if (readout.hidden) {
      plot.setAttribute('aria-valuetext', 'now');
      return;
    }
    const listed = valuesAt(chart, lines, index);
    readout.classList.toggle('left', x > 50);
    readout.style.setProperty('--x', `${x}%`);
    setText(time, format.moment(new Date(pointed.at)));
    showEach(values, listed, (v) => v.key, valueView);
    plot.setAttribute('aria-valuetext', [time.textContent, ...listed.map((v) => `${v.name} ${v.text}`)].join(', '));
  };
  return made;
}
