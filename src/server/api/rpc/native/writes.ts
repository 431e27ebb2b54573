import {
  ClusterError,
  findSoleWrite,
  keyRandomBits,
  limits,
  truncateForMessage,
  unreachable,
} from '../../../../base/index.ts';
import {
  type Command,
  type Compare,
  checkKeysRequest,
  type Operation,
  type TreeLimits,
  type Write,
} from '../../../../core/tree/index.ts';
import type { Random } from '../../../../io/interfaces/index.ts';
import {
  type NativeOperation,
  type NativeRequest,
  transactionBytes,
} from '../../../../protocol/native/index.ts';
import type { ServerLimits } from '../common/client-connection.ts';
import { checkBody, checkDeletableTree, checkPath, checkPrefix } from '../common/validation.ts';

/** A request that is proposed as a command, with or without a session. */
export type WriteRequest = Extract<NativeRequest, { readonly session: unknown }>;
type OfKind<Kind extends WriteRequest['kind']> = Extract<WriteRequest, { readonly kind: Kind }>;

/** The limits of this node and of its cluster. */
export type WriteLimits = { readonly server: ServerLimits; readonly tree: TreeLimits };

/**
 * Validates `request` and converts it to a command. A request rejected here consumes no revision or
 * log entry. The tree performs the checks that depend on the state.
 */
export function toCommand(
  request: WriteRequest,
  bounds: WriteLimits,
  random: Random,
): Command | ClusterError {
  switch (request.kind) {
    case 'set':
    case 'delete':
    case 'create':
    case 'count':
      return toWrite(request, bounds);
    case 'expiringCount':
      return toExpiringCountCommand(request, bounds);
    case 'deleteTree':
      return toDeleteTreeCommand(request, bounds);
    case 'nop':
      return { kind: 'nop' };
    case 'transact':
      return toTransaction(request, bounds);
    case 'grant':
      return checkGrant(request, bounds) ?? toGrantCommand(request);
    case 'enqueue':
      return toEnqueueCommand(request, bounds);
    case 'revoke':
      return { kind: 'revoke', lease: request.lease };
    case 'keys':
      return toKeysCommand(request, random);
    default:
      return unreachable(request);
  }
}

function toDeleteTreeCommand(
  request: OfKind<'deleteTree'>,
  { server }: WriteLimits,
): Command | ClusterError {
  const path = checkDeletableTree(request.path, server);
  if (path instanceof ClusterError) return path;
  const from = request.from === null ? null : checkPath(request.from, server, 'continue at');
  if (from instanceof ClusterError) return from;
  const { isCheck, upTo } = request;
  const limit = Math.min(request.limit, limits.deleteTreeStepFilesMax);
  return { kind: 'deleteTree', path, from, upTo, limit, isCheck };
}

function toKeysCommand(
  { begin, count, form, skip, space, start }: OfKind<'keys'>,
  random: Random,
): Command | ClusterError {
  const error = checkKeysRequest({ begin, count, space });
  if (error !== null) return new ClusterError(error.code, error.detail);
  const [top = 0, ...rest] = random.bytes(Math.ceil(keyRandomBits / 8));
  const bits = rest.reduce((sum, byte) => sum * 256 + byte, top % 2 ** (keyRandomBits % 8));
  return { kind: 'takeKeys', space, form, count, random: bits, start, skip, begin };
}

type NativeWrite = Exclude<NativeOperation, { readonly kind: 'get' }>;

function toWrite(write: NativeWrite, { server }: WriteLimits): Write | ClusterError {
  const ttlMs = write.kind === 'delete' ? undefined : write.ttlMs;
  const ttlError = ttlMs === undefined ? null : checkTtl(write, ttlMs);
  if (ttlError !== null) return ttlError;
  if (write.kind === 'create') {
    const { prefix, body, lease } = write;
    const error = checkPrefix(prefix, server) ?? checkBody(prefix, body, server);
    const life = ttlMs === undefined ? leaseField(lease) : { ttlMs };
    return error ?? { kind: 'create', prefix, body, ...life };
  }
  const path = checkPath(write.path, server);
  if (path instanceof ClusterError) return path;
  const guard = write.rev;
  switch (write.kind) {
    case 'set': {
      const { body, lease } = write;
      const error = checkBody(path, body, server);
      if (ttlMs !== undefined) return error ?? { kind: 'set', path, body, guard, ttlMs };
      return error ?? { kind: 'set', path, body, guard, ...leaseField(lease) };
    }
    case 'delete':
      return { kind: 'delete', path, guard };
    case 'count': {
      const { delta, isWindow = false } = write;
      return ttlMs === undefined
        ? { kind: 'count', path, delta, guard }
        : { kind: 'count', path, delta, guard, ttlMs, isWindow };
    }
    default:
      return unreachable(write);
  }
}

function checkTtl(write: NativeWrite, ttlMs: number): ClusterError | null {
  const { ttlMsMax, ttlMsMin } = limits;
  const path = 'path' in write ? write.path : write.prefix;
  let reason: string;
  if ('lease' in write && write.lease !== 0) reason = 'pass either a ttl or a lease';
  else if (ttlMs < ttlMsMin || ttlMs > ttlMsMax) reason = 'it must be from 1 s to 366 days';
  else return null;
  const message = `Cannot write "${truncateForMessage(path)}" with a ttl of ${ttlMs} ms: ${reason}`;
  return new ClusterError('ERR_BAD_ARGUMENT', message);
}

const leaseField = (
  lease: OfKind<'set'>['lease'],
): Pick<Extract<Write, { kind: 'set' }>, 'lease'> => (lease === 0 ? {} : { lease });

const toGrantCommand = ({ lengthMs, window }: OfKind<'grant'>): Command => ({
  kind: 'grant',
  lengthMs,
  window,
});

function toEnqueueCommand(
  { prefix, body, lengthMs }: OfKind<'enqueue'>,
  bounds: WriteLimits,
): Command | ClusterError {
  const error =
    checkGrant({ lengthMs, window: 0 }, bounds) ??
    checkPrefix(prefix, bounds.server) ??
    checkBody(prefix, body, bounds.server);
  return error ?? { kind: 'enqueue', prefix, body, lengthMs };
}

function toExpiringCountCommand(
  request: OfKind<'expiringCount'>,
  bounds: WriteLimits,
): Command | ClusterError {
  const { delta, rev: guard, lengthMs } = request;
  const path = checkPath(request.path, bounds.server);
  if (path instanceof ClusterError) return path;
  return (
    checkGrant({ lengthMs, window: 0 }, bounds) ?? { kind: 'count', path, delta, guard, lengthMs }
  );
}

function checkGrant(
  { lengthMs, window }: Pick<OfKind<'grant'>, 'lengthMs' | 'window'>,
  { tree: { leaseLengthMsMin: minMs, leaseLengthMsMax: maxMs, sessionWindowMax } }: WriteLimits,
): ClusterError | null {
  if (lengthMs < minMs || lengthMs > maxMs) {
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot grant a lease of ${lengthMs} ms: the length must be from ${minMs} to ${maxMs} ms`,
    );
  }
  if (window <= sessionWindowMax) return null;
  return new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot open a session with a window of ${window} requests: the limit is ${sessionWindowMax}`,
  );
}

function toTransaction(request: OfKind<'transact'>, bounds: WriteLimits): Command | ClusterError {
  const tooLarge = checkTransaction(request, bounds.tree);
  if (tooLarge !== null) return tooLarge;
  const compares: Compare[] = [];
  for (const [i, compare] of request.compares.entries()) {
    const path = checkPath(compare.path, bounds.server, 'compare');
    if (path instanceof ClusterError) return withTransactionContext(`compare ${i + 1}`, path);
    compares.push({ ...compare, path });
  }
  const ifTrue = toOperations(request.ifTrue, bounds);
  if (ifTrue instanceof ClusterError) return ifTrue;
  const ifFalse = toOperations(request.ifFalse, bounds);
  if (ifFalse instanceof ClusterError) return ifFalse;
  return { kind: 'transaction', compares, ifTrue, ifFalse };
}

function toOperations(
  operations: readonly NativeOperation[],
  bounds: WriteLimits,
): Operation[] | ClusterError {
  const list: Operation[] = [];
  for (const [i, operation] of operations.entries()) {
    const checked = toOperation(operation, bounds);
    if (checked instanceof ClusterError)
      return withTransactionContext(`operation ${i + 1}`, checked);
    list.push(checked);
  }
  return list;
}

function toOperation(operation: NativeOperation, bounds: WriteLimits): Operation | ClusterError {
  if (operation.kind !== 'get') return toWrite(operation, bounds);
  const path = checkPath(operation.path, bounds.server, 'get');
  return path instanceof ClusterError ? path : { kind: 'get', path };
}

const withTransactionContext = (what: string, { code, message }: ClusterError): ClusterError =>
  new ClusterError(code, `In ${what} of the transaction: ${message}`);

/** Applies the cluster's limits, counting the same way as the tree. */
function checkTransaction(
  { compares, ifTrue, ifFalse }: OfKind<'transact'>,
  { transactionOperationsMax, transactionBytesMax }: TreeLimits,
): ClusterError | null {
  const count = compares.length + ifTrue.length + ifFalse.length;
  if (count > transactionOperationsMax) {
    return new ClusterError(
      'ERR_TOO_LARGE',
      `Cannot run a transaction with ${count} compares and operations: the limit is ${transactionOperationsMax}`,
    );
  }
  const parts = [...compares, ...ifTrue, ...ifFalse];
  const bytes = transactionBytes(parts);
  if (bytes <= transactionBytesMax || findSoleWrite(parts) !== null) return null;
  return new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot run a transaction with ${bytes} bytes of paths and values: the limit is ${transactionBytesMax}`,
  );
}
