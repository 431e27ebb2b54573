import { type Path, parentPath } from '../../core/paths/index.ts';
import type { UsageEntry } from '../../protocol/native/index.ts';

/** Adds up the entries of `usage` responses, so that each directory includes everything below it. */
export class UsageTotals {
  readonly #rootPath: string;
  readonly #totalsByPath = new Map<string, UsageEntry>();

  constructor(rootPath: string) {
    this.#rootPath = rootPath;
  }

  /** The totals in walk order. */
  get entries(): UsageEntry[] {
    return [...this.#totalsByPath.values()];
  }

  add(entry: UsageEntry): void {
    const parent = entry.path === this.#rootPath ? null : parentPath(entry.path as Path);
    if (parent !== null) this.add({ ...entry, path: parent, isDirectory: true });
    const earlier = this.#totalsByPath.get(entry.path);
    const { files = 0, valueBytes = 0, bytes = 0, diskOnlyBytes = 0 } = earlier ?? {};
    this.#totalsByPath.set(entry.path, {
      ...entry,
      files: files + entry.files,
      valueBytes: valueBytes + entry.valueBytes,
      bytes: bytes + entry.bytes,
      ...(entry.diskOnlyBytes !== undefined && {
        diskOnlyBytes: diskOnlyBytes + entry.diskOnlyBytes,
      }),
    });
  }
}
