import { type ClusterError, limits } from '../../../base/index.ts';
import { isDirectoryQuotaRefusal } from '../../../core/tree/index.ts';
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type MethodName,
} from '../../../protocol/etcd/index.ts';
import { AccountLimitError } from '../rpc/index.ts';

/** Creates the error for a call that had no effect and may succeed later or on another node. */
const unavailable = (reason: string): EtcdError => ({
  code: grpcCodes.unavailable,
  message: `etcdserver: ${reason}`,
});

export const divergedError = unavailable(
  "the state of this node differs from the majority's and is being replaced; use another node",
);

export const startingError = unavailable(
  'this node has not caught up with a leader since it started; retry, or use another node',
);

export const notEnabledError = unavailable(
  "this node is still catching up, or the etcd API is not enabled yet; if this persists, see the node's log",
);

export const importingError = unavailable(
  'an import is in progress; if it was interrupted, repeat "doozer etcd import"',
);

export const mirrorError = unavailable(
  'this cluster is a read-only mirror of etcd; write to etcd, or run "doozer etcd import --cut-over"',
);

/** With the code `unavailable`, etcd's Go client would repeat a single keep-alive without a pause. */
export const mirrorKeepAliveError: EtcdError = {
  ...mirrorError,
  code: grpcCodes.failedPrecondition,
};

export const keysReplacedError = unavailable(
  'all keys were replaced from a snapshot of etcd; read them again',
);

/** A retry finds out whether the revision of the read is compacted. */
export const valueExpiredError = unavailable(
  'a value was replaced during this read, and the node has freed its disk space; read again',
);

export const deadlineError: EtcdError = {
  code: grpcCodes.deadlineExceeded,
  message: 'context deadline exceeded',
};

export const cancelledError: EtcdError = { code: grpcCodes.canceled, message: 'context canceled' };

export const responseTooLargeError: EtcdError = {
  code: grpcCodes.resourceExhausted,
  message: `etcdserver: the response would exceed ${limits.etcdResponseBytesMax} bytes; read the range in pages, with a limit`,
};

/**
 * etcd's Go client repeats any call that ends with `deadlineExceeded` or `canceled` while its own
 * context lives. Programs take `unavailable` to mean that they may try another node.
 */
export const isTransientError = ({ code }: EtcdError): boolean =>
  code === grpcCodes.deadlineExceeded ||
  code === grpcCodes.canceled ||
  code === grpcCodes.unavailable;

/** After these errors, etcd's clients log in and repeat any call. */
export const isLoginError = (error: EtcdError): boolean =>
  error === etcdErrors.invalidToken || error === etcdErrors.userNameEmpty;

/** jetcd or the Go client repeat these after `unavailable`, but etcd times them out with `unknown`. */
const unrepeatedMethods: readonly MethodName[] = [
  'lock',
  'unlock',
  'campaign',
  'proclaim',
  'resign',
  'moveLeader',
];

/** Returns the error for a call whose write may have taken effect. */
export const getUnknownOutcomeError = (method: MethodName): EtcdError =>
  unrepeatedMethods.includes(method)
    ? { ...etcdErrors.timedOut, code: grpcCodes.unknown }
    : etcdErrors.timedOut;

/** Returns the etcd error that tells a client the same as `error`. */
export function toEtcdError(error: Pick<ClusterError, 'code' | 'message' | 'effect'>): EtcdError {
  if (error.effect === 'unknown') return etcdErrors.timedOut;
  // Clients do not repeat a call that ends with this code.
  if (error instanceof AccountLimitError)
    return { code: grpcCodes.resourceExhausted, message: `etcdserver: ${error.message}` };
  switch (error.code) {
    case 'ERR_NO_LEADER':
    case 'ERR_NOT_LEADER':
    case 'ERR_PROPOSAL_OVERWRITTEN':
    case 'ERR_UNREACHABLE':
      return etcdErrors.noLeader;
    case 'ERR_TIMEOUT':
      return etcdErrors.timedOut;
    case 'ERR_STOPPED':
      return etcdErrors.stopped;
    case 'ERR_CONDEMNED':
      return divergedError;
    case 'ERR_SUPERSEDED':
    case 'ERR_DISK_CORRUPT':
      return unavailable(error.message);
    case 'ERR_OVERLOADED':
      return etcdErrors.tooManyRequests;
    case 'ERR_DISK_FULL':
      return etcdErrors.noSpace;
    case 'ERR_QUOTA_EXCEEDED':
      // etcd's own text would send operators to compact and defragment.
      return isDirectoryQuotaRefusal(error.message)
        ? { code: etcdErrors.noSpace.code, message: `etcdserver: ${error.message}` }
        : etcdErrors.noSpace;
    case 'ERR_TOO_LARGE':
      return etcdErrors.requestTooLarge;
    case 'ERR_NO_LEASE':
      return etcdErrors.leaseNotFound;
    case 'ERR_ACCESS_DENIED':
      return etcdErrors.permissionDenied;
    case 'ERR_COMPACTED':
      return valueExpiredError;
    case 'ERR_INTERNAL':
      return { code: grpcCodes.internal, message: error.message };
    default:
      return { code: grpcCodes.unknown, message: error.message };
  }
}
