// Orders the changes that wait for a validation. A change waits only for those that share a document with it.
import type { ConfigFile, Position } from '../snapshot.ts';

/** Changes that appear together. */
export type Batch = {
  /** By name; `null` for a deletion. */
  readonly files: Map<string, ConfigFile | null>;
  /** Such a document does not keep its value, even if it was created again. */
  readonly deleted: Set<string>;
  /** The state before its oldest change. */
  readonly before: Position | null;
  readonly sequence: number;
};

/** A document is in at most one running and one waiting batch, which bounds the backlog. */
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

  /** Returns the waiting batch that has the changes. Those that share a document become one. */
  add(files: Batch['files'], before: Position | null): Batch {
    const related = this.#listWaiting(files.keys()).sort((a, b) => a.sequence - b.sequence);
    const sequence = ++this.#lastSequence;
    const batch: Batch = related.shift() ?? {
      files: new Map(),
      deleted: new Set(),
      before,
      sequence,
    };
    for (const other of related) {
      this.#all.delete(other);
      for (const name of other.deleted) batch.deleted.add(name);
    }
    for (const changes of [...related.map((other) => other.files), files]) {
      for (const [name, file] of changes) {
        batch.files.set(name, file);
        if (file === null) batch.deleted.add(name);
        this.#waitingByName.set(name, batch);
      }
    }
    this.#all.add(batch);
    return batch;
  }

  /** Marks a waiting batch as running, unless one of its documents is in a running one. */
  tryStart(batch: Batch): boolean {
    for (const name of batch.files.keys()) if (this.#runningByName.has(name)) return false;
    for (const name of batch.files.keys()) {
      this.#waitingByName.delete(name);
      this.#runningByName.set(name, batch);
    }
    return true;
  }

  /** Adds a document that is in no batch to a running one. */
  extend(batch: Batch, name: string, file: ConfigFile): void {
    batch.files.set(name, file);
    this.#runningByName.set(name, batch);
  }

  /** Removes a running batch, and returns those that have waited for it. The first one delays all others. */
  finish(batch: Batch): Batch[] {
    this.#all.delete(batch);
    for (const name of batch.files.keys()) this.#runningByName.delete(name);
    return batch.before === null ? [...this.#all] : this.#listWaiting(batch.files.keys());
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
