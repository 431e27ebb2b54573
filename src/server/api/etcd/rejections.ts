// Explains the state machine's rejections: to the client as an error, and to the operator in the log.
import { type Advice, assert, limits } from '../../../base/index.ts';
import {
  type EtcdReason,
  type EtcdRequestLimits,
  etcdLimitReasons,
} from '../../../core/tree/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type Method,
} from '../../../protocol/etcd/index.ts';
import type { ClientConnection } from '../rpc/index.ts';
import { importingError, mirrorError, notEnabledError } from './errors.ts';

export const errorsByReason: { readonly [Reason in EtcdReason]?: EtcdError } = {
  emptyKey: etcdErrors.emptyKey,
  keyNotFound: etcdErrors.keyNotFound,
  valueProvided: etcdErrors.valueProvided,
  leaseProvided: etcdErrors.leaseProvided,
  tooManyOperations: etcdErrors.tooManyOperations,
  duplicateKey: etcdErrors.duplicateKey,
  compacted: etcdErrors.compacted,
  futureRevision: etcdErrors.futureRevision,
  leaseNotFound: etcdErrors.leaseNotFound,
  leaseExists: etcdErrors.leaseExists,
  leaseTtlTooLarge: etcdErrors.leaseTtlTooLarge,
  tooManyLeases: etcdErrors.tooManyRequests,
  notEnabled: notEnabledError,
  importing: importingError,
  readOnlyMirror: mirrorError,
  userNameEmpty: etcdErrors.userNameEmpty,
  userExists: etcdErrors.userExists,
  userNotFound: etcdErrors.userNotFound,
  roleNameEmpty: etcdErrors.roleNameEmpty,
  roleExists: etcdErrors.roleExists,
  roleNotFound: etcdErrors.roleNotFound,
  roleNotGranted: etcdErrors.roleNotGranted,
  permissionNotGranted: etcdErrors.permissionNotGranted,
  rootUserMissing: etcdErrors.rootUserMissing,
  rootRoleMissing: etcdErrors.rootRoleMissing,
  invalidAuthChange: etcdErrors.invalidAuthChange,
  invalidAuthName: {
    code: grpcCodes.invalidArgument,
    message: `etcdserver: a user or role name may have ${limits.etcdAuthNameLengthMax} letters and digits, or fewer other characters, and no byte order mark`,
  },
  authLimitReached: {
    code: grpcCodes.resourceExhausted,
    message: `etcdserver: a cluster may have ${limits.etcdUsersOrRolesMax} users and as many roles, each of at most ${limits.etcdAuthFileBytesMax} bytes`,
  },
  authPathBlocked: {
    code: grpcCodes.failedPrecondition,
    message: 'etcdserver: other files are in the way of users and roles; delete /ctl/etcd-auth',
  },
};

const describeLimits = (
  { bytesMax, itemsMax }: EtcdRequestLimits,
  { option }: Advice,
): Record<(typeof etcdLimitReasons)[number], string> => ({
  requestTooLarge: `a request may have ${bytesMax} bytes of keys and values (see ${option('etcd-max-request-size')}), and rewrite ${limits.etcdReusedBytesMax} bytes with ignore_value`,
  keyTooLong: `the path of a key may have ${limits.pathBytesMax} bytes`,
  tooManyNestedOperations: `a transaction may have ${itemsMax} compares and operations at all levels`,
  compareTooLarge: `the compares of a transaction may examine ${limits.etcdCompareWorkMax} keys`,
  tooManyDeletes: `a request may delete ${limits.etcdDeleteKeysMax} keys with a total length of ${limits.etcdDeleteKeyBytesMax} bytes`,
  tooManyReadKeys: `the ranges of a transaction may return ${limits.etcdTxnReadKeysMax} keys besides those of its largest range`,
  tooManyLeaseKeys: `a lease may have ${limits.etcdDeleteKeysMax} keys, or fewer if they are long`,
});

/** Describes the limit behind a reason that has no error of its own. */
export function describeLimit(
  reason: EtcdReason,
  requestLimits: EtcdRequestLimits,
  advice: Advice,
): string {
  const limit = etcdLimitReasons.find((each) => each === reason);
  assert(limit !== undefined, `a client's request cannot be rejected as ${reason}`);
  return describeLimits(requestLimits, advice)[limit];
}

/** Logs the limits that requests exceed, which etcd's error texts cannot name. Repeats are throttled. */
export class LimitLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #nextLogAtMsByLimit = new Map<string, number>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  log(client: ClientConnection, method: Method, limit: string): void {
    const nowMs = this.#clock.now();
    if (nowMs < (this.#nextLogAtMsByLimit.get(limit) ?? nowMs)) return;
    this.#nextLogAtMsByLimit.set(limit, nowMs + limits.etcdLimitLogMs);
    const { name, address } = client.author;
    const fields = { client: name, from: address, method: method.name, limit };
    this.#logger.info(fields, 'etcd request exceeds a limit');
  }
}
