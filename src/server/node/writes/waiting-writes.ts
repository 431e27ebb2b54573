import { type ChangeTag, type ClusterError, limits, Ring } from '../../../base/index.ts';
import type {
  Author,
  Command,
  EtcdOperation,
  EtcdTxn,
  InSession,
} from '../../../core/tree/index.ts';
import type { ProposalWaiter } from '../types.ts';

export type Write = {
  readonly command: Command;
  readonly waiter: ProposalWaiter;
  readonly inSession: InSession;
  readonly author: Author | null;
  readonly changeTag?: ChangeTag | undefined;
  readonly arrivedAtMs: number;
};

type AuthoredCommand = Pick<Write, 'author' | 'command'>;

/**
 * The writes of one group keep their order. Each connection has its own `Author` object, and the
 * etcd API does not order concurrent calls. A write without an author overtakes no other.
 */
export type OrderGroup = Author | 'unordered' | null;

export const getOrderGroup = ({ author, command }: AuthoredCommand): OrderGroup =>
  author !== null && command.kind === 'etcd' ? 'unordered' : author;

/**
 * The writes that wait, in order of arrival, for their values or until earlier writes release their
 * share of the quota or of the proposal queue. They have not been submitted, so a failure has no
 * effect. Their memory belongs to the requests, which hold it until the waiter is called.
 */
export class WaitingWrites<W extends Omit<Write, 'inSession'> = Write> {
  readonly #writes = new Ring<W>(0);
  readonly #lastWriteByGroup = new Map<OrderGroup, W>();

  get size(): number {
    return this.#writes.endIndex - this.#writes.firstIndex;
  }

  get isFull(): boolean {
    return this.size >= limits.waitingWritesMax;
  }

  get oldest(): W | null {
    return this.#writes.at(this.#writes.firstIndex);
  }

  /** Returns true if `write` need not follow any of the waiting writes. */
  mayBeOvertakenBy(write: AuthoredCommand): boolean {
    const group = getOrderGroup(write);
    return group === 'unordered' || (group !== null && !this.#lastWriteByGroup.has(group));
  }

  add(write: W): void {
    this.#writes.push(write);
    this.#lastWriteByGroup.set(getOrderGroup(write), write);
  }

  removeOldest(): void {
    const write = this.#writes.shift();
    const group = write && getOrderGroup(write);
    if (this.#lastWriteByGroup.get(group) === write) this.#lastWriteByGroup.delete(group);
  }

  /** Fails the writes that arrived at or before `atMs`, and returns their number. */
  failArrivedBy(atMs: number, createError: () => ClusterError): number {
    const failed: W[] = [];
    for (
      let write = this.oldest;
      write !== null && write.arrivedAtMs <= atMs;
      write = this.oldest
    ) {
      this.removeOldest();
      failed.push(write);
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
export function isClusterCommand({ command, author }: AuthoredCommand): boolean {
  if (author !== null) return false;
  switch (command.kind) {
    case 'expire':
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
