// Collects the files to undo from a series of writes. The first write to undo holds a file's old version.
import type { ProgressReporter } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { toDirectoryGap } from '../../core/paths/index.ts';
import { ChangedFile, toSenderKey, type WriteRecord } from '../../core/undo/index.ts';
import { walkResuming } from '../files/listing.ts';
import type { BusyGap } from '../history/retained-history.ts';
import { JobRecords } from './job-records.ts';
import { MoveChains } from './move-chains.ts';
import { OperatorWrites } from './operator-writes.ts';
import { checkFileCount, type FilePlan, type PastFile, type PlannedChange } from './plan.ts';
import { isClaim, type Selection } from './selection.ts';

const concurrentReadsMax = 32;

type CollectedFile = {
  readonly file: ChangedFile;
  readonly past: PastFile | null;
  /** True if the file did not exist before, and was created without a lease. */
  readonly isNew: boolean;
};

export class FileCollector {
  readonly #plan: FilePlan;
  readonly #selection: Selection;
  readonly #jobRecords: JobRecords;
  readonly #operatorWrites: OperatorWrites;
  /** Selects the writes of one change. `null` selects all. */
  readonly #matches: ((record: WriteRecord) => boolean) | null;
  readonly #show: ProgressReporter;
  readonly #fileByPath = new Map<string, CollectedFile>();
  readonly #moveChains = new MoveChains();
  #busyGapByPath = new Map<string, BusyGap>();

  constructor(
    plan: FilePlan,
    selection: Selection,
    matches: ((record: WriteRecord) => boolean) | null,
    show: ProgressReporter,
  ) {
    this.#plan = plan;
    this.#selection = selection;
    this.#jobRecords = new JobRecords(plan, selection);
    this.#operatorWrites = new OperatorWrites(plan);
    this.#matches = matches;
    this.#show = show;
  }

  /** Takes the writes to the selected files, oldest first and up to the present. */
  async add(record: WriteRecord, readPrevious: () => Promise<Uint8Array>): Promise<void> {
    const { isLeased, path, previous } = record;
    if (this.#selection.omits(record)) return;
    const known = this.#fileByPath.get(path)?.file;
    if (known === undefined && this.#matches?.(record) === false) return;
    if (known === undefined || this.#matches === null) this.#plan.queueMoves.follow(record);
    if (this.#matches !== null) this.#moveChains.follow(record, known === undefined);
    await this.#jobRecords.follow(record, readPrevious);
    const storePrevious = async (): Promise<PastFile | null> =>
      previous && this.#plan.storeVersion(previous, await readPrevious());
    if (known !== undefined) {
      await this.#operatorWrites.follow(record, storePrevious);
      if (this.#matches === null || !known.needsValues) return known.skip(record);
      const replaced = previous && this.#plan.bodies.fingerprint(await readPrevious());
      return known.follow(record, this.#matches(record), replaced);
    }
    const past = await storePrevious();
    await this.#operatorWrites.follow(record, async () => past);
    if (this.#matches !== null) this.#plan.undoneSenders.add(toSenderKey(record));
    const isNew = past === null && !isLeased;
    const { size } = this.#fileByPath.set(path, { file: new ChangedFile(record), past, isNew });
    checkFileCount(size);
    this.#show(() => `${size} changed files found`);
  }

  /** Takes the gaps that may hide a write to undo. */
  setBusyGaps(gaps: readonly BusyGap[]): void {
    this.#busyGapByPath = new Map(gaps.map((gap) => [gap.path, gap]));
  }

  /** Compares the collected files with the cluster, and adds them to the plan. They follow the revision `after`. */
  async finish(client: Client, after: number): Promise<void> {
    const plan = this.#plan;
    const { protectsQueueFile } = this.#selection;
    await plan.queueMoves.dropOutdated(client);
    const hasGaps = plan.gapsEndRevision > 0;
    const files = [...this.#fileByPath.values()];
    for (let at = 0; at < files.length; at += concurrentReadsMax) {
      const batch = files.slice(at, at + concurrentReadsMax);
      const found = await Promise.all(
        batch.map(async ({ file: { latestRevision, path } }) =>
          latestRevision === 0 && !hasGaps && !protectsQueueFile(path) ? null : client.get(path),
        ),
      );
      for (const [i, { file, isNew, past }] of batch.entries()) {
        const current = await plan.storeCurrent(found[i] ?? null);
        if (protectsQueueFile(file.path)) {
          // Otherwise the queue has gone on with the file, as when it has run a job that was restored.
          if (file.latestRevision === (current?.revision ?? 0))
            plan.add(
              { path: file.path, past, current },
              this.#matches !== null && file.isChangedLater(current),
            );
          continue;
        }
        const isWrittenByHand = file.isWrittenByHand(current?.revision ?? 0);
        const planned = await this.#operatorWrites.mark(
          client,
          { path: file.path, past, current, isWrittenByHand },
          this.#matches === null ? undefined : file.firstRevision,
        );
        const lacksPast = this.#lacksPast(file, after, past === null && current === null);
        const isChangedLater = this.#matches !== null && file.isChangedLater(current);
        if (!isChangedLater) this.#moveChains.forget(file.path);
        const wouldDuplicate = !isChangedLater && this.#moveChains.hasMovedAgain(file.path);
        const jobRecord = await this.#jobRecords.protect(client, planned, lacksPast);
        if (jobRecord !== null) plan.add(jobRecord, isChangedLater);
        else if (lacksPast) this.#skipBusy(planned);
        else if (wouldDuplicate && current === null && !plan.options.isForced)
          plan.skip(planned, 'movedAgain');
        else if (this.#matches !== null) plan.add(planned, isChangedLater);
        else if (hasGaps && past?.isLeased === false && file.pastRevision > after) {
          if (current === null || !plan.options.isOnlyDeleted) plan.skip(planned, 'historyGap');
        } else {
          if (current === null && planned.past === null && isNew)
            plan.addCreatedAndDeleted(file.path);
          plan.add(planned, false);
        }
      }
      this.#show(() => `${at} of ${files.length} files compared`);
    }
    for (const path of this.#busyGapByPath.keys()) {
      if (this.#fileByPath.has(path)) continue;
      const file = { path, past: null, current: await plan.storeCurrent(await client.get(path)) };
      const jobRecord = await this.#jobRecords.protect(client, file);
      if (jobRecord === null) this.#skipBusy(file);
      else plan.add(jobRecord, false);
    }
    if (!hasGaps || this.#matches !== null || plan.options.isOnlyDeleted) return;
    // All writes to these counters are in the gaps.
    const seen = new Set(this.#busyGapByPath.keys());
    for (const { glob, matches } of this.#selection.selectors) {
      for await (const file of walkResuming((path) => client.walk(glob.text, { after: path }))) {
        const { lease, path, revision } = file;
        const isOmitted = revision > after && revision <= plan.gapsEndRevision && !lease;
        if (!isOmitted || !matches(path) || this.#fileByPath.has(path) || seen.has(path)) continue;
        if (protectsQueueFile(path) || isClaim(path)) continue;
        seen.add(path);
        const reason = this.#busyGapByPath.has(toDirectoryGap(path)) ? 'busyFile' : 'historyGap';
        plan.skip({ path, past: null, current: await plan.storeCurrent(file) }, reason);
      }
    }
  }

  /** Returns true if the first write to undo may be in the gap of a busy file. */
  #lacksPast(
    { firstRevision, pastRevision, path }: ChangedFile,
    after: number,
    hasComeAndGone: boolean,
  ): boolean {
    const own = this.#busyGapByPath.get(path);
    // The gap of a directory is reported by itself, so it adds nothing about these files.
    if (this.#matches !== null) return own !== undefined;
    const gaps = [own, hasComeAndGone ? undefined : this.#busyGapByPath.get(toDirectoryGap(path))];
    const hasEarlierGap = gaps.some((gap) => gap !== undefined && gap.first < firstRevision);
    return hasEarlierGap && (pastRevision === 0 || pastRevision > after);
  }

  #skipBusy(file: PlannedChange): void {
    if (file.current === null || !this.#plan.options.isOnlyDeleted)
      this.#plan.skip(file, 'busyFile');
  }
}
