import { once } from 'node:events';
import { leaseId, logIndex, noLease, noSession, term } from '../../src/base/index.ts';
import { path } from '../../src/core/paths/index.ts';
import { encodeEnvelope, nilOrigin } from '../../src/protocol/index.ts';
import {
  decodeReplies,
  encodeClientHello,
  encodeRequests,
  type NativeRequest,
  nativeProtocol,
} from '../../src/protocol/native/index.ts';
import {
  type Call,
  type CallTraits,
  type Connection,
  PendingCalls,
  shareEncodings,
} from './connection.ts';
import { type DataIds, largeCount, largeValue, smallValue } from './data.ts';
import { openWebSocket } from './http-client.ts';

type Kind = Exclude<NativeRequest['kind'], 'unknown'>;
type Fields<K extends Kind> = Omit<Extract<NativeRequest, { kind: K }>, 'kind' | 'tag'>;
type Table = { readonly [K in Kind]: readonly [Fields<K>, CallTraits?] };

const write = { session: noSession, seq: 0, ackedBelow: 0 };
const latest = { rev: null, least: null };
const page = { offset: 0, limit: 1000, after: null, ...latest };
const set = { path: path('/written'), body: largeValue, rev: -1, lease: noLease };
const configState = { revision: 0, isDocument: false, problem: 'x'.repeat(1000) };
const stranger = nilOrigin.node;
const relayed = encodeEnvelope({
  ...write,
  origin: nilOrigin,
  by: null,
  wallSeconds: 0,
  command: { kind: 'nop' },
});

// biome-ignore format: one request per line is easier to read.
export const createNativeRequests = ({ lease }: DataIds, tag: number, revision: number): Table => ({
  get: [{ path: `/large/${tag % largeCount}`, ...latest }],
  set: [{ ...set, ...write }],
  delete: [{ path: '/missing', rev: -1, ...write }],
  nop: [write],
  rev: [{}],
  self: [{}],
  stat: [{ path: '/many', ...latest }],
  list: [{ path: '/many', ...page }],
  walk: [{ glob: tag % 2 === 0 ? '/large/*' : '/many/*', ...page }],
  wait: [{ glob: '/hot/*', rev: revision + 1 }, { isStream: true }],
  watch: [{ glob: '/hot/*', from: revision + 1, credits: 1000, previous: true }, { isStream: true }],
  credit: [{ more: 1 }, { mayHaveNoResult: true }],
  cancel: [{ isQuiet: false }, { mayHaveNoResult: true }],
  status: [{}],
  members: [{}],
  join: [{ nodeId: stranger, address: '127.0.0.1:1', clusterName: 'other', lineage: null, membershipIndexSeen: null }, { allowedErrors: /^ERR_WRONG_CLUSTER/ }],
  change: [{ change: { kind: 'promote', id: stranger }, ifMembershipAt: null }, { allowedErrors: /member/i }],
  ping: [{}],
  create: [{ prefix: '/created/', body: smallValue, lease: noLease, ...write }],
  count: [{ path: '/counter', delta: 1, rev: -1, ...write }],
  expiringCount: [{ path: '/expiring', delta: 1, rev: -1, lengthMs: 1000, ...write }],
  transact: [{ compares: [], ifTrue: [{ kind: 'get', path: `/large/${tag % largeCount}` }], ifFalse: [], ...write }],
  grant: [{ lengthMs: 1000, window: 0, ...write }],
  revoke: [{ lease: leaseId(999_999_999), path: '/', ...write }, { allowedErrors: /^ERR_NO_LEASE/ }],
  keepAlive: [{ leases: [leaseId(lease)], renew: true }],
  lease: [{ lease: leaseId(lease), offset: 0, limit: 1000 }],
  health: [{}],
  transfer: [{ to: null }, { allowedErrors: /voter|pending membership changes/ }],
  logLevel: [{ level: null }],
  home: [{}],
  entries: [{ epochId: '', after: { index: logIndex(1), term: term(1) }, waitMs: 1000, bytesMax: 2 ** 20, replica: null }, { allowedErrors: /^ERR_COMPACTED|such requests are open/ }],
  state: [{ credits: 1000 }, { isStream: true, allowedErrors: /^ERR_OVERLOADED/ }],
  finishUpgrade: [{}],
  keys: [{ space: 'native', count: 1_000_000, form: null, start: null, skip: null, begin: null, ...write }],
  relay: [{ command: relayed }],
  connections: [{}],
  lostValues: [{ recheck: 'all', from: 0 }],
  disconnectAccount: [{ name: 'unknown' }],
  disconnect: [{ address: '127.0.0.1', port: 1 }],
  barrier: [{}],
  deleteTree: [{ path: '/many', from: null, upTo: null, limit: 1000, isCheck: true, ...write }, { allowedErrors: /^ERR_OVERLOADED/ }],
  enqueue: [{ prefix: '/queue/', body: smallValue, lengthMs: 1000, ...write }],
  quotas: [{}],
  leaseList: [{ after: null }],
  history: [{ glob: '/**', unit: 'oldest', after: 0, includesBodies: true }],
  usage: [{ path: '/many', depth: 1, after: null }],
  followConfig: [{ id: String(tag), path: '/followed', state: configState }, { isStream: true }],
  reportConfig: [{ state: configState, probeId: 0, problem: null }, { mayHaveNoResult: true }],
  surveyConfig: [{ files: [{ path: '/followed/a', body: largeValue }], isOffer: true, revision: 0, waitMs: 100, hopsLeft: null }, { allowedErrors: /^ERR_OVERLOADED/ }],
});

export const listNativeCalls = (ids: DataIds): Call[] =>
  Object.entries(createNativeRequests(ids, 0, 0)).map(([kind, [, traits]]) => {
    const encode = shareEncodings((tag, revision) => {
      const [fields] = createNativeRequests(ids, tag, revision)[kind as Kind];
      return encodeRequests([{ kind, tag, ...fields } as NativeRequest]);
    });
    return {
      ...traits,
      name: `native ${kind}`,
      isMultiplexed: true,
      connect: (ports, revision) => connect(ports.main, (tag) => encode(tag, revision)),
    };
  });

async function connect(port: number, encode: (tag: number) => Uint8Array): Promise<Connection> {
  const [webSocket, close] = await openWebSocket(port, '/client');
  await once(webSocket, 'open');
  const version = nativeProtocol.newest;
  webSocket.send(encodeClientHello({ version, clusterName: null, secret: '', client: 'drill' }));
  await once(webSocket, 'message');
  const pending = new PendingCalls();
  webSocket.on('close', pending.onClosed).on('message', (message: Buffer) => {
    for (const reply of decodeReplies(message))
      pending.settle(reply.tag, reply.kind === 'error' ? `${reply.code} ${reply.detail}` : null);
  });
  return {
    call: (onResult) => webSocket.send(encode(pending.add(onResult))),
    beginCall: () => webSocket.send(encode(1), { fin: false }),
    stopReading: () => webSocket.pause(),
    cancelCalls: () => {
      for (let tag = 1; tag <= pending.lastTag; tag++)
        webSocket.send(encodeRequests([{ kind: 'cancel', tag, isQuiet: false }]));
    },
    close,
  };
}
