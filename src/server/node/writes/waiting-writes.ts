import { type ClusterError, limits, Ring } from '../../../base/index.ts';
import type { Author, Command, EtcdOperation, EtcdTxn } from '../../../core/tree/index.ts';
import type { Write } from '../types.ts';

export type WaitingWrite = { readonly write: Write; readonly arrivedAtMs: number };

/**
 * The writes of one group keep their order. Each connection has its own `Author` object, and the
 * etcd API does not order concurrent calls. A write without an author overtakes no other.
 */
export type OrderGroup = Author | 'unordered' | null;

export const getOrderGroup = ({ author, command }: Write): OrderGroup =>
  author !== undefined && command.kind === 'etcd' ? 'unordered' : (author ?? null);

/**
 * The writes that wait, in order of arrival, for their values or until earlier writes release their
 * share of the quota or of the proposal queue. They have not been submitted, so a failure has no
 * effect. Their memory belongs to the requests, which hold it until the waiter is called.
 */
export class WaitingWrites {
  readonly #writes = new Ring<WaitingWrite>(0);
  readonly #lastWriteByGroup = new Map<OrderGroup, WaitingWrite>();

  get size(): number {
    return this.#writes.endIndex - this.#writes.firstIndex;
  }

  get isFull(): boolean {
    return this.size >= limits.waitingWritesMax;
  }

  get oldest(): WaitingWrite | null {
    return this.#writes.at(this.#writes.firstIndex);
  }

  /** Returns true if `write` need not follow any of the waiting writes. */
  mayBeOvertakenBy(write: Write): boolean {
    const group = getOrderGroup(write);
    return group === 'unordered' || (group !== null && !this.#lastWriteByGroup.has(group));
  }

  add(write: Write, arrivedAtMs: number): void {
    const waiting = { write, arrivedAtMs };
    this.#writes.push(waiting);
    this.#lastWriteByGroup.set(getOrderGroup(write), waiting);
  }

  removeOldest(): void {
    const oldest = this.#writes.shift();
    const group = oldest && getOrderGroup(oldest.write);
    if (this.#lastWriteByGroup.get(group) === oldest) this.#lastWriteByGroup.delete(group);
  }

  /** Fails the writes that arrived at or before `atMs`, and returns their number. */
  failArrivedBy(atMs: number, createError: () => ClusterError): number {
    const failed: Write[] = [];
    for (let next = this.oldest; next !== null && next.arrivedAtMs <= atMs; next = this.oldest) {
      this.removeOldest();
      failed.push(next.write);
    }
    if (failed.length === 0) return 0;
    const error = createError();
    for (const { waiter } of failed) waiter.onFailed(error);
    return failed.length;
  }
}

/**
 * Returns true for a command with which the cluster maintains itself. These are few and small, and
 * pass the writes of clients: a late expiry or lease deadline would affect every client.
 */
export function isClusterCommand({ command, author }: Write): boolean {
  if (author !== undefined) return false;
  switch (command.kind) {
    case 'expire':
    case 'expireFiles':
    case 'checkpoint':
    case 'publish':
    case 'found':
    case 'raiseVersion':
      return true;
    case 'set':
    case 'delete':
      return command.path.startsWith('/ctl/');
    case 'etcd':
      return ['compact', 'dropHistory', 'enable'].includes(command.action.kind);
    default:
      return false;
  }
}

/** Returns true for a command that may examine thousands of files, however small it is. */
export function isSlowToApply(command: Command): boolean {
  if (command.kind === 'deleteTree') return true;
  return command.kind === 'etcd' && command.action.kind === 'txn' && comparesRange(command.action);
}

function comparesRange({ compares, success, failure }: EtcdTxn): boolean {
  return (
    compares.some(({ rangeEnd }) => rangeEnd !== '') ||
    success.some(nestsRangeCompare) ||
    failure.some(nestsRangeCompare)
  );
}

const nestsRangeCompare = (operation: EtcdOperation): boolean =>
  operation.kind === 'txn' && comparesRange(operation);
