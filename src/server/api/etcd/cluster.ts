import { decodeText, isVoter, limits, type NodeId } from '../../../base/index.ts';
import { firstObstacle, formatObstacle } from '../../../core/health/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import { treeUsage } from '../../../core/tree/index.ts';
import {
  type AlarmMember,
  type EtcdError,
  etcdApiVersion,
  grpcCodes,
  type Init,
  type Member,
  methods,
  type ResponseOf,
  type StatusResponse,
} from '../../../protocol/etcd/index.ts';
import type { NodeHandle } from '../../node/index.ts';
import { getClusterMemory } from '../rpc/index.ts';
import type { EtcdCall } from './call.ts';
import type { ServiceContext } from './context.ts';
import { type ServiceFactory, unary } from './handler.ts';
import { toEtcdId } from './ids.ts';

const alarmActivationError: EtcdError = {
  code: grpcCodes.unimplemented,
  message: 'doozer raises and clears alarms itself: use "doozer status"',
};

/** The Cluster service, and the Maintenance service apart from Snapshot. */
export const clusterService: ServiceFactory = (context) => [
  unary(
    methods.memberList,
    (call, { linearizable }) => {
      const respond = () => sendMembers(context, call);
      if (linearizable) call.afterReadBarrier(respond);
      else respond();
    },
    { isPublic: true },
  ),
  unary(methods.status, (call) => call.respond(getStatus(context)), { isPublic: true }),
  unary(methods.alarm, (call, { action, alarm }) => {
    if (action === 'ACTIVATE') return call.fail(alarmActivationError);
    // An alarm lasts as long as its cause, so DEACTIVATE reports that it cleared none.
    const alarms = action === 'GET' && alarm !== 'CORRUPT' ? listAlarms(context) : [];
    call.respond({ header: context.header(), alarms });
  }),
  unary(methods.defragment, (call) => call.respond({ header: context.header() })),
];

const publicationPollMs = 50;

/**
 * Responds once this member has published its URL, which takes a moment after its first start.
 * Clients replace their endpoints with the list, so an empty one would cut them off.
 */
function sendMembers(
  context: ServiceContext,
  call: EtcdCall<Init<ResponseOf<'memberList'>>>,
  waitedMs = 0,
): void {
  const { clock, node } = context;
  const { files, membership } = node.view();
  const isUnlisted = membership.addresses.has(node.id) && !files.has(nodeFile(node.id, 'etcd'));
  if (!isUnlisted || waitedMs >= limits.etcdPublicationWaitMs)
    return call.respond({ header: context.header(), members: listEtcdMembers(node) });
  clock.after(publicationPollMs, () =>
    call.runGuarded(() => sendMembers(context, call, waitedMs + publicationPollMs)),
  );
}

/** Returns the members that serve the etcd API. */
function listEtcdMembers(node: NodeHandle): Member[] {
  const { files, membership } = node.view();
  const read = (id: NodeId, name: string): string => {
    const body = files.get(nodeFile(id, name))?.body;
    return (body && decodeText(body)) ?? '';
  };
  return [...membership.addresses]
    .flatMap(([id, address]) => {
      const url = read(id, 'etcd');
      if (url === '') return [];
      const scheme = url.startsWith('https:') ? 'https' : 'http';
      return {
        id: toEtcdId(id),
        name: read(id, 'etcd-name') || id,
        peerUrls: (read(id, 'etcd-peer-urls') || `${scheme}://${address}`).split('\n'),
        clientUrls: [url, ...read(id, 'etcd-more-urls').split('\n').filter(Boolean)],
        isLearner: !isVoter(membership, id),
      };
    })
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

function listAlarms(context: ServiceContext): AlarmMember[] {
  const status = context.node.status();
  const quotaByObstacle = new Map([
    ['memory-full', getClusterMemory(status)],
    ['disk-quota-full', status.disk],
  ]);
  const full = context
    .obstacles()
    .filter(({ blocks }) => blocks === 'new-data')
    .map(({ name }) => quotaByObstacle.get(name)?.limitedBy ?? status.id);
  return [...new Set(full)].map((member) => ({ memberId: toEtcdId(member), alarm: 'NOSPACE' }));
}

function listErrors(context: ServiceContext): string[] {
  const obstacle = firstObstacle(context.obstacles(), 'etcdReady');
  const alarms = listAlarms(context).map(
    ({ memberId, alarm }) => `memberID:${memberId} alarm:${alarm} `,
  );
  // For `no-leader`, this is etcd's own text.
  return obstacle === null ? alarms : [`etcdserver: ${formatObstacle(obstacle)}`, ...alarms];
}

function getStatus(context: ServiceContext): StatusResponse {
  const status = context.node.status();
  const { leader, term } = status.raft;
  const usedBytes = treeUsage(context.node.view());
  return {
    header: context.header(),
    version: etcdApiVersion,
    storageVersion: etcdApiVersion,
    dbSize: usedBytes,
    dbSizeInUse: usedBytes,
    dbSizeQuota: (status.disk ?? status.memory)?.quotaBytes ?? 0,
    leader: leader === null ? 0n : toEtcdId(leader),
    raftIndex: status.highestKnownCommit,
    raftTerm: term,
    raftAppliedIndex: status.appliedIndex,
    errors: listErrors(context),
    isLearner: !isVoter(status.membership, status.id),
  };
}
