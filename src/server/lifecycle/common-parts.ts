// The wiring that members and replicas share.
import type { Lineage } from '../../base/index.ts';
import { isEtcdAuthEnabled } from '../../core/tree/index.ts';
import type { PeerLinks } from '../../io/interfaces/index.ts';
import {
  AlarmDetails,
  AlarmMonitor,
  LargestUserFinder,
  type NodeInfo,
  Server,
} from '../api/rpc/index.ts';
import type { Node, NodeDeps } from '../node/index.ts';
import { findAside, findInLog, readAsideState } from '../wal/index.ts';
import type { InstanceShell } from './instance-shell.ts';
import { LeftoverPruner } from './leftover-pruner.ts';
import type { NodeStore } from './node-store.ts';
import { queryHealth, queryNode, scaleTimeout } from './query.ts';
import type { LoadedState } from './recovery.ts';
import type { InstanceDeps, Listener } from './types.ts';
import { alarmOnUnmergedCopies } from './unmerged-alarm.ts';

/** Returns the dependencies of a node that do not depend on its role. */
export const createNodeDeps = (
  { env, logger }: InstanceDeps,
  store: NodeStore,
  loaded: LoadedState,
): Omit<NodeDeps, 'links' | 'events'> => ({
  clock: env.clock,
  random: env.random,
  logger,
  log: store.log,
  snapshotStore: store.snapshots,
  values: store.values,
  historyStore: store.historyStore,
  clockStore: store.clockStore,
  recovered: store.recovered,
  ...loaded,
  ...createDiskSearches(store),
  ...(env.host && { wallMs: env.host.wallClockMs }),
  countCollections: env.host?.countCollections,
});

/** Returns the searches of the data directory for copies of damaged values. */
function createDiskSearches({
  values,
}: NodeStore): Pick<NodeDeps, 'findOnDisk' | 'readAsideState'> {
  const disk = values.files?.disk;
  if (disk === undefined) return {};
  return {
    findOnDisk: async (wanted, onFound, signal) => {
      await findInLog(disk, wanted, onFound, signal);
      await findAside(disk, wanted, onFound, signal);
    },
    readAsideState: () => readAsideState(disk),
  };
}

export type CommonParts = {
  readonly listener: Listener;
  readonly leftoverPruner: LeftoverPruner;
  readonly alarmMonitor: AlarmMonitor | null;
};

type CommonPartsDeps = {
  readonly node: Node;
  readonly server: Server;
  readonly store: Pick<NodeStore, 'log' | 'unmergedCopies'>;
  readonly getLineage: () => Lineage | null;
};

/** Creates the parts that run on top of any node, and registers them. The caller starts them. */
export function addCommonParts(
  shell: InstanceShell,
  { address, env, logger }: InstanceDeps,
  { node, server, store: { log, unmergedCopies }, getLineage }: CommonPartsDeps,
): CommonParts {
  const { clock, host } = env;
  const leftoverPruner = shell.addPart(
    new LeftoverPruner({ node, log, clock, logger, getLineage, onFatalError: shell.halt }),
  );
  shell.onHalt(() => void leftoverPruner.stop());
  const listener = shell.addPart(env.createListener({ server, logger }));
  if (!host) return { listener, leftoverPruner, alarmMonitor: null };
  const { alarms } = host;
  if (unmergedCopies)
    shell.addTask(alarmOnUnmergedCopies(unmergedCopies, { address, alarms, clock }));
  const details = new AlarmDetails({ alarms, clock, logger });
  const largestUserFinder = new LargestUserFinder({
    node,
    clock,
    alarms,
    details,
    lane: server.scheduler.createLane(),
    clientPorts: server.clientPorts,
    errors: server.errors,
  });
  const alarmMonitor = shell.addTask(
    new AlarmMonitor({ node, clock, host, details, largestUserFinder }),
  );
  return { listener, leftoverPruner, alarmMonitor };
}

/** A peer without the secret would bypass etcd's users, because a node with a secret checks nothing else. */
export const isSecretOptional = ({ secrets }: InstanceDeps['options'], node: Node): boolean =>
  secrets.isOptional === true && !isEtcdAuthEnabled(node.view());

/** A dead member delays each survey of a configuration by this long. */
const surveyConnectMs = 1000;

/** Creates the server that handles a node's client requests. */
export const createServer = (
  { address, logger, options, env, shutdownSignal }: InstanceDeps,
  node: Node,
  getBootstrapState: NonNullable<NodeInfo['getBootstrapState']>,
  links?: Pick<PeerLinks, 'listInsecurePeers' | 'listOldSecretPeers'>,
): Server =>
  new Server({
    ...options.server,
    node,
    clock: env.clock,
    random: env.random,
    logger,
    secrets: options.secrets,
    passwordHasher: env.passwordHasher,
    hasPeerCa: env.hasPeerCa,
    isLinkedFrom: env.isLinkedFrom,
    isMemberMachine: env.isMemberMachine,
    seeds: options.seeds,
    clientBudget: options.memory?.clients,
    shouldRethrow: env.rethrowsInternalErrors,
    ...(env.sha256 && { sha256: env.sha256 }),
    nodeInfo: {
      address: () => address,
      version: options.version,
      getBootstrapState,
      queryHealth: (other) => queryHealth({ env, options }, node.id, other, shutdownSignal),
      surveyNode: (other, query, hopsLeft, timeoutMs) =>
        queryNode(
          { env, options },
          node.id,
          other,
          scaleTimeout({ options }, surveyConnectMs),
          shutdownSignal,
          ({ admin }) =>
            admin.surveyConfig({ ...query, hopsLeft }, { timeoutMs, signal: shutdownSignal }),
        ),
      oldSecretPeers: () => links?.listOldSecretPeers?.() ?? [],
      describeOptionalSecurity: () => {
        const acceptsPlaintext = env.acceptsPlaintext === true;
        const acceptsAnonymous = isSecretOptional(options, node);
        if (!acceptsPlaintext && !acceptsAnonymous) return null;
        return { acceptsPlaintext, acceptsAnonymous, peers: links?.listInsecurePeers?.() ?? [] };
      },
      ...(env.host && { host: env.host }),
    },
  });
