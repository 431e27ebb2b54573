import { must, Ring } from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import {
  type CompactEvent,
  compactEvent,
  type Event,
  eventBodyBytes,
  expandEvent,
  type File,
} from '../tree/index.ts';

/**
 * Stores the event of each recent revision. There can be hundreds of thousands, so most are rebuilt
 * on demand: a write event consists of the written file, which is already in memory, and the file
 * that it replaced.
 */
export class PastEvents {
  readonly #traces: Ring<CompactEvent>;
  /** The replaced file of each event that is rebuilt on demand. */
  readonly #before: Ring<File>;
  /** Caches each event's size, which is cheaper than reading an old event again. */
  readonly #sizes: Ring<number>;
  /** For each deleted path, the revision of its last delete event. */
  readonly #deletedAt = new Map<Path, number>();

  constructor(first: number) {
    this.#traces = new Ring(first);
    this.#before = new Ring(first);
    this.#sizes = new Ring(first);
  }

  /** The oldest revision whose event is retained. */
  get first(): number {
    return this.#traces.first;
  }

  /** `event` is `null` for the initial revision, which has no event. */
  push(event: Event | null): void {
    const { trace: compact, before } = event === null ? noTrace : compactEvent(event);
    if (event !== null && event.kind !== 'set') this.#deletedAt.set(event.path, event.revision);
    this.#traces.push(compact);
    this.#before.push(before);
    this.#sizes.push(event === null ? 0 : event.path.length + eventBodyBytes(event));
  }

  at(revision: number): Event | null {
    const compact = this.#traces.at(revision);
    return compact === null ? null : expandEvent(compact, this.#before.at(revision));
  }

  /** Returns the revision of the last retained event that deleted `path`, or 0 if there is none. */
  goneAt(path: Path): number {
    return this.#deletedAt.get(path) ?? 0;
  }

  /** Returns the combined size of the event's path and bodies, in bytes. */
  sizeAt(revision: number): number {
    return must(this.#sizes.at(revision), 'the event must still be retained');
  }

  /** Evicts the oldest event. */
  shift(): void {
    const { first } = this;
    const compact = this.#traces.at(first);
    // Most events are stored as written files, so they are not deletes and need no lookup.
    const left = compact !== null && 'kind' in compact ? compact.path : null;
    if (left !== null && this.#deletedAt.get(left) === first) this.#deletedAt.delete(left);
    this.#traces.shift();
    this.#before.shift();
    this.#sizes.shift();
  }
}

const noTrace = { trace: null, before: null };
