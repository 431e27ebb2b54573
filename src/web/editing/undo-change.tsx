// Undoes all files of a change, however few of them the history on the page lists. The node plans it.
import type { ReplacedPage, UndoSummary } from '../../server/api/web/page-types/index.ts';
import { beginChange, type Change, getJson, RequestError, transact } from '../api.ts';
import { formatPath } from '../etcd-keys.ts';
import { formatCount, formatNumber, formatTime } from '../format.ts';
import { splitIntoBatches, toPartialFailure } from './batches.ts';
import { confirmAction, notify } from './confirm.tsx';
import { canEdit } from './file-actions.tsx';

/** `revision` is the file's expected revision, or 0 if it must not exist. */
export type Step = { path: string; bodyBase64: string; revision: number; isDeletion: boolean };

/** The state that a second attempt in the same dialog continues from. `steps` is `null` until it is read. */
export type Progress = { change: Change; steps: Step[] | null; applied: Set<Step> };

/** Reads all old values first, because the undo's own writes may push them out of the history. */
async function readSteps({
  directory,
  firstRevision,
  lastRevision,
  sender,
  steps,
}: UndoSummary): Promise<Step[]> {
  const query = new URLSearchParams({ path: directory, sender, max: String(lastRevision) });
  const fileByRevision = new Map<number, ReplacedPage['files'][number]>();
  let min: number | null = firstRevision;
  while (min !== null) {
    const page: ReplacedPage = await getJson(`/$replaced?${query}&min=${min}`);
    for (const file of page.files) fileByRevision.set(file.revision, file);
    min = page.next;
  }
  return steps.map(([source, revision]) => {
    const file = fileByRevision.get(source);
    if (file === undefined) throw new RequestError('rejected', 'The change is no longer readable');
    const { bodyBase64, path } = file;
    return { path, bodyBase64: bodyBase64 ?? '', revision, isDeletion: bodyBase64 === null };
  });
}

/** Applies the steps whose files are unchanged, and finds the others by halving the batch. */
async function applyBatch(
  steps: Step[],
  change: Change,
  onApplied: (steps: Step[]) => void,
): Promise<void> {
  const compares = steps.map(({ path, revision }) => ({ compare: 'changed', path, revision }));
  const ifTrue = steps.map(({ bodyBase64, isDeletion, path }) =>
    isDeletion ? { operation: 'del', path } : { operation: 'set', path, bodyBase64 },
  );
  try {
    if ((await transact({ compares, ifTrue }, change)).succeeded) return onApplied(steps);
  } catch (error) {
    if (!(error instanceof RequestError && [409, 412].includes(error.status))) throw error;
  }
  if (steps.length === 1) return;
  const middle = steps.length >>> 1;
  await applyBatch(steps.slice(0, middle), change, onApplied);
  await applyBatch(steps.slice(middle), change, onApplied);
}

async function apply(
  undo: UndoSummary,
  progress: Progress,
  excluded: Set<string>,
  showProgress: (text: string) => void,
): Promise<string | null> {
  const { applied, change } = progress;
  progress.steps ??= await readSteps(undo);
  const steps = progress.steps.filter((step) => applied.has(step) || !excluded.has(step.path));
  let tooLargeCount = 0;
  const formatProgress = () =>
    `Undid ${formatNumber(applied.size)} of ${formatCount(steps.length, 'file')}`;
  const applyAll = async (some: Step[]) => {
    const writable = some.filter((step) => !applied.has(step) && canEdit(step.path));
    for (const batch of splitIntoBatches(writable, ({ path }) => [path, path])) {
      if (batch.isTooLarge) tooLargeCount += 1;
      else
        await applyBatch(batch.files, change, (written) => {
          for (const step of written) applied.add(step);
          showProgress(formatProgress());
        });
    }
  };
  const writesEnd = steps.findLastIndex(({ isDeletion }) => !isDeletion) + 1;
  let keptCount = 0;
  try {
    await applyAll(steps.slice(0, writesEnd));
    // If a moved file cannot return, its new path has the only copy.
    if (steps.some((step) => step.revision === 0 && !applied.has(step)))
      keptCount = steps.length - writesEnd;
    else await applyAll(steps.slice(writesEnd));
  } catch (error) {
    throw applied.size === 0 ? error : toPartialFailure(error, formatProgress());
  }
  if (applied.size === steps.length && !undo.mayPredateHistory)
    return `Undid the change to ${formatCount(applied.size, 'file')}.`;
  const otherCount = steps.length - applied.size - tooLargeCount - keptCount;
  const sentences = [
    `${formatProgress()}.`,
    otherCount > 0 &&
      `Skipped ${formatNumber(otherCount)} that changed meanwhile or are not writable.`,
    tooLargeCount > 0 &&
      `Skipped ${formatNumber(tooLargeCount)} of about 1 MiB or more; run "doozer undo ${undo.directory} --change ${undo.name}".`,
    keptCount > 0 &&
      `Kept ${formatNumber(keptCount)} that the change created, because some that it deleted could not return.`,
    undo.mayPredateHistory && describeMissingStart(undo),
  ];
  notify(sentences.filter(Boolean).join(' '), 'bad');
  return null;
}

function describeMissingStart({ directory, isGuess, name }: UndoSummary): string {
  const options = isGuess ? '--deleted --to TIME' : `--change ${name}`;
  return `This node's history may lack the start of the change. To use the backup, run "doozer undo ${directory} ${options}".`;
}

function renderWarnings(undo: UndoSummary) {
  const { counterPaths, deletionCount, hasFilesElsewhere, isGuess, samples } = undo;
  return [
    deletionCount > 0 &&
      `This deletes ${formatCount(deletionCount, 'file')} that the change created.${isGuess ? ' A file that it moved here may not return to its old path.' : ''}`,
    isGuess &&
      'The client did not name its change, so this is a guess: the writes that it sent without a pause.',
    hasFilesElsewhere &&
      'The change also has files outside this directory. To include them, undo it from a directory further up.',
    counterPaths.length > 0 &&
      `This lowers the number in ${counterPaths.slice(0, 5).map(formatPath).join(', ')}. A counter would issue the same numbers again.`,
    samples.some(({ path }) => path.startsWith('/etcd/registry/')) && (
      <>
        Kubernetes may delete restored objects again. Use <code>doozer undo</code>, which checks
        that they stay.
      </>
    ),
    undo.mayPredateHistory && describeMissingStart(undo),
  ].map((text) => text && <p class="message">{text}</p>);
}

/**
 * @param shown The directory on the page.
 * @param revision Any write of the change.
 */
export async function undoChange(shown: string, revision: number): Promise<void> {
  const undo = await getJson<UndoSummary>(
    `/$undo?path=${encodeURIComponent(shown)}&revision=${revision}`,
  );
  const { by, directory, name, samples, skippedCounts, steps } = undo;
  if (undo.isTooLarge)
    return notify(
      `This change is too large for the page. Run "doozer undo ${directory} --change ${name}".`,
      'bad',
    );
  const skipped = [
    skippedCounts.leased > 0 && `${formatCount(skippedCounts.leased, 'file')} with a lease`,
    skippedCounts.changedLater > 0 &&
      `${formatCount(skippedCounts.changedLater, 'file')} changed again later`,
  ]
    .filter(Boolean)
    .join(', and ');
  if (steps.length === 0 && undo.mayPredateHistory)
    return notify(describeMissingStart(undo), 'bad');
  if (steps.length === 0)
    return skipped === ''
      ? notify(`This change is already undone below ${formatPath(directory)}.`)
      : notify(`Nothing can be undone. Skipped: ${skipped}.`, 'bad');
  const progress: Progress = { change: beginChange(), steps: null, applied: new Set() };
  await confirmAction({
    title: `Undo the change to ${formatCount(steps.length, 'file')} below ${formatPath(directory)}?`,
    body: (
      <>
        <p>
          Change <span class="mono">{name}</span>
          {by && (
            <>
              , by {by.name || 'anonymous'} <span class="dim">{by.address}</span> at{' '}
              {formatTime(new Date(by.time))}
            </>
          )}
          .
        </p>
        <div class="choices">
          {samples.map(({ action, path }) => (
            <label class="mono choice">
              <input type="checkbox" name={path} defaultChecked /> {action} {formatPath(path)}
            </label>
          ))}
        </div>
        {steps.length > samples.length && (
          <p>
            This also changes {formatCount(steps.length - samples.length, 'file')} beyond this list.
          </p>
        )}
        {skipped !== '' && <p class="dim">Skipped: {skipped}.</p>}
        {renderWarnings(undo)}
      </>
    ),
    action: 'Undo',
    isWide: true,
    run: (form, showProgress) => {
      const excluded = new Set(samples.map(({ path }) => path).filter((path) => !form.has(path)));
      return apply(undo, progress, excluded, showProgress);
    },
  });
}
