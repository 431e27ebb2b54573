// Restores all files of a bulk deletion, however few of them the history on the page lists.
/** @import { HistoryEntry } from '../../messages.ts' */
/** @import { BulkDeletion, EncodedFile, FilePage } from '../../route-types.ts' */
import { getJson, RequestError, transact } from '../api.js';
import { formatPath } from '../etcd-keys.js';
import { formatCount, formatNumber, formatTime } from '../format.js';
import { html } from '../html.js';
import { splitIntoBatches, toPartialFailure } from './batches.js';
import { confirmAction, notify } from './confirm.js';
import { canEdit } from './file-actions.js';

/** Equals the node's `webDeletionPauseSeconds`. */
const pauseMs = 5000;

/**
 * Returns the latest entry of each bulk deletion.
 * @param {readonly HistoryEntry[]} entries Latest first.
 */
export function findBulkDeletions(entries) {
  /** @type {Map<string, { latest: HistoryEntry, earliestMs: number }>} */
  const runByAuthor = new Map();
  /** @type {Set<HistoryEntry>} */
  const found = new Set();
  for (const entry of entries) {
    if (entry.kind !== 'deleted' || entry.wasLeased || !canEdit(entry.path)) continue;
    const { name, address, timeMs = 0 } = entry.by ?? {};
    const author = `${name} ${address}`;
    const run = runByAuthor.get(author);
    const latest = run && run.earliestMs - timeMs <= pauseMs ? run.latest : entry;
    if (latest.path !== entry.path) found.add(latest);
    runByAuthor.set(author, { latest, earliestMs: timeMs });
  }
  return found;
}

/**
 * Creates the files whose paths are free.
 * @param {EncodedFile[]} files
 * @param {(count: number) => void} onCreated
 */
async function createFiles(files, onCreated) {
  try {
    await transact({
      ifTrue: files.map(({ path, bodyBase64 }) => ({
        operation: 'set',
        path,
        bodyBase64,
        guard: 0,
      })),
    });
    onCreated(files.length);
  } catch (error) {
    const isOccupied = error instanceof RequestError && [409, 412].includes(error.status);
    if (!isOccupied) throw error;
    if (files.length === 1) return;
    const middle = files.length >>> 1;
    await createFiles(files.slice(0, middle), onCreated);
    await createFiles(files.slice(middle), onCreated);
  }
}

/**
 * @param {string} directory @param {BulkDeletion} deletion @param {Set<string>} excluded
 * @param {(text: string) => void} showProgress
 */
async function restore(directory, deletion, excluded, showProgress) {
  const url = `/$deleted?path=${encodeURIComponent(directory)}&revision=${deletion.lastRevision}`;
  const total = deletion.restorableCount - excluded.size;
  let restoredCount = 0;
  let tooLargeCount = 0;
  const formatProgress = () =>
    `Restored ${formatNumber(restoredCount)} of ${formatCount(total, 'file')}`;
  const onCreated = (/** @type {number} */ count) => {
    restoredCount += count;
    showProgress(formatProgress());
  };
  try {
    /** @type {string | null} */
    let after = String(deletion.firstRevision - 1);
    while (after !== null) {
      /** @type {FilePage} */
      const page = await getJson(`${url}&after=${after}`);
      const files = page.files.filter(({ path }) => !excluded.has(path) && canEdit(path));
      for (const batch of splitIntoBatches(files, ({ path }) => [path])) {
        if (batch.isTooLarge) tooLargeCount += 1;
        else await createFiles(batch.files, onCreated);
      }
      after = page.next;
    }
  } catch (error) {
    throw restoredCount === 0 ? error : toPartialFailure(error, formatProgress());
  }
  if (restoredCount >= total) return `Restored ${formatCount(restoredCount, 'file')}.`;
  const otherCount = total - restoredCount - tooLargeCount;
  const command = `doozer undo ${directory} --change ${deletion.firstRevision}-${deletion.lastRevision}`;
  const sentences = [
    `${formatProgress()}.`,
    otherCount > 0 &&
      `Skipped ${formatNumber(otherCount)} whose path is in use again or not writable.`,
    tooLargeCount > 0 &&
      `Skipped ${formatNumber(tooLargeCount)} of about 1 MiB or more; run "${command}".`,
  ];
  notify(sentences.filter(Boolean).join(' '), 'bad');
  return null;
}

/** @param {string} directory @param {HistoryEntry} entry Any entry of the deletion. */
export async function undoDeletion(directory, { revision, by }) {
  /** @type {BulkDeletion} */
  const deletion = await getJson(
    `/$deletion?path=${encodeURIComponent(directory)}&revision=${revision}`,
  );
  const { restorableCount, leasedCount, recreatedCount, samplePaths, startMs, endMs } = deletion;
  if (restorableCount === 0) return notify('The files of this deletion exist again.');
  const [start, end] = [startMs, endMs].map((ms) => formatTime(new Date(ms)));
  const skipped = [
    leasedCount > 0 && `${formatCount(leasedCount, 'file')} that had a lease`,
    recreatedCount > 0 && `${formatCount(recreatedCount, 'file')} created again since`,
  ].filter(Boolean);
  await confirmAction({
    title: `Restore ${formatCount(restorableCount, 'file')} below ${formatPath(directory)}?`,
    body: html`
      ${by && html`<p>Deleted by ${by.name || 'anonymous'} <span class="dim">${by.address}</span> ${start === end ? `at ${start}` : `from ${start} to ${end}`}.</p>`}
      <div class="choices">
        ${samplePaths.map((path) => html`<label class="mono choice"><input type="checkbox" name=${path} defaultChecked /> ${formatPath(path)}</label>`)}
      </div>
      ${restorableCount > samplePaths.length && html`<p>This also restores ${formatCount(restorableCount - samplePaths.length, 'file')} beyond this list.</p>`}
      ${skipped.length > 0 && html`<p class="dim">Skipped: ${skipped.join(', and ')}.</p>`}
      ${samplePaths.some((path) => path.startsWith('/etcd/registry/')) && html`<p class="message">Kubernetes marks namespaces, pods and objects with finalizers before it deletes them, and will delete them again. Return those to an earlier time with <code>doozer undo</code>.</p>`}
      ${deletion.mayPredateHistory && html`<p class="message">This node's history may lack the start of the deletion. To use the backup, run <code>doozer undo ${directory} --deleted --to TIME</code>.</p>`}`,
    action: 'Restore',
    isWide: true,
    run: (form, showProgress) =>
      restore(
        directory,
        deletion,
        new Set(samplePaths.filter((path) => !form.has(path))),
        showProgress,
      ),
  });
}
