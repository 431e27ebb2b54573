import { ClusterError, keyRandomBits, unreachable } from '../../../../base/index.ts';
import {
  type Command,
  type Compare,
  checkKeysAsked,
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
import { checkBody, checkPath, checkPrefix } from '../common/checks.ts';
import type { ServerLimits } from '../common/client-connection.ts';

/** A request that is proposed as a command, with or without a session. */
export type WriteRequest = Extract<NativeRequest, { readonly session: unknown }>;
type OfKind<Kind extends WriteRequest['kind']> = Extract<WriteRequest, { readonly kind: Kind }>;

/** The limits of this node and of its cluster. */
export type Bounds = { readonly server: ServerLimits; readonly tree: TreeLimits };

/**
 * Validates `request` and converts it to a command. A request rejected here consumes no revision or
 * log entry. The tree performs the checks that depend on the state.
 */
export function commandOf(
  request: WriteRequest,
  bounds: Bounds,
  random: Random,
): Command | ClusterError {
  switch (request.kind) {
    case 'set':
    case 'delete':
    case 'create':
    case 'count':
      return writeOf(request, bounds);
    case 'nop':
      return { kind: 'nop' };
    case 'transact':
      return transactionOf(request, bounds);
    case 'grant':
      return checkGrant(request, bounds) ?? grantOf(request);
    case 'revoke':
      return { kind: 'revoke', lease: request.lease };
    case 'keys':
      return keysOf(request, random);
    default:
      return unreachable(request);
  }
}

function keysOf(
  { begin, count, form, skip, space, start }: OfKind<'keys'>,
  random: Random,
): Command | ClusterError {
  const wrong = checkKeysAsked({ begin, count, space });
  if (wrong !== null) return new ClusterError(wrong.code, wrong.detail);
  const [top = 0, ...rest] = random.bytes(Math.ceil(keyRandomBits / 8));
  const bits = rest.reduce((sum, byte) => sum * 256 + byte, top % 2 ** (keyRandomBits % 8));
  return { kind: 'takeKeys', space, form, count, random: bits, start, skip, begin };
}

type NativeWrite = Exclude<NativeOperation, { readonly kind: 'get' }>;

function writeOf(write: NativeWrite, { server }: Bounds): Write | ClusterError {
  if (write.kind === 'create') {
    const { prefix, body, lease } = write;
    const wrong = checkPrefix(prefix, server) ?? checkBody(prefix, body, server);
    return wrong ?? { kind: 'create', prefix, body, ...tied(lease) };
  }
  const path = checkPath(write.path, server);
  if (path instanceof ClusterError) return path;
  const guard = write.rev;
  switch (write.kind) {
    case 'set': {
      const { body, lease } = write;
      return checkBody(path, body, server) ?? { kind: 'set', path, body, guard, ...tied(lease) };
    }
    case 'delete':
      return { kind: 'delete', path, guard };
    case 'count':
      return { kind: 'count', path, delta: write.delta, guard };
    default:
      return unreachable(write);
  }
}

const tied = (lease: OfKind<'set'>['lease']): Pick<Extract<Write, { kind: 'set' }>, 'lease'> =>
  lease === 0 ? {} : { lease };

const grantOf = ({ lengthMs, window }: OfKind<'grant'>): Command => ({
  kind: 'grant',
  lengthMs,
  window,
});

function checkGrant(
  { lengthMs, window }: OfKind<'grant'>,
  { tree: { leaseLengthMsMin: least, leaseLengthMsMax: most, sessionWindowMax } }: Bounds,
): ClusterError | null {
  if (lengthMs < least || lengthMs > most) {
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot grant a lease of ${lengthMs} ms: the length must be from ${least} to ${most} ms`,
    );
  }
  if (window <= sessionWindowMax) return null;
  return new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot open a session with a window of ${window} requests: the limit is ${sessionWindowMax}`,
  );
}

function transactionOf(request: OfKind<'transact'>, bounds: Bounds): Command | ClusterError {
  const tooLarge = checkTransaction(request, bounds.tree);
  if (tooLarge !== null) return tooLarge;
  const compares: Compare[] = [];
  for (const [i, compare] of request.compares.entries()) {
    const path = checkPath(compare.path, bounds.server, 'compare');
    if (path instanceof ClusterError) return within(`compare ${i + 1}`, path);
    compares.push({ ...compare, path });
  }
  const ifTrue = operationsOf(request.ifTrue, bounds);
  if (ifTrue instanceof ClusterError) return ifTrue;
  const ifFalse = operationsOf(request.ifFalse, bounds);
  if (ifFalse instanceof ClusterError) return ifFalse;
  return { kind: 'transaction', compares, ifTrue, ifFalse };
}

function operationsOf(
  operations: readonly NativeOperation[],
  bounds: Bounds,
): Operation[] | ClusterError {
  const list: Operation[] = [];
  for (const [i, operation] of operations.entries()) {
    const checked = operationOf(operation, bounds);
    if (checked instanceof ClusterError) return within(`operation ${i + 1}`, checked);
    list.push(checked);
  }
  return list;
}

function operationOf(operation: NativeOperation, bounds: Bounds): Operation | ClusterError {
  if (operation.kind !== 'get') return writeOf(operation, bounds);
  const path = checkPath(operation.path, bounds.server, 'get');
  return path instanceof ClusterError ? path : { kind: 'get', path };
}

const within = (what: string, { code, message }: ClusterError): ClusterError =>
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
  const bytes = transactionBytes([...compares, ...ifTrue, ...ifFalse]);
  if (bytes <= transactionBytesMax) return null;
  return new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot run a transaction with ${bytes} bytes of paths and values: the limit is ${transactionBytesMax}`,
  );
}
