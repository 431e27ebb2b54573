import { escapeControls } from '../../../base/index.ts';
import type { Terminal } from '../terminal.ts';

/** Output is written once this much has accumulated. */
const bytesPerWrite = 64 * 1024;

/**
 * Writes many small pieces to standard output in few writes, and returns their total size. As in
 * any other output, control characters in strings are escaped.
 */
export async function writeBuffered(
  terminal: Pick<Terminal, 'write'>,
  pieces: AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>,
): Promise<number> {
  const pending: Uint8Array[] = [];
  let [total, written] = [0, 0];
  for await (const piece of pieces) {
    const bytes = typeof piece === 'string' ? Buffer.from(escapeControls(piece, '\n\t')) : piece;
    pending.push(bytes);
    total += bytes.length;
    if (total - written < bytesPerWrite) continue;
    await terminal.write(Buffer.concat(pending.splice(0)));
    written = total;
  }
  if (total > written) await terminal.write(Buffer.concat(pending));
  return total;
}
