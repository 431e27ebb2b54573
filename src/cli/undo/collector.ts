// Collects the files to undo from a series of writes. The first write to undo holds a file's old version.
import { type ChangedFile, ChangedFiles, type WriteRecord } from '../../core/undo/index.ts';
import type { ProgressReporter } from '../output/progress.ts';
import type { CommandContext } from '../subcommand.ts';
import { checkFileCount, type PastFile, type UndoPlan } from './plan.ts';

const concurrentReadsMax = 32;

export class FileCollector {
  readonly #plan: UndoPlan;
  /** Selects the writes of one change. `null` selects all. */
  readonly #matches: ((record: WriteRecord) => boolean) | null;
  readonly #show: ProgressReporter;
  readonly #files = new ChangedFiles();
  /** The old version of each file, in the order of `#files`. */
  readonly #versions: (PastFile | null)[] = [];
  /** The files that did not exist before, and were created without a lease. */
  readonly #createdFiles = new Set<ChangedFile>();

  constructor(
    plan: UndoPlan,
    matches: ((record: WriteRecord) => boolean) | null,
    show: ProgressReporter,
  ) {
    this.#plan = plan;
    this.#matches = matches;
    this.#show = show;
  }

  /** Takes the writes to the selected files, oldest first and up to the present. */
  async add(record: WriteRecord, readPrevious: () => Promise<Uint8Array>): Promise<void> {
    const file = this.#files.add(record, this.#matches?.(record) ?? true);
    if (file === null) return;
    const { size } = this.#files.byPath;
    checkFileCount(size);
    this.#show(() => `${size} changed files found`);
    const { past } = file;
    this.#versions.push(
      past && {
        created: past.created,
        isLeased: past.isLeased,
        body: await this.#plan.bodies.add(await readPrevious()),
      },
    );
    if (past === null && !record.isLeased) this.#createdFiles.add(file);
  }

  /** Compares the collected files with the cluster, and adds them to the plan. */
  async finish({ connect }: CommandContext): Promise<void> {
    const client = await connect();
    const files = [...this.#files.byPath.values()];
    for (let at = 0; at < files.length; at += concurrentReadsMax) {
      const batch = files.slice(at, at + concurrentReadsMax);
      const found = await Promise.all(
        batch.map(async ({ latestRevision, path }) =>
          latestRevision === 0 ? null : client.get(path),
        ),
      );
      for (const [i, file] of batch.entries()) {
        const { isChangedLater, latestRevision, path } = file;
        const [current = null, version = null] = [found[i], this.#versions[at + i]];
        const isOneChange = this.#matches !== null;
        const isJustChanged = isOneChange && (current?.revision ?? 0) !== latestRevision;
        if (!isOneChange && current === null && this.#createdFiles.has(file))
          this.#plan.addCreatedAndDeleted(path);
        await this.#plan.add(path, version, current, isChangedLater || isJustChanged);
      }
      this.#show(() => `${at} of ${files.length} files compared`);
    }
  }
}
