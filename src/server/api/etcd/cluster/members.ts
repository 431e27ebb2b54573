import { limits, truncateForMessage } from '../../../../base/index.ts';
import { nodeFile } from '../../../../core/paths/index.ts';
import { listEtcdMembers } from '../../../../core/roster/index.ts';
import { type Init, methods, type ResponseOf } from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { type ServiceFactory, unary } from '../handler.ts';
import {
  addMember,
  moveLeader,
  promoteMember,
  removeMember,
  updateMember,
} from './member-changes.ts';
import { operatorMethod } from './operator-call.ts';

/** The Cluster service, and Maintenance.MoveLeader. */
export const memberService: ServiceFactory = (context) => [
  unary(
    methods.memberList,
    (call, { linearizable }) => {
      const respond = () => sendMembers(context, call);
      if (linearizable) call.afterReadBarrier(respond);
      else respond();
    },
    { isPublic: true },
  ),
  operatorMethod(
    context,
    methods.memberAdd,
    ({ isLearner, peerUrls }) =>
      `add ${isLearner ? 'learner' : 'member'} ${truncateForMessage(peerUrls.join())}`,
    (call, request) =>
      addMember(call, request).then((member) => ({ member, ...createMemberList(context) })),
  ),
  operatorMethod(
    context,
    methods.memberUpdate,
    ({ id, peerUrls }) => `update member ${id.toString(16)} ${truncateForMessage(peerUrls.join())}`,
    (call, request) => updateMember(call, request).then(() => createMemberList(context)),
  ),
  operatorMethod(
    context,
    methods.memberPromote,
    ({ id }) => `promote member ${id.toString(16)}`,
    (call, { id }) => promoteMember(call, id).then(() => createMemberList(context)),
  ),
  operatorMethod(
    context,
    methods.memberRemove,
    ({ id }) => `remove member ${id.toString(16)}`,
    (call, { id }) => removeMember(call, id).then(() => createMemberList(context)),
  ),
  operatorMethod(
    context,
    methods.moveLeader,
    ({ targetId }) => `transfer leadership to member ${targetId.toString(16)}`,
    (call, { targetId }) => moveLeader(call, targetId).then(() => ({ header: context.header() })),
  ),
];

const createMemberList = (context: ServiceContext): ResponseOf<'memberList'> => ({
  header: context.header(),
  members: listEtcdMembers(context.node.view()),
});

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
    return call.respond(createMemberList(context));
  clock.after(publicationPollMs, () =>
    call.runGuarded(() => sendMembers(context, call, waitedMs + publicationPollMs)),
  );
}
