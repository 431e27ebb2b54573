import { sameBytes } from '../../src/base/index.ts';
import type { Event } from '../../src/core/tree/index.ts';
import { Violation } from '../witness.ts';
import type { NodeModel } from './node-log.ts';
import { describeEvent } from './tree/describe.ts';

/**
 * The global event history. Checks that revisions and events correspond one to one on every node,
 * across restarts and snapshots (`revision`), and that all nodes emit the same event for a revision
 * (`stateMachine`).
 */
export class EventTable {
  readonly #events: (Event | undefined)[] = [];
  #knownThroughRevision = 0;

  /** Every event through this revision is known. */
  get knownThroughRevision(): number {
    while (this.#events[this.#knownThroughRevision + 1] !== undefined) this.#knownThroughRevision++;
    return this.#knownThroughRevision;
  }

  /** The highest revision that any node has emitted. */
  get highestRevision(): number {
    return Math.max(0, this.#events.length - 1);
  }

  at(revision: number): Event | undefined {
    return this.#events[revision];
  }

  onStarted(node: NodeModel, revision: number): void {
    node.allowedNextRevisionRange = { min: 1, max: revision + 1 };
  }

  onSnapshotInstalled(node: NodeModel, oldest: number): void {
    const next = node.allowedNextRevisionRange?.min ?? 1;
    if (oldest + 1 < next) {
      throw new Violation(
        'revision',
        `${node.id} goes back from revision ${next - 1} to ${oldest} with a snapshot`,
      );
    }
    // The event at the snapshot's own revision may already have been emitted.
    node.allowedNextRevisionRange = {
      min: oldest,
      max: Math.max(oldest, Math.min(oldest + 1, next)),
    };
  }

  onEvent(node: NodeModel, event: Event): void {
    const { revision } = event;
    const { allowedNextRevisionRange: nextEventRevisions } = node;
    if (
      nextEventRevisions !== null &&
      (revision < nextEventRevisions.min || revision > nextEventRevisions.max)
    ) {
      throw new Violation(
        'revision',
        `${node.id} emits ${describeEvent(event)}, expected revision ${nextEventRevisions.min === nextEventRevisions.max ? nextEventRevisions.min : `${nextEventRevisions.min} to ${nextEventRevisions.max}`}`,
      );
    }
    node.allowedNextRevisionRange = { min: revision + 1, max: revision + 1 };
    const other = this.#events[revision];
    if (other === undefined) this.#events[revision] = event;
    else if (!isSameEvent(other, event)) {
      throw new Violation(
        'stateMachine',
        `${node.id} emits ${describeEvent(event)}, but other nodes emitted ${describeEvent(other)}`,
      );
    }
  }

  /** Checks that every revision has an event. */
  checkNoGaps(): void {
    if (this.knownThroughRevision === this.highestRevision) return;
    throw new Violation(
      'revision',
      `no node emitted an event at revision ${this.knownThroughRevision + 1}, although the latest revision is ${this.highestRevision}`,
    );
  }
}

export const isSameEvent = (a: Event, b: Event): boolean =>
  a === b || (a.kind === b.kind && a.path === b.path && sameBytes(a.body, b.body));
