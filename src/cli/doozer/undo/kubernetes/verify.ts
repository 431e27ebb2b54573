// Runs after the writes of an undo, and verifies that Kubernetes does not delete the objects again.
import { setTimeout as delay } from 'node:timers/promises';
import { formatBar, limits } from '../../../../base/index.ts';
import type { Client, FileContent } from '../../../../client/index.ts';
import type { FilePlan } from '../../../../operations/undo/plan.ts';
import { writeBuffered } from '../../../kit/output/buffered-output.ts';
import { CliError, status } from '../../../kit/output/cli-error.ts';
import { rethrowWithUnknownEffect } from '../../../kit/output/errors.ts';
import { jsonLine } from '../../../kit/output/output.ts';
import { withProgress } from '../../../kit/output/progress.ts';
import { formatDoozerCommand } from '../../files/undo-advice.ts';
import type { CommandContext } from '../../subcommand.ts';
import { listBackupWords, type UndoContext } from '../options.ts';
import { formatRepeat, formatSteps } from './advice.ts';
import { isNamespacePath } from './namespaces.ts';
import { parseMetadata } from './objects.ts';
import {
  findPlannedObjects,
  formatObjectCount,
  type PlannedObject,
  type PlannedObjects,
} from './planned-objects.ts';

const concurrentReadsMax = 32;
const progressIntervalMs = 100;

/**
 * Waits for `limits.undoVerifyMs` and reads the restored objects, unless none of them is at risk.
 * `revision` is the state that `plan` restored.
 *
 * @throws CliError with status 1 if some were deleted again, after it has printed their paths.
 */
export async function verifyKubernetesObjects(
  context: UndoContext,
  plan: FilePlan,
  revision: number,
): Promise<void> {
  const { connect, isJson, printNotice, terminal } = context;
  const expected = (await findPlannedObjects(plan)).flatMap(listExpected);
  if (expected.length === 0) return;
  printNotice(
    `doozer: waiting ${limits.undoVerifyMs / 1000} s to verify that Kubernetes keeps the restored objects; Ctrl-C ends only this check`,
  );
  const lost = await waitAndFindLost(context, await connect(), expected).catch(
    rethrowWithUnknownEffect,
  );
  if (lost.length === 0)
    return printNotice(`doozer: verified: ${formatObjectCount(expected.length)} still present`);
  const formatLost = ({ path }: PlannedObject): string =>
    isJson ? jsonLine({ path, action: 'lost' }) : `lost ${path}: it was deleted or replaced\n`;
  await writeBuffered(terminal, lost.map(formatLost));
  const repeat =
    context.options.to === undefined
      ? `Run: ${formatRestore(context, [...lost, ...expected.filter(mayHaveOwner)], revision)}`
      : formatRepeat(context, revision);
  throw new CliError(
    `Error: the undo did not last: ${lost.length} of ${formatObjectCount(expected.length)} ${lost.length === 1 ? 'is' : 'are'} gone again, and more may follow\nIf a warning above names a missing owner or a terminating object, correct that. Then:\n${formatSteps(repeat)}`,
    status.mismatch,
    { effect: 'unknown' },
  );
}

const mayHaveOwner = ({ metadata }: PlannedObject): boolean => metadata?.owners.length !== 0;

/** Returns the objects that must stay, or none if Kubernetes has no reason to delete any of them. */
function listExpected(objects: PlannedObjects): PlannedObject[] {
  const expected = objects.all.filter(
    (object) =>
      !object.metadata?.isTerminating &&
      (object.isRestored || objects.listRestoredOwners(object).length > 0),
  );
  const hasTerminatingNamespace = objects.all.some(
    ({ metadata, path }) => metadata?.isTerminating && isNamespacePath(path),
  );
  return hasTerminatingNamespace || expected.some(mayHaveOwner) ? expected : [];
}

async function waitAndFindLost(
  { terminal }: CommandContext,
  client: Client,
  expected: readonly PlannedObject[],
): Promise<PlannedObject[]> {
  const writtenRevision = await client.revision();
  return withProgress(terminal, async (show) => {
    const startMs = performance.now();
    while (performance.now() - startMs < limits.undoVerifyMs) {
      await delay(progressIntervalMs);
      show(() => formatBar(performance.now() - startMs, limits.undoVerifyMs));
    }
    const lost: PlannedObject[] = [];
    for (let at = 0; at < expected.length; at += concurrentReadsMax) {
      const batch = expected.slice(at, at + concurrentReadsMax);
      const files = await Promise.all(batch.map(({ path }) => client.get(path)));
      lost.push(...batch.filter((object, i) => isLost(object, files[i] ?? null, writtenRevision)));
      show(() => `${at} of ${expected.length} objects verified`);
    }
    return lost;
  });
}

function isLost(object: PlannedObject, file: FileContent | null, writtenRevision: number): boolean {
  if (file === null || file.created > writtenRevision) return true;
  const current = parseMetadata(file.body);
  if (current === null || object.metadata === null) return false;
  // A controller may create an object without an owner first, such as the default service account.
  // The undo has then reported a conflict.
  return current.isTerminating || (mayHaveOwner(object) && current.uid !== object.metadata.uid);
}

/** A second --change would skip the lost objects, because they were changed again later. */
function formatRestore(
  context: UndoContext,
  objects: readonly PlannedObject[],
  revision: number,
): string {
  const directories = new Set(objects.map(({ path }) => path.slice(0, path.lastIndexOf('/'))));
  const target = ['--to', `doozer:${revision}`, '--deleted'];
  return formatDoozerCommand(
    context,
    'undo',
    ...directories,
    ...target,
    ...listBackupWords(context),
  );
}
