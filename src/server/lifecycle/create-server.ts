import type { PeerLinks } from '../../io/interfaces/index.ts';
import { type NodeInfo, Server } from '../api/rpc/index.ts';
import type { Node } from '../node/index.ts';
import type { InstanceDeps } from './types.ts';

/** Creates the server that handles a node's client requests. */
export const createServer = (
  { address, logger, options, env }: InstanceDeps,
  node: Node,
  home: NonNullable<NodeInfo['home']>,
  links?: Pick<PeerLinks, 'oldSecretPeers'>,
): Server =>
  new Server({
    node,
    clock: env.clock,
    random: env.random,
    logger,
    secrets: options.secrets,
    audit: options.audit,
    ...(options.serverLimits && { limits: options.serverLimits }),
    ...(options.memory && { limits: { watchersMax: options.memory.watches } }),
    rethrows: env.rethrowsInternalErrors,
    ...(env.sha256 && { sha256: env.sha256 }),
    about: {
      address: () => address,
      version: options.version,
      home,
      oldSecretPeers: () => links?.oldSecretPeers?.() ?? [],
      ...(env.host && { host: env.host }),
    },
  });
