import { keyForms, keysIn } from '../../../base/index.ts';
import { mediaTypes, Parts } from './answer.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { alone } from './write.ts';

/** The number of keys per response chunk. */
const keysAtOnce = 10_000;

/** Handles POST /v1/keys/SPACE. Responds with one key per line, or with JSON. */
export async function takeKeys(exchange: Exchange, space: string): Promise<void> {
  const { parameters, request, response, session } = exchange;
  const { headers } = request;
  if (Number(headers['content-length'] ?? 0) > 0 || headers['transfer-encoding'] !== undefined) {
    const words = 'This request takes no body: pass parameters in the URL, as in "?n=1000"';
    throw new Problem('ERR_BAD_ARGUMENT', words);
  }
  const set = await session.ask({
    ...{ kind: 'keys', tag: session.tag(), space, ...alone },
    count: parameters.whole('n') ?? 1,
    form: parameters.word('form', keyForms),
    start: parameters.whole('start'),
    skip: parameters.whole('skip'),
    begin: null,
  });
  const isJson = /\bapplication\/json\b/i.test(headers.accept ?? '');
  const parts = new Parts(response, isJson ? mediaTypes.json : mediaTypes.text);
  const keyAt = keysIn(set);
  const textAt = (place: number) => (isJson ? JSON.stringify(keyAt(place)) : `${keyAt(place)}\n`);
  for (let at = 0; at < set.count; at += keysAtOnce) {
    const length = Math.min(keysAtOnce, set.count - at);
    const texts = Array.from({ length }, (_, i) => textAt(at + i));
    const before = isJson ? (at === 0 ? '{"keys":[' : ',') : '';
    await parts.write(before + texts.join(isJson ? ',' : ''));
  }
  parts.end(isJson ? ']}\n' : '');
}
