// Numbers and times in the form that people read.

const none = '–';

// count formats a number with three digits at most: 7, 0.4, 12.3k, 4.56M.
export function count(n) {
  if (!Number.isFinite(n)) return none;
  if (n === 0) return '0';
  for (const [size, letter] of [[1e9, 'G'], [1e6, 'M'], [1e4, 'k']]) {
    if (n >= size) {
      const unit = letter === 'k' ? 1e3 : size;
      return digits(n / unit) + letter;
    }
  }
  return n >= 100 ? Math.round(n).toLocaleString('en') : digits(n);
}

// things formats a number with its noun: 1 server, 12.3k servers.
export function things(n, noun) {
  return `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
}

function digits(n) {
  if (n >= 100 || Math.abs(n - Math.round(n)) < 1e-6) return String(Math.round(n));
  return n >= 10 ? n.toFixed(1) : n.toFixed(n >= 0.1 ? 1 : 2);
}

// latency formats a duration in seconds: 85 µs, 1.2 ms, 3.4 s.
export function latency(seconds) {
  if (!Number.isFinite(seconds)) return none;
  if (seconds < 0.9995e-3) return `${Math.round(seconds * 1e6)} µs`;
  if (seconds < 0.9995) return `${digits(seconds * 1e3)} ms`;
  return `${digits(seconds)} s`;
}

export function bytes(n) {
  if (!Number.isFinite(n)) return none;
  let unit = 0;
  while (n >= 1024 && unit < 4) {
    n /= 1024;
    unit++;
  }
  return `${digits(n)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`;
}

export function percent(part) {
  if (!Number.isFinite(part)) return none;
  return `${(100 * part).toFixed(part > 0 && part < 0.1 ? 1 : 0)} %`;
}

// age formats a duration in milliseconds with one unit: 12 s, 5 min, 3 h, 2 days.
export function age(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

// clock formats a time of the day, with seconds only if there are any.
export function clock(time) {
  return time.toLocaleTimeString([], { hourCycle: 'h23', hour: '2-digit', minute: '2-digit', second: time.getSeconds() ? '2-digit' : undefined });
}

// moment formats a time with the date, if it is not today.
export function moment(time) {
  const sameDay = time.toDateString() === new Date().toDateString();
  return sameDay ? time.toLocaleTimeString([], { hourCycle: 'h23' }) : time.toLocaleString([], { hourCycle: 'h23' });
}
