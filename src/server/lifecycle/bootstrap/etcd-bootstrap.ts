// Builds the first state of a cluster from an etcd snapshot, so that no client can see it empty.
import {
  ClusterError,
  decodeUtf8,
  formatByteSize,
  type Membership,
  must,
  term,
  utf8,
} from '../../../base/index.ts';
import { etcdDigestFile, etcdSourceFile } from '../../../core/paths/index.ts';
import {
  type Change,
  type Command,
  type EtcdAction,
  EtcdBulkImport,
  emptyTree,
  residentUsage,
  stateUsage,
  type TreeState,
} from '../../../core/tree/index.ts';
import { chooseEtcdHistoryBytes } from '../../autopilot/index.ts';
import type { Values } from '../../values/index.ts';
import { applyOffline, toOfflineCommand } from '../first-state.ts';
import type { NodeStore } from '../node-store.ts';
import type { InitialEtcdData, InstanceDeps } from '../types.ts';

/**
 * Applies the bootstrap command and an import to an empty tree. Unlike `doozer etcd import`, it keeps
 * the revision, which the operator has chosen with etcd's own restore command.
 *
 * @throws ERR_BAD_ARGUMENT if the data exceeds a limit or the memory quota.
 */
export async function buildStateFromEtcd(
  data: InitialEtcdData,
  first: { readonly membership: Membership; readonly command: Command },
  deps: InstanceDeps,
  { nodeId, values }: NodeStore,
): Promise<TreeState> {
  const { env, logger, options } = deps;
  env.onLoadProgress?.({ nodeId, step: 'importing the etcd snapshot' });
  let state = emptyTree();
  const applyBody = (body: Change['body']): void => {
    const { events, reply, state: next } = applyOffline(state, term(1), body);
    if (reply?.kind === 'refused') throw importError(data, reply.detail);
    if (reply?.kind === 'etcd' && reply.outcome.kind === 'rejected')
      throw importError(data, reply.outcome.reason);
    state = next;
    values.adoptWritten(state, events);
  };
  const run = (command: Command) => applyBody(toOfflineCommand(command));
  const act = (action: EtcdAction) => run({ kind: 'etcd', action });

  applyBody({ kind: 'membership', membership: first.membership });
  run(first.command);
  run({ kind: 'set', path: etcdSourceFile, body: utf8(data.description), guard: -1 });
  run({ kind: 'set', path: etcdDigestFile, body: utf8(data.digest), guard: -1 });
  act({ kind: 'enable', historyBytesMax: chooseEtcdHistoryBytes(state, nodeId, options.memory) });
  act({ kind: 'importBegin' });
  const importId = state.appliedIndex;
  for (const { id, ttl } of data.leases)
    act({ kind: 'importLease', importId, id, ttlSeconds: ttl });
  state = await importKeys(state, data, deps, values);
  const { auth, lastChanges, path, revision } = data;
  if (auth) act({ kind: 'importFinishWithAuth', importId, revision, auth });
  const etcd = must(state.etcd, 'the etcd API was enabled');
  if (lastChanges) {
    // A mirror's commands put the changes into the history, for watches that start at `revision`.
    state = { ...state, etcd: { ...etcd, importId } };
    act({ kind: 'mirrorStart', importId, revision: revision - 1, record: '' });
    act({ kind: 'mirrorChanges', importId, keys: lastChanges });
    act({ kind: 'mirrorOpen', importId, revision });
  } else {
    state = { ...state, etcd: { ...etcd, importId: 0, revision, compactRevision: revision } };
  }
  logger.info({ path, revision }, 'imported the restored etcd snapshot');
  return state;
}

/** Writes the large values to the disk while it builds the state. They are durable when it returns. */
async function importKeys(
  state: TreeState,
  data: InitialEtcdData,
  { env: { clock }, options: { memory } }: InstanceDeps,
  values: Values,
): Promise<TreeState> {
  const appender = values.shouldStoreSnapshot(data.totalBytes) ? values.createBulkAppender() : null;
  const bulk = new EtcdBulkImport(
    state,
    appender && {
      shouldAdopt: (path, length) => values.isLarge(path, length),
      adopt: (file) => appender.append(file, file.body),
    },
  );
  const usage = memory?.diskQuotaBytes ? residentUsage : stateUsage;
  try {
    for (const keys of data.readChunks()) {
      const rejection = bulk.add(keys);
      if (rejection !== null) throw importError(data, rejection);
      if (memory && bulk.measure(usage) > memory.quotaBytes)
        throw importError(
          data,
          `it exceeds the memory quota of ${formatByteSize(memory.quotaBytes)}; give the node more memory`,
        );
      if (appender === null) continue;
      // The next write starts only when the event loop has seen the previous one finish.
      await new Promise<void>((resolve) => clock.soon(resolve));
      await appender.waitIfBacklogged();
    }
    appender?.endFile();
    await appender?.flush();
    return bulk.finish();
  } finally {
    if (appender !== null) await values.stopAppender(appender);
  }
}

const importError = ({ path }: InitialEtcdData, reason: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', `Cannot import "${path}": ${reason}`);

/** @throws ERR_WRONG_CLUSTER unless the cluster was bootstrapped from the same snapshot as `data`. */
export function checkEtcdSource({ files }: TreeState, data: InitialEtcdData): void {
  const source = files.get(etcdSourceFile);
  if (source !== undefined && decodeUtf8(source.body) === data.description) return;
  throw new ClusterError(
    'ERR_WRONG_CLUSTER',
    `The cluster did not start from the restored snapshot "${data.path}": another member or the backup store had other data. Stop all members, restore the same snapshot into a new directory on each, and give any backup an empty store`,
  );
}
