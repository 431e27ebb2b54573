// The field in which the user names a new file, directory or etcd key, and its validation.
import { RequestError } from '../api.js';
import { etcdKeyToPath, formatPath } from '../etcd-keys.js';
import { html } from '../html.js';
import { isControlPath, isPath } from '../paths.js';
import { canWrite } from '../session.js';
import { readPath } from '../stored.js';

export const reject = (/** @type {string} */ reason) => new RequestError('rejected', reason);

/** @param {HTMLInputElement | null} input */
const moveCaretToEnd = (input) => input?.setSelectionRange(input.value.length, input.value.length);

/** @param {string} label @param {string} initial */
export const renderPathField = (label, initial) => html`
  <label>${label}<input name="path" required defaultValue=${initial} ref=${moveCaretToEnd}
    spellcheck=${false} autocomplete="off" autocapitalize="off" /></label>`;

/** Returns the path for what the user typed, or throws. @param {string} typed @param {boolean} isEtcdKey */
export function parseTypedPath(typed, isEtcdKey) {
  const text = typed.trim();
  if (text === '') throw reject('Enter a name');
  if (text.endsWith('/')) throw reject('Add a file name after the last slash');
  if (isEtcdKey) return etcdKeyToPath(text);
  if (!isPath(text))
    throw reject('A path starts with a slash, and has only letters, digits and . - _ : @ + = ~ ,');
  if (isControlPath(text)) throw reject('The web view cannot change files under /ctl');
  return text;
}

/** Returns the empty version of a new file, or throws the reason why it cannot be created. @param {string} path */
export async function checkNewPath(path) {
  if (!canWrite(path)) throw reject(`You have no permission to write ${formatPath(path)}`);
  const { version, below } = await readPath(path);
  if (version.bytes !== null) throw reject(`${formatPath(path)} already exists`);
  if (below.count > 0) throw reject(`${path} is a directory`);
  return version;
}
