// The configuration in force.

import { read } from './api.js';
import { setText, visible } from './dom.js';
import * as format from './format.js';

const byID = (id) => document.getElementById(id);

// lines returns the lines that show a value as YAML, as in the configuration file.
function lines(value, indent) {
  if (Array.isArray(value)) {
    return value.flatMap((item) => {
      const inner = lines(item, `${indent}  `);
      return isSimple(item) ? [`${indent}- ${simple(item)}`] : [`${indent}- ${inner[0].trimStart()}`, ...inner.slice(1)];
    });
  }
  return Object.entries(value).flatMap(([key, item]) => (isSimple(item) ? [`${indent}${visible(key)}: ${simple(item)}`] : [`${indent}${visible(key)}:`, ...lines(item, `${indent}  `)]));
}

const isSimple = (value) => value === null || typeof value !== 'object' || Object.keys(value).length === 0;

function simple(value) {
  if (value === '' || (value !== null && typeof value === 'object')) return JSON.stringify(value);
  return visible(value);
}

async function show() {
  if (!byID('config').open) return;
  try {
    const state = await read('/api/config');
    const failed = state.last_reload?.error;
    setText(byID('config-note'), `In force since ${format.moment(new Date(state.since))}. Secrets are not shown.${failed ? ` The latest reload was refused: ${visible(failed, Infinity)}` : ''}`);
    setText(byID('config-text'), lines(state.config, '').join('\n'));
  } catch (e) {
    setText(byID('config-note'), visible(e.message));
  }
}

byID('config').addEventListener('toggle', show);
