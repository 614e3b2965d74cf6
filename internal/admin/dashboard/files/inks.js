// The colours of servers, the same in charts, legend and tables. Among many servers, only those that stand out get one.

const inkCount = 8; // as in style.css
const outlying = 2; // a server stands out if its average is this many times the median of all

let inks = new Map(); // a number below inkCount, by the key of the server

export const hasInk = (key) => inks.has(key);

// paint gives an element the colour of a server, as --ink.
export function paint(node, key) {
  const ink = String(inks.get(key) ?? 'none');
  if (node.dataset.ink !== ink) node.dataset.ink = ink;
}

function average(values) {
  const known = values.filter((v) => v !== null);
  return known.reduce((sum, v) => sum + v, 0) / Math.max(1, known.length);
}

// outliers returns the keys of the two highest lines of a field, as far as they stand out.
function outliers(lines, field) {
  const sorted = lines.map((l) => ({ key: l.key, value: average(l[field]) })).sort((a, b) => b.value - a.value);
  const median = sorted[Math.floor(sorted.length / 2)].value;
  return sorted.slice(0, 2).filter((l) => l.value > outlying * median).map((l) => l.key);
}

// assignInks chooses the lines with a colour. If there are too many, the keys in preferred come first. A line keeps its colour.
export function assignInks(lines, preferred) {
  let keys = lines.map((l) => l.key);
  if (keys.length > inkCount) {
    const fields = ['errors_per_second', 'latency_p99_seconds', 'commands_per_second', 'memory_bytes'];
    const wanted = [...preferred.filter((key) => keys.includes(key)), ...fields.flatMap((field) => outliers(lines, field))];
    keys = [...new Set(wanted)].slice(0, inkCount);
  }
  inks = new Map([...inks].filter(([key]) => keys.includes(key)));
  for (const key of keys.filter((k) => !inks.has(k))) {
    const used = new Set(inks.values());
    inks.set(key, [...Array(inkCount).keys()].find((ink) => !used.has(ink)));
  }
}
