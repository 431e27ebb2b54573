import {
  ClusterError,
  type ErrorCode,
  errorCodes,
  expiryAuthorName,
  type NodeId,
  type Revision,
} from '../../../../base/index.ts';
import { sequencePath } from '../../../../core/paths/index.ts';
import type { Authorship, Event, OperationResult, Reply } from '../../../../core/tree/index.ts';
import type { Host } from '../../../../io/interfaces/index.ts';
import type {
  ConfigQuery,
  ConfigSurvey,
  NativeEvent,
  NativeReply,
  NativeResult,
  NodeHealth,
  NodeReport,
  SeedReport,
  WrittenBy,
} from '../../../../protocol/native/index.ts';
import type { ClientNode, NodeStatus } from '../../../node/index.ts';
import type { WriteRequest } from './writes.ts';

/** A node's health, with its place in the cluster. */
export type MemberReport = NodeHealth &
  Pick<NodeReport, 'nodeId' | 'address' | 'role' | 'term' | 'commitIndex'>;

/** Information about a node that its `NodeHandle` does not have. */
export type NodeInfo = {
  readonly address: () => string;
  readonly version: string;
  /** The process that hosts the node, if there is one. */
  readonly host?: Host;
  /** Requests the health of another node. Resolves to `null` if it does not respond. */
  readonly queryHealth?: (address: string) => Promise<MemberReport | null>;
  /** Passes a query on to another node. @throws ClusterError */
  readonly surveyNode?: (
    address: string,
    query: ConfigQuery,
    hopsLeft: number,
    timeoutMs: number,
  ) => Promise<ConfigSurvey>;
  /** Returns the connected peers that have only the old secret. */
  readonly oldSecretPeers?: () => readonly { readonly id: string; readonly address: string }[];
  readonly describeOptionalSecurity?: () => NonNullable<NodeHealth['optionalSecurity']> | null;
  /**
   * Returns whether the node belongs to a cluster, and the seeds with which it would bootstrap one.
   * If absent, the node belongs to a cluster.
   */
  readonly getBootstrapState?: () => {
    readonly belongs: boolean;
    readonly seeds: readonly string[];
    readonly etcdSnapshot?: string | null;
    readonly etcdDigest?: string | null;
    readonly seedVote?: string | null;
    readonly seedReport?: SeedReport | undefined;
  };
};

/** The tag of unsolicited messages. */
export const unsolicitedTag = 0;

type ErrorReply = Extract<NativeReply, { readonly kind: 'error' }>;

/** Builds the reply to a committed write. */
export function toWriteReply(request: WriteRequest, reply: Reply): NativeReply {
  const { tag } = request;
  const { revision } = reply;
  if (reply.kind === 'refused') return refusedReply(tag, reply.code, reply.detail, revision);
  if (reply.kind !== expectedReplyKinds[request.kind]) {
    const { session, seq } = request;
    const message = `Session ${session} already used request number ${seq} for a request other than this ${request.kind}`;
    return refusedReply(tag, 'ERR_REQUEST_NUMBER', message, revision);
  }
  switch (reply.kind) {
    case 'applied':
      if (request.kind !== 'create') return { kind: 'revision', tag, revision };
      return { kind: 'created', tag, path: sequencePath(request.prefix, revision), revision };
    case 'counted':
      return { kind: 'counted', tag, value: reply.value, revision, leftMs: reply.leftMs };
    case 'granted': {
      const lengthMs = request.kind === 'grant' ? request.lengthMs : 0;
      return { kind: 'lease', tag, lease: reply.lease, lengthMs, leftMs: lengthMs };
    }
    case 'deleted':
      return { ...reply, tag };
    case 'enqueued':
      return { kind: 'enqueued', tag, revision, lease: reply.lease, previous: reply.previous };
    case 'keys': {
      const { count, first, form, random } = reply;
      return { kind: 'keys', tag, revision, form, first, random, count };
    }
    case 'decided': {
      const { succeeded, results } = reply;
      return { kind: 'decided', tag, succeeded, revision, results: results.map(toNativeResult) };
    }
  }
}

/**
 * The kind of reply that the tree returns for each successful request. Any other kind is the cached
 * reply to an earlier request, which means that the client reused a request number.
 */
const expectedReplyKinds = {
  set: 'applied',
  delete: 'applied',
  deleteTree: 'deleted',
  nop: 'applied',
  create: 'applied',
  revoke: 'applied',
  count: 'counted',
  expiringCount: 'counted',
  transact: 'decided',
  grant: 'granted',
  enqueue: 'enqueued',
  keys: 'keys',
} as const satisfies Record<WriteRequest['kind'], Reply['kind']>;

/**
 * The effect depends on the code: a rejected write changes nothing, but after a lost session the
 * outcome of an earlier attempt is unknown.
 */
const refusedReply = (
  tag: number,
  code: ErrorCode,
  detail: string,
  revision: Revision,
): ErrorReply => ({
  kind: 'error',
  tag,
  code,
  detail,
  effect: errorCodes[code].effect,
  leaderAddress: null,
  oldest: null,
  revision,
});

function toNativeResult(result: OperationResult): NativeResult {
  if (result.kind !== 'read') return result;
  if (result.file === null) return { kind: 'read', file: null };
  const { body, created, changed, lease } = result.file;
  return { kind: 'read', file: { body, created, revision: changed, lease } };
}

/**
 * Builds an error reply with the hints that a client needs to recover: the leader's address or the
 * oldest retained revision.
 */
export const errorReply = (node: ClientNode, tag: number, error: ClusterError): ErrorReply => ({
  kind: 'error',
  tag,
  code: error.code,
  detail: error.message,
  effect: error.effect,
  leaderAddress: error.code === 'ERR_NOT_LEADER' ? getLeaderAddress(node.status()) : null,
  oldest: error.code === 'ERR_COMPACTED' ? node.oldestRevision() : null,
  revision: null,
});

export const compactedReply = (
  tag: number,
  requested: Revision,
  oldest: Revision,
): NativeReply => ({
  kind: 'error',
  tag,
  code: 'ERR_COMPACTED',
  detail: `Cannot continue from revision ${requested}: ${oldest < requested ? "the cluster's history differs from the one that this node has served" : `the oldest revision on this node is ${oldest}`}`,
  effect: 'none',
  leaderAddress: null,
  oldest,
  revision: null,
});

/** Reports the applied membership, because an uncommitted one may still be overwritten. */
export const membersReply = (tag: number, status: NodeStatus): NativeReply => ({
  kind: 'members',
  tag,
  clusterName: status.clusterName,
  lineage: status.lineage,
  membership: status.membership,
  membershipAt: status.membershipAt,
});

/** Converts an event for the wire. The previous value is included only if `previous` is true. */
export function toNativeEvent(event: Event, previous: boolean): NativeEvent {
  if (lastConversion?.of === event && lastConversion.previous === previous)
    return lastConversion.made;
  const { kind, path, body, revision, lease } = event;
  const before = previous ? event.previous : null;
  // To a watcher, an expiry is the cluster's own change, like the end of a lease.
  const by = event.by?.name === expiryAuthorName ? null : writtenBy(event);
  const made = { kind, path, body, revision, previous: before, by, lease };
  lastConversion = { of: event, previous, made };
  return made;
}

/** Caches the last conversion, because an event is sent to all its watchers in a row. */
let lastConversion: {
  readonly of: Event;
  readonly previous: boolean;
  readonly made: NativeEvent;
} | null = null;

export const writtenBy = ({ by, wallSeconds }: Authorship): WrittenBy | null =>
  by && { name: by.name, address: by.address, time: wallSeconds * 1000 };

export const divergedError = (): ClusterError =>
  new ClusterError('ERR_CONDEMNED', 'The state of this node is condemned; use another node');

export const homeReply = (
  tag: number,
  node: ClientNode,
  { getBootstrapState }: NodeInfo,
): NativeReply => ({
  kind: 'home',
  tag,
  nodeId: node.id,
  etcdSnapshot: null,
  etcdDigest: null,
  seedVote: null,
  ...(getBootstrapState?.() ?? { belongs: true, seeds: [] }),
});

export const createNodeReport = (status: NodeStatus, about: NodeInfo): NodeReport => ({
  nodeId: status.id,
  boot: status.boot,
  address: about.address(),
  version: about.version,
  life: status.phase,
  role: status.raft.role,
  leader: status.raft.leader,
  term: status.raft.term,
  commitIndex: status.raft.commitIndex,
  appliedIndex: status.appliedIndex,
  revision: status.revision,
});

/** Returns `null` if the leader or its address is unknown. */
export function getLeaderAddress(status: NodeStatus): string | null {
  const leader: NodeId | null = status.raft.leader;
  return leader === null ? null : (status.raft.membership.addresses.get(leader) ?? null);
}
