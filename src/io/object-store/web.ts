import { joined, limits, textOf } from '../../base/index.ts';

export type Fetch = (url: string | URL, init: RequestInit) => Promise<Response>;

/** Reads a response body. @throws if it is truncated or longer than `bytesMax` */
export async function bodyOf(
  response: Response,
  bytesMax: number,
  onChunk?: () => void,
): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of response.body ?? []) {
    onChunk?.();
    pieces.push(piece);
    bytes += piece.length;
    if (bytes > bytesMax) throw new Error(`the response exceeds ${bytesMax} bytes`);
  }
  const [only] = pieces;
  if (only !== undefined && pieces.length === 1) return only;
  return joined(pieces);
}

/** @throws if there is no response, or it is too long */
export async function fetchText(
  url: string,
  init: RequestInit,
  send: Fetch,
): Promise<{ readonly status: number; readonly text: string }> {
  const response = await send(url, { redirect: 'manual', ...init });
  return {
    status: response.status,
    text: textOf(await bodyOf(response, limits.storeAnswerBytesMax)),
  };
}
