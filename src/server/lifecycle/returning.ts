// A cluster that lost all its folders comes back from its backup, where it would else be founded anew.

import {
  base32Of,
  ClusterError,
  type Lineage,
  limits,
  sameLineage,
  soleMembership,
} from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Recovered } from '../../io/interfaces/index.ts';
import {
  beginNextEpoch,
  checkNoData,
  checkStore,
  epochWith,
  findCluster,
  isNewest,
  type NameCache,
  restore,
  restoreCommand,
  type Succession,
} from '../backup/index.ts';
import { askAll, type Newcomer, type Verdict, wait } from './discovery.ts';
import { nextEpoch, saveState } from './epoch.ts';
import { withProgressLog } from './restore-progress.ts';
import type { Store } from './store.ts';
import type { LifeParts, Return } from './types.ts';

const idBytes = 10;
const againMs = 1000;

/** Looks for the cluster in the backup before a new one is founded, as often as it takes. */
export class BackupSearch {
  readonly #newcomer: Pick<Newcomer, 'life' | 'nodeId'>;
  readonly #signal: AbortSignal;
  readonly #names: NameCache = new Map();
  /** What was restored: as long as nothing was added it stays as it is. */
  #found: { readonly lineage: Lineage; readonly back: Return } | null = null;

  constructor(newcomer: Pick<Newcomer, 'life' | 'nodeId'>, signal: AbortSignal) {
    this.#newcomer = newcomer;
    this.#signal = signal;
  }

  /**
   * `null`: there is no backup, or nothing of this cluster in it. Where members answer, it lives. It returns by itself only
   * if an empty node answers at the address of every voter it had: else somebody may hold its data.
   */
  async look(): Promise<Return | Verdict | null> {
    const { clusterName } = this.#newcomer.life.options;
    try {
      const back = await this.#restored();
      if (back === null) return null;
      const command = restoreCommand(back.vault, clusterName);
      if (!back.holdsClaims) {
        return wait(
          `for somebody to restore cluster "${clusterName}" from its backup, since this store cannot tell two that do so apart: ${command}`,
          true,
        );
      }
      const { missing, through } = await this.#voters(back);
      if (through.length > 0) return { kind: 'attach', through };
      if (missing.length > 0) {
        return wait(
          `for ${missing.join(', ')}: cluster "${clusterName}" is in the backup, and voted there; if it is gone for good: ${command}`,
          true,
        );
      }
      if (!(await wasRefused(back))) return back;
      return wait(
        `for cluster "${clusterName}" to end: a member of it lives, and objected; give these nodes another -backup, or, if they are to take its place: ${command} -force`,
        true,
      );
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return wait(`for the backup: ${error.message}`, error.code !== 'ERR_STORE_UNREACHABLE');
    }
  }

  async #restored(): Promise<Return | null> {
    const { logger, options, world } = this.#newcomer.life;
    if (world.backup === undefined) return null;
    const vault = await world.backup.vault();
    const { holdsClaims } = await checkStore(vault);
    // Restored by its id alone it becomes one more cluster of that name.
    const cluster = await findCluster(vault, options.clusterName, this.#names).catch(
      withCommand('ERR_BAD_ARGUMENT', restoreCommand(vault, 'ID')),
    );
    const epoch = cluster && (await epochWith(vault, cluster, { kind: 'newest' }));
    if (cluster === null || epoch === null) {
      await checkNoData(vault, options.clusterName, this.#names);
      return null;
    }
    const { lineage } = epoch.claim;
    const found = this.#found;
    const isSame = found !== null && sameLineage(found.lineage, lineage);
    if (isSame && (await isNewest(vault, lineage, found.back.restored.place))) {
      return { ...found.back, cluster };
    }
    const { clock } = world;
    const restored = await withProgressLog(clock, logger, 'reading the backup', (progress) =>
      restore({ ...vault, clock, progress }, lineage, { kind: 'newest' }),
    ).catch(withCommand('ERR_BACKUP_CORRUPT', restoreCommand(vault, options.clusterName)));
    this.#found = { lineage, back: { vault, holdsClaims, cluster, restored } };
    return this.#found.back;
  }

  /** Where voters were: `through` are members now, and of `missing` nobody knows. */
  async #voters({ restored }: Return): Promise<{ missing: string[]; through: string[] }> {
    const { address } = this.#newcomer.life;
    const { voters, addresses } = restored.state.membership;
    const others = voters.flatMap((id) => addresses.get(id) ?? []).filter((at) => at !== address);
    const answers = await askAll(this.#newcomer, others, this.#signal);
    const through = others.filter((at) => {
      const answer = answers.get(at);
      return answer?.kind === 'home' && answer.belongs;
    });
    return { missing: others.filter((at) => answers.get(at)?.kind !== 'home'), through };
  }
}

/** Tells, of errors with `code`, also how a person goes on. */
const withCommand =
  (code: ClusterError['code'], command: string) =>
  (error: unknown): never => {
    if (!(error instanceof ClusterError) || error.code !== code) throw error;
    throw new ClusterError(code, `${error.message}: ${command}`);
  };

/** Just now a claim was given up, as a member that lives does it. Each one lets the next wait longer: they stay in the store. */
async function wasRefused({ vault, cluster: { epochs } }: Return): Promise<boolean> {
  const given = epochs.slice(epochs.findLastIndex(({ state }) => state === 'begun') + 1);
  const last = given.at(-1);
  if (last?.state !== 'given up') return false;
  const pauseMs = Math.min(limits.backupFreshMs, given.length * againMs);
  return (await vault.store.nowMs()) < last.storedMs + pauseMs;
}

/**
 * Makes `store` that of the cluster's next epoch. `null`, after a while: somebody else was quicker, or it lives, or the
 * backup takes nothing now. It is to be looked at again.
 *
 * @throws ERR_DISK_FAILED
 */
export async function comeBack(
  { vault, cluster, restored }: Return,
  { address, logger, stopping, world }: LifeParts,
  store: Store,
): Promise<Recovered | null> {
  const epochId = base32Of(world.random.bytes(idBytes));
  const { clock, host } = world;
  const heir = { epochId, address, isForced: false, ...(host && { wallMs: host.clockMs() }) };
  const firstState = ({ claim, keys }: Succession) =>
    nextEpoch(restored.state, {
      term: restored.state.appliedTerm,
      membership: soleMembership(store.nodeId, address),
      lineage: claim.lineage,
      after: claim,
      keys,
    });
  const state = await withProgressLog(clock, logger, 'claiming the next epoch', (progress) =>
    beginNextEpoch({ ...vault, clock, progress }, cluster, restored, heir, firstState),
  ).catch((error: unknown) => {
    if (!(error instanceof ClusterError)) throw error;
    logger.info({ why: error.message }, 'cluster not restored yet');
    return null;
  });
  if (state === null) {
    await pause(clock, againMs, stopping);
    return null;
  }
  const saved = await saveState(store, state);
  const { revision, files } = restored.state;
  logger.info({ revision, files: files.size }, 'cluster restored from its backup');
  return { ...store.recovered, ...saved, entries: [] };
}
