// Shows the plan for undoing a whole change, applies it, and reports what is left.

import { Component, type TargetedEvent } from 'preact';
import type { Excerpt } from '../../core/secrets/index.ts';
import type { SkipReason } from '../../core/undo/index.ts';
import type { UndoRun } from '../client/operations.ts';
import type { UndoRow } from '../client/undo.ts';
import { Diff } from '../diff.tsx';
import { formatPath } from '../etcd-keys.ts';
import { formatCount, formatNumber, formatTime } from '../format.ts';
import { loadOperations } from '../load-operations.ts';
import { renderExcerpt } from '../search/previews.tsx';
import { requireConnection } from '../stream.ts';
import { confirmDespite } from './ask-programs.tsx';
import { confirmAction, notify } from './confirm.tsx';

const namedPathsMax = 5;

function formatPaths(paths: readonly string[], count = paths.length): string {
  const named = paths.slice(0, namedPathsMax).map(formatPath);
  return (
    named.join(', ') +
    (count > named.length ? ` and ${formatNumber(count - named.length)} more` : '')
  );
}

const capitalise = (text: string): string => text.replace(/^./, (first) => first.toUpperCase());

const describeAlreadyUndone = ({ undo }: UndoRun): string =>
  `This change is already undone below ${formatPath(undo.directory)}.`;

const describeMissingStart = ({ undo }: UndoRun): string =>
  `This node's history may lack the start of the change. To use the backup, run "doozer undo ${undo.directory} --deleted --to TIME".`;

/** Returns a sentence for each reason why a file is not as it was before the change. */
function describeRemainder(run: UndoRun): string[] {
  const { mayPredateHistory, plan } = run.undo;
  const describeSkips = (reason: SkipReason, why: string): string | false =>
    describe(
      plan.listSkipped(reason).map(({ path }) => path),
      why,
    );
  const laterCount = plan.listSkipped('changedLater').length;
  const describe = (paths: readonly string[], why: string): string | false =>
    paths.length > 0 && `Skipped ${formatPaths(paths)}: ${why}.`;
  const jobs = plan.listKeptJobs();
  const failed = run.execution.listPaths('conflict', 'lastCopy');
  const options =
    laterCount + run.execution.listPaths('conflict').length > 0 ? ['--allow', 'later-writes'] : [];
  return [
    describeSkips('changedLater', 'changed again later'),
    describeSkips('movedAgain', 'moved again later; undo that move first'),
    describeSkips('leased', 'a file with a lease or TTL may be a lock'),
    describeSkips('program', 'a file with a TTL that a program has written or deleted'),
    describe(
      [
        ...plan.listSkipped('expired').map(({ path }) => path),
        ...run.execution.listPaths('expired'),
      ],
      'would have expired by now',
    ),
    describeSkips('supervisor', 'a record of "doozer run"'),
    describeSkips('job', 'recorded by a job, which would repeat its work'),
    jobs.length > 0 && `To rewind a job, undo the change from its directory: ${formatPaths(jobs)}.`,
    describe(
      run.execution.listPaths('conflict'),
      'changed meanwhile, not writable, or blocked by a file that must be removed first',
    ),
    describeSkips('movedQueue', 'moved between queues'),
    ...run.listQueueAdvice().map(capitalise),
    describeSkips('busyFile', 'the history has dropped its versions'),
    describeSkips('historyGap', 'the history no longer has this counter'),
    describe(run.execution.listPaths('lastCopy'), 'the only copy of a file that did not return'),
    laterCount + failed.length > 0 &&
      `To undo them anyway${run.execution.listPaths('excluded').length > 0 ? ', along with the files that you unchecked' : ''}, run "${run.formatCommand(...options)}".`,
    mayPredateHistory && describeMissingStart(run),
  ].filter((sentence) => sentence !== false);
}

async function apply(
  run: UndoRun,
  excludedPaths: ReadonlySet<string>,
  showProgress: (text: string) => void,
): Promise<string | null> {
  const { directory, plan } = run.undo;
  if (!(await confirmDespite('Change', directory, await run.prepare(excludedPaths)))) return null;
  await run.apply(showProgress);
  const remainder = describeRemainder(run);
  const { execution } = run;
  if (
    remainder.length === 0 &&
    execution.appliedCount === 0 &&
    execution.listPaths('alreadyUndone').length > 0
  )
    return describeAlreadyUndone(run);
  if (remainder.length === 0)
    return plan.changes.length === 0
      ? 'The change is marked as undone.'
      : `Undid the change to ${formatCount(run.execution.appliedCount, 'file')}.`;
  notify([`${run.formatProgress()}.`, ...remainder].join(' '), 'bad');
  return null;
}

function renderWarnings(run: UndoRun) {
  const { hasFilesElsewhere, mayPredateHistory, plan } = run.undo;
  const deletionCount = plan.changes.filter(({ past }) => past === null).length;
  return [
    run.isUndo && redoWarning,
    deletionCount > 0 &&
      `This deletes ${formatCount(deletionCount, 'file')} that the change created.${run.name.includes(':') ? '' : ' A file that it moved here may not return to its old path.'}`,
    run.isGuess &&
      'The client did not name its change, so this is a guess: the writes that it sent without a pause.',
    hasFilesElsewhere &&
      'The change also has files outside this directory. To include them, undo it from a directory further up.',
    ...run.listWarnings().map((text) => `${capitalise(text)}.`),
    ...run.listQueueAdvice().map(capitalise),
    plan.changes.some(({ path }) => path.startsWith('/etcd/registry/')) && (
      <>
        Kubernetes may delete restored objects again. Use <code>doozer undo</code>, which checks
        that they stay.
      </>
    ),
    mayPredateHistory && describeMissingStart(run),
  ].map((text) => text && <p class="message">{text}</p>);
}

const renderValue = (excerpt: Excerpt | null) => (
  <span class="excerpt mono">
    {renderExcerpt(
      excerpt === null
        ? { description: 'no file' }
        : 'text' in excerpt && excerpt.text === ''
          ? { description: 'empty' }
          : excerpt,
    )}
  </span>
);

/** The start of both values, which expands to their whole difference. */
class Values extends Component<{ readonly row: UndoRow }, { readonly isOpen: boolean }> {
  override state = { isOpen: false };

  onToggle = ({ currentTarget }: TargetedEvent<HTMLDetailsElement>) =>
    this.setState({ isOpen: currentTarget.open });

  render() {
    const { bodies, current, past, path } = this.props.row;
    return (
      <details class="values" onToggle={this.onToggle}>
        <summary>
          <span class="dim">now</span> {renderValue(current)} <span class="dim">was</span>{' '}
          {renderValue(past)}
        </summary>
        {this.state.isOpen && <Diff path={path} {...bodies} />}
      </details>
    );
  }
}

function renderPlan(run: UndoRun) {
  const { name, undo } = run;
  const { changes: steps, rewrites, skipped } = undo.plan;
  const { by } = undo.change.first;
  const [samples, skips] = [run.listSamples(), run.listSkips()];
  const [moreSteps, moreSkips] = [steps.length - samples.length, skipped.length - skips.length];
  return (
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
        {skips.map((row) => (
          <div class="skipped">
            <span class="mono">skip {formatPath(row.path)}</span>: it {row.text}
            <Values row={row} />
          </div>
        ))}
        {samples.map((row) => (
          <div>
            <label class="mono choice">
              <input type="checkbox" name={row.path} defaultChecked /> {row.action}{' '}
              {formatPath(row.path)}
            </label>
            <Values row={row} />
          </div>
        ))}
      </div>
      {moreSteps > 0 && <p>This also changes {formatCount(moreSteps, 'file')} beyond this list.</p>}
      {moreSkips > 0 && <p>It skips {formatCount(moreSkips, 'file')} beyond this list.</p>}
      {steps.length === 0 && (
        <p>
          The change wrote the same value again to {formatCount(rewrites.length, 'file')}. This only
          marks it as undone.
        </p>
      )}
      {renderWarnings(run)}
    </>
  );
}

/** Several buttons can lead to the same change, and its plan takes time. */
let isUndoOpen = false;

/**
 * @param shown The directory on the page.
 * @param revision Any write of the change.
 */
export async function undoChange(shown: string, revision: number): Promise<void> {
  if (isUndoOpen) return;
  isUndoOpen = true;
  try {
    await requireConnection();
    await offerUndo(await (await loadOperations()).UndoRun.plan(shown, revision));
  } finally {
    isUndoOpen = false;
  }
}

async function offerUndo(run: UndoRun): Promise<void> {
  const { directory, plan } = run.undo;
  const { changes: steps, rewrites } = plan;
  if (steps.length + rewrites.length === 0) {
    const remainder = describeRemainder(run);
    return remainder.length === 0
      ? notify(describeAlreadyUndone(run))
      : notify(['Nothing can be undone.', ...remainder].join(' '), 'bad');
  }
  await confirmAction({
    title: `${run.isUndo ? 'Take back the undo of' : 'Undo the change to'} ${formatCount(steps.length || rewrites.length, 'file')} below ${formatPath(directory)}?`,
    body: renderPlan(run),
    action: run.isUndo ? 'Redo' : 'Undo',
    isWide: true,
    run: (form, showProgress) => {
      const excluded = new Set(
        run
          .listSamples()
          .map(({ path }) => path)
          .filter((path) => !form.has(path)),
      );
      return apply(run, excluded, showProgress);
    },
  });
  run.close();
}

export const redoWarning = 'This change is itself an undo. Taking it back restores what it undid.';
