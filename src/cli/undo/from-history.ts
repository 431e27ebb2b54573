// Plans an undo from a node's history. The first change to a file after the target holds its old version.
import { must } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import type { PastChange } from '../../protocol/native/index.ts';
import { CliError } from '../output/cli-error.ts';
import { withProgress } from '../output/progress.ts';
import { readHistory } from '../retained-history.ts';
import type { CommandContext } from '../subcommand.ts';
import { toBulkChangeKey } from './bulk-changes.ts';
import { checkFileCount, type PastFile, type UndoPlan } from './plan.ts';
import type { UndoRequest } from './request.ts';

type ChangedFile = {
  readonly path: string;
  readonly past: PastFile | null;
  /** The file's revision at the end of the history, or 0 if it was deleted. */
  latestRevision: number;
  isChangedLater: boolean;
};

const concurrentReadsMax = 32;

/**
 * Fills `plan` from the history of `source`, and returns the revision of the target.
 *
 * @throws ERR_COMPACTED or ERR_UNKNOWN_VERB, in which case `plan` is still empty.
 */
export function planFromHistory(
  context: CommandContext,
  source: Client,
  request: UndoRequest,
  plan: UndoPlan,
): Promise<number> {
  const { changeEnd, selection, target } = request;
  return withProgress(context.terminal, async (show) => {
    const { after, changes } = await readHistory(source, selection.enclosingGlob, target, true);
    const files = await collectChangedFiles(changes, request, after, plan, (count) =>
      show(() => `${count} changed files found`),
    );
    const client = await context.connect();
    for (let at = 0; at < files.length; at += concurrentReadsMax) {
      const batch = files.slice(at, at + concurrentReadsMax);
      const found = await Promise.all(
        batch.map(async ({ latestRevision, path }) =>
          latestRevision === 0 ? null : client.get(path),
        ),
      );
      for (const [i, { isChangedLater, latestRevision, past, path }] of batch.entries()) {
        const current = found[i] ?? null;
        const isJustChanged = changeEnd !== null && (current?.revision ?? 0) !== latestRevision;
        await plan.add(path, past, current, isChangedLater || isJustChanged);
      }
      show(() => `${at} of ${files.length} files compared`);
    }
    return after;
  });
}

async function collectChangedFiles(
  changes: AsyncIterable<PastChange>,
  { changeEnd, selection }: UndoRequest,
  after: number,
  { bodies }: UndoPlan,
  onProgress: (fileCount: number) => void,
): Promise<ChangedFile[]> {
  const files = new Map<string, ChangedFile>();
  let bulkKey: string | null = null;
  for await (const change of changes) {
    const { kind, path, previous, revision } = change;
    if (revision === after + 1) bulkKey = toBulkChangeKey(change);
    if (!selection.matches(path)) continue;
    const isUndone =
      changeEnd === null || (revision <= changeEnd && toBulkChangeKey(change) === bulkKey);
    const latestRevision = kind === 'delete' ? 0 : revision;
    const known = files.get(path);
    if (known !== undefined) {
      known.latestRevision = latestRevision;
      known.isChangedLater ||= !isUndone;
    } else if (isUndone) {
      const past = previous && {
        ...previous,
        body: await bodies.add(must(previous.body, 'bodies must have been requested')),
      };
      files.set(path, { path, past, latestRevision, isChangedLater: false });
      checkFileCount(files.size);
      onProgress(files.size);
    }
  }
  if (changeEnd === null || files.size > 0) return [...files.values()];
  throw new CliError(
    `Error: no change to these files starts at revision ${after + 1}; omit --change to list the recent ones`,
  );
}
