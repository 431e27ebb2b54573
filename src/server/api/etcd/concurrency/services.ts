import { methods } from '../../../../protocol/etcd/index.ts';
import type { Call } from '../call.ts';
import { type Service, unary } from '../handler.ts';
import { proposeTxn } from '../kv/execute.ts';
import { toSingleTxn } from '../kv/requests.ts';
import { contend, registerWait, unknownError } from './contender.ts';
import { Observer } from './observer.ts';
import { ifRevision, put, remove, scanQueue, toQueueRange } from './operations.ts';

// These are etcd's texts, which clients match on.
const sessionExpired = unknownError('mutex: session is expired');
const notLeader = unknownError('election: not leader');
const noLeader = unknownError('election: no leader');
const missingLeader = unknownError('"leader" field must be provided');

const long = { isLong: true };

/** The Lock service. */
export const lockService: Service = (context) => [
  unary(
    methods.lock,
    (call, request) =>
      contend(context, call, {
        ...request,
        lostError: sessionExpired,
        acquired: ({ key }, revision) => call.respond({ header: context.header(revision), key }),
      }),
    long,
  ),

  unary(methods.unlock, (call, { key }) =>
    proposeTxn(context, call, toSingleTxn(remove(key)), (_, revision) =>
      call.respond({ header: context.header(revision) }),
    ),
  ),
];

/** The Election service. */
export const electionService: Service = (context) => [
  unary(
    methods.campaign,
    (call, request) =>
      contend(context, call, {
        ...request,
        lostError: notLeader,
        acquired: ({ key, createRevision: rev, lease }, revision) =>
          call.respond({
            header: context.header(revision),
            leader: { name: request.name, key, rev, lease },
          }),
      }),
    long,
  ),

  unary(methods.proclaim, (call, { leader, value }) => {
    if (leader === null) return call.fail(missingLeader);
    const { key, rev, lease } = leader;
    // With revision 0, the compare would hold for a missing key.
    if (rev === 0) return call.fail(notLeader);
    const txn = ifRevision('create', key, rev, put(key, lease, value));
    proposeTxn(context, call, txn, ({ branches: [isLeader] }, revision) =>
      isLeader ? call.respond({ header: context.header(revision) }) : call.fail(notLeader),
    );
  }),

  unary(methods.resign, (call, { leader }) => {
    if (leader === null) return call.fail(missingLeader);
    const { key, rev } = leader;
    proposeTxn(context, call, ifRevision('create', key, rev, remove(key)), (_, revision) =>
      call.respond({ header: context.header(revision) }),
    );
  }),

  unary(methods.leader, (call, { name }) =>
    readQueue(call, name, () => {
      const etcd = context.etcd();
      call.scan(scanQueue(etcd, name), (kv) =>
        kv === null
          ? call.fail(noLeader)
          : call.respond({ header: context.header(etcd.revision), kv }),
      );
    }),
  ),

  unary(
    methods.observe,
    (call, { name }) => {
      if (!registerWait(call)) return;
      readQueue(call, name, () => new Observer(context, call, name).findLeader());
    },
    long,
  ),
];

/** Calls `ready` after the permission check and a read barrier. */
function readQueue(call: Call<never>, name: string, ready: () => void): void {
  const { key, rangeEnd } = toQueueRange(name);
  if (call.mayRead(key, rangeEnd)) call.read(ready);
  else call.fail(call.denial);
}
