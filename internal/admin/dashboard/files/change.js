// The dialog that confirms a change, and asks for the token if it is not known yet.

import { tokenFile } from './access.js';
import { hasToken, setToken, Refusal } from './api.js';
import { setHidden, setText, visible } from './dom.js';

const byID = (id) => document.getElementById(id);
const dialog = byID('change');
const [confirm, cancel, token, error] = ['change-confirm', 'change-cancel', 'token', 'change-error'].map(byID);

let current = null; // the change that the dialog shows

// propose opens the dialog for a change: {title, text, verb, run, done}. verb is the label of the button. run makes the
// change and returns a promise. done is the message after the change.
export function propose(next) {
  current = next;
  setText(byID('change-title'), next.title);
  setText(byID('change-text'), next.text);
  setText(confirm, next.verb);
  setText(error, '');
  token.value = '';
  showTokenSource();
  setPending(false);
  dialog.showModal();
  (hasToken() ? cancel : token).focus();
}

function showTokenSource() {
  const file = tokenFile();
  const argument = /^[\w./-]+$/.test(file) ? file : `'${file.replaceAll("'", "'\\''")}'`;
  setText(byID('token-place'), file ? "On the proxy's machine, run" : "It is in the proxy's environment: see");
  setText(byID('token-source'), file ? `sudo cat ${argument}` : 'admin.token_env');
}

// forgetToken is called if the token is no longer valid, or if the user wants the page to forget it.
export function forgetToken() {
  setToken('');
  setHidden(byID('forget'), true);
}

function setPending(pending) {
  confirm.disabled = pending;
  setHidden(byID('change-login'), pending || hasToken());
  setText(cancel, pending ? 'Close' : 'Cancel');
}

async function execute(event) {
  event.preventDefault();
  const mine = current;
  if (!hasToken()) {
    if (!token.value) {
      setText(error, 'Enter the token.');
      token.focus();
      return;
    }
    setToken(token.value);
    token.value = '';
  }
  setPending(true);
  setText(error, '');
  setText(byID('change-text'), 'Please wait. If you close this dialog, Ringmain continues.');
  const problem = await problemOf(mine.run());
  setHidden(byID('forget'), !hasToken());
  const shown = current === mine && dialog.open;
  if (problem && shown) {
    setPending(false);
    setText(byID('change-text'), mine.text);
    setText(error, problem);
    (hasToken() ? cancel : token).focus();
    return;
  }
  if (shown) dialog.close();
  setText(byID('result'), problem ? `${mine.title} ${problem}` : mine.done);
}

// problemOf waits for a request. It returns the reason why it failed, or "".
async function problemOf(request) {
  try {
    await request;
    return '';
  } catch (e) {
    if (!(e instanceof Refusal)) return 'Ringmain has not replied. The request may have been executed.';
    if (!e.unauthorized) return visible(e.message, Infinity);
    setToken('');
    return 'This token is wrong.';
  }
}

dialog.querySelector('form').addEventListener('submit', execute);
cancel.addEventListener('click', () => dialog.close());
dialog.addEventListener('close', () => { token.value = ''; });
byID('forget').addEventListener('click', () => {
  forgetToken();
  setText(byID('result'), 'The page has forgotten the token.');
});
