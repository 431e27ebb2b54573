// One maintenance run on a backup store: prunes old objects, merges increments, and verifies the
// backup with a test restore.
import { ClusterError, type Lineage, limits, sameLineage } from '../../base/index.ts';
import type { Clock, Logger, StoredObject } from '../../io/interfaces/index.ts';
import { allFullsOf, logsOf, type StoredEpoch, type Vault } from './catalogue.ts';
import { checkStore } from './marker.ts';
import { merge, unmerged } from './merge.ts';
import { NodeView } from './node-view.ts';
import { beginAnew, proofDueMs, prove, provedFull, verificationsOf } from './proof.ts';
import { textOfMs } from './restore.ts';
import type { Holdings, KeepRule } from './retention.ts';
import { isCorrupt } from './seal.ts';
import { epochsOf } from './stored-epochs.ts';
import { tidy } from './tidy.ts';
import type { NodeLog, ProofReport } from './types.ts';

export type Turn = {
  /** False to only read the verification status. */
  readonly mayWork: boolean;
  /** If true, this node waits an extra hour so that another node does the work. */
  readonly isCopying: boolean;
  /** The previous verification report. */
  readonly proof: ProofReport;
};

export type TurnParts = Vault & {
  readonly node: NodeLog;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the wall time in ms since 1970. */
  readonly wallMs: () => number;
  readonly keep: KeepRule;
};

/**
 * @returns the updated verification report, or `null` if there was nothing to maintain or the store
 * or node was unreachable.
 */
export async function takeTurn(parts: TurnParts, turn: Turn): Promise<ProofReport | null> {
  const one = new TurnTaken(parts);
  return one.attempt(() =>
    one.take(turn).catch((error: unknown) => {
      if (!isCorrupt(error)) throw error;
      // Even the store's metadata is unreadable.
      return { ...turn.proof, trouble: error.message };
    }),
  );
}

/** The stored objects of a cluster at the start of a run. */
type Seen = {
  readonly nowMs: number;
  readonly lineage: Lineage;
  readonly epochs: readonly StoredEpoch[];
  readonly held: Holdings;
  readonly verifications: readonly StoredObject[];
};

class TurnTaken {
  readonly #parts: TurnParts;
  readonly #node: NodeView;
  /** Never aborted. A run is cancelled by killing its process. */
  readonly #never = new AbortController().signal;

  constructor(parts: TurnParts) {
    this.#parts = parts;
    this.#node = new NodeView(parts.node);
  }

  /**
   * Runs one step. On failure it logs the error and returns `null`, so that later steps still run.
   */
  async attempt<T>(run: () => Promise<T>): Promise<T | null> {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#parts.logger.info({ why: error.message }, 'backup maintenance failed');
      return null;
    }
  }

  async take({ mayWork, isCopying, proof }: Turn): Promise<ProofReport | null> {
    const seen = await this.#look();
    if (seen === null) return null;
    if (!mayWork) return this.#judged(seen, proof);
    const { held, nowMs } = seen;
    const patienceMs = isCopying ? limits.backupUpkeepMs : 0;
    const isDue = (sinceMs: number | null) => sinceMs !== null && sinceMs + patienceMs <= nowMs;
    // Prune first, because the store may be full.
    await this.attempt(() => this.#tidy(seen).catch(this.#notAllowed));
    const small = unmerged(held.logs);
    if (isDue((small[0]?.storedMs ?? nowMs) + limits.backupUpkeepMs)) {
      await this.attempt(() => merge(this.#parts, seen.lineage, small));
    }
    if (!isDue(proofDueMs(held, seen.verifications.at(-1)?.storedMs ?? null)))
      return this.#judged(seen, proof);
    const made = await this.attempt(() => this.#prove(seen));
    const fulls = await allFullsOf(this.#parts.store, seen.lineage);
    const verifications = await verificationsOf(this.#parts, seen.lineage);
    const after = { ...seen, held: { ...held, fulls }, verifications };
    return this.#judged(after, { ...proof, ...made });
  }

  async #look(): Promise<Seen | null> {
    const about = await this.#node.look(this.#never);
    if (about === null) return null;
    const { lineage } = about;
    await checkStore(this.#parts);
    const epochs = await epochsOf(this.#parts, lineage.clusterId);
    const newest = epochs.findLast(({ state }) => state === 'begun');
    // The copier has not registered its epoch yet, or the cluster has a successor that now owns the
    // data.
    if (newest === undefined || !sameLineage(newest.claim.lineage, lineage)) return null;
    const nowMs = await this.#parts.store.nowMs();
    const verifications = await verificationsOf(this.#parts, lineage);
    return { nowMs, lineage, epochs, held: await this.#holdings(lineage), verifications };
  }

  async #holdings(lineage: Lineage): Promise<Holdings> {
    const { store } = this.#parts;
    return { logs: await logsOf(store, lineage), fulls: await allFullsOf(store, lineage) };
  }

  /**
   * Verifies the backup with a test restore. If that fails, stores a full copy of the node's state
   * instead.
   */
  async #prove({ lineage, nowMs }: Seen): Promise<Partial<ProofReport>> {
    const { clock, logger, wallMs } = this.#parts;
    const beganMs = clock.now();
    try {
      const { damage, index } = await prove(this.#parts, lineage);
      const tookMs = Math.round(clock.now() - beganMs);
      for (const what of damage) logger.error({ what }, 'worked around damage in the backup');
      logger.info({ index, tookMs }, 'the backup was verified by a test restore');
      return { atMs: null, tookMs };
    } catch (error) {
      if (!isCorrupt(error)) throw error;
      const trouble = error.message;
      logger.error(
        { error: trouble },
        'the backup cannot be restored; storing a new full copy from the node',
      );
      await this.attempt(() => beginAnew(this.#parts, this.#node, wallMs(), this.#never));
      return { failedMs: nowMs, trouble };
    }
  }

  /**
   * Builds the report from the store's records too, because another node may have verified the
   * backup.
   */
  async #judged({ held, nowMs, verifications }: Seen, known: ProofReport): Promise<ProofReport> {
    const { fulls, logs } = held;
    const proofs = [await provedFull(this.#parts, fulls), verifications.at(-1)];
    const atMs = Math.max(...proofs.map((proof) => proof?.storedMs ?? 0)) || null;
    const isOwn = known.atMs === null || known.atMs === atMs;
    const about = { atMs, tookMs: isOwn ? known.tookMs : null };
    if (known.failedMs !== null && known.failedMs >= (atMs ?? 0)) return { ...known, ...about };
    const sinceMs = atMs ?? (logs[0] ?? fulls[0])?.storedMs ?? nowMs;
    const isLate = nowMs - sinceMs >= limits.backupUnprovedMs;
    const trouble = isLate ? `no test restore has succeeded since ${textOfMs(sinceMs)}` : null;
    return { ...about, failedMs: null, trouble };
  }

  /** Ignores a denied deletion. Some operators deliberately make their backup undeletable. */
  readonly #notAllowed = (error: unknown): void => {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_STORE_REFUSED') throw error;
    this.#parts.logger.debug({ why: error.message }, 'not permitted to prune the backup');
  };

  async #tidy({ epochs, held, lineage, nowMs, verifications }: Seen): Promise<void> {
    const { keep, logger, wallMs } = this.#parts;
    let endMs: number | null = null;
    let isProved = false;
    let removed = 0;
    for (const { claim, state, storedMs } of epochs.toReversed()) {
      // Its objects were pruned long ago.
      if (state === 'given up' && nowMs - storedMs > 2 * limits.backupGraceMs) continue;
      const isNewest = sameLineage(claim.lineage, lineage);
      const its = isNewest ? held : await this.#holdings(claim.lineage);
      // Use the earlier of the two clocks, so that one that runs ahead deletes nothing.
      const when = {
        nowMs: Math.min(nowMs, wallMs()),
        // An abandoned epoch is never restored.
        endMs: state === 'given up' ? 0 : endMs,
      };
      const done = await tidy(this.#parts, its, keep, when, isProved);
      isProved ||= done.isProved;
      removed += done.removed;
      if (state === 'begun') endMs = storedMs;
    }
    await this.#parts.store.remove(verifications.slice(0, -1).map(({ name }) => name));
    if (removed > 0) logger.debug({ removed }, 'pruned old objects from the backup');
  }
}
