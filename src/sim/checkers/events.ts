import { sameBytes } from '../../base/index.ts';
import { describeEvent, type Event } from '../../core/tree/index.ts';
import { Violation } from '../witness.ts';
import type { NodeLog } from './node-log.ts';

/**
 * The global event history. Checks that revisions and events correspond one to one on every node,
 * across restarts and snapshots (`revision`), and that all nodes emit the same event for a revision
 * (`stateMachine`).
 */
export class EventTable {
  readonly #events: (Event | undefined)[] = [];
  #known = 0;

  /** Every event through this revision is known. */
  get known(): number {
    while (this.#events[this.#known + 1] !== undefined) this.#known++;
    return this.#known;
  }

  /** The highest revision that any node has emitted. */
  get newest(): number {
    return Math.max(0, this.#events.length - 1);
  }

  at(revision: number): Event | undefined {
    return this.#events[revision];
  }

  started(node: NodeLog, revision: number): void {
    node.nextEvent = { least: 1, most: revision + 1 };
  }

  jumped(node: NodeLog, oldest: number): void {
    const next = node.nextEvent?.least ?? 1;
    if (oldest + 1 < next) {
      throw new Violation(
        'revision',
        `${node.id} goes back from revision ${next - 1} to ${oldest} with a snapshot`,
      );
    }
    // The event at the snapshot's own revision may already have been emitted.
    node.nextEvent = { least: oldest, most: Math.max(oldest, Math.min(oldest + 1, next)) };
  }

  event(node: NodeLog, event: Event): void {
    const { revision } = event;
    const { nextEvent } = node;
    if (nextEvent !== null && (revision < nextEvent.least || revision > nextEvent.most)) {
      throw new Violation(
        'revision',
        `${node.id} emits ${describeEvent(event)}, expected revision ${nextEvent.least === nextEvent.most ? nextEvent.least : `${nextEvent.least} to ${nextEvent.most}`}`,
      );
    }
    node.nextEvent = { least: revision + 1, most: revision + 1 };
    const other = this.#events[revision];
    if (other === undefined) this.#events[revision] = event;
    else if (!sameEvent(other, event)) {
      throw new Violation(
        'stateMachine',
        `${node.id} emits ${describeEvent(event)}, but other nodes emitted ${describeEvent(other)}`,
      );
    }
  }

  /** Checks that every revision has an event. */
  checkNoGaps(): void {
    if (this.known === this.newest) return;
    throw new Violation(
      'revision',
      `no node emitted an event at revision ${this.known + 1}, although the latest revision is ${this.newest}`,
    );
  }
}

export const sameEvent = (a: Event, b: Event): boolean =>
  a === b || (a.kind === b.kind && a.path === b.path && sameBytes(a.body, b.body));
