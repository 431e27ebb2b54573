// Shows the node's plan for undoing a whole change, applies it, and reports what is left.
import { Component, type TargetedEvent } from 'preact';
import { errorMessage } from '../../base/index.ts';
import type { Excerpt, UndoRow, UndoSummary } from '../../server/api/web/page-types/index.ts';
import { getJson } from '../api.ts';
import { Diff } from '../diff.tsx';
import { formatPath } from '../etcd-keys.ts';
import { formatCount, formatNumber, formatTime } from '../format.ts';
import { renderExcerpt } from '../search/previews.tsx';
import { readChange, readPath } from '../stored.ts';
import { toPartialFailure } from './batches.ts';
import { confirmAction, notify } from './confirm.tsx';
import { redoWarning } from './revert.tsx';
import { formatUndoCommand, UndoRun } from './undo-steps.ts';

const namedPathsMax = 5;

function formatPaths(paths: readonly string[], count = paths.length): string {
  const named = paths.slice(0, namedPathsMax).map(formatPath);
  return (
    named.join(', ') +
    (count > named.length ? ` and ${formatNumber(count - named.length)} more` : '')
  );
}

const countSkipped = ({ skippedCounts }: UndoSummary): number =>
  Object.values(skippedCounts).reduce((sum, count) => sum + count);

function describeMissingStart(undo: UndoSummary): string {
  const command = undo.name.includes(':')
    ? formatUndoCommand(undo)
    : `doozer undo ${undo.directory} --deleted --to TIME`;
  return `This node's history may lack the start of the change. To use the backup, run "${command}".`;
}

/** Returns a sentence for each reason why a file is not as it was before the change. */
function describeRemainder(undo: UndoSummary, run: UndoRun): string[] {
  const { skippedCounts, skips } = undo;
  const describeSkips = (reason: keyof typeof skippedCounts, why: string): string | false => {
    const paths = skips.filter((skip) => skip.reason === reason).map(({ path }) => path);
    const count = skippedCounts[reason];
    const names = paths.length === 0 ? formatCount(count, 'file') : formatPaths(paths, count);
    return count > 0 && `Skipped ${names}: ${why}.`;
  };
  const describe = (paths: readonly string[], why: string): string | false =>
    paths.length > 0 && `Skipped ${formatPaths(paths)}: ${why}.`;
  const failed = run.listPaths('conflict', 'tooLarge', 'lastCopy');
  const options =
    skippedCounts.changedLater + run.listPaths('conflict').length > 0
      ? ['--allow', 'later-writes']
      : [];
  return [
    describeSkips('changedLater', 'changed again later'),
    describeSkips('leased', 'a file with a lease or TTL may be a lock'),
    describeSkips('supervisor', 'a record of "doozer run"'),
    describe(
      run.listPaths('conflict'),
      'changed meanwhile, not writable, or blocked by a file that must be removed first',
    ),
    describe(run.listPaths('tooLarge'), 'about 1 MiB or more'),
    describe(run.listPaths('lastCopy'), 'the only copy of a file that did not return'),
    skippedCounts.changedLater + failed.length > 0 &&
      `To undo them anyway${run.listPaths('excluded').length > 0 ? ', along with the files that you unchecked' : ''}, run "${formatUndoCommand(undo, ...options)}".`,
    undo.mayPredateHistory && describeMissingStart(undo),
  ].filter((sentence) => sentence !== false);
}

async function apply(
  undo: UndoSummary,
  run: UndoRun,
  excludedPaths: ReadonlySet<string>,
  showProgress: (text: string) => void,
): Promise<string | null> {
  const countApplied = (): number => run.listPaths('applied').length;
  const formatProgress = (): string => {
    const total = run.steps.length - run.listPaths('excluded').length + countSkipped(undo);
    return `Undid ${formatNumber(countApplied())} of ${formatCount(total, 'file')}`;
  };
  if (!(await run.askPrograms(excludedPaths))) return null;
  try {
    await run.apply(excludedPaths, () => showProgress(formatProgress()));
  } catch (error) {
    throw countApplied() === 0 ? error : toPartialFailure(error, formatProgress());
  }
  const remainder = describeRemainder(undo, run);
  if (remainder.length === 0)
    return run.steps.length === 0
      ? 'The change is marked as undone.'
      : `Undid the change to ${formatCount(countApplied(), 'file')}.`;
  notify([`${formatProgress()}.`, ...remainder].join(' '), 'bad');
  return null;
}

function renderWarnings(undo: UndoSummary) {
  const { deletionCount, hasFilesElsewhere, isGuess, samples, warnings } = undo;
  return [
    undo.isUndo && redoWarning,
    deletionCount > 0 &&
      `This deletes ${formatCount(deletionCount, 'file')} that the change created.${undo.name.includes(':') ? '' : ' A file that it moved here may not return to its old path.'}`,
    isGuess &&
      'The client did not name its change, so this is a guess: the writes that it sent without a pause.',
    hasFilesElsewhere &&
      'The change also has files outside this directory. To include them, undo it from a directory further up.',
    ...warnings.map((text) => `${text[0]?.toUpperCase()}${text.slice(1)}.`),
    samples.some(({ path }) => path.startsWith('/etcd/registry/')) && (
      <>
        Kubernetes may delete restored objects again. Use <code>doozer undo</code>, which checks
        that they stay.
      </>
    ),
    undo.mayPredateHistory && describeMissingStart(undo),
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

type ValuesState = {
  readonly bodies: { readonly before: Uint8Array | null; readonly after: Uint8Array | null } | null;
  readonly error: string;
};

/** The start of both values, which expands to their whole difference. */
class Values extends Component<{ readonly row: UndoRow }, ValuesState> {
  override state: ValuesState = { bodies: null, error: '' };

  onToggle = async ({ currentTarget }: TargetedEvent<HTMLDetailsElement>) => {
    if (!currentTarget.open) return;
    const { path, revision } = this.props.row;
    try {
      const [{ before }, { version }] = await Promise.all([readChange(revision), readPath(path)]);
      this.setState({ bodies: { before: version.bytes, after: before }, error: '' });
    } catch (error) {
      this.setState({ error: errorMessage(error) });
    }
  };

  render() {
    const { current, past, path } = this.props.row;
    const { bodies, error } = this.state;
    return (
      <details class="values" onToggle={this.onToggle}>
        <summary>
          <span class="dim">now</span> {renderValue(current)} <span class="dim">was</span>{' '}
          {renderValue(past)}
        </summary>
        {bodies !== null ? (
          <Diff path={path} {...bodies} />
        ) : (
          <p class={error === '' ? 'dim' : 'message bad'}>{error || 'loading'}</p>
        )}
      </details>
    );
  }
}

function renderPlan(undo: UndoSummary) {
  const { by, name, rewrites, samples, skips, steps } = undo;
  const [moreSteps, moreSkips] = [steps.length - samples.length, countSkipped(undo) - skips.length];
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
      {renderWarnings(undo)}
    </>
  );
}

/**
 * @param shown The directory on the page.
 * @param revision Any write of the change.
 */
export async function undoChange(shown: string, revision: number): Promise<void> {
  const undo = await getJson<UndoSummary>(
    `/$undo?path=${encodeURIComponent(shown)}&revision=${revision}`,
  );
  const { directory, rewrites, samples, steps } = undo;
  if (undo.isTooLarge)
    return notify(
      `This change is too large for the page. Run "${formatUndoCommand(undo)}".`,
      'bad',
    );
  const run = new UndoRun(undo);
  if (steps.length + rewrites.length === 0) {
    const remainder = describeRemainder(undo, run);
    return remainder.length === 0
      ? notify(`This change is already undone below ${formatPath(directory)}.`)
      : notify(['Nothing can be undone.', ...remainder].join(' '), 'bad');
  }
  await confirmAction({
    title: `${undo.isUndo ? 'Take back the undo of' : 'Undo the change to'} ${formatCount(steps.length || rewrites.length, 'file')} below ${formatPath(directory)}?`,
    body: renderPlan(undo),
    action: undo.isUndo ? 'Redo' : 'Undo',
    isWide: true,
    run: (form, showProgress) => {
      const excluded = new Set(samples.map(({ path }) => path).filter((path) => !form.has(path)));
      return apply(undo, run, excluded, showProgress);
    },
  });
}
