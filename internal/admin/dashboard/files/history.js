// The history of a time range. After the first request, only new points are read, because many servers make it large.

import { read } from './api.js';

const minute = 60_000;

// A range has a label on its time axis at each tick. Ringmain has finer points for the recent ones. Times are in milliseconds.
export const ranges = [
  { id: '2m', label: '2 min', title: 'Last 2 minutes', span: 2 * minute, tick: minute / 2, recent: true },
  { id: '5m', label: '5 min', title: 'Last 5 minutes', span: 5 * minute, tick: minute, recent: true },
  { id: '15m', label: '15 min', title: 'Last 15 minutes', span: 15 * minute, tick: 3 * minute, recent: false },
  { id: '1h', label: '1 h', title: 'Last hour', span: 60 * minute, tick: 10 * minute, recent: false },
];

const fields = ['commands_per_second', 'errors_per_second', 'latency_p99_seconds', 'hit_rate', 'keys', 'memory_bytes'];

// keyOf identifies a server.
export const keyOf = (pool, node) => JSON.stringify([pool, node]);

// emptyHistory returns a history without points. A line has, for each of the fields, a list with a value for each point.
export const emptyHistory = (range) => ({ range, began: 0, step: 0, points: [], lines: [], marks: [] });

// extended returns a new history: the given one with what Ringmain has recorded since. now is Ringmain's time.
export async function extended(history, now) {
  const { range } = history;
  const last = history.points.at(-1)?.at;
  const reply = await read(`/api/history?recent=${range.recent}&after=${last ?? now - range.span}`);
  const restarted = reply.began_at !== history.began;
  const clockSetBack = last > now + minute;
  if (last && (restarted || clockSetBack)) return extended(emptyHistory(range), now);
  const made = { ...history, began: reply.began_at, step: 1000 * reply.step_seconds, marks: reply.marks };
  if (reply.points.length === 0) return made;
  const points = [...history.points, ...reply.points];
  const first = points.findIndex((p) => p.at >= points.at(-1).at - range.span);
  return { ...made, points: points.slice(first), lines: joined(history, reply, first) };
}

// joined appends the lines of a reply to those of a history, and drops the values before the index first.
function joined(history, reply, first) {
  const byKey = (lines) => new Map(lines.map((l) => [keyOf(l.pool, l.node), l]));
  const [earlier, later] = [byKey(history.lines), byKey(reply.servers)];
  const values = (line, field, { points }) => line?.[field] ?? points.map(() => null);
  const lines = [];
  for (const [key, { pool, node }] of new Map([...earlier, ...later])) {
    const line = { key, pool, node };
    for (const field of fields) {
      line[field] = [...values(earlier.get(key), field, history), ...values(later.get(key), field, reply)].slice(first);
    }
    if (line.commands_per_second.some((v) => v !== null)) lines.push(line);
  }
  return lines.sort((a, b) => a.key.localeCompare(b.key, 'en', { numeric: true }));
}
