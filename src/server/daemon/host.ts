import { resolve } from 'node:path';
import { getAdvice, type ServerProgram } from '../../base/index.ts';
import { Alarms } from '../../core/health/index.ts';
import { repeat } from '../../io/async/index.ts';
import type { Clock, Host, Timer } from '../../io/interfaces/index.ts';
import {
  countFullCollections,
  createFreeSpaceReader,
  type ProcessLogger,
} from '../../io/system/index.ts';
import type { BackupHealth } from '../../protocol/native/index.ts';
import { measureDataDirectory } from './directory-sizes.ts';
import { LogWriteTimes } from './timed-log.ts';

/** How often the data directory is measured. */
const measureEveryMs = 5000;
/** Each file costs a wake-up, so a directory whose size has not changed skips this many measurements. */
const skippedMeasurementsMax = 2;

export type HostDeps = {
  readonly program?: ServerProgram | undefined;
  readonly clock: Clock;
  readonly logger: ProcessLogger;
  /** `null` for an in-memory node. */
  readonly dataDirectory: string | null;
  readonly wallClockMs?: (() => number) | undefined;
};

/** Process-wide state that outlives individual node instances. */
export class ProcessHost implements Host {
  readonly program: ServerProgram;
  readonly alarms: Alarms;
  readonly logWriteTimes: LogWriteTimes;
  /** From the copier's latest report. */
  backupHealth: BackupHealth | null = null;
  /** Replaced by each node instance when it creates its listeners. */
  clientLoad: NonNullable<Host['clientLoad']> = () => null;
  readonly #deps: HostDeps;
  readonly #startedAtMs: number;
  #diskUsage: ReturnType<Host['diskUsage']>;
  #loggedDiskFullAdvice: string | null = null;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(deps: HostDeps) {
    this.#deps = deps;
    this.#startedAtMs = deps.clock.now();
    this.logWriteTimes = new LogWriteTimes(deps.clock);
    this.#diskUsage = { freeBytes: null, dataBytes: null };
    const { logger, program = 'doozerd' } = deps;
    this.program = program;
    this.alarms = new Alarms(({ name, cause, next, isExpected }, state) => {
      if (name === 'disk-full') {
        // Its figures change all the time, and the log may be on the same disk.
        if (state === 'raised' && next === this.#loggedDiskFullAdvice) return;
        this.#loggedDiskFullAdvice = state === 'raised' ? next : null;
      }
      const hint = next.includes('`doozer ') ? getAdvice(program).commandHint : null;
      if (state === 'raised' && isExpected) logger.info({ alarm: name, cause }, 'alarm');
      else if (state === 'raised')
        logger.error({ alarm: name, cause, next, ...(hint && { hint }) }, 'alarm');
      else if (state === 'cleared') logger.info({ alarm: name }, 'alarm cleared');
    });
    logger.output.onFailureChanged = (cause) => this.#onLogFailureChanged(cause);
  }

  /** Measures disk usage now and then periodically. */
  async startMeasuringDisk(): Promise<void> {
    const { clock, dataDirectory } = this.#deps;
    if (dataDirectory === null || this.#isStopped) return;
    const directory = resolve(dataDirectory);
    const readFreeBytes = createFreeSpaceReader(directory);
    let measured: Awaited<ReturnType<typeof measureDataDirectory>> | null = null;
    let skipsLeft = 0;
    const measure = async (): Promise<void> => {
      const freeBytes = await readFreeBytes().catch(() => null);
      if (skipsLeft-- <= 0) {
        const before = measured?.dataBytes;
        measured = await measureDataDirectory(directory).catch(() => null);
        const isSettled = measured?.sizes.leftovers === 0 && measured.dataBytes === before;
        skipsLeft = isSettled ? skippedMeasurementsMax : 0;
      }
      this.#diskUsage = { freeBytes, dataBytes: null, ...measured };
    };
    await measure();
    if (!this.#isStopped) this.#timer = repeat(clock, measureEveryMs, measure);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #onLogFailureChanged(cause: string | null): void {
    const name = 'log-lost';
    if (cause === null) {
      const { lostLineCount } = this.#deps.logger.output;
      this.#deps.logger.error(
        { lost: lostLineCount },
        'log lines were lost because they could not be written',
      );
      this.alarms.clear(name);
      return;
    }
    this.alarms.raise({
      name,
      cause: `log lines are being lost: they cannot be written (${cause})`,
      next: "free up space at the log's destination, or restart the node with a different destination",
    });
  }

  readonly lostLogLines = () => this.#deps.logger.output.lostLineCount;
  readonly uptimeMs = () => this.#deps.clock.now() - this.#startedAtMs;
  readonly diskUsage = () => this.#diskUsage;
  readonly meanSyncMs = () => this.logWriteTimes.recentMeanMs();
  readonly sustainedSyncMs = () => this.logWriteTimes.sustainedWriteMs();
  readonly wallClockMs = () => (this.#deps.wallClockMs ?? Date.now)();
  readonly countCollections = countFullCollections;
  readonly backupStatus = () => this.backupHealth;
  readonly logLevel = () => this.#deps.logger.level;
  readonly setLogLevel: Host['setLogLevel'] = (level) => this.#deps.logger.setLevel(level);
}
