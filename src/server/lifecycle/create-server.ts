import { isEtcdAuthEnabled } from '../../core/tree/index.ts';
import type { PeerLinks } from '../../io/interfaces/index.ts';
import { type NodeInfo, Server } from '../api/rpc/index.ts';
import type { Node } from '../node/index.ts';
import { queryLeaderHealth } from './query.ts';
import type { InstanceDeps } from './types.ts';

/** A peer without the secret would bypass etcd's users, because a node with a secret checks nothing else. */
export const isSecretOptional = ({ secrets }: InstanceDeps['options'], node: Node): boolean =>
  secrets.isOptional === true && !isEtcdAuthEnabled(node.view());

/** Creates the server that handles a node's client requests. */
export const createServer = (
  { address, logger, options, env, shutdownSignal }: InstanceDeps,
  node: Node,
  getBootstrapState: NonNullable<NodeInfo['getBootstrapState']>,
  links?: Pick<PeerLinks, 'listInsecurePeers' | 'listOldSecretPeers'>,
): Server =>
  new Server({
    node,
    clock: env.clock,
    random: env.random,
    logger,
    secrets: options.secrets,
    reportedEtcdVersion: options.reportedEtcdVersion,
    etcdProgressMs: options.etcdProgressMs,
    etcdTokenTtlMs: options.etcdTokenTtlMs,
    passwordHasher: env.passwordHasher,
    hasPeerCa: env.hasPeerCa,
    isLinkedFrom: env.isLinkedFrom,
    isMemberMachine: env.isMemberMachine,
    ignoresUserCertificates: options.ignoresUserCertificates,
    seeds: options.seeds,
    auditedGlobs: options.audit,
    ...(options.serverLimits && { limits: options.serverLimits }),
    clientBudget: options.memory?.clients,
    shouldRethrow: env.rethrowsInternalErrors,
    ...(env.sha256 && { sha256: env.sha256 }),
    nodeInfo: {
      address: () => address,
      version: options.version,
      getBootstrapState,
      queryLeaderHealth: (leader) =>
        queryLeaderHealth({ env, options }, node.id, leader, shutdownSignal),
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
