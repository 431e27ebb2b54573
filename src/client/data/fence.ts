// Implements a lock's `guard` as an option of writes: each write becomes a transaction that compares it.
import { ClusterError, isRecord } from '../../base/index.ts';
import { sequencePath } from '../../core/paths/index.ts';
import type { NativeOperation, NativeReply } from '../../protocol/native/index.ts';
import type { CallOptions } from '../common/index.ts';
import type { Requests } from '../transport/index.ts';
import type { Branches, Compare } from './transaction.ts';

/** The options of a write that may be fenced. */
export type Guarded<Options> =
  | Options
  | (Options & {
      /** The `guard` of a lock or leadership. The write fails with ERR_LOCK_LOST unless that is still held. */
      readonly guard: Compare;
    });

/** The compare of a lock's guard. */
export type Fence = Extract<Compare, { readonly kind: 'created' | 'changed' }>;

/** A fence adds a compare and a read to each transaction. */
export const fencePartCount = 2;

type Send = Requests['send'];
type Decided = Extract<NativeReply, { readonly kind: 'decided' }>;

/** Returns true even if the guard is `undefined`, because ignoring it would leave the write unfenced. */
export const hasGuard = (options: unknown): options is { readonly guard: unknown } =>
  isRecord(options) && 'guard' in options;

/** @throws TypeError unless `guard` is that of a lock. */
export function toFence(guard: unknown): Fence {
  const { kind, path, relation } = Object(guard) as Partial<Fence>;
  if (kind === 'created' && relation === 'equal' && typeof path === 'string') return guard as Fence;
  throw new TypeError(`The guard must be lock.guard, ${explainInvalidGuard(guard)}`);
}

function explainInvalidGuard(guard: unknown): string {
  if (typeof guard === 'number')
    return `not the number ${guard}; lock.token is for other systems, and the conditions on a revision are "ifRevision", "ifAbsent" and "unchangedSince"`;
  if (!isRecord(guard)) return `not ${guard === null ? 'null' : `a value of type ${typeof guard}`}`;
  return 'guard' in guard
    ? 'not the lock itself'
    : 'so use a compare in a transaction for this one';
}

/** Returns a `send` for writes that take effect only while `fence` holds. Its path is absolute. */
export function createFencedSend(
  requests: Requests,
  fence: Fence,
  onFailed: (compares: readonly Compare[]) => void,
): Send {
  const check = { kind: 'get', path: fence.path } as const;

  async function transact(
    action: string,
    request: Branches,
    options: CallOptions,
    overrides: Parameters<Send>[3],
  ): Promise<Decided> {
    const { compares, ifFalse } = request;
    if (ifFalse.some(({ kind }) => kind !== 'get'))
      throw new TypeError('A transaction with a "guard" cannot write in "ifFalse"');
    const fenced = { compares: [fence, ...compares], ifFalse: [check, ...ifFalse] };
    const transaction = { ...request, ...fenced, kind: 'transact' } as const;
    let reply: Decided;
    try {
      reply = await requests.send<'transact'>(action, transaction, options, overrides);
    } catch (error) {
      onFailed([fence]);
      throw error;
    }
    if (reply.succeeded) return reply;
    const [read, ...results] = reply.results;
    if (read?.kind === 'read' && read.file?.created === fence.revision)
      return { ...reply, results };
    onFailed([fence]);
    throw new ClusterError(
      'ERR_LOCK_LOST',
      `${action}: the lock "${fence.path}" is no longer held`,
    );
  }

  const send = async (
    action: string,
    request: NativeOperation | (Branches & { readonly kind: 'transact' }),
    options: CallOptions,
    overrides: Parameters<Send>[3],
  ): Promise<object> => {
    if (request.kind === 'transact') return transact(action, request, options, overrides);
    const branches = { compares: [], ifTrue: [request], ifFalse: [] };
    const { results, revision } = await transact(action, branches, options, overrides);
    return request.kind === 'create'
      ? { path: sequencePath(request.prefix, revision), revision }
      : { revision, ...results[0] };
  };
  const traced: typeof send = (...args) => requests.traceInstead(args[1], () => send(...args));
  return traced as Send;
}

/** How a namespace sends its writes. */
export type Senders = {
  readonly requests: Requests;
  /** Sends the writes of a lock's holder. `null` for those without a lock's guard. */
  readonly sendFenced: Send | null;
};
