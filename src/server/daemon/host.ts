import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { Alarms } from '../../core/health/index.ts';
import type { Clock, Host, Timer } from '../../io/interfaces/index.ts';
import { freeSpaceAt, type ProcessLogger } from '../../io/system/index.ts';
import type { BackupHealth } from '../../protocol/native/index.ts';
import { SaveTimes } from './timed-log.ts';

/** How often the data directory is measured, and the maximum number of files examined. */
const measureEveryMs = 5000;
const filesMax = 1000;

export type HostDeps = {
  readonly clock: Clock;
  readonly logger: ProcessLogger;
  /** `null` for an in-memory node. */
  readonly dataDirectory: string | null;
};

/** Process-wide state that outlives individual node instances. */
export class ProcessHost implements Host {
  readonly alarms: Alarms;
  readonly saves: SaveTimes;
  /** From the copier's latest report. */
  backupHealth: BackupHealth | null = null;
  /** Replaced by each node instance when it creates its listeners. */
  load: NonNullable<Host['load']> = () => null;
  readonly #deps: HostDeps;
  readonly #startedAtMs: number;
  #disk: { readonly freeBytes: number | null; readonly dataBytes: number | null };
  #freeBytes: (() => Promise<number | null>) | null = null;
  #timer: Timer | null = null;
  #stopped = false;

  constructor(deps: HostDeps) {
    this.#deps = deps;
    this.#startedAtMs = deps.clock.now();
    this.saves = new SaveTimes(deps.clock);
    this.#disk = { freeBytes: null, dataBytes: null };
    const { logger } = deps;
    this.alarms = new Alarms(({ name, cause, next }, state) => {
      if (state === 'raised') logger.error({ alarm: name, cause, next }, 'alarm');
      else logger.info({ alarm: name }, 'alarm cleared');
    });
    logger.output.changed = (cause) => this.#logChanged(cause);
  }

  /** Measures disk usage now and then periodically. */
  async start(): Promise<void> {
    const { clock, dataDirectory } = this.#deps;
    if (dataDirectory === null || this.#stopped) return;
    const directory = resolve(dataDirectory);
    this.#freeBytes ??= freeSpaceAt(directory);
    const [freeBytes, dataBytes] = await Promise.all([
      this.#freeBytes().catch(() => null),
      measureDiskUsage(directory, { left: filesMax }).catch(() => null),
    ]);
    this.#disk = { freeBytes, dataBytes };
    this.#timer = clock.after(measureEveryMs, () => void this.start());
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #logChanged(cause: string | null): void {
    const name = 'log-lost';
    if (cause === null) {
      const { lost } = this.#deps.logger.output;
      this.#deps.logger.error({ lost }, 'log lines were lost because they could not be written');
      this.alarms.clear(name);
      return;
    }
    this.alarms.raise({
      name,
      cause: `log lines are being lost: they cannot be written (${cause})`,
      next: "free up space at the log's destination, or restart the node with a different destination",
    });
  }

  readonly lostLogLines = () => this.#deps.logger.output.lost;
  readonly uptimeMs = () => this.#deps.clock.now() - this.#startedAtMs;
  readonly disk = () => this.#disk;
  readonly syncMs = () => this.saves.recentMs();
  readonly sustainedSyncMs = () => this.saves.sustainedMs();
  readonly clockMs = () => Date.now();
  readonly backup = () => this.backupHealth;
  readonly logLevel = () => this.#deps.logger.level;
  readonly setLogLevel: Host['setLogLevel'] = (level) => this.#deps.logger.setLevel(level);
}

/**
 * Returns the disk usage of the files under `directory`. Files that disappear meanwhile are
 * skipped.
 */
async function measureDiskUsage(directory: string, budget: { left: number }): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    if (budget.left-- <= 0) break;
    const path = join(directory, entry.name);
    if (entry.isDirectory()) bytes += await measureDiskUsage(path, budget).catch(() => 0);
    else bytes += ((await stat(path).catch(() => null))?.blocks ?? 0) * 512;
  }
  return bytes;
}
