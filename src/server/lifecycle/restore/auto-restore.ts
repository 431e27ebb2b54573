// Automatic restore: a cluster that lost all its data directories is restored from its backup
// instead of being bootstrapped empty.

import {
  ClusterError,
  getAdvice,
  type Lineage,
  limits,
  type NodeId,
  sameLineage,
} from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import type { Clock, ClockStore, Logger } from '../../../io/interfaces/index.ts';
import {
  type BackupStore,
  checkNoData,
  checkStore,
  findCluster,
  findEpoch,
  findOpenNote,
  hasObjection,
  isStoredEnd,
  type NameCache,
  noteMeanings,
  type RestoredState,
  restore,
  restoreCommand,
  type StoredCluster,
  startNextEpochUnattended,
} from '../../backup/index.ts';
import type { Values } from '../../values/index.ts';
import type { IntentFile } from '../../wal/index.ts';
import {
  type DiscoveryContext,
  type DiscoveryDecision,
  probeNodes,
  throwIfAborted,
  waitDecision,
} from '../bootstrap/discovery.ts';
import { generateLineageId } from '../first-state.ts';
import { successorState } from './next-epoch.ts';

/** A cluster's backup, before any of its data is downloaded. */
type FoundBackup = {
  readonly backupStore: BackupStore;
  /** True if the store guarantees that only one of several concurrent restores succeeds. */
  readonly supportsExclusiveClaims: boolean;
  readonly cluster: StoredCluster;
  /** The latest epoch with data. */
  readonly lineage: Lineage;
};

/** A backup whose former voters have all been replaced by empty nodes. */
type RestorableBackup = {
  readonly restored: RestoredState;
  /** This node and the empty nodes at the other voters' addresses. */
  readonly emptyNodeIds: readonly NodeId[];
};

type SearchContext = Pick<DiscoveryContext, 'deps' | 'nodeId'> & {
  /** The node's value store, which receives the restored values. */
  readonly values: Values;
  readonly intent?: IntentFile | undefined;
  readonly clockStore: ClockStore;
};

/** Looks for an empty node's cluster in the backup store. Its methods can be polled until `close`. */
export class BackupSearch {
  readonly #context: SearchContext;
  readonly #signal: AbortSignal;
  readonly #nameCache: NameCache = new Map();
  /** The state last read from the backup. It is reused until more data is added to the backup. */
  #cachedRestore: { readonly lineage: Lineage; readonly restored: RestoredState } | null = null;
  /** Set once an objection is known. It is final, so the store is not read again. */
  #decisionAfterObjection: DiscoveryDecision | null = null;
  #hasRecordedIntent = false;

  constructor(context: SearchContext, signal: AbortSignal) {
    this.#context = context;
    this.#signal = signal;
  }

  /**
   * Restores the cluster, for a node that would otherwise bootstrap it. Returns the first state of
   * the new epoch, which is in effect in the store, or `null` if no backup is configured or it has
   * no record of this cluster.
   *
   * @throws ERR_CANCELLED if the signal aborts; ERR_BAD_ARGUMENT with `failsOnBadBackupSettings`.
   */
  async restore(): Promise<TreeState | DiscoveryDecision | null> {
    const { env, options } = this.#context.deps;
    // Opening reads only the settings and their files, not the store.
    if (options.failsOnBadBackupSettings) await env.backup?.openStore();
    const outcome = await this.#withBackup(async (found) => {
      // Later polls reuse the download, and need not write to the disk.
      if (!this.#hasRecordedIntent) await this.#recordIntent(found);
      const result = await this.#decideIfRestorable(found);
      if ('kind' in result) return result;
      await this.#recordIntent(found);
      return this.#startEpoch(found, result);
    });
    if (outcome === null) return null;
    const { clockStore, deps, intent, values } = this.#context;
    if ('kind' in outcome) {
      // The operator may now choose another store, or none.
      const isDeclined = outcome.kind === 'attach' || outcome.needsOperator;
      if (isDeclined && this.#hasRecordedIntent) await intent?.clear();
      return outcome;
    }
    await withProgressLog(deps.env.clock, deps.logger, 'writing the data directory', async () =>
      this.#cachedRestore?.restored.values.moveTo(values, outcome),
    );
    const originMs = this.#cachedRestore?.restored.clockOriginMs ?? null;
    if (originMs !== null) await clockStore.save(originMs);
    return outcome;
  }

  async #recordIntent({ backupStore }: FoundBackup): Promise<void> {
    const { deps, intent } = this.#context;
    await intent?.record({
      isRepeatedByStart: true,
      operation: 'the automatic restore of its cluster',
      remedy: `start the node with ${getAdvice(deps.options.program).option('backup')} set to ${backupStore.store.name}`,
    });
    this.#hasRecordedIntent = true;
  }

  /** Frees the state that was read from the backup. */
  async close(): Promise<void> {
    const cached = this.#cachedRestore;
    this.#cachedRestore = null;
    await cached?.restored.values.close();
  }

  /**
   * Explains or ends the wait of a node whose seeds are unresponsive. The backup is downloaded only
   * if the wait `isOverdue`, because the seeds are usually just starting or busy with the restore.
   */
  diagnoseWait(reason: string, isOverdue: boolean): Promise<DiscoveryDecision | null> {
    return this.#withBackup(async (found) => {
      const { backupStore, cluster } = found;
      const { clusterName } = this.#context.deps.options;
      const latest = cluster.epochs.findLast(({ state }) => state !== 'given up');
      const address = latest?.claim.address ?? '';
      const { members } = await this.#probe(address === '' ? [] : [address]);
      if (members.length > 0) return { kind: 'attach', addresses: members };
      if (isOverdue) {
        const result = await this.#decideIfRestorable(found);
        return 'kind' in result ? result : null;
      }
      if (latest?.state === 'claimed') {
        return waitDecision(`for ${address} to restore cluster "${clusterName}" from its backup`);
      }
      return waitDecision(
        `${reason}; cluster "${clusterName}" is restored from its backup once all seeds respond; if they are permanently gone: ${restoreCommand(backupStore, clusterName)}`,
      );
    });
  }

  async #withBackup<T>(
    action: (found: FoundBackup) => Promise<T>,
  ): Promise<T | DiscoveryDecision | null> {
    if (this.#decisionAfterObjection !== null) return this.#decisionAfterObjection;
    try {
      const found = await this.#findBackup();
      return found && (await action(found));
    } catch (error) {
      throwIfAborted(this.#signal);
      if (!(error instanceof ClusterError)) throw error;
      const isTransient = ['ERR_STORE_UNREACHABLE', 'ERR_OUTCOME_UNKNOWN'].includes(error.code);
      return waitDecision(`for the backup: ${error.message}`, !isTransient);
    }
  }

  async #findBackup(): Promise<FoundBackup | null> {
    const { options, env } = this.#context.deps;
    if (env.backup === undefined) return null;
    const backupStore = await env.backup.openStore();
    const { holdsClaims } = await checkStore(backupStore);
    // A cluster that is restored by its id without --replace becomes an additional cluster with this
    // name.
    const cluster = await findCluster(backupStore, options.clusterName, this.#nameCache).catch(
      withCommand('ERR_BAD_ARGUMENT', restoreCommand(backupStore, 'ID')),
    );
    const epoch = cluster && (await findEpoch(backupStore, cluster, { kind: 'newest' }));
    if (cluster === null || epoch === null) {
      await checkNoData(backupStore, options.clusterName, this.#nameCache);
      return null;
    }
    return {
      backupStore,
      supportsExclusiveClaims: holdsClaims,
      cluster,
      lineage: epoch.claim.lineage,
    };
  }

  /**
   * Decides whether the backup may be restored. If members respond, the cluster is alive and the
   * node attaches. A restore requires an empty node at the address of every former voter, because
   * an unresponsive node may still have the data.
   */
  async #decideIfRestorable(found: FoundBackup): Promise<RestorableBackup | DiscoveryDecision> {
    const { backupStore, cluster, supportsExclusiveClaims: hasExclusiveClaims } = found;
    const { deps, nodeId } = this.#context;
    const { clusterName, dataDirectory } = deps.options;
    const restored = await this.#download(found);
    const { voters, addresses } = restored.state.membership;
    const probed = await this.#probe(voters.flatMap((id) => addresses.get(id) ?? []));
    if (probed.members.length > 0) return { kind: 'attach', addresses: probed.members };
    const command = restoreCommand(backupStore, clusterName);
    const note = findOpenNote(cluster.epochs);
    if (note !== null) {
      const remedy =
        note === 'fork'
          ? `if it is the right one: ${command}`
          : 'start the nodes with the current --backup';
      return waitDecision(
        `for an operator: the backup of cluster "${clusterName}" in ${backupStore.store.name} is not restored automatically, because ${noteMeanings[note]}; ${remedy}`,
        true,
      );
    }
    if (!hasExclusiveClaims) {
      return waitDecision(
        `for an operator to restore cluster "${clusterName}" from its backup, because this store cannot prevent two concurrent restores: ${command}`,
        true,
      );
    }
    if (probed.missing.length > 0) {
      return waitDecision(
        `for ${probed.missing.join(', ')}: the backup of cluster "${clusterName}" lists a voter at each of these addresses; if the cluster is permanently gone: ${command}`,
        true,
      );
    }
    const nodes = [nodeId, ...probed.empty];
    if (await hasObjection(backupStore, cluster.epochs, dataDirectory === null ? null : nodes)) {
      return this.#giveUpAfterObjection(backupStore);
    }
    return { restored, emptyNodeIds: nodes };
  }

  async #download({ backupStore, lineage }: FoundBackup): Promise<RestoredState> {
    const { logger, options, env } = this.#context.deps;
    const cached = this.#cachedRestore;
    const isSame = cached !== null && sameLineage(cached.lineage, lineage);
    if (isSame && (await isStoredEnd(backupStore, lineage, cached.restored.lastEntry))) {
      return cached.restored;
    }
    await this.close();
    const { clock } = env;
    const restored = await withProgressLog(clock, logger, 'reading the backup', (onProgress) =>
      restore({ ...backupStore, clock, onProgress }, lineage, { kind: 'newest' }),
    ).catch(withCommand('ERR_BACKUP_CORRUPT', restoreCommand(backupStore, options.clusterName)));
    this.#cachedRestore = { lineage, restored };
    return restored;
  }

  /** Queries the other nodes at `addresses`. */
  async #probe(
    addresses: readonly string[],
  ): Promise<{ missing: string[]; members: string[]; empty: NodeId[] }> {
    const others = addresses.filter((address) => address !== this.#context.deps.address);
    const probed = { missing: [] as string[], members: [] as string[], empty: [] as NodeId[] };
    for (const [address, response] of await probeNodes(this.#context, others, this.#signal)) {
      if (response.kind === 'failed') probed.missing.push(address);
      else if (response.belongsToCluster) probed.members.push(address);
      else probed.empty.push(response.nodeId);
    }
    return probed;
  }

  async #startEpoch(
    { backupStore, cluster }: FoundBackup,
    { restored, emptyNodeIds }: RestorableBackup,
  ): Promise<TreeState | DiscoveryDecision> {
    const { deps, nodeId } = this.#context;
    const { address, logger, options } = deps;
    const { clock, host, random } = deps.env;
    const claimant = {
      epochId: generateLineageId(random),
      address,
      emptyNodeIds,
      objectionWaitMs: options.restoreWaitMs ?? limits.backupRestoreWaitMs,
      ...(host && { wallMs: host.wallClockMs }),
    };
    const outcome = await withProgressLog(clock, logger, 'claiming the next epoch', (onProgress) =>
      startNextEpochUnattended(
        { ...backupStore, clock, onProgress, signal: this.#signal },
        cluster,
        restored,
        claimant,
        (succession) => successorState(restored.state, nodeId, address, succession),
      ),
    );
    if (outcome.kind === 'objected') return this.#giveUpAfterObjection(backupStore);
    if (outcome.kind === 'contested') return waitDecision(`for another restore: ${outcome.reason}`);
    const { revision, files } = restored.state;
    logger.info({ revision, files: files.size }, 'cluster restored from its backup');
    return outcome.state;
  }

  async #giveUpAfterObjection(backupStore: BackupStore): Promise<DiscoveryDecision> {
    const { clusterName } = this.#context.deps.options;
    await this.close();
    this.#decisionAfterObjection = waitDecision(
      `for an operator: cluster "${clusterName}" runs elsewhere and has objected to a restore, so these nodes will not restore it by themselves; give them another --backup, or, if that cluster is permanently gone, stop this node, empty its data directory and run: ${restoreCommand(backupStore, clusterName)}`,
      true,
    );
    return this.#decisionAfterObjection;
  }
}

/** Appends the recovery command to the message of errors with `code`. */
const withCommand =
  (code: ClusterError['code'], command: string) =>
  (error: unknown): never => {
    if (!(error instanceof ClusterError) || error.code !== code) throw error;
    throw new ClusterError(code, `${error.message}: ${command}`);
  };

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
    timer = clock.after(limits.progressLogMs, log);
  };
  let timer = clock.after(limits.progressLogMs, log);
  try {
    return await run((next) => {
      step = next;
    });
  } finally {
    timer.cancel();
  }
}
