import { type Path, parentPath } from '../../core/paths/index.ts';
import type { UsageEntry } from '../../protocol/native/index.ts';

/** Adds up the entries of `usage` responses, so that each directory includes everything below it. */
export class UsageTotals {
  readonly #top: string;
  readonly #totals = new Map<string, UsageEntry>();

  constructor(top: string) {
    this.#top = top;
  }

  /** The totals in walk order. */
  get entries(): UsageEntry[] {
    return [...this.#totals.values()];
  }

  add(entry: UsageEntry): void {
    const parent = entry.path === this.#top ? null : parentPath(entry.path as Path);
    if (parent !== null) this.add({ ...entry, path: parent, isDirectory: true });
    const { files = 0, valueBytes = 0, bytes = 0 } = this.#totals.get(entry.path) ?? {};
    this.#totals.set(entry.path, {
      ...entry,
      files: files + entry.files,
      valueBytes: valueBytes + entry.valueBytes,
      bytes: bytes + entry.bytes,
    });
  }
}
