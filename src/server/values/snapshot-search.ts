// Searches snapshots for copies of damaged values, without building their trees.
import { SnapshotValueScanner } from '../../core/tree/index.ts';
import type { SnapshotSource } from '../../io/interfaces/index.ts';
import { createValueMatcher, type OnValueFound, type ValueSummary } from './copies.ts';
import type { ValueFiles } from './files.ts';
import { isLocalSnapshot, listSections, readSection } from './portable.ts';

const chunkBytes = 256 * 1024;

export async function findInPortableSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  wanted: readonly ValueSummary[],
  onFound: OnValueFound,
): Promise<void> {
  const [match, scanner] = [createValueMatcher(wanted), new SnapshotValueScanner()];
  for await (const chunk of chunks) {
    for (const body of scanner.scan(chunk))
      for (const position of match(body)) await onFound(position, new Uint8Array(body));
  }
}

/** Searches a snapshot of either form. Of a local one, it reads only the wanted values in `files`. */
export async function findInSnapshot(
  source: SnapshotSource,
  files: ValueFiles,
  wanted: readonly ValueSummary[],
  onFound: OnValueFound,
): Promise<void> {
  if (!(await isLocalSnapshot(source)))
    return findInPortableSnapshot(readChunks(source), wanted, onFound);
  const match = createValueMatcher(wanted);
  const checksums = new Set(wanted.map(({ checksum }) => checksum));
  for (const section of await listSections(source)) {
    const { references } = await readSection(source, section);
    const reads = references
      .filter((it) => checksums.has(it.checksum))
      .map((it) => files.resolve(it));
    for (const body of (await files.read(reads)).filter((it) => it !== null))
      for (const position of match(body)) await onFound(position, new Uint8Array(body));
  }
}

async function* readChunks(source: SnapshotSource): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < source.sizeBytes; at += chunkBytes) yield source.read(at, chunkBytes);
}
