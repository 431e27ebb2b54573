// The buttons of the selected file or directory, and their dialogs.
/** @import { FileCard } from '../../messages.ts' */
/** @import { Version } from '../stored.js' */
import { callApi, deleteFile, RequestError, writeFile } from '../api.js';
import { Diff } from '../diff.js';
import { formatCount, formatNumber, formatSize } from '../format.js';
import { html } from '../html.js';
import { baseName, isControlPath, isPath } from '../paths.js';
import { canWrite, canWriteBelow } from '../session.js';
import { readPath, valueBytesMax } from '../stored.js';
import { decodeExactly, expectsJson, findJsonError, toEditorText } from '../text.js';
import { confirmAction, notify } from './confirm.js';
import { Draft, drafts } from './drafts.js';

/**
 * How actions affect the page: `go` navigates to a path, and `redraw` shows a new draft at once.
 * @typedef {{ go: (path: string) => void, redraw: () => void }} Page
 */

/** The cluster maintains /ctl, and commands such as `doozer access` validate changes to it. */
export const canEdit = (/** @type {string} */ path) => canWrite(path) && !isControlPath(path);

/** Moves the focus to the details, for when the focused control is about to disappear. */
export const focusDetails = () => document.getElementById('selected')?.focus();

/**
 * Returns a button whose failure before any write becomes a notice.
 * @param {string} label @param {() => Promise<unknown>} action
 */
function button(label, action) {
  const onClick = async (/** @type {MouseEvent} */ event) => {
    // The second click of a double click would open a second dialog.
    if (event.detail > 1) return;
    await action().catch((error) => notify(`${label} failed: ${error.message}`, 'bad'));
  };
  return html`<button key=${label} type="button" onClick=${onClick}>${label}</button>`;
}

/** @param {string} path */
async function readExisting(path) {
  const { version } = await readPath(path);
  if (version.bytes === null) throw new Error(`${path} no longer exists`);
  return { ...version, bytes: version.bytes };
}

/** @param {string} path @param {Version} base */
function openDraft(path, base) {
  const draft = drafts.get(path) ?? new Draft(path, base);
  draft.wantsFocus = true;
  drafts.set(path, draft);
}

/** @param {string} path @param {Page} page */
async function edit(path, { redraw }) {
  const { version } = await readPath(path);
  if (version.bytes !== null && decodeExactly(version.bytes) === null)
    throw new Error(`${path} contains binary data. Download it, and upload the changed file.`);
  openDraft(path, version);
  redraw();
}

/** @param {string} path */
async function download(path) {
  const { bytes } = await readExisting(path);
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([bytes], { type: 'application/octet-stream' }));
  link.download = baseName(path);
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** @param {File} file */
async function readUpload(file) {
  if (file.size <= valueBytesMax) return new Uint8Array(await file.arrayBuffer());
  const limit = formatSize(valueBytesMax);
  const reason = `${file.name} has ${formatCount(file.size, 'byte')}, and the limit for a file is ${limit}`;
  throw new RequestError('rejected', reason);
}

/** @returns {Promise<File | undefined>} */
function chooseFile() {
  const input = Object.assign(document.createElement('input'), { type: 'file' });
  return new Promise((resolve) => {
    input.onchange = input.oncancel = () => resolve(input.files?.[0]);
    input.click();
  });
}

/** @param {string} path @param {Version} base @param {Uint8Array} bytes */
function confirmUpload(path, base, bytes) {
  const [original, text] = [base.bytes && decodeExactly(base.bytes), decodeExactly(bytes)];
  const isJson = text !== null && expectsJson(path, original ?? '', text);
  const error = isJson ? findJsonError(toEditorText(text)) : null;
  return confirmAction({
    title: `${base.bytes === null ? 'Create' : 'Replace'} ${path}`,
    body: html`
      ${error !== null && html`<p class="message">This is not valid JSON: ${error}</p>`}
      <${Diff} before=${base.bytes} after=${bytes} />`,
    action: error === null ? 'Save' : 'Save anyway',
    isDestructive: error !== null,
    isWide: text !== null,
    run: async () =>
      `Saved ${path} at revision ${formatNumber(await writeFile(path, bytes, base))}.`,
  });
}

/** @param {string} path */
async function upload(path) {
  const file = await chooseFile();
  if (file === undefined) return;
  const bytes = await readUpload(file);
  await confirmUpload(path, (await readPath(path)).version, bytes);
}

/** Returns the empty version of a new file, or throws the reason why it cannot be created. @param {string} path */
async function checkNewPath(path) {
  const reject = (/** @type {string} */ reason) => new RequestError('rejected', reason);
  if (path.endsWith('/')) throw reject('Add a file name after the last slash');
  if (!isPath(path))
    throw reject('A path starts with a slash, and has only letters, digits and . - _ : @ + = ~ ,');
  if (isControlPath(path)) throw reject('The web view cannot change files under /ctl');
  if (!canEdit(path)) throw reject(`You have no permission to write ${path}`);
  const { version, below } = await readPath(path);
  if (version.bytes !== null) throw reject(`${path} already exists`);
  if (below.count > 0) throw reject(`${path} is a directory`);
  return version;
}

/** @param {string} directory @param {Page} page */
async function create(directory, { go }) {
  let proceed = async () => {};
  const moveCaretToEnd = (/** @type {HTMLInputElement | null} */ input) =>
    input?.setSelectionRange(input.value.length, input.value.length);
  await confirmAction({
    title: 'New file',
    body: html`
      <label>Path<input name="path" required defaultValue=${directory === '/' ? '/' : `${directory}/`} ref=${moveCaretToEnd}
        spellcheck=${false} autocomplete="off" autocapitalize="off" /></label>
      <label>Upload the contents <span class="dim">(or type them in the next step)</span><input name="upload" type="file" /></label>`,
    action: 'Continue',
    run: async (form) => {
      const path = String(form.get('path')).trim();
      const file = /** @type {File} */ (form.get('upload'));
      const base = await checkNewPath(path);
      const bytes = file.name === '' ? null : await readUpload(file);
      proceed = async () => {
        if (bytes === null) openDraft(path, base);
        if (bytes === null || (await confirmUpload(path, base, bytes))) go(path);
      };
      return null;
    },
  });
  await proceed();
}

/** @param {string} path @param {Version & { bytes: Uint8Array }} version */
function describeDeletion(path, { bytes, lease }) {
  if (lease !== 0)
    return `The file is attached to lease ${formatNumber(lease)}, so a running program may depend on it.`;
  // The size of a guarded write includes the path twice.
  return bytes.length + 2 * path.length > valueBytesMax
    ? 'The file is too large to restore from this page. Download it first if you may need it again.'
    : 'You can restore it for as long as the history has this deletion.';
}

/** @param {string} path */
async function remove(path) {
  const version = await readExisting(path);
  const isDone = await confirmAction({
    title: `Delete ${path}?`,
    body: html`
      <${Diff} before=${version.bytes} after=${null} />
      <p>${describeDeletion(path, version)}</p>`,
    action: 'Delete',
    isDestructive: true,
    run: async () => {
      await deleteFile(path, version);
      return `Deleted ${path}.`;
    },
  });
  if (isDone) focusDetails();
}

/** @param {string} path */
async function removeDirectory(path) {
  const { count, isCapped, paths, revision } = (await readPath(path)).below;
  if (count === 0) throw new Error(`${path} is no longer a directory`);
  const files = `${isCapped ? 'more than ' : ''}${formatCount(count, 'file')}`;
  const url = `/v1/tree/${encodeURIComponent(path.slice(1))}?recursive&guard=${revision}`;
  const isDone = await confirmAction({
    title: `Delete ${path} and ${files} below it?`,
    body: html`
      <ul class="paths mono">${paths.map((each) => html`<li>${each}</li>`)}${count > paths.length && html`<li class="dim">and more</li>`}</ul>
      <label>To confirm, type <b class="mono">${baseName(path)}</b><input name="name" required spellcheck=${false} autocomplete="off" autocapitalize="off" /></label>`,
    action: 'Delete',
    isDestructive: true,
    run: async (form) => {
      if (String(form.get('name')).trim() !== baseName(path))
        throw new RequestError('rejected', `Type "${baseName(path)}" to confirm`);
      const { deleted } = await callApi('DELETE', url);
      return `Deleted ${formatCount(deleted, 'file')} below ${path}.`;
    },
  });
  if (isDone) focusDetails();
}

/** @param {{ path: string, file: NonNullable<FileCard['file']>, isText: boolean, page: Page }} props */
export function FileActions({ path, file, isText, page }) {
  // Only a lease's owner may attach a file to it, and a write without the lease would detach the file.
  const canReplace = canEdit(path) && !file.hasForeignLease;
  return html`
    <div class="buttons actions">
      ${canReplace && isText && button('Edit', () => edit(path, page))}
      ${canReplace && button('Upload', () => upload(path))}
      ${button('Download', () => download(path))}
      ${canEdit(path) && button('Delete', () => remove(path))}
    </div>
  `;
}

/** @param {{ path: string, exists: boolean, page: Page }} props */
export function DirectoryActions({ path, exists, page }) {
  if (isControlPath(path) || !isPath(path)) return null;
  // Names under /etcd must encode keys, so etcd's own clients create them.
  const canCreate = !`${path}/`.startsWith('/etcd/');
  // A browser would resolve these names in the URL, and so delete another directory.
  const canDelete = exists && !['/', '/.', '/..'].includes(path) && canWriteBelow('all', path);
  const buttons = exists
    ? [
        canCreate && canWriteBelow('some', path) && button('New file', () => create(path, page)),
        canDelete && button('Delete directory', () => removeDirectory(path)),
      ]
    : [canCreate && canEdit(path) && button('Create this file', () => edit(path, page))];
  return buttons.some(Boolean) && html`<div class="buttons actions">${buttons}</div>`;
}
