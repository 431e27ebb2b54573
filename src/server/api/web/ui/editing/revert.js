/** @import { HistoryEntry } from '../../messages.ts' */
import { deleteFile, describeFailure, RequestError, writeFile } from '../api.js';
import { Diff } from '../diff.js';
import { formatCount, formatNumber } from '../format.js';
import { html } from '../html.js';
import { isSameBody, readChange, readPath } from '../stored.js';
import { confirmAction, notify } from './confirm.js';
import { canEdit } from './file-actions.js';

/**
 * Returns a file to its state before a change. That takes one click if it undoes only that change.
 * If it would also undo later changes, delete the file or lose a lease, the user confirms a diff.
 * @param {HistoryEntry} entry
 */
export async function revert({ kind, path, revision, wasLeased }) {
  try {
    const [{ before }, { version }] = await Promise.all([readChange(revision), readPath(path)]);
    const state = `its state before revision ${formatNumber(revision)}`;
    if (isSameBody(before, version.bytes)) return notify(`${path} already has ${state}.`);
    const run = async () => {
      await (before === null ? deleteFile(path, version) : writeFile(path, before, version));
      if (before === null) return `Deleted ${path}.`;
      return kind === 'deleted' ? `Restored ${path}.` : `Reverted ${path} to ${state}.`;
    };
    const isLatest = version.revision === (kind === 'deleted' ? 0 : revision);
    const losesLease = wasLeased && version.lease === 0;
    if (isLatest && before !== null && !losesLease) return notify(await run());
    await confirmAction({
      title: `Return ${path} to ${state}?`,
      body: html`
        ${!isLatest && html`<p class="message">The file has changed since then. This also undoes the later changes.</p>`}
        ${before === null && html`<p>The file did not exist before, so this deletes it.</p>`}
        ${losesLease && html`<p class="message">The file was attached to a lease. It will now have none, so it will never expire. Do not restore a lock or a service instance.</p>`}
        <${Diff} before=${version.bytes} after=${before} />`,
      action: before === null ? 'Delete' : kind === 'deleted' ? 'Restore' : 'Revert',
      isDestructive: true,
      isWide: true,
      run,
    });
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    notify(describeFailure(error), 'bad');
  }
}

/**
 * Returns the deletions that are the latest change of their file. Files with a lease are left out,
 * because they would come back without it.
 * @param {readonly HistoryEntry[]} entries Latest first.
 */
export function findRestorable(entries) {
  const latest = new Map(entries.toReversed().map((entry) => [entry.path, entry]));
  return [...latest.values()].filter(
    ({ kind, path, wasLeased }) => kind === 'deleted' && !wasLeased && canEdit(path),
  );
}

/**
 * Restores the deleted files that the user selects, one at a time. A file that exists again is skipped.
 * @param {readonly HistoryEntry[]} deletions
 */
export function restoreAll(deletions) {
  const run = async (/** @type {FormData} */ form) => {
    let restored = 0;
    const chosen = deletions.filter(({ path }) => form.has(path));
    for (const { path, revision } of chosen) {
      try {
        const { before } = await readChange(revision);
        await writeFile(path, before ?? '', { revision: 0 });
        restored += 1;
      } catch (error) {
        if (error instanceof RequestError && error.outcome === 'conflict') continue;
        const progress = `Restored ${formatCount(restored, 'file')}, then stopped at ${path}`;
        notify(
          `${progress}: ${describeFailure(error).replace('Nothing was', 'It was not')}`,
          'bad',
        );
        return null;
      }
    }
    const skipped = chosen.length - restored;
    return `Restored ${formatCount(restored, 'file')}${skipped > 0 ? `, and skipped ${skipped} that had been created again` : ''}.`;
  };
  const renderChoice = (/** @type {HistoryEntry} */ { path }) =>
    html`<label class="mono"><input type="checkbox" name=${path} defaultChecked /> ${path}</label>`;
  return confirmAction({
    title: 'Restore deleted files',
    body: html`
      <p>These are the deletions that the history shows. To include more, show older changes first.</p>
      <div class="choices">${deletions.map(renderChoice)}</div>`,
    action: 'Restore',
    run,
  });
}
