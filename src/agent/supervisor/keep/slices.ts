// The watchdog kills this process if its event loop is blocked for a few seconds, so work on a
// large file list runs in slices.
import { setImmediate as turn } from 'node:timers/promises';

export const filesPerSlice = 500;

/** Returns the JSON of `{ ...head, [key]: items }`. `head` must not be empty. */
export async function encodeInSlices(
  head: object,
  key: string,
  items: readonly unknown[],
): Promise<Buffer> {
  const chunks = [Buffer.from(`${JSON.stringify(head).slice(0, -1)},"${key}":[`)];
  for (let from = 0; from < items.length; from += filesPerSlice) {
    const json = JSON.stringify(items.slice(from, from + filesPerSlice)).slice(1, -1);
    chunks.push(Buffer.from(from === 0 ? json : `,${json}`));
    await turn();
  }
  return Buffer.concat([...chunks, Buffer.from(']}')]);
}
