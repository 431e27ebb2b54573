// Sends one operation as a request of its own, for the commands that have the original doozer's condition.
import { must } from '../../base/index.ts';
import type { CallOptions } from '../common/index.ts';
import { estimateWriteSize } from '../common/index.ts';
import type { Requests } from '../transport/index.ts';
import type { PathPrefix } from './path-prefix.ts';
import type { OperationOf } from './transaction.ts';
import type { Counted } from './types.ts';

type Route = { readonly requests: Requests; readonly prefix: PathPrefix };

/** Keeps `sendAlone` out of the public type of `Namespace`. */
const routeByClient = new WeakMap<object, Route>();

export function registerRoute(client: object, route: Route): void {
  routeByClient.set(client, route);
}

/**
 * Sends the result of `put`, `del` or `count` through a namespace, without a transaction. Unlike the
 * namespace's methods it can have `unchangedSince`, and a transaction's limits do not apply.
 */
export function sendAlone(
  client: object,
  operation: OperationOf<'count'>,
  options?: CallOptions,
): Promise<Counted>;
export function sendAlone(
  client: object,
  operation: OperationOf<'set' | 'delete'>,
  options?: CallOptions,
): Promise<{ readonly revision: number }>;
export async function sendAlone(
  client: object,
  operation: OperationOf<'set' | 'delete' | 'count'>,
  options: CallOptions = {},
): Promise<{ readonly revision: number }> {
  const { prefix, requests } = must(routeByClient.get(client), 'the client must be a namespace');
  const { kind, path } = operation;
  const action = `Cannot ${kind} ${JSON.stringify(path)}`;
  const size = kind === 'set' ? { sizeBytes: estimateWriteSize(action, path, operation.body) } : {};
  return requests.send(action, { ...operation, path: prefix.prepend(path) }, options, size);
}
