import { createHash } from 'node:crypto';
import { limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { Turn } from './turn.ts';
import type { ProofReport } from './types.ts';

export type UpkeepParts = {
  readonly clock: Clock;
  /** Where its node is: nodes take their turns by it. */
  readonly address: string;
  /** Whether the copier beside it is the one that copies: the others do the work then, if there are any. */
  readonly isCopying: () => boolean;
  /** Takes a turn, and ends with the signal. `null`: it could not. */
  readonly turn: (turn: Turn, signal: AbortSignal) => Promise<ProofReport | null>;
};

export const noProof: ProofReport = { atMs: null, tookMs: null, failedMs: null, trouble: null };

/**
 * When a store is looked after. Each node has a turn every hour, at another time than the others, and mostly finds all
 * done. Two that do the same at once store the same.
 */
export class Upkeep {
  readonly #parts: UpkeepParts;
  readonly #stop = new AbortController();
  #proof = noProof;

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
  }

  get proof(): ProofReport {
    return this.#proof;
  }

  start(): void {
    void this.#run();
  }

  /** The machine is needed for the last writes. */
  stop(): void {
    this.#stop.abort();
  }

  async #run(): Promise<void> {
    const { clock, address } = this.#parts;
    const { signal } = this.#stop;
    // A node that starts has other things to do, and those that start together are not to work together.
    await pause(clock, limits.backupFirstLookMs, signal);
    await this.#turn(false);
    await pause(clock, turnOf(address) * limits.backupUpkeepMs, signal);
    while (!signal.aborted) {
      await this.#turn(true);
      await pause(clock, limits.backupUpkeepMs, signal);
    }
  }

  async #turn(mayWork: boolean): Promise<void> {
    const { isCopying, turn } = this.#parts;
    const { signal } = this.#stop;
    if (signal.aborted) return;
    const proof = await turn({ mayWork, isCopying: isCopying(), proof: this.#proof }, signal);
    if (proof !== null) this.#proof = proof;
    // It may have been killed for its memory: to look takes little, and tells for how long nothing was proved.
    else if (mayWork) await this.#turn(false);
  }
}

/** When a node's turn is, from 0 to 1. */
const turnOf = (address: string): number =>
  createHash('sha256').update(address).digest().readUInt32BE() / 2 ** 32;
