import { errorMessage, limits } from '../../base/index.ts';
import {
  commandStore,
  findOptionMismatch,
  type GivenStore,
  isLatestCopy,
  isStoreOf,
  type LastRun,
} from '../run-state/index.ts';
import { type KeptData, toAddress } from './kept-data.ts';
import type { PreviousOptions } from './previous-options.ts';

export type OptionsCheckDeps = {
  readonly data: readonly KeptData[];
  readonly log: (line: string) => void;
  /** Resolves early if `signal` aborts. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>;
};

/** Keeps a machine whose options differ from those of the last start from running the program. */
export class OptionsCheck {
  readonly #deps: OptionsCheckDeps;
  readonly #previous: PreviousOptions;
  /** The ids of the stores that have matched, so that an outage does not end the standby. */
  readonly #ids = new Map<KeptData, GivenStore['ids']>();
  #refusedId: string | null = null;
  #warnedId: string | null = null;

  constructor(deps: OptionsCheckDeps, previous: PreviousOptions) {
    this.#deps = deps;
    this.#previous = previous;
  }

  /** Returns true if this machine has the latest data, which entitles it to change the options. */
  hasData(last: LastRun): boolean {
    if (this.#previous.hasLatest(last)) return true;
    return this.#deps.data.some((data) => {
      try {
        return isLatestCopy(data.readCopy(), last);
      } catch {
        // The load reports a directory that cannot be read.
        return false;
      }
    });
  }

  /** Returns why this machine must not run the program, or `null`. */
  async findRefusal(last: LastRun | null): Promise<string | null> {
    if (last === null || this.hasData(last)) return null;
    const given = await Promise.all(this.#deps.data.map((data) => this.#describe(data, last)));
    const mismatch = findOptionMismatch(last, given);
    if (mismatch === null) return null;
    // Release 0.7.0 left its record behind when the operator dropped `--keep` for good.
    const mayBeObsolete =
      last.stores === undefined && last.end === 'final' && last.id !== this.#refusedId;
    // A run without stores is recorded as unsaved, so this machine will ask before it loads.
    if (mayBeObsolete || last.stores?.length === 0) {
      if (last.id !== this.#warnedId) this.#deps.log(`warning: ${mismatch}`);
      this.#warnedId = last.id;
      return null;
    }
    this.#refusedId = last.id;
    return `${mismatch}; use the same options here, change them on ${last.host} first, or choose another name to start without that data`;
  }

  async #describe(data: KeptData, last: LastRun): Promise<GivenStore> {
    const address = toAddress(data);
    if (address === commandStore || last.stores?.includes(address)) return { address, ids: [] };
    const known = this.#ids.get(data);
    if (known !== undefined && isStoreOf(last, known)) return { address, ids: known };
    const done = new AbortController();
    const ids = await Promise.race([
      data.readStoreIds().catch(errorMessage),
      this.#deps.sleep(limits.keptCheckMs, done.signal).then(() => 'no response'),
    ]);
    done.abort();
    this.#ids.set(data, ids);
    return { address, ids };
  }
}
