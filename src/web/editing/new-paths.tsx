// The field in which the user names a new file, directory or etcd key, and its validation.
import { displayedEtcdKeyToPath } from '../../core/paths/index.ts';
import { RequestError } from '../api.ts';
import { formatPath } from '../etcd-keys.ts';
import { loadOperations } from '../load-operations.ts';
import { isControlPath, isPath } from '../paths.ts';
import { canWrite } from '../session.ts';
import { readPath } from '../stored.ts';

export const reject = (reason: string): RequestError => new RequestError('rejected', reason);

const moveCaretToEnd = (input: HTMLInputElement | null) =>
  input?.setSelectionRange(input.value.length, input.value.length);

export const renderPathField = (label: string, initial: string) => (
  <label>
    {label}
    <input
      name="path"
      required
      defaultValue={initial}
      ref={moveCaretToEnd}
      spellcheck={false}
      autocomplete="off"
      autocapitalize="off"
    />
  </label>
);

/** Returns the path for what the user typed, or throws. */
export function parseTypedPath(typed: string, isEtcdKey: boolean): string {
  const text = typed.trim();
  if (text === '') throw reject('Enter a name');
  if (text.endsWith('/')) throw reject('Add a file name after the last slash');
  if (isEtcdKey) return displayedEtcdKeyToPath(text);
  if (!isPath(text))
    throw reject('A path starts with a slash, and has only letters, digits and . - _ : @ + = ~ ,');
  if (/\/\.\.?(\/|$)/.test(text))
    throw reject('A name cannot be . or .., because a browser cannot open such a path');
  if (isControlPath(text)) throw reject('The web view cannot change files under /ctl');
  return text;
}

/** Returns the empty version of a new file, or throws the reason why it cannot be created. */
export async function checkNewPath(path: string) {
  if (!canWrite(path)) throw reject(`You have no permission to write ${formatPath(path)}`);
  const { version, below } = await readPath(path);
  if (version.bytes !== null) throw reject(`${formatPath(path)} already exists`);
  if (below.count > 0) throw reject(`${path} is a directory`);
  await checkNoFileAbove(path);
  return version;
}

export async function checkNoFileAbove(path: string): Promise<void> {
  const above = await (await loadOperations()).findFileAbove(path);
  if (above !== null) throw reject(`${formatPath(above)} is a file, so nothing can be below it`);
}
