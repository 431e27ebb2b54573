import { expect, test } from 'vitest';
import { encodeJson, methods } from '../../../../../src/protocol/etcd/index.ts';
import { JsonFramer } from '../../../../../src/server/api/etcd/listener/json-lines.ts';

test('a watch gets its own fields and events, whichever events were encoded before', () => {
  const [a, b, c] = [{ kv: { key: 'a' } }, { kv: { key: 'b' } }, { kv: { key: 'c' } }];
  for (const [i, events] of [[a], [a], [a, b], [a, c], [], [a]].entries()) {
    const message = { header: { revision: i }, watchId: BigInt(i), events };
    const expected = `{"result":${encodeJson(methods.watch.response, message)}}\n`;
    expect(`${new JsonFramer(methods.watch).frameMessage(message)}`).toBe(expected);
  }
});
