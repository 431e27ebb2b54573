import {
  type Init,
  type KeyValue,
  type LeaderResponse,
  methods,
} from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { type ServiceFactory, unary } from '../handler.ts';
import { toSingleTxn } from '../kv/requests.ts';
import { proposeTxn } from '../kv/txn.ts';
import { EventOption } from '../watch/changes.ts';
import { WatchSet, type WatchSpec } from '../watch/watch-set.ts';
import { contend, countAsWatch, unknownError } from './contender.ts';
import { ifRevision, put, remove, scanQueue, toQueueRange } from './operations.ts';

// These are etcd's texts, which clients match on.
const sessionExpired = unknownError('mutex: session is expired');
const notLeader = unknownError('election: not leader');
const noLeader = unknownError('election: no leader');
const missingLeader = unknownError('"leader" field must be provided');

const longLived = { isLongLived: true };

/** The Lock service. */
export const lockService: ServiceFactory = (context) => [
  unary(
    methods.lock,
    (call, request) =>
      contend(context, call, {
        ...request,
        keyLostError: sessionExpired,
        onAcquired: ({ key }, revision) => call.respond({ header: context.header(revision), key }),
      }),
    longLived,
  ),

  unary(methods.unlock, (call, { key }) =>
    proposeTxn(call, toSingleTxn(remove(key)), (_, revision) =>
      call.respond({ header: context.header(revision) }),
    ),
  ),
];

/** The Election service. */
export const electionService: ServiceFactory = (context) => [
  unary(
    methods.campaign,
    (call, request) =>
      contend(context, call, {
        ...request,
        keyLostError: notLeader,
        onAcquired: ({ key, createRevision: rev, lease }, revision) =>
          call.respond({
            header: context.header(revision),
            leader: { name: request.name, key, rev, lease },
          }),
      }),
    longLived,
  ),

  unary(methods.proclaim, (call, { leader, value }) => {
    if (leader === null) return call.fail(missingLeader);
    const { key, rev, lease } = leader;
    // With revision 0, the compare would hold for a missing key.
    if (rev === 0) return call.fail(notLeader);
    const txn = ifRevision('create', key, rev, put(key, lease, value));
    proposeTxn(call, txn, ({ branches: [isLeader] }, revision) =>
      isLeader ? call.respond({ header: context.header(revision) }) : call.fail(notLeader),
    );
  }),

  unary(methods.resign, (call, { leader }) => {
    if (leader === null) return call.fail(missingLeader);
    const { key, rev } = leader;
    proposeTxn(call, ifRevision('create', key, rev, remove(key)), (_, revision) =>
      call.respond({ header: context.header(revision) }),
    );
  }),

  unary(methods.leader, (call, { name }) =>
    readQueue(call, name, () => {
      const etcd = context.etcdState();
      call.runScanInSlices(scanQueue(etcd, name), (kv) =>
        kv === null
          ? call.fail(noLeader)
          : call.respond({ header: context.header(etcd.revision), kv }),
      );
    }),
  ),

  unary(
    methods.observe,
    (call, { name }) => {
      if (!countAsWatch(call)) return;
      readQueue(call, name, () => new LeaderObserver(context, call, name).findAndFollowLeader());
    },
    longLived,
  ),
];

/** Calls `ready` after a read barrier and the permission check. */
function readQueue(call: EtcdCall<never>, name: string, ready: () => void): void {
  const { key, rangeEnd } = toQueueRange(name);
  call.afterReadBarrier(() =>
    call.mayRead(key, rangeEnd) ? ready() : call.fail(call.permissionError),
  );
}

/** Streams the leader of an election, and each value that it proclaims. */
class LeaderObserver {
  readonly #context: ServiceContext;
  readonly #call: EtcdCall<Init<LeaderResponse>>;
  readonly #electionName: string;
  readonly #watches: WatchSet;

  constructor(context: ServiceContext, call: EtcdCall<Init<LeaderResponse>>, name: string) {
    this.#context = context;
    this.#call = call;
    this.#electionName = name;
    this.#watches = new WatchSet({ context, call, hasCapacity: () => call.hasCapacity() });
    call.onDrain = () => this.#watches.resume();
    call.onPermissionsChanged = () => this.#checkPermission();
  }

  findAndFollowLeader(): void {
    const etcd = this.#context.etcdState();
    this.#watches.clear();
    this.#call.runScanInSlices(scanQueue(etcd, this.#electionName), (leader) => {
      if (leader !== null) return this.#follow(leader, etcd.revision);
      const range = toQueueRange(this.#electionName);
      this.#replaceWatch(
        { ...range, eventOptions: EventOption.noDelete },
        etcd.revision,
        ([first]) => {
          if (first?.kv) this.#follow(first.kv, first.kv.modRevision);
        },
      );
    });
  }

  #follow(leader: KeyValue, revision: number): void {
    this.#send(leader, revision);
    this.#replaceWatch({ key: leader.key, rangeEnd: '', eventOptions: 0 }, revision, (events) => {
      for (const { type, kv } of events) {
        if (type === 'DELETE' || kv === null) return this.findAndFollowLeader();
        this.#send(kv, kv.modRevision);
      }
    });
  }

  #replaceWatch(
    spec: Pick<WatchSpec, 'key' | 'rangeEnd' | 'eventOptions'>,
    afterRevision: number,
    onEvents: WatchSpec['onEvents'],
  ): void {
    this.#watches.clear();
    if (this.#call.isEnded) return;
    const onCompacted = () => this.findAndFollowLeader();
    this.#watches.add({ ...spec, startRevision: afterRevision + 1, onEvents, onCompacted });
  }

  #send(kv: KeyValue, revision: number): void {
    this.#checkPermission();
    this.#call.send({ header: this.#context.header(revision), kv });
  }

  #checkPermission(): void {
    const { key, rangeEnd } = toQueueRange(this.#electionName);
    if (!this.#call.mayRead(key, rangeEnd)) this.#call.fail(this.#call.permissionError);
  }
}
