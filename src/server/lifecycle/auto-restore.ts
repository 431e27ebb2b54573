// Automatic restore: a cluster that lost all its data directories is restored from its backup
// instead of being bootstrapped empty.

import {
  ClusterError,
  encodeBase32,
  type Lineage,
  limits,
  sameLineage,
  soleMembership,
} from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock, Logger, Recovered } from '../../io/interfaces/index.ts';
import {
  checkNoData,
  checkStore,
  findCluster,
  findEpoch,
  isStoredEnd,
  type NameCache,
  restore,
  restoreCommand,
  type Succession,
  startNextEpoch,
} from '../backup/index.ts';
import {
  type DiscoveryContext,
  type DiscoveryDecision,
  queryHomes,
  waitDecision,
} from './discovery.ts';
import { nextEpoch, saveState } from './epoch.ts';
import type { NodeStore } from './node-store.ts';
import type { InstanceDeps, RestorableCluster } from './types.ts';

const idBytes = 10;
const retryDelayMs = 1000;

/**
 * Searches the backup store for the cluster before a new one is bootstrapped. Can be polled
 * repeatedly.
 */
export class BackupSearch {
  readonly #context: Pick<DiscoveryContext, 'deps' | 'nodeId'>;
  readonly #signal: AbortSignal;
  readonly #names: NameCache = new Map();
  /** The state last read from the backup. It is reused until more data is added to the backup. */
  #cached: { readonly lineage: Lineage; readonly back: RestorableCluster } | null = null;

  constructor(context: Pick<DiscoveryContext, 'deps' | 'nodeId'>, signal: AbortSignal) {
    this.#context = context;
    this.#signal = signal;
  }

  /**
   * Returns `null` if no backup is configured or it has no record of this cluster. If members
   * respond, the cluster is alive and the node attaches. An automatic restore requires an empty
   * node at the address of every former voter, because an unresponsive node may still have the
   * data.
   */
  async poll(): Promise<RestorableCluster | DiscoveryDecision | null> {
    const { clusterName } = this.#context.deps.options;
    try {
      const back = await this.#readBackup();
      if (back === null) return null;
      const command = restoreCommand(back.backupStore, clusterName);
      if (!back.holdsClaims) {
        return waitDecision(
          `for an operator to restore cluster "${clusterName}" from its backup, because this store cannot prevent two concurrent restores: ${command}`,
          true,
        );
      }
      const { missing, through } = await this.#probeVoters(back);
      if (through.length > 0) return { kind: 'attach', through };
      if (missing.length > 0) {
        return waitDecision(
          `for ${missing.join(', ')}: the backup of cluster "${clusterName}" lists a voter at each of these addresses; if the cluster is permanently gone: ${command}`,
          true,
        );
      }
      if (!(await wasRecentlyRejected(back))) return back;
      return waitDecision(
        `for cluster "${clusterName}" to stop: a running member objected to the restore; give these nodes another --backup, or, to replace that cluster: ${command} --force`,
        true,
      );
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return waitDecision(
        `for the backup: ${error.message}`,
        error.code !== 'ERR_STORE_UNREACHABLE',
      );
    }
  }

  async #readBackup(): Promise<RestorableCluster | null> {
    const { logger, options, env } = this.#context.deps;
    if (env.backup === undefined) return null;
    const backupStore = await env.backup.backupStore();
    const { holdsClaims } = await checkStore(backupStore);
    // A cluster that is restored by its id without --replace becomes an additional cluster with this
    // name.
    const cluster = await findCluster(backupStore, options.clusterName, this.#names).catch(
      withCommand('ERR_BAD_ARGUMENT', restoreCommand(backupStore, 'ID')),
    );
    const epoch = cluster && (await findEpoch(backupStore, cluster, { kind: 'newest' }));
    if (cluster === null || epoch === null) {
      await checkNoData(backupStore, options.clusterName, this.#names);
      return null;
    }
    const { lineage } = epoch.claim;
    const found = this.#cached;
    const isSame = found !== null && sameLineage(found.lineage, lineage);
    if (isSame && (await isStoredEnd(backupStore, lineage, found.back.restored.place))) {
      return { ...found.back, cluster };
    }
    const { clock } = env;
    const restored = await withProgressLog(clock, logger, 'reading the backup', (progress) =>
      restore({ ...backupStore, clock, progress }, lineage, { kind: 'newest' }),
    ).catch(withCommand('ERR_BACKUP_CORRUPT', restoreCommand(backupStore, options.clusterName)));
    this.#cached = { lineage, back: { backupStore, holdsClaims, cluster, restored } };
    return this.#cached.back;
  }

  /**
   * Probes the former voters' addresses. `through` lists those that are members now, and `missing`
   * those that did not respond.
   */
  async #probeVoters({
    restored,
  }: RestorableCluster): Promise<{ missing: string[]; through: string[] }> {
    const { address } = this.#context.deps;
    const { voters, addresses } = restored.state.membership;
    const others = voters.flatMap((id) => addresses.get(id) ?? []).filter((at) => at !== address);
    const responses = await queryHomes(this.#context, others, this.#signal);
    const through = others.filter((at) => {
      const response = responses.get(at);
      return response?.kind === 'home' && response.belongs;
    });
    return { missing: others.filter((at) => responses.get(at)?.kind !== 'home'), through };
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
 * Returns true if a claim to the next epoch was recently abandoned, which is how a running member
 * objects to a restore. The delay before the next attempt grows with each abandoned claim, because
 * claims stay in the store.
 */
async function wasRecentlyRejected({
  backupStore,
  cluster: { epochs },
}: RestorableCluster): Promise<boolean> {
  const abandoned = epochs.slice(epochs.findLastIndex(({ state }) => state === 'begun') + 1);
  const last = abandoned.at(-1);
  if (last?.state !== 'given up') return false;
  const pauseMs = Math.min(limits.backupFreshMs, abandoned.length * retryDelayMs);
  return (await backupStore.store.nowMs()) < last.storedMs + pauseMs;
}

/**
 * Claims the cluster's next epoch and saves its first state in `store`. Returns `null` after a
 * delay if another node was faster, the cluster is alive, or the backup store rejects writes. The
 * caller then searches again.
 *
 * @throws ERR_DISK_FAILED
 */
export async function restoreCluster(
  { backupStore, cluster, restored }: RestorableCluster,
  { address, logger, stopping, env }: InstanceDeps,
  store: NodeStore,
): Promise<Recovered | null> {
  const epochId = encodeBase32(env.random.bytes(idBytes));
  const { clock, host } = env;
  const claimant = { epochId, address, isForced: false, ...(host && { wallMs: host.clockMs() }) };
  const firstState = ({ claim, ...ends }: Succession) =>
    nextEpoch(restored.state, {
      term: restored.state.appliedTerm,
      membership: soleMembership(store.nodeId, address),
      lineage: claim.lineage,
      after: claim,
      ...ends,
    });
  const state = await withProgressLog(clock, logger, 'claiming the next epoch', (progress) =>
    startNextEpoch({ ...backupStore, clock, progress }, cluster, restored, claimant, firstState),
  ).catch((error: unknown) => {
    if (!(error instanceof ClusterError)) throw error;
    logger.info({ why: error.message }, 'failed to restore the cluster, will retry');
    return null;
  });
  if (state === null) {
    await pause(clock, retryDelayMs, stopping);
    return null;
  }
  const saved = await saveState(store, state);
  const { revision, files } = restored.state;
  logger.info({ revision, files: files.size }, 'cluster restored from its backup');
  return { ...store.recovered, ...saved, entries: [] };
}

const logEveryMs = 5000;

/** Runs one phase of an automatic restore, and logs its latest step at intervals, also while a transfer stalls. */
async function withProgressLog<T>(
  clock: Clock,
  logger: Logger,
  firstStep: string,
  run: (progress: (step: string) => void) => Promise<T>,
): Promise<T> {
  const startMs = clock.now();
  let step = firstStep;
  const log = () => {
    const seconds = Math.round((clock.now() - startMs) / 1000);
    logger.info({ step, seconds }, 'restoring the cluster from its backup');
    timer = clock.after(logEveryMs, log);
  };
  let timer = clock.after(logEveryMs, log);
  try {
    return await run((next) => {
      step = next;
    });
  } finally {
    timer.cancel();
  }
}
