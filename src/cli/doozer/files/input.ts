import { createReadStream } from 'node:fs';
import { errorMessage } from '../../../base/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';

/** Reads a local file, which may also be a pipe. @throws CliError if it exceeds `bytesMax`. */
export async function readLocalFile(
  file: string,
  bytesMax: number,
  advice = '',
): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  try {
    // `end` is inclusive, so one byte more than the limit is read.
    for await (const chunk of createReadStream(file, { end: bytesMax }))
      chunks.push(chunk as Buffer);
  } catch (error) {
    const reason = errorMessage(error).replace(/^E[A-Z]+: ([^,]+),.*/s, '$1');
    throw new CliError(`Error: Cannot read "${file}": ${reason}${advice}`);
  }
  const bytes = Buffer.concat(chunks);
  if (bytes.length <= bytesMax) return bytes;
  throw new CliError(`Error: Cannot read "${file}": it has more than ${bytesMax} bytes`);
}
