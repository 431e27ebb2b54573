import { toQueuePath } from '../../../core/paths/index.ts';
import { warn } from '../../common/index.ts';
import type { Activity } from '../activity.ts';
import type { QueueSite } from './site.ts';

/** A node's stamp is cut to whole seconds. */
export const stampStepMs = 1000;
/** Two good clocks may differ this much. */
const slackMs = 1000;
/** A clock that is wrong for a shorter time changes nothing. */
const doubtMsMax = 60_000;

/**
 * The time by which a dispatcher starts delayed jobs: the slower of this machine's clock and a node's. The node's is
 * read once and then carried forward by the monotonic clock, so a later jump of both is noticed too.
 */
export class QueueTime {
  readonly #site: QueueSite;
  readonly #activity: Activity;
  /** The bounds of the node's time, less the monotonic time. */
  #offset: { readonly minMs: number; readonly maxMs: number } | null = null;
  #doubtedSinceMs: number | null = null;

  constructor(site: QueueSite, activity: Activity) {
    this.#site = site;
    this.#activity = activity;
  }

  /** Writes the queue's marker, and notes its stamp unless one is known. */
  async readNodeClock(signal: AbortSignal): Promise<void> {
    const { client, deps, path } = this.#site;
    const marker = toQueuePath(path, 'marker');
    const beforeMs = this.#activity.steadyMs();
    const revision = await client.set(marker, '', { signal });
    if (this.#offset !== null) return;
    const { file } = await client.read(marker, { atLeast: revision, signal });
    const stampMs = file?.by?.time || deps.calendar.nowMs();
    this.#offset = {
      minMs: stampMs - this.#activity.steadyMs(),
      maxMs: stampMs + stampStepMs - beforeMs,
    };
  }

  get isDoubted(): boolean {
    const { fastMs, slowMs } = this.read();
    return fastMs !== slowMs;
  }

  get isKnown(): boolean {
    return this.#offset !== null;
  }

  /** If at most one clock is wrong, `slowMs` has passed, and `fastMs` is no earlier than the true time. */
  read(): { readonly slowMs: number; readonly fastMs: number } {
    const localMs = this.#site.deps.calendar.nowMs();
    const steadyMs = this.#activity.steadyMs();
    const [minMs, maxMs] =
      this.#offset === null
        ? [localMs, localMs]
        : [steadyMs + this.#offset.minMs, steadyMs + this.#offset.maxMs];
    if (localMs >= minMs - slackMs && localMs <= maxMs + slackMs) {
      this.#doubtedSinceMs = null;
      return { slowMs: localMs, fastMs: localMs };
    }
    this.#doubtedSinceMs ??= steadyMs;
    return { slowMs: Math.min(localMs, minMs), fastMs: Math.max(localMs, maxMs) };
  }

  /** Returns true if the clocks have disagreed for long. Another worker should then dispatch, and this one start again. */
  giveUpIfDoubted(): boolean {
    const { fastMs, slowMs } = this.read();
    if (this.#activity.steadyMs() - (this.#doubtedSinceMs ?? Number.POSITIVE_INFINITY) < doubtMsMax)
      return false;
    if (fastMs - slowMs > doubtMsMax)
      warn(
        `The delayed jobs of "${this.#site.path}" wait for the slower of two clocks: this machine's and its node's differ by more than a minute, or have jumped; correct the one that is wrong`,
      );
    this.#offset = null;
    this.#doubtedSinceMs = null;
    return true;
  }
}
