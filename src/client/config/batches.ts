// Orders the changes that wait for a validation. A change waits only for those that share an entry with it.
import type { Position } from './snapshot.ts';
import type { Entry, EntryChanges } from './subject.ts';

/** Changes that appear together. */
export type Batch = {
  readonly entries: EntryChanges;
  /** Such an entry does not keep its value, even if it was created again. */
  readonly deleted: Set<string>;
  /** The state before its oldest change. */
  readonly before: Position | null;
  /** The origin of its newest change. */
  origin: Position['origin'];
  readonly sequence: number;
};

/** An entry is in at most one running and one waiting batch, which bounds the backlog. */
export class Batches {
  /** In the order of their oldest changes. */
  readonly #all = new Set<Batch>();
  readonly #runningByName = new Map<string, Batch>();
  readonly #waitingByName = new Map<string, Batch>();
  #lastSequence = 0;

  get oldest(): Batch | undefined {
    return this.#all.values().next().value;
  }

  has(name: string): boolean {
    return this.#runningByName.has(name) || this.#waitingByName.has(name);
  }

  listNames(): string[] {
    return [...this.#runningByName.keys(), ...this.#waitingByName.keys()];
  }

  /** Returns the waiting batch that has the changes. Those that share an entry become one. */
  add(entries: EntryChanges, before: Position | null, origin: Position['origin']): Batch {
    const related = this.#listWaiting(entries.keys()).sort((a, b) => a.sequence - b.sequence);
    const sequence = ++this.#lastSequence;
    const batch: Batch = related.shift() ?? {
      entries: new Map(),
      deleted: new Set(),
      before,
      origin,
      sequence,
    };
    batch.origin = origin;
    for (const other of related) {
      this.#all.delete(other);
      for (const name of other.deleted) batch.deleted.add(name);
    }
    for (const changes of [...related.map((other) => other.entries), entries]) {
      for (const [name, entry] of changes) {
        batch.entries.set(name, entry);
        if (entry === null) batch.deleted.add(name);
        this.#waitingByName.set(name, batch);
      }
    }
    this.#all.add(batch);
    return batch;
  }

  /** Marks a waiting batch as running, unless one of its entries is in a running one. */
  tryStart(batch: Batch): boolean {
    for (const name of batch.entries.keys()) if (this.#runningByName.has(name)) return false;
    for (const name of batch.entries.keys()) {
      this.#waitingByName.delete(name);
      this.#runningByName.set(name, batch);
    }
    return true;
  }

  /** Adds an entry that is in no batch to a running one. */
  extend(batch: Batch, entry: Entry): void {
    batch.entries.set(entry.name, entry);
    this.#runningByName.set(entry.name, batch);
  }

  /** Removes a running batch, and returns those that have waited for it. The first one delays all others. */
  finish(batch: Batch): Batch[] {
    this.#all.delete(batch);
    for (const name of batch.entries.keys()) this.#runningByName.delete(name);
    return batch.before === null ? [...this.#all] : this.#listWaiting(batch.entries.keys());
  }

  #listWaiting(names: Iterable<string>): Batch[] {
    const found = new Set<Batch>();
    for (const name of names) {
      const batch = this.#waitingByName.get(name);
      if (batch !== undefined) found.add(batch);
    }
    return [...found];
  }
}
