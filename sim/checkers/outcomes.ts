import type { ClientHistory, HistoryOperation } from '../history.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { getReadRevision, ReadChecker, type ReadCheckerDeps } from './reads.ts';
import { formatOperation } from './text.ts';
import type { WriteChecker } from './writes.ts';

export type OutcomeCheckerDeps = ReadCheckerDeps & {
  readonly history: Pick<ClientHistory, 'operations'>;
  readonly counts: Counts;
  readonly writeChecker: WriteChecker;
  readonly hasMonotonicRevisions: (workload: string) => boolean;
  readonly hasSession: (workload: string) => boolean;
};

/** The client library's default timeout is at least this long. */
const timeoutMsMin = 5000;

/**
 * Checks the responses to clients in real-time order. The event history orders all writes, so a run
 * is linearizable if every operation can be assigned a revision that is neither before that of an
 * operation completed before it started, nor after what was applied when it completed. The earliest
 * such revision is the best choice, because it constrains later operations least.
 *
 * - `outcome`: a write in a session has an unknown outcome only if the session was lost or the
 *   client gave up.
 * - `session`: the revisions that one client sees never decrease.
 */
export class OutcomeChecker {
  readonly #deps: OutcomeCheckerDeps;
  readonly #readChecker: ReadChecker;
  /** The highest revision assigned to any completed operation. */
  #highestCompletedRevision = 0;
  readonly #minRevisionByOperation: number[] = [];
  /** The highest revision that each client has seen. */
  readonly #seenRevisionByClient = new Map<string, number>();
  readonly #clientRevisionAtStartByOperation: number[] = [];

  constructor(deps: OutcomeCheckerDeps) {
    this.#deps = deps;
    this.#readChecker = new ReadChecker(deps);
  }

  check(): void {
    const { history, writeChecker } = this.#deps;
    const moments: { readonly logicalTime: number; readonly handle: () => void }[] = [];
    for (const operation of history.operations) {
      this.#countCoverage(operation);
      const { beganAt, endedAt } = operation;
      moments.push({ logicalTime: beganAt, handle: () => this.#onOperationStarted(operation) });
      if (endedAt !== null)
        moments.push({ logicalTime: endedAt, handle: () => this.#onOperationEnded(operation) });
    }
    for (const { handle } of moments.sort((a, b) => a.logicalTime - b.logicalTime)) handle();
    for (const operation of history.operations) {
      if (operation.endedAt === null) writeChecker.linearize(operation, operation.floor);
    }
    writeChecker.checkUnmarkedRequests();
  }

  #onOperationStarted({ n, workload, floor }: HistoryOperation): void {
    this.#minRevisionByOperation[n] = Math.max(floor, this.#highestCompletedRevision);
    this.#clientRevisionAtStartByOperation[n] = this.#seenRevisionByClient.get(workload) ?? 0;
  }

  #onOperationEnded(operation: HistoryOperation): void {
    const floor = this.#minRevisionByOperation[operation.n] ?? 0;
    this.#checkOutcomeIsKnown(operation);
    const linearizedAt =
      this.#deps.writeChecker.linearize(operation, floor) ??
      this.#readChecker.linearize(operation, floor) ??
      0;
    if (linearizedAt > this.#highestCompletedRevision)
      this.#highestCompletedRevision = linearizedAt;
    this.#checkMonotonicRevisions(operation, linearizedAt);
  }

  /**
   * Checks that a request in a session has a known outcome, unless the client gave up or the
   * session was lost.
   */
  #checkOutcomeIsKnown(operation: HistoryOperation): void {
    const { workload, told, tookMs, asked } = operation;
    if (told?.kind !== 'unknown' || !this.#deps.hasSession(workload)) return;
    if (told.code === 'ERR_CANCELLED' || told.code === 'ERR_SESSION_LOST') return;
    if (told.code === 'ERR_OUTCOME_UNKNOWN' && tookMs >= timeoutMsMin) return;
    // The library may have prefetched the keys before the caller requested them.
    if (asked.kind === 'keys' && told.code === 'ERR_OUTCOME_UNKNOWN') return;
    // A renewal is idempotent and is not sent within a session. The client gives up early if another
    // attempt as long as the last one would exceed the timeout.
    if (asked.kind === 'renew' && tookMs >= timeoutMsMin / 2) return;
    throw new Violation(
      'outcome',
      `the outcome is unknown after ${tookMs.toFixed(1)} ms: ${formatOperation(operation)}`,
    );
  }

  #checkMonotonicRevisions(operation: HistoryOperation, linearizedAt: number): void {
    const { workload, told, n, asked } = operation;
    if (told === null || told.kind === 'refused') return;
    const isNear = 'least' in asked && asked.least !== undefined;
    const revision =
      told.kind === 'revision' ? told.revision : (getReadRevision(told) ?? linearizedAt);
    const seen = this.#clientRevisionAtStartByOperation[n] ?? 0;
    const mayBeOld = told.kind !== 'revision' && (!isNear || getReadRevision(told) === null);
    if (!mayBeOld && revision < seen && this.#deps.hasMonotonicRevisions(workload)) {
      throw new Violation(
        'session',
        `${workload} had seen revision ${seen}: ${formatOperation(operation)}`,
      );
    }
    if (isNear) this.#deps.counts.nearReads++;
    if (revision > (this.#seenRevisionByClient.get(workload) ?? 0))
      this.#seenRevisionByClient.set(workload, revision);
  }

  #countCoverage({ asked, told }: HistoryOperation): void {
    const { counts } = this.#deps;
    counts.operations++;
    if (asked.kind === 'wait') counts.waits++;
    else if (['get', 'stat', 'list', 'walk', 'rev', 'renew'].includes(asked.kind)) counts.reads++;
    else counts.writes++;
    if (told?.kind === 'refused') counts.refused++;
    if (told === null || told.kind === 'unknown') counts.unknown++;
  }
}
