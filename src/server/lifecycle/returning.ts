// Automatic restore: a cluster that lost all its data directories is restored from its backup
// instead of being bootstrapped empty.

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

/**
 * Searches the backup store for the cluster before a new one is bootstrapped. Can be polled
 * repeatedly.
 */
export class BackupSearch {
  readonly #newcomer: Pick<Newcomer, 'life' | 'nodeId'>;
  readonly #signal: AbortSignal;
  readonly #names: NameCache = new Map();
  /** The last restored state, reused as long as the backup has not grown. */
  #found: { readonly lineage: Lineage; readonly back: Return } | null = null;

  constructor(newcomer: Pick<Newcomer, 'life' | 'nodeId'>, signal: AbortSignal) {
    this.#newcomer = newcomer;
    this.#signal = signal;
  }

  /**
   * Returns `null` if no backup is configured or it has no record of this cluster. If members
   * respond, the cluster is alive and the node attaches. An automatic restore requires an empty
   * node at the address of every former voter, because an unresponsive node may still have the
   * data.
   */
  async look(): Promise<Return | Verdict | null> {
    const { clusterName } = this.#newcomer.life.options;
    try {
      const back = await this.#restored();
      if (back === null) return null;
      const command = restoreCommand(back.vault, clusterName);
      if (!back.holdsClaims) {
        return wait(
          `for an operator to restore cluster "${clusterName}" from its backup, because this store cannot prevent two concurrent restores: ${command}`,
          true,
        );
      }
      const { missing, through } = await this.#voters(back);
      if (through.length > 0) return { kind: 'attach', through };
      if (missing.length > 0) {
        return wait(
          `for ${missing.join(', ')}: the backup of cluster "${clusterName}" lists a voter at each of these addresses; if the cluster is permanently gone: ${command}`,
          true,
        );
      }
      if (!(await wasRefused(back))) return back;
      return wait(
        `for cluster "${clusterName}" to stop: a running member objected to the restore; give these nodes another -backup, or, to replace that cluster: ${command} -force`,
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
    // A cluster that is restored by its id without -replace becomes an additional cluster with this
    // name.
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

  /**
   * Probes the former voters' addresses. `through` lists those that are members now, and `missing`
   * those that did not respond.
   */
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

/** Appends the recovery command to the message of errors with `code`. */
const withCommand =
  (code: ClusterError['code'], command: string) =>
  (error: unknown): never => {
    if (!(error instanceof ClusterError) || error.code !== code) throw error;
    throw new ClusterError(code, `${error.message}: ${command}`);
  };

/**
 * Returns true if a claim was recently abandoned, which is how a running member objects. The delay
 * grows with each abandoned claim, because claims stay in the store.
 */
async function wasRefused({ vault, cluster: { epochs } }: Return): Promise<boolean> {
  const given = epochs.slice(epochs.findLastIndex(({ state }) => state === 'begun') + 1);
  const last = given.at(-1);
  if (last?.state !== 'given up') return false;
  const pauseMs = Math.min(limits.backupFreshMs, given.length * againMs);
  return (await vault.store.nowMs()) < last.storedMs + pauseMs;
}

/**
 * Claims the cluster's next epoch and saves its first state in `store`. Returns `null` after a
 * delay if another node was faster, the cluster is alive, or the backup store rejects writes. The
 * caller then searches again.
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
    logger.info({ why: error.message }, 'failed to restore the cluster, will retry');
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
