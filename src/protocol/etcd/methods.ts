import { truncateForMessage } from '../../base/index.ts';
import * as auth from './auth-messages.ts';
import { type EtcdError, grpcCodes } from './errors.ts';
import * as m from './messages.ts';
import type { MessageType } from './schema.ts';

export interface Method<Name extends string = MethodName, Request = unknown, Response = unknown> {
  readonly name: Name;
  /** The gRPC path, such as `/etcdserverpb.KV/Range`. */
  readonly path: string;
  /** The paths of the JSON gateway, without the leading `/v3/`. */
  readonly jsonPaths: readonly string[];
  readonly streamsRequests: boolean;
  readonly streamsResponses: boolean;
  readonly request: MessageType<Request>;
  readonly response: MessageType<Response>;
}

const define = <Name extends string, Request, Response>(
  name: Name,
  path: string,
  jsonPaths: readonly string[],
  request: MessageType<Request>,
  response: MessageType<Response>,
  streams?: 'responses' | 'both',
): Method<Name, Request, Response> => ({
  name,
  path: `/${path}`,
  jsonPaths,
  streamsRequests: streams === 'both',
  streamsResponses: streams !== undefined,
  request,
  response,
});

// biome-ignore format: one method per line is easier to read.
export const methods = {
  range: define('range', 'etcdserverpb.KV/Range', ['kv/range'], m.rangeRequest, m.rangeResponse),
  rangeStream: define('rangeStream', 'etcdserverpb.KV/RangeStream', [], m.rangeRequest, m.rangeStreamResponse, 'responses'),
  put: define('put', 'etcdserverpb.KV/Put', ['kv/put'], m.putRequest, m.putResponse),
  deleteRange: define('deleteRange', 'etcdserverpb.KV/DeleteRange', ['kv/deleterange'], m.deleteRangeRequest, m.deleteRangeResponse),
  txn: define('txn', 'etcdserverpb.KV/Txn', ['kv/txn'], m.txnRequest, m.txnResponse),
  compact: define('compact', 'etcdserverpb.KV/Compact', ['kv/compaction'], m.compactionRequest, m.headerResponse),
  watch: define('watch', 'etcdserverpb.Watch/Watch', ['watch'], m.watchRequest, m.watchResponse, 'both'),
  leaseGrant: define('leaseGrant', 'etcdserverpb.Lease/LeaseGrant', ['lease/grant'], m.leaseGrantRequest, m.leaseGrantResponse),
  leaseRevoke: define('leaseRevoke', 'etcdserverpb.Lease/LeaseRevoke', ['lease/revoke', 'kv/lease/revoke'], m.leaseReference, m.headerResponse),
  leaseKeepAlive: define('leaseKeepAlive', 'etcdserverpb.Lease/LeaseKeepAlive', ['lease/keepalive'], m.leaseReference, m.leaseKeepAliveResponse, 'both'),
  leaseTimeToLive: define('leaseTimeToLive', 'etcdserverpb.Lease/LeaseTimeToLive', ['lease/timetolive', 'kv/lease/timetolive'], m.leaseTimeToLiveRequest, m.leaseTimeToLiveResponse),
  leaseLeases: define('leaseLeases', 'etcdserverpb.Lease/LeaseLeases', ['lease/leases', 'kv/lease/leases'], m.empty, m.leaseLeasesResponse),
  memberList: define('memberList', 'etcdserverpb.Cluster/MemberList', ['cluster/member/list'], m.memberListRequest, m.memberListResponse),
  memberAdd: define('memberAdd', 'etcdserverpb.Cluster/MemberAdd', ['cluster/member/add'], m.memberAddRequest, m.memberAddResponse),
  memberRemove: define('memberRemove', 'etcdserverpb.Cluster/MemberRemove', ['cluster/member/remove'], m.memberReference, m.memberListResponse),
  memberUpdate: define('memberUpdate', 'etcdserverpb.Cluster/MemberUpdate', ['cluster/member/update'], m.memberUpdateRequest, m.memberListResponse),
  memberPromote: define('memberPromote', 'etcdserverpb.Cluster/MemberPromote', ['cluster/member/promote'], m.memberReference, m.memberListResponse),
  moveLeader: define('moveLeader', 'etcdserverpb.Maintenance/MoveLeader', ['maintenance/transfer-leadership'], m.moveLeaderRequest, m.headerResponse),
  hash: define('hash', 'etcdserverpb.Maintenance/Hash', ['maintenance/hash'], m.empty, m.hashResponse),
  hashKv: define('hashKv', 'etcdserverpb.Maintenance/HashKV', ['maintenance/hashkv'], m.hashKvRequest, m.hashKvResponse),
  alarm: define('alarm', 'etcdserverpb.Maintenance/Alarm', ['maintenance/alarm'], m.alarmRequest, m.alarmResponse),
  status: define('status', 'etcdserverpb.Maintenance/Status', ['maintenance/status'], m.empty, m.statusResponse),
  defragment: define('defragment', 'etcdserverpb.Maintenance/Defragment', ['maintenance/defragment'], m.empty, m.headerResponse),
  snapshot: define('snapshot', 'etcdserverpb.Maintenance/Snapshot', ['maintenance/snapshot'], m.empty, m.snapshotResponse, 'responses'),
  authenticate: define('authenticate', 'etcdserverpb.Auth/Authenticate', ['auth/authenticate'], m.authenticateRequest, m.authenticateResponse),
  authStatus: define('authStatus', 'etcdserverpb.Auth/AuthStatus', ['auth/status'], m.empty, m.authStatusResponse),
  authEnable: define('authEnable', 'etcdserverpb.Auth/AuthEnable', ['auth/enable'], m.empty, m.headerResponse),
  authDisable: define('authDisable', 'etcdserverpb.Auth/AuthDisable', ['auth/disable'], m.empty, m.headerResponse),
  userAdd: define('userAdd', 'etcdserverpb.Auth/UserAdd', ['auth/user/add'], auth.userAddRequest, m.headerResponse),
  userGet: define('userGet', 'etcdserverpb.Auth/UserGet', ['auth/user/get'], auth.nameRequest, auth.rolesResponse),
  userList: define('userList', 'etcdserverpb.Auth/UserList', ['auth/user/list'], m.empty, auth.usersResponse),
  userDelete: define('userDelete', 'etcdserverpb.Auth/UserDelete', ['auth/user/delete'], auth.nameRequest, m.headerResponse),
  userChangePassword: define('userChangePassword', 'etcdserverpb.Auth/UserChangePassword', ['auth/user/changepw'], auth.changePasswordRequest, m.headerResponse),
  userGrantRole: define('userGrantRole', 'etcdserverpb.Auth/UserGrantRole', ['auth/user/grant'], auth.grantRoleRequest, m.headerResponse),
  userRevokeRole: define('userRevokeRole', 'etcdserverpb.Auth/UserRevokeRole', ['auth/user/revoke'], auth.revokeRoleRequest, m.headerResponse),
  roleAdd: define('roleAdd', 'etcdserverpb.Auth/RoleAdd', ['auth/role/add'], auth.nameRequest, m.headerResponse),
  roleGet: define('roleGet', 'etcdserverpb.Auth/RoleGet', ['auth/role/get'], auth.roleRequest, auth.roleGetResponse),
  roleList: define('roleList', 'etcdserverpb.Auth/RoleList', ['auth/role/list'], m.empty, auth.rolesResponse),
  roleDelete: define('roleDelete', 'etcdserverpb.Auth/RoleDelete', ['auth/role/delete'], auth.roleRequest, m.headerResponse),
  roleGrantPermission: define('roleGrantPermission', 'etcdserverpb.Auth/RoleGrantPermission', ['auth/role/grant'], auth.grantPermissionRequest, m.headerResponse),
  roleRevokePermission: define('roleRevokePermission', 'etcdserverpb.Auth/RoleRevokePermission', ['auth/role/revoke'], auth.revokePermissionRequest, m.headerResponse),
  lock: define('lock', 'v3lockpb.Lock/Lock', ['lock/lock'], m.lockRequest, m.lockResponse),
  unlock: define('unlock', 'v3lockpb.Lock/Unlock', ['lock/unlock'], m.unlockRequest, m.headerResponse),
  campaign: define('campaign', 'v3electionpb.Election/Campaign', ['election/campaign'], m.campaignRequest, m.campaignResponse),
  proclaim: define('proclaim', 'v3electionpb.Election/Proclaim', ['election/proclaim'], m.proclaimRequest, m.headerResponse),
  leader: define('leader', 'v3electionpb.Election/Leader', ['election/leader'], m.leaderRequest, m.leaderResponse),
  observe: define('observe', 'v3electionpb.Election/Observe', ['election/observe'], m.leaderRequest, m.leaderResponse, 'responses'),
  resign: define('resign', 'v3electionpb.Election/Resign', ['election/resign'], m.resignRequest, m.headerResponse),
  healthCheck: define('healthCheck', 'grpc.health.v1.Health/Check', [], m.healthCheckRequest, m.healthCheckResponse),
  healthWatch: define('healthWatch', 'grpc.health.v1.Health/Watch', [], m.healthCheckRequest, m.healthCheckResponse, 'responses'),
};

export type MethodName = keyof typeof methods;
export type RequestOf<Name extends MethodName> = (typeof methods)[Name]['request']['empty'];
export type ResponseOf<Name extends MethodName> = (typeof methods)[Name]['response']['empty'];

/** The gRPC method, its JSON path, and what to do instead. */
const unsupported = [
  ['Maintenance/Downgrade', 'maintenance/downgrade', 'see "doozer help finish-upgrade"'],
] as const;

const byPath = new Map<string, Method | EtcdError>();
const byJsonPath = new Map<string, Method | EtcdError>();
for (const method of Object.values(methods)) {
  byPath.set(method.path, method);
  for (const path of method.jsonPaths) byJsonPath.set(path, method);
}
for (const [path, jsonPath, advice] of unsupported) {
  const message = `doozer does not support ${path.slice(path.indexOf('/') + 1)}: ${advice}`;
  const error = { code: grpcCodes.unimplemented, message };
  byPath.set(`/etcdserverpb.${path}`, error);
  byJsonPath.set(jsonPath, error);
}

/** Returns the method at a gRPC path, or the error for an unsupported or unknown method. */
export const findMethod = (path: string): Method | EtcdError =>
  byPath.get(path) ?? {
    code: grpcCodes.unimplemented,
    message: `unknown method ${truncateForMessage(path)}`,
  };

/** Like `findMethod` for a path of the JSON gateway, but returns `null` for an unknown path. */
export function findJsonMethod(path: string): Method | EtcdError | null {
  const prefix = /^\/v3(?:beta|alpha)?\//.exec(path);
  return prefix === null ? null : (byJsonPath.get(path.slice(prefix[0].length)) ?? null);
}
