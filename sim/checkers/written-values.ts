// Lets the checkers see evicted values. A simulated disk has no blocking read, so a node that
// touches an evicted value fails an assertion (V2).
import {
  type Event,
  eventFiles,
  type File,
  StoredFile,
  type TreeState,
} from '../../src/core/tree/index.ts';
import { computeChecksum } from '../../src/server/values/index.ts';
import { Violation } from '../witness.ts';

const isEvicted = (file: File | null | undefined): file is StoredFile =>
  file instanceof StoredFile && !file.isLoaded;

/** Returns the values of a state and of its etcd history that are only on disk. */
export function listEvicted({ files, etcd }: TreeState): StoredFile[] {
  const live = Array.from(files.entries(), ([, file]) => file);
  const changes = etcd?.history.slice(etcd.history.startPosition, etcd.history.endPosition) ?? [];
  return [...live, ...changes.map(({ previous }) => previous?.file)].filter(isEvicted);
}

/** Every value that a node of the run has written to a value file. */
export class WrittenValues {
  readonly #byChecksum = new Map<number, Uint8Array[]>();

  record(body: Uint8Array): void {
    const checksum = computeChecksum(body);
    const known = this.#byChecksum.get(checksum) ?? [];
    if (!known.some(({ length }) => length === body.length))
      this.#byChecksum.set(checksum, [...known, body]);
  }

  /** Runs `inspect` while all values of these states are in memory, unnoticed by their nodes. */
  inspectStates<T>(states: readonly TreeState[], inspect: () => T): T {
    return this.#withBodies(states.flatMap(listEvicted), inspect);
  }

  /** Returns a copy of an event that does not depend on its node's disk. */
  detachEvent(event: Event): Event {
    return this.#withBodies(eventFiles(event, true).filter(isEvicted), () => {
      const { kind, path, revision, by, wallSeconds, lease, previous } = event;
      // `event.body` would cache the value, and hide a later blocking read.
      const { body } = eventFiles(event, false)[0] ?? event;
      return { kind, path, revision, by, wallSeconds, lease, body, previous };
    });
  }

  #withBodies<T>(evicted: readonly StoredFile[], inspect: () => T): T {
    for (const file of evicted) {
      const body = this.#byChecksum
        .get(file.checksum)
        ?.find(({ length }) => length === file.length);
      if (body === undefined)
        throw new Violation('values', 'a node evicted a value that was never written');
      file.restoreBody(body);
    }
    try {
      return inspect();
    } finally {
      for (const file of evicted) file.evictBody();
    }
  }
}
