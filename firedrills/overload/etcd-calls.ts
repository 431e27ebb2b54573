import {
  encodeJson,
  type Init,
  type Method,
  type MethodName,
  methods,
  type RequestOf,
} from '../../src/protocol/etcd/index.ts';
import type { Call, CallTraits } from './connection.ts';
import { etcdLeases, largeValue, smallValue } from './data.ts';
import { connectHttp2, encodeGrpcMessage, openPlainStream } from './grpc-client.ts';
import { httpCall } from './http-client.ts';

type Variant<Request> = readonly [
  request: Request,
  traits?: CallTraits & { readonly label?: string },
];
type Variants<Request> = readonly [Variant<Request>, ...Variant<Request>[]];

const many = { key: 'many/', rangeEnd: 'many0' };
const large = { key: 'large/', rangeEnd: 'large0' };
const formerLeader = { name: 'held', key: 'held/9', rev: 1, lease: 9n };
const unknownMember = { allowedErrors: /member not found|too many requests/ };
const unknownName = { allowedErrors: /name not found/ };
const waits = { isStream: true, mayHaveNoResult: true };

// biome-ignore format: one request per line is easier to read.
export const etcdRequests: { readonly [Name in MethodName]: Variants<Init<RequestOf<Name>>> } = {
  range: [
    [{ key: 'large/0' }],
    [{ ...many, keysOnly: true }, { label: 'keys' }],
    [{ ...many, sortOrder: 'DESCEND', sortTarget: 'MOD', limit: 1 }, { label: 'sorted' }],
    [large, { label: 'list', mayHaveNoResult: true }],
  ],
  rangeStream: [[large, { mayHaveNoResult: true }]],
  put: [
    [{ key: 'small', value: smallValue }],
    [{ key: 'written', value: largeValue, prevKv: true }, { label: 'large' }],
  ],
  deleteRange: [[{ key: 'missing/', rangeEnd: 'missing0', prevKv: true }]],
  txn: [
    [{ compare: [{ ...many, target: 'MOD', result: 'GREATER', modRevision: 1 }] }, { label: 'compare' }],
    [{ success: [{ requestPut: { key: 'small' } }, { requestRange: many }] }, { label: 'write' }],
  ],
  compact: [[{ revision: 1 }, { allowedErrors: /has been compacted/ }]],
  watch: [
    [{ createRequest: { key: 'hot', prevKv: true } }, { isStream: true }],
    [{ createRequest: { ...large, startRevision: 2 } }, { isStream: true, label: 'history' }],
  ],
  leaseGrant: [[{ ttl: 5 }]],
  leaseRevoke: [[{ id: 9n }, { allowedErrors: /lease not found/ }]],
  leaseKeepAlive: [[{ id: etcdLeases.holder }, { isStream: true }]],
  leaseTimeToLive: [[{ id: etcdLeases.holder, keys: true }]],
  leaseLeases: [[{}]],
  memberList: [[{ linearizable: true }]],
  memberAdd: [[{ peerUrls: ['http://127.0.0.1:1'] }, { allowedErrors: /already exists|too many requests/ }]],
  memberRemove: [[{ id: 9n }, unknownMember]],
  memberUpdate: [[{ id: 9n, peerUrls: ['http://127.0.0.1:1'] }, unknownMember]],
  memberPromote: [[{ id: 9n }, unknownMember]],
  moveLeader: [[{ targetId: 9n }, { allowedErrors: /not leader|bad leader transferee|too many requests/ }]],
  hash: [[{}, { mayHaveNoResult: true }]],
  hashKv: [[{}, { mayHaveNoResult: true }]],
  alarm: [[{}]],
  status: [[{}]],
  defragment: [[{}]],
  snapshot: [[{}, { isStream: true, allowedErrors: /too many requests/ }]],
  authenticate: [[{ name: 'root', password: 'none' }, { allowedErrors: /not enabled/ }]],
  authStatus: [[{}]],
  authEnable: [[{}, { allowedErrors: /root user does not exist/ }]],
  authDisable: [[{}]],
  userAdd: [[{ name: 'user', password: 'password' }, { allowedErrors: /already exists|too many requests/, mayHaveNoResult: true }]],
  userGet: [[{ name: 'user' }, unknownName]],
  userList: [[{}]],
  userChangePassword: [[{ name: 'user', password: 'password' }, { allowedErrors: /not found|too many requests/, mayHaveNoResult: true }]],
  userGrantRole: [[{ user: 'user', role: 'root' }, unknownName]],
  userRevokeRole: [[{ name: 'missing', role: 'root' }, unknownName]],
  userDelete: [[{ name: 'missing' }, unknownName]],
  roleAdd: [[{ name: 'role' }, { allowedErrors: /already exists/ }]],
  roleGet: [[{ role: 'role' }, unknownName]],
  roleList: [[{}]],
  roleGrantPermission: [[{ name: 'role', perm: many }, unknownName]],
  roleRevokePermission: [[{ role: 'missing', ...many }, unknownName]],
  roleDelete: [[{ role: 'missing' }, unknownName]],
  lock: [[{ name: 'held', lease: etcdLeases.waiter }, waits]],
  unlock: [[{ key: formerLeader.key }]],
  campaign: [[{ name: 'held', lease: etcdLeases.waiter, value: smallValue }, waits]],
  proclaim: [[{ leader: formerLeader, value: largeValue }, { allowedErrors: /not leader/ }]],
  leader: [[{ name: 'held' }]],
  observe: [[{ name: 'held' }, { isStream: true }]],
  resign: [[{ leader: formerLeader }]],
  healthCheck: [[{}]],
  healthWatch: [[{}, { isStream: true }]],
};

/** Returns every method over gRPC, and through the JSON gateway over both versions of HTTP. */
export const listEtcdCalls = (): Call[] =>
  Object.values(methods).flatMap((method: Method) =>
    etcdRequests[method.name].flatMap(([request, traits]): Call[] => {
      const name = `${method.name} ${traits?.label ?? ''}`.trim();
      const message = encodeGrpcMessage(method, request);
      const connect: Call['connect'] = (ports) => connectHttp2(ports.etcd, method, message);
      const grpc = { ...traits, name: `grpc ${name}`, isMultiplexed: true, connect };
      if (method.jsonPaths.length === 0) return [grpc];
      const path = `/v3/${method.jsonPaths[0]}`;
      const body = encodeJson(method.request, request);
      const bytes = Buffer.from(body);
      return [
        grpc,
        { ...httpCall('etcd', `POST ${path}`, { ...traits, body }), name: `json ${name}` },
        {
          ...grpc,
          name: `h2 json ${name}`,
          connect: (ports) => connectHttp2(ports.etcd, { ...method, path }, bytes, openPlainStream),
        },
      ];
    }),
  );
