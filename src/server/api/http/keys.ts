import { createKeyGetter, keyForms } from '../../../base/index.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { mediaTypes, StreamedResponse } from './response.ts';
import { withoutSession } from './write.ts';

/** The number of keys per response chunk. */
const keysPerChunk = 10_000;

/** Handles POST /v1/keys/SPACE. Responds with one key per line, or with JSON. */
export async function takeKeys(exchange: Exchange, space: string): Promise<void> {
  const { parameters, request, response, session } = exchange;
  const { headers } = request;
  if (Number(headers['content-length'] ?? 0) > 0 || headers['transfer-encoding'] !== undefined) {
    const detail = 'This request takes no body: pass parameters in the URL, as in "?n=1000"';
    throw new Problem('ERR_BAD_ARGUMENT', detail);
  }
  const set = await session.request({
    ...{ kind: 'keys', tag: session.nextTag(), space, ...withoutSession },
    count: parameters.integer('n') ?? 1,
    form: parameters.choice('form', keyForms),
    start: parameters.integer('start'),
    skip: parameters.integer('skip'),
    begin: null,
  });
  const isJson = /\bapplication\/json\b/i.test(headers.accept ?? '');
  const parts = new StreamedResponse(response, isJson ? mediaTypes.json : mediaTypes.text);
  const keyAt = createKeyGetter(set);
  const textAt = (index: number) => (isJson ? JSON.stringify(keyAt(index)) : `${keyAt(index)}\n`);
  for (let at = 0; at < set.count; at += keysPerChunk) {
    const length = Math.min(keysPerChunk, set.count - at);
    const texts = Array.from({ length }, (_, i) => textAt(at + i));
    const before = isJson ? (at === 0 ? '{"keys":[' : ',') : '';
    await parts.write(before + texts.join(isJson ? ',' : ''));
  }
  parts.end(isJson ? ']}\n' : '');
}
