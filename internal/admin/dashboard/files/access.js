// What this page may do. Over HTTP, changes need the token, and so does the activity of clients that need a login.

let stats = {};

// setAccess takes a reply of /api/stats.
export function setAccess(latest) { stats = latest; }

export const mayChange = () => Boolean(stats.has_token);
export const tokenFile = () => stats.token_file ?? '';
export const watchingNeedsToken = () => Boolean(stats.activity_needs_token);
export const mayWatch = () => !watchingNeedsToken() || mayChange();
