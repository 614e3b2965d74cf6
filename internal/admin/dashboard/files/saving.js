// Whether a server saves its data.

const ways = { append_only: 'append-only file', snapshots: 'snapshots', nothing: 'nothing' };

// savingOf returns the words for a server or a replica. They follow "saves".
export const savingOf = (s) => (s.save_failed ? 'last save failed' : ways[s.saving] ?? 'unknown');

// savingClause returns words that need no heading.
export function savingClause(s) {
  if (s.save_failed) return savingOf(s);
  if (!ways[s.saving]) return 'saving unknown';
  return s.saving === 'nothing' ? 'saves nothing' : ways[s.saving];
}
