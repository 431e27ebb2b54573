// A restart rebuilds the history after the snapshot from the log. This saves and loads the part before it.
import { ClusterError, type Lineage, limits, unlimitedBudget } from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import {
  type History,
  type HistoryBlock,
  type HistoryEnd,
  listHistoryBlocks,
  type SavedHistory,
  SavedHistoryDecoder,
  toHistoryEnd,
} from '../../../core/watch/index.ts';
import type { HistoryStore, Logger, Timer } from '../../../io/interfaces/index.ts';
import type { Values } from '../../values/index.ts';
import type { CommonDeps } from '../common.ts';
import { areEventsForUndo, type NodeOptions } from '../options.ts';

type HistorySaverDeps = CommonDeps & {
  readonly applier: { readonly history: History; readonly isFrozen: boolean };
  readonly historyStore: HistoryStore | null;
  readonly values: Values;
};

type SaveRequest = HistoryEnd & { readonly lineage: Lineage };

/** Saves the history along with each snapshot, or later if that would write too much. */
export class HistorySaver {
  readonly #deps: HistorySaverDeps;
  #pendingRequest: SaveRequest | null = null;
  #runningSave: Promise<void> | null = null;
  #throttleTimer: Timer | null = null;

  constructor(deps: HistorySaverDeps) {
    this.#deps = deps;
  }

  /** True if a request would not be postponed. */
  get isReady(): boolean {
    return this.#runningSave === null && this.#throttleTimer === null;
  }

  /** Call when a snapshot of `state` is started. */
  request(state: TreeState): void {
    const { lineage } = state;
    if (lineage === null || !areEventsForUndo(this.#deps.options.eventSeconds)) return;
    this.#pendingRequest = { ...toHistoryEnd(state), lineage };
    if (this.isReady) this.#startPending();
  }

  /** Completes any postponed save. No snapshot may start after this call. */
  async stop(): Promise<void> {
    await this.#runningSave;
    this.#startPending();
    await this.#runningSave;
    this.#throttleTimer?.cancel();
  }

  #startPending(): void {
    const { applier, clock, historyStore, logger, owner } = this.#deps;
    const request = this.#pendingRequest;
    this.#throttleTimer?.cancel();
    this.#throttleTimer = null;
    this.#pendingRequest = null;
    if (request === null || historyStore === null || applier.isFrozen) return;
    this.#runningSave = historyStore
      .write(request.lineage, this.#encodeBlocks(request))
      .catch((error: unknown) => {
        if (!(error instanceof ClusterError)) owner.onFatalError(error);
        else
          logger.info(
            { error: error.message },
            'cannot save the history; a restart will shorten it',
          );
        return 0;
      })
      .then((bytes) => {
        this.#runningSave = null;
        const delayMs = Math.ceil((1000 * bytes) / limits.historySaveBytesPerSecond);
        this.#throttleTimer = clock.after(delayMs, () => this.#startPending());
      });
  }

  async *#encodeBlocks(end: HistoryEnd): AsyncGenerator<Uint8Array, void> {
    const { applier, clock, memory } = this.#deps;
    for (const block of listHistoryBlocks(applier.history, end, memory.historyEventBytes)) {
      const bytes = await this.#encode(block);
      if (bytes === null) return;
      yield bytes;
      await new Promise<void>((resolve) => clock.soon(resolve));
    }
  }

  /** Resolves with `null` if a value is damaged or already freed. The saved history then starts after it. */
  #encode({ encode, files }: HistoryBlock): Promise<Uint8Array | null> {
    return new Promise((resolve) => {
      this.#deps.values.load(files, (error) => resolve(error === null ? encode() : null), false);
    });
  }
}

/** Loads as much of the history before `state` as is stored, intact and within the node's limits. */
export async function loadHistory(
  store: HistoryStore,
  state: TreeState,
  {
    eventSeconds = 0,
    memory = unlimitedBudget,
  }: Partial<Pick<NodeOptions, 'eventSeconds' | 'memory'>>,
  { logger, wallMs }: { readonly logger: Logger; readonly wallMs: number },
): Promise<SavedHistory | undefined> {
  if (state.lineage === null || !areEventsForUndo(eventSeconds)) return undefined;
  const decoder = new SavedHistoryDecoder(
    state,
    memory.historyEventBytes,
    wallMs / 1000 - eventSeconds,
  );
  try {
    for await (const block of store.read(state.lineage)) if (!decoder.push(block)) break;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    logger.info({ error: error.message }, 'cannot load all of the saved history');
  }
  return decoder;
}
