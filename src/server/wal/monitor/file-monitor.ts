import { isDiskFull, limits } from '../../../base/index.ts';
import { repeat, SerialQueue } from '../../../io/async/index.ts';
import type { Clock, DiskLock, Logger, Timer } from '../../../io/interfaces/index.ts';
import { isFileMissing } from '../files.ts';
import type { Damage } from '../recovery/corrupt.ts';

export type ReportDamage = (damage: Damage) => void;

/** Reports each of some files that is damaged, and then repairs it or requests its repair. */
export type FileCheck = (report: ReportDamage) => Promise<void>;

export type FileMonitorDeps = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly lock: DiskLock;
  readonly checks: readonly FileCheck[];
  /** Receives, after each pass, the files whose repair is overdue, and `null` at the stop. */
  readonly onOverdue: (paths: readonly string[] | null) => void;
  /** After an I/O error, nothing more may be written. */
  readonly hasDiskFailed: () => boolean;
  readonly onDiskError: (error: unknown) => void;
};

const settlePollMs = 100;

/**
 * Notices files that are removed, replaced or truncated under a running node. The node itself would
 * not, because it has them open or reads them only at startup.
 */
export class FileMonitor {
  readonly #deps: FileMonitorDeps;
  readonly #passes = new SerialQueue();
  #damagedSinceMs = new Map<string, number>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(deps: FileMonitorDeps) {
    this.#deps = deps;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#timer = repeat(this.#deps.clock, limits.fileCheckMs, () => this.#runPass());
  }

  /** Checks the files now, and waits a limited time for their repair. Returns those still damaged. */
  async settle(): Promise<string[]> {
    const { clock } = this.#deps;
    const endMs = clock.now() + limits.stopRepairMs;
    for (;;) {
      await this.#runPass();
      const files = [...this.#damagedSinceMs.keys()];
      if (files.length === 0 || this.#isStopped || clock.now() >= endMs) return files;
      await new Promise<void>((resolve) => clock.after(settlePollMs, resolve));
    }
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    return this.#passes.run(async () => this.#deps.onOverdue(null));
  }

  #runPass(): Promise<void> {
    return this.#passes
      .run(() => this.#checkAll())
      .catch((error: unknown) => {
        this.#isStopped = true;
        this.#deps.onDiskError(error);
      });
  }

  async #checkAll(): Promise<void> {
    this.#isStopped ||= this.#deps.hasDiskFailed();
    if (this.#isStopped) return;
    const { checks, clock, lock, logger, onOverdue } = this.#deps;
    const before = this.#damagedSinceMs;
    const found = new Map<string, number>();
    const report: ReportDamage = (damage) => {
      // The path may now lead to the directory of another node.
      lock.verify?.();
      found.set(damage.file, before.get(damage.file) ?? clock.now());
      const advice =
        'do not restart this node before the repair is logged; check the disk, and any program that changes this directory';
      if (!before.has(damage.file))
        logger.error({ ...damage, advice }, 'a file was removed or damaged; repairing it');
    };
    for (const check of checks) {
      await check(report).catch((error: unknown) => {
        if (!isDiskFull(error) && !isFileMissing(error)) throw error;
      });
    }
    if (before.size > 0 && found.size === 0) logger.info({}, 'the damaged files are repaired');
    this.#damagedSinceMs = found;
    onOverdue(
      [...found].flatMap(([path, sinceMs]) =>
        clock.now() - sinceMs >= limits.fileRepairMs ? [path] : [],
      ),
    );
  }
}
