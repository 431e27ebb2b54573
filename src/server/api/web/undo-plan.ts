// Reads the records and values of one change for `UndoPlan`, as `doozer undo` does through a client.
import { limits, noLease } from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import { bodyLength, type File } from '../../../core/tree/index.ts';
import {
  ChangedFile,
  countFiles,
  describeAction,
  describeGaps,
  type Fingerprint,
  isInChange,
  isSupervisorRecord,
  listPlanWarnings,
  type PlannedFile,
  skipReasons,
  toWriteRecord,
  UndoPlan,
  type Version,
} from '../../../core/undo/index.ts';
import type { ClientNode } from '../../node/index.ts';
import type { ResponseScan } from '../rpc/index.ts';
import { checkNoMissingWrite, scanPages, type UndoScope } from './changes.ts';
import { previewBody } from './excerpts.ts';
import type { Excerpt, UndoPlanSummary, UndoRow, UndoStep } from './route-types.ts';

/** `firstRevision` is the write that replaced `past`. */
type WebFile = PlannedFile<File> & { readonly firstRevision: number };

type PlanDeps = {
  readonly node: ClientNode;
  readonly fingerprint: (body: Uint8Array) => Fingerprint;
};

/** Hashing or masking this many bytes costs one step of a scan. */
const bytesPerStep = 256;

export function* scanPlan(deps: PlanDeps, scope: UndoScope): ResponseScan<UndoPlanSummary> {
  const options = { isOneChange: true, isOnlyDeleted: false, isForced: false };
  const plan = new UndoPlan<WebFile>({ ...options, isProtected: isSupervisorRecord });
  const isSmall = countFiles(scope.change) <= limits.webUndoFilesMax;
  const gapsEnd = isSmall ? yield* fillPlan(deps, scope, plan) : null;
  const steps = plan.listSteps();
  const positionByPath = new Map(steps.map(({ file }, position) => [file.path, position]));
  const shown = steps.slice(0, limits.webRows).map(({ file }) => file);
  // The files that were changed again are those that the user can still act on.
  const skipped = plan.skipped
    .toSorted((a, b) => Number(b.reason === 'changedLater') - Number(a.reason === 'changedLater'))
    .slice(0, limits.webRows);
  const toRow = yield* scanRows([...shown, ...skipped.map(({ file }) => file)]);
  return {
    steps: steps.map(({ dependsOn, file }) => toStep(file, positionByPath.get(dependsOn ?? ''))),
    rewrites: plan.rewrites.map((file) => toStep(file)),
    samples: shown.map((file) => ({ ...toRow(file), action: describeAction(file) })),
    skips: skipped.map(({ file, reason }) => ({
      ...toRow(file),
      reason,
      text: skipReasons[reason],
    })),
    deletionCount: plan.changes.filter(({ past }) => past === null).length,
    skippedCounts: {
      leased: plan.listSkipped('leased').length,
      changedLater: plan.listSkipped('changedLater').length,
      supervisor: plan.listSkipped('supervisor').length,
    },
    counterPaths: plan.listLoweredCounters().slice(0, limits.webRows),
    warnings: [...(gapsEnd ? [describeGaps(gapsEnd)] : []), ...listPlanWarnings(plan)],
    isTooLarge: gapsEnd === null,
  };
}

function toStep({ current, firstRevision }: WebFile, dependency?: number): UndoStep {
  const revision = current?.revision ?? 0;
  return dependency === undefined
    ? [firstRevision, revision]
    : [firstRevision, revision, dependency];
}

/**
 * Returns the revision up to which the history has gaps, or 0. If the change has too many files, returns
 * `null` and leaves the plan empty.
 */
function* fillPlan(
  { fingerprint, node }: PlanDeps,
  { after, change, directory }: UndoScope,
  plan: UndoPlan<WebFile>,
): ResponseScan<number | null> {
  const collected = new Map<string, { file: ChangedFile; past: Version<File> | null }>();
  // `countFiles` omits the files with a lease, which the plan must list too.
  const collectedMax = 2 * limits.webUndoFilesMax;
  let gapsEnd = 0;
  yield* scanPages(node, directory, { after }, function* (page) {
    checkNoMissingWrite(page, change);
    if (page.completeAfter > page.after) gapsEnd = page.completeAfter;
    const touched = new Set<string>();
    const relevant = page.events.flatMap((event) => {
      const record = toWriteRecord(event);
      const isUndone = isInChange(change, record);
      if (isUndone) touched.add(record.path);
      const isRelevant = collected.get(record.path)?.file.needsValues ?? touched.has(record.path);
      return isRelevant ? [{ record, isUndone, body: event.previous?.file }] : [];
    });
    const values = yield* scanBodies(
      relevant.map(({ body }) => body),
      fingerprint,
    );
    for (const [i, { body, isUndone, record }] of relevant.entries()) {
      const { path, previous } = record;
      const value = values[i] ?? null;
      const known = collected.get(path);
      if (known !== undefined) known.file.follow(record, isUndone, value);
      else {
        const past =
          previous && body && value !== null ? { ...previous, fingerprint: value, body } : null;
        collected.set(path, { file: new ChangedFile(record), past });
      }
      yield 1;
    }
    return collected.size <= collectedMax;
  });
  if (collected.size > collectedMax) return null;

  const all = [...collected.values()];
  for (let at = 0; at < all.length; at += limits.webRows) {
    const batch = all.slice(at, at + limits.webRows);
    const { files } = node.view();
    const bodies = batch.map(({ file }) => files.get(file.path as Path));
    const values = yield* scanBodies(bodies, fingerprint);
    for (const [i, { file, past }] of batch.entries()) {
      const [body, value = ''] = [bodies[i], values[i]];
      const current = body
        ? {
            created: body.created,
            revision: body.changed,
            isLeased: body.lease !== noLease,
            fingerprint: value,
            body,
          }
        : null;
      const { firstRevision, path } = file;
      const isWrittenByHand = file.isWrittenByHand(current?.revision ?? 0);
      plan.add(
        { path, past, current, firstRevision, isWrittenByHand },
        file.isChangedLater(current),
      );
      yield 4;
    }
  }
  return gapsEnd;
}

/** Returns a function that gives each of the files its excerpts. */
function* scanRows(files: readonly WebFile[]): ResponseScan<(file: WebFile) => UndoRow> {
  const scanSide = (side: 'current' | 'past'): ResponseScan<(Excerpt | undefined)[]> =>
    scanBodies(
      files.map((file) => file[side]?.body),
      (body, i) => previewBody(body, files[i]?.path),
    );
  const [current, past] = [yield* scanSide('current'), yield* scanSide('past')];
  const positionByFile = new Map(files.map((file, i) => [file, i]));
  return (file) => {
    const i = positionByFile.get(file) ?? -1;
    const { firstRevision: revision, path } = file;
    return { path, revision, current: current[i] ?? null, past: past[i] ?? null };
  };
}

/** Converts the body of each file, and loads only a few at a time. */
function* scanBodies<T>(
  files: readonly (File | undefined)[],
  convert: (body: Uint8Array, position: number) => T,
): ResponseScan<(T | undefined)[]> {
  const results: (T | undefined)[] = [];
  while (results.length < files.length) {
    let [end, bytes] = [results.length, 0];
    while (end < files.length && bytes < limits.webPageValueBytes)
      bytes += bodyLength(files[end++]);
    const batch = files.slice(results.length, end);
    yield { files: batch.filter((file) => file !== undefined), bytes };
    // The bodies may leave the memory at the next step.
    for (const body of batch.map((file) => file?.body)) {
      results.push(body && convert(body, results.length));
      yield 1 + Math.floor((body?.length ?? 0) / bytesPerStep);
    }
  }
  return results;
}
