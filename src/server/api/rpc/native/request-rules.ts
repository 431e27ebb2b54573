import type { NativeRequest } from '../../../../protocol/native/index.ts';

type RequestRule = {
  /** False if a diverged node still serves the request. */
  readonly needsTree: boolean;
  /** The request completes synchronously, and so waits for no memory. */
  readonly isUrgent: boolean;
  /** The request takes effect in its handler, so an exception there leaves the outcome unknown. */
  readonly actsAtOnce: boolean;
};

const usual: RequestRule = { needsTree: true, isUrgent: false, actsAtOnce: false };

/** A new kind of request does not compile without a row. */
export const requestRules: Readonly<Record<NativeRequest['kind'], RequestRule>> = {
  get: usual,
  stat: usual,
  list: usual,
  walk: usual,
  history: usual,
  lease: usual,
  leaseList: usual,
  quotas: usual,
  usage: usual,
  rev: usual,
  members: usual,
  wait: usual,
  watch: usual,
  entries: usual,
  state: usual,
  barrier: usual,
  relay: usual,
  followConfig: usual,
  set: usual,
  delete: usual,
  deleteTree: usual,
  nop: usual,
  create: usual,
  count: usual,
  expiringCount: usual,
  transact: usual,
  grant: usual,
  enqueue: usual,
  revoke: usual,
  keepAlive: usual,
  keys: usual,
  join: usual,
  change: usual,
  finishUpgrade: usual,
  unknown: usual,
  status: { needsTree: false, isUrgent: true, actsAtOnce: false },
  home: { needsTree: false, isUrgent: false, actsAtOnce: false },
  health: { needsTree: false, isUrgent: true, actsAtOnce: false },
  logLevel: { needsTree: false, isUrgent: false, actsAtOnce: true },
  transfer: { needsTree: false, isUrgent: false, actsAtOnce: false },
  lostValues: { needsTree: false, isUrgent: false, actsAtOnce: false },
  self: { needsTree: false, isUrgent: false, actsAtOnce: false },
  ping: { needsTree: false, isUrgent: true, actsAtOnce: false },
  credit: { needsTree: false, isUrgent: true, actsAtOnce: false },
  cancel: { needsTree: false, isUrgent: true, actsAtOnce: false },
  connections: { needsTree: false, isUrgent: false, actsAtOnce: false },
  disconnect: { needsTree: false, isUrgent: false, actsAtOnce: true },
  disconnectAccount: { needsTree: false, isUrgent: false, actsAtOnce: true },
  reportConfig: { needsTree: false, isUrgent: true, actsAtOnce: false },
  surveyConfig: { needsTree: false, isUrgent: false, actsAtOnce: false },
};
