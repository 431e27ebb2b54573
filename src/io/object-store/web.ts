import { concatBytes } from '../../base/index.ts';

export type Fetch = (url: string | URL, init: RequestInit) => Promise<Response>;

/** Reads a response body. @throws if it is truncated or longer than `bytesMax` */
export async function readResponseBody(
  response: Response,
  bytesMax: number,
  onChunk?: () => void,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body ?? []) {
    onChunk?.();
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the response exceeds ${bytesMax} bytes`);
  }
  const [only] = chunks;
  if (only !== undefined && chunks.length === 1) return only;
  return concatBytes(chunks);
}
