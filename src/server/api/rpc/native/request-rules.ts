import type { ClusterError } from '../../../../base/index.ts';
import type { NativeRequest } from '../../../../protocol/native/index.ts';
import { candidateName } from '../auth/node-admission.ts';
import type { ClientConnection } from '../common/client-connection.ts';

type RequestRule = {
  /** See `checkPermission` for the exceptions. The handler then checks the paths that the request names. */
  readonly permission: 'inspect' | 'read' | 'write' | 'operate' | null;
  /** False if a diverged node still serves the request. */
  readonly needsTree: boolean;
  /** The request completes synchronously, and so waits for no memory. */
  readonly isUrgent: boolean;
  /** The request takes effect in its handler, so an exception there leaves the outcome unknown. */
  readonly actsAtOnce: boolean;
};

const read: RequestRule = {
  permission: 'read',
  needsTree: true,
  isUrgent: false,
  actsAtOnce: false,
};
const write: RequestRule = { ...read, permission: 'write' };
const operate: RequestRule = { ...read, permission: 'operate' };

/** A new kind of request does not compile without a row. */
export const requestRules: Readonly<Record<NativeRequest['kind'], RequestRule>> = {
  get: read,
  stat: read,
  list: read,
  walk: read,
  history: read,
  lease: read,
  leaseList: read,
  quotas: read,
  usage: read,
  rev: { ...read, permission: null },
  members: { ...read, permission: 'inspect' },
  wait: read,
  watch: read,
  entries: operate,
  state: operate,
  barrier: operate,
  relay: operate,
  followConfig: read,
  set: write,
  delete: write,
  deleteTree: write,
  nop: write,
  create: write,
  count: write,
  expiringCount: write,
  transact: write,
  grant: write,
  enqueue: write,
  revoke: write,
  keepAlive: write,
  keys: write,
  join: operate,
  change: operate,
  finishUpgrade: operate,
  unknown: { ...read, permission: null },
  status: { permission: 'inspect', needsTree: false, isUrgent: true, actsAtOnce: false },
  home: { permission: 'operate', needsTree: false, isUrgent: false, actsAtOnce: false },
  health: { permission: 'read', needsTree: false, isUrgent: true, actsAtOnce: false },
  logLevel: { permission: 'operate', needsTree: false, isUrgent: false, actsAtOnce: true },
  transfer: { permission: 'operate', needsTree: false, isUrgent: false, actsAtOnce: false },
  lostValues: { permission: 'operate', needsTree: false, isUrgent: false, actsAtOnce: false },
  self: { permission: null, needsTree: false, isUrgent: false, actsAtOnce: false },
  ping: { permission: null, needsTree: false, isUrgent: true, actsAtOnce: false },
  credit: { permission: null, needsTree: false, isUrgent: true, actsAtOnce: false },
  cancel: { permission: null, needsTree: false, isUrgent: true, actsAtOnce: false },
  connections: { permission: 'operate', needsTree: false, isUrgent: false, actsAtOnce: false },
  disconnect: { permission: 'operate', needsTree: false, isUrgent: false, actsAtOnce: true },
  disconnectAccount: { permission: 'operate', needsTree: false, isUrgent: false, actsAtOnce: true },
  reportConfig: { permission: null, needsTree: false, isUrgent: true, actsAtOnce: false },
  // The surveyor, which the web view shares, checks the permission.
  surveyConfig: { permission: null, needsTree: false, isUrgent: false, actsAtOnce: false },
};

/** Returns the refusal if the client lacks the permission of the request's row. Some requests need less. */
export function checkPermission(
  request: NativeRequest,
  client: ClientConnection,
): ClusterError | null {
  const { kind } = request;
  if (kind === 'keys') return client.getTakeKeysRefusal(request.space);
  if ((kind === 'keepAlive' && !request.renew) || (kind === 'logLevel' && request.level === null))
    return client.getRefusal('read');
  // `NodeAdmission` decides on a candidate's join.
  if ((kind === 'home' || kind === 'join') && client.author.name === candidateName)
    return kind === 'home' ? client.getRefusal('inspect') : null;
  const { permission } = requestRules[kind];
  return permission === null ? null : client.getRefusal(permission);
}
