import type { StructuredPatchHunk } from 'diff';
import { compareDocuments, formatDifferences } from '../../../core/documents/index.ts';
import { createLineMasker, type LineMasker } from '../../../core/secrets/index.ts';
import { describeAction, type SkipReason, skipReasons } from '../../../core/undo/index.ts';
import type { FilePlan, PlannedChange } from '../../../operations/undo/plan.ts';
import { writeBuffered } from '../../kit/output/buffered-output.ts';
import { bytesField, jsonLine } from '../../kit/output/output.ts';
import { maskBodies } from '../files/masked-bodies.ts';
import { formatBody, toText } from '../formats/format.ts';
import type { CommandContext } from '../subcommand.ts';

/** Except in a dry run, the plan shows this many files for each action, and this much of each diff. */
const preview = { fileCount: 10, lineCount: 12, lineLength: 160 };
/** The time of a diff grows with the square of the changed lines. With more, both bodies are shown whole. */
const changedLinesMax = 1000;

const actions = ['restore', 'revert', 'delete'] as const;

const shortenedSkips = [
  ['leased', 'with a lease or TTL'],
  ['program', 'with a TTL, of programs'],
  ['expired', 'that would have expired'],
  ['unknownWriter', 'with a TTL'],
  ['oldNode', 'with a lease or TTL'],
  ['supervisor', 'of "doozer run"'],
  ['job', 'records of jobs'],
  ['movedQueue', 'of a moved queue'],
  ['movedAgain', 'that were moved again'],
  ['createdLater', 'that did not exist yet'],
  ['historyGap', 'counters'],
  ['busyFile', 'busy files'],
] as const;

export const formatSkipped = (path: string, reason: SkipReason, isJson: boolean): string =>
  isJson ? jsonLine({ path, action: 'skip', reason }) : `skip ${path}: it ${skipReasons[reason]}\n`;

export function summarisePlan({ changes, skipped }: FilePlan): string {
  const counts = actions.map(
    (action) =>
      `${changes.filter((change) => describeAction(change) === action).length} to ${action}`,
  );
  return `${counts.join(', ')}, ${skipped.length} skipped`;
}

export async function printPlan(
  { isJson, terminal }: CommandContext,
  plan: FilePlan,
  isDryRun: boolean,
): Promise<void> {
  const shownMax = isDryRun || isJson ? Number.POSITIVE_INFINITY : preview.fileCount;
  const formatRest = (count: number, what: string): string =>
    count > shownMax ? `... and ${count - shownMax} more ${what}; --dry-run shows all\n` : '';
  async function* formatAll(): AsyncGenerator<string> {
    for (const action of actions) {
      const changes = plan.changes.filter((change) => describeAction(change) === action);
      for (const change of changes.slice(0, shownMax))
        yield await formatChange(plan, change, { isDryRun, isJson });
      yield formatRest(changes.length, `to ${action}`);
    }
    for (const [reason, what] of shortenedSkips) {
      const files = plan.listSkipped(reason);
      for (const { path } of files.slice(0, shownMax)) yield formatSkipped(path, reason, isJson);
      yield formatRest(files.length, what);
    }
    for (const [i, file] of plan.listSkipped('changedLater').entries()) {
      yield formatSkipped(file.path, 'changedLater', isJson);
      if (!isJson && i < shownMax) yield await formatKeptValues(plan, file, isDryRun);
    }
  }
  await writeBuffered(terminal, formatAll());
}

async function formatChange(
  { bodies }: FilePlan,
  change: PlannedChange,
  { isDryRun, isJson }: Readonly<Record<'isDryRun' | 'isJson', boolean>>,
): Promise<string> {
  const { current, past, path } = change;
  const action = describeAction(change);
  if (isJson && !isDryRun) return jsonLine({ path, action });
  const before = current && (await bodies.read(current.body));
  const after = past && (await bodies.read(past.body));
  if (isJson)
    return jsonLine({
      path,
      action,
      ...(before && bytesField('previous', before)),
      ...(after && bytesField('body', after)),
    });
  const differences = await compareDocuments(path, before, after);
  const settings = formatDifferences(differences ?? []);
  const lines = settings.length > 0 ? settings : await diffBodies(path, before, after);
  return `${[`${action} ${path}`, ...(isDryRun ? lines : shorten(lines))].join('\n  ')}\n`;
}

async function formatKeptValues(
  { bodies }: FilePlan,
  { current, past, path }: PlannedChange,
  isDryRun: boolean,
): Promise<string> {
  const [now, was] = maskBodies(
    path,
    current && (await bodies.read(current.body)),
    past && (await bodies.read(past.body)),
  ).map((body) => (body === null ? 'no file' : formatBody(body)));
  const lines = [`now: ${now}`, `was: ${was}`];
  return (isDryRun ? lines : shorten(lines)).map((line) => `  ${line}\n`).join('');
}

async function diffBodies(
  path: string,
  before: Uint8Array | null,
  after: Uint8Array | null,
): Promise<string[]> {
  const [oldText, newText] = [before && toText(before), after && toText(after)];
  const [oldShown, newShown] = maskBodies(path, before, after);
  const isMultiline = oldShown !== null && toText(oldShown)?.trimEnd().includes('\n');
  if (isMultiline && oldText !== null && newText !== null) {
    const { structuredPatch } = await import('diff');
    const patch = structuredPatch('', '', oldText, newText, '', '', {
      context: 1,
      maxEditLength: changedLinesMax,
    });
    const mask = createLineMasker(path, oldText, newText);
    if (patch !== undefined) return patch.hunks.flatMap((hunk) => formatHunk(hunk, mask));
  }
  return [
    ...(oldShown ? [`- ${formatBody(oldShown)}`] : []),
    ...(newShown ? [`+ ${formatBody(newShown)}`] : []),
  ];
}

function formatHunk(
  { lines, newStart, oldStart }: StructuredPatchHunk,
  mask: LineMasker | null,
): string[] {
  let [oldIndex, newIndex] = [oldStart - 1, newStart - 1];
  const formatLine = (line: string): string => {
    const [sign] = line;
    // A backslash starts the note about a missing newline.
    if (mask === null || sign === '\\') return `${sign} ${line.slice(1)}`;
    const text = mask(sign === '+' ? null : oldIndex++, sign === '-' ? null : newIndex++);
    return `${sign} ${text.replace(/\n$/, '')}`;
  };
  return [`@ line ${oldStart}`, ...lines.map(formatLine)];
}

function shorten(lines: readonly string[]): string[] {
  const { lineCount, lineLength } = preview;
  const shown = lines
    .slice(0, lineCount)
    .map((line) => (line.length > lineLength ? `${line.slice(0, lineLength)}...` : line));
  return lines.length > lineCount
    ? [...shown, `... and ${lines.length - lineCount} more lines`]
    : shown;
}
