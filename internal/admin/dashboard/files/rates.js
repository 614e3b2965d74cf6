// Rates and latencies, from the counters that Ringmain has sent.

const kept = 60; // how many values perSecond has: one for each second
const span = 5; // how many seconds each rate covers, so that it does not jump too much

// Rates keeps the last readings of one set of counters. A reading is an object with the time at (milliseconds),
// requests, errors, seconds (the sum of all durations) and buckets (a histogram of the durations).
export class Rates {
  readings = [];
  perSecond = []; // requests between two readings

  add(reading) {
    const last = this.readings.at(-1);
    if (last?.at === reading.at) return; // this reading was already added
    if (last && reading.requests < last.requests) this.readings = []; // the process has restarted, so its counters began at 0
    else if (last) this.perSecond.push((reading.requests - last.requests) * 1000 / (reading.at - last.at));
    this.readings.push(reading);
    this.readings = this.readings.slice(-span - 1);
    this.perSecond = this.perSecond.slice(-kept);
  }

  // now returns requests and errors per second, the average duration, and the duration that 99 % do not exceed, in
  // seconds. Values that are not known are NaN.
  now(bounds) {
    const [first, last] = [this.readings[0], this.readings.at(-1)];
    if (!first || first === last) return { requests: NaN, errors: NaN, average: NaN, slowest: NaN };
    const seconds = (last.at - first.at) / 1000;
    const requests = last.requests - first.requests;
    return {
      requests: requests / seconds,
      errors: (last.errors - first.errors) / seconds,
      average: requests ? (last.seconds - first.seconds) / requests : NaN,
      slowest: quantile(0.99, last.buckets.map((n, i) => n - first.buckets[i]), bounds),
    };
  }
}

// quantile estimates a quantile from a histogram. Durations are assumed to be spread evenly within a bucket.
function quantile(part, buckets, bounds) {
  const total = buckets.reduce((sum, n) => sum + n, 0);
  let remaining = part * total;
  for (let i = 0; total && i < bounds.length; i++) {
    if (remaining <= buckets[i]) {
      const lower = i ? bounds[i - 1] : 0;
      return lower + (bounds[i] - lower) * remaining / buckets[i];
    }
    remaining -= buckets[i];
  }
  return total ? bounds.at(-1) : NaN;
}
