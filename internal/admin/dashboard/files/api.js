// Requests to Ringmain's API.

const timeout = 6000; // milliseconds

// The token is only kept in memory.
let token = '';

export const hasToken = () => token !== '';
export function setToken(value) { token = value; }

// Refusal is an error that Ringmain returned. unauthorized is set if the token is wrong.
export class Refusal extends Error {
  constructor(status, text) {
    super(text);
    this.unauthorized = status === 401;
  }
}

// read returns the JSON at a path. If anything fails, it throws an exception.
export async function read(path) {
  const response = await fetch(path, { headers: authorization(), signal: AbortSignal.timeout(timeout), cache: 'no-store' });
  if (!response.ok) throw await refusal(response);
  return response.json();
}

// change sends a request that changes something. It may take minutes.
export async function change(path) {
  const response = await fetch(path, { method: 'POST', headers: authorization() });
  if (!response.ok) throw await refusal(response);
}

function authorization() {
  if (!token) return {};
  // A header consists of bytes, but JavaScript expects a string with one character for each byte.
  return { Authorization: 'Bearer ' + String.fromCharCode(...new TextEncoder().encode(token)) };
}

async function refusal(response) {
  const text = await response.text();
  try {
    return new Refusal(response.status, JSON.parse(text).error);
  } catch { // an error of the HTTP server is plain text
    return new Refusal(response.status, text);
  }
}
