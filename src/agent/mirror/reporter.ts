import { limits } from '../../base/index.ts';
import type { MirrorRecord } from '../../core/health/index.ts';
import { ClaimLost } from './errors.ts';
import type { MirrorTarget } from './target.ts';

const problemLengthMax = 500;

/** Writes the mirror's record every few seconds, whatever the command is busy with. */
export class MirrorReporter {
  #record: MirrorRecord;
  #timer: NodeJS.Timeout | undefined;
  #writing: Promise<void> | null = null;
  #isStopped = false;
  #isClaimLost = false;
  readonly #target: MirrorTarget;

  constructor(target: MirrorTarget, record: MirrorRecord) {
    this.#target = target;
    this.#record = record;
  }

  get record(): MirrorRecord {
    return this.#record;
  }

  /** The change is written with the next report. */
  update(change: Partial<MirrorRecord>): void {
    const record = { ...this.#record, ...change };
    this.#record = {
      ...record,
      problem: record.problem.replaceAll(/\s+/g, ' ').slice(0, problemLengthMax),
    };
  }

  /** @throws ClaimLost if an earlier report was rejected. */
  checkClaim(): void {
    if (this.#isClaimLost) throw new ClaimLost();
  }

  /** Never rejects: the next report makes up for a failed one. */
  async report(): Promise<void> {
    while (this.#writing !== null) await this.#writing;
    if (this.#isStopped) return;
    clearTimeout(this.#timer);
    this.#writing = this.#write().finally(() => {
      this.#writing = null;
      if (!this.#isStopped)
        this.#timer = setTimeout(() => void this.report(), 1.2 * limits.etcdMirrorCheckMs).unref();
    });
    await this.#writing;
  }

  /** Resolves once no report is in flight. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    await this.#writing;
  }

  /** Lets a waiting command take over at once. */
  async release(problem: string): Promise<void> {
    await this.stop();
    this.update({ command: 'none', problem });
    await this.#write();
  }

  async #write(): Promise<void> {
    try {
      await this.#target.apply({ kind: 'mirrorRecord', record: JSON.stringify(this.#record) });
    } catch (error) {
      this.#isClaimLost ||= error instanceof ClaimLost;
    }
  }
}
