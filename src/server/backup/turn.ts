// Looks after a store once: merges increments, makes a full copy, removes what is old.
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
  /** `false`: it only looks. */
  readonly mayWork: boolean;
  /** Others have an hour more to do the work. */
  readonly isCopying: boolean;
  /** What was known before. */
  readonly proof: ProofReport;
};

export type TurnParts = Vault & {
  readonly node: NodeLog;
  readonly clock: Clock;
  readonly logger: Logger;
  /** What a clock on the wall shows, in ms since 1970. */
  readonly wallMs: () => number;
  readonly keep: KeepRule;
};

/** @returns what is known of proofs now; `null`: there was nothing to look at, or it is out of reach. */
export async function takeTurn(parts: TurnParts, turn: Turn): Promise<ProofReport | null> {
  const one = new TurnTaken(parts);
  return one.attempt(() =>
    one.take(turn).catch((error: unknown) => {
      if (!isCorrupt(error)) throw error;
      // Not even what the store holds can be read.
      return { ...turn.proof, trouble: error.message };
    }),
  );
}

/** What there is of a cluster. */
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
  /** Whoever wants this to end ends the process. */
  readonly #never = new AbortController().signal;

  constructor(parts: TurnParts) {
    this.#parts = parts;
    this.#node = new NodeView(parts.node);
  }

  /** @returns what `run` does; `null`: it failed, and what comes after it is done all the same. */
  async attempt<T>(run: () => Promise<T>): Promise<T | null> {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#parts.logger.info({ why: error.message }, 'the backup could not be looked after');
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
    // Room comes first: the store may be full.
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
    // The copier has not entered its epoch yet, or the cluster has a successor, to whom all of it belongs now.
    if (newest === undefined || !sameLineage(newest.claim.lineage, lineage)) return null;
    const nowMs = await this.#parts.store.nowMs();
    const verifications = await verificationsOf(this.#parts, lineage);
    return { nowMs, lineage, epochs, held: await this.#holdings(lineage), verifications };
  }

  async #holdings(lineage: Lineage): Promise<Holdings> {
    const { store } = this.#parts;
    return { logs: await logsOf(store, lineage), fulls: await allFullsOf(store, lineage) };
  }

  /** Makes a full copy of what is stored; where that cannot be restored, of the node's state. */
  async #prove({ lineage, nowMs }: Seen): Promise<Partial<ProofReport>> {
    const { clock, logger, wallMs } = this.#parts;
    const beganMs = clock.now();
    try {
      const { damage, index } = await prove(this.#parts, lineage);
      const tookMs = Math.round(clock.now() - beganMs);
      for (const what of damage) logger.error({ what }, 'damaged in the backup, and gone around');
      logger.info({ index, tookMs }, 'the backup was verified by a test restore');
      return { atMs: null, tookMs };
    } catch (error) {
      if (!isCorrupt(error)) throw error;
      const trouble = error.message;
      logger.error({ error: trouble }, 'the backup cannot be restored: it begins anew');
      await this.attempt(() => beginAnew(this.#parts, this.#node, wallMs(), this.#never));
      return { failedMs: nowMs, trouble };
    }
  }

  /** What the store says of it, too: another node may have done it. */
  async #judged({ held, nowMs, verifications }: Seen, known: ProofReport): Promise<ProofReport> {
    const { fulls, logs } = held;
    const proofs = [await provedFull(this.#parts, fulls), verifications.at(-1)];
    const atMs = Math.max(...proofs.map((proof) => proof?.storedMs ?? 0)) || null;
    const isOwn = known.atMs === null || known.atMs === atMs;
    const about = { atMs, tookMs: isOwn ? known.tookMs : null };
    if (known.failedMs !== null && known.failedMs >= (atMs ?? 0)) return { ...known, ...about };
    const sinceMs = atMs ?? (logs[0] ?? fulls[0])?.storedMs ?? nowMs;
    const isLate = nowMs - sinceMs >= limits.backupUnprovedMs;
    const trouble = isLate ? `nothing was restored from it since ${textOfMs(sinceMs)}` : null;
    return { ...about, failedMs: null, trouble };
  }

  /** A backup that nobody can delete is what some want. */
  readonly #notAllowed = (error: unknown): void => {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_STORE_REFUSED') throw error;
    this.#parts.logger.debug({ why: error.message }, 'what is old stays in the backup');
  };

  async #tidy({ epochs, held, lineage, nowMs, verifications }: Seen): Promise<void> {
    const { keep, logger, wallMs } = this.#parts;
    let endMs: number | null = null;
    let isProved = false;
    let removed = 0;
    for (const { claim, state, storedMs } of epochs.toReversed()) {
      // What it had is gone since.
      if (state === 'given up' && nowMs - storedMs > 2 * limits.backupGraceMs) continue;
      const isNewest = sameLineage(claim.lineage, lineage);
      const its = isNewest ? held : await this.#holdings(claim.lineage);
      // A clock that runs ahead is to remove nothing.
      const when = {
        nowMs: Math.min(nowMs, wallMs()),
        // Nothing is ever restored from one that was given up.
        endMs: state === 'given up' ? 0 : endMs,
      };
      const done = await tidy(this.#parts, its, keep, when, isProved);
      isProved ||= done.isProved;
      removed += done.removed;
      if (state === 'begun') endMs = storedMs;
    }
    await this.#parts.store.remove(verifications.slice(0, -1).map(({ name }) => name));
    if (removed > 0) logger.debug({ removed }, 'what is old was removed from the backup');
  }
}
