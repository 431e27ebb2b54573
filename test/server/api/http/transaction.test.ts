import { expect, test } from 'vitest';
import { ServedNode } from '../listeners/support/served.ts';
import { sendRequest } from './support/request.ts';

async function open() {
  const served = await ServedNode.open();
  served.node.found();
  const transact = (transaction: unknown) =>
    sendRequest(served, 'POST /v1/transaction', { body: JSON.stringify(transaction) });
  return { served, transact };
}

test('supports every compare and operation of doozer txn', async () => {
  const { transact } = await open();
  const first = await transact({
    compares: [{ compare: 'absent', path: '/a' }],
    ifTrue: [
      { operation: 'set', path: '/a', body: 'one' },
      { operation: 'set', path: '/bytes', bodyBase64: '/wA=' },
      { operation: 'create', path: '/queue/', body: 'job' },
      { operation: 'count', path: '/n', delta: 3 },
      { operation: 'get', path: '/bytes' },
      { operation: 'get', path: '/none' },
      { operation: 'del', path: '/bytes' },
    ],
  });
  expect(first.json).toEqual({
    succeeded: true,
    revision: 5,
    results: [
      { operation: 'set', path: '/a', revision: 1 },
      { operation: 'set', path: '/bytes', revision: 2 },
      { operation: 'create', path: '/queue/0000000000000003', revision: 3 },
      { operation: 'count', path: '/n', revision: 4, sum: 3 },
      { operation: 'get', path: '/bytes', revision: 2, bodyBase64: '/wA=' },
      { operation: 'get', path: '/none', revision: 0 },
      { operation: 'del', path: '/bytes', revision: 5 },
    ],
  });
  const second = await transact({
    compares: [
      { compare: 'exists', path: '/a' },
      { compare: 'created', path: '/a', revision: 1 },
      { compare: 'changed', path: '/a', relation: '<', revision: 2 },
      { compare: 'value', path: '/a', relation: '!=', body: 'two' },
      { compare: 'lease', path: '/a', relation: '!=' },
    ],
    ifFalse: [{ operation: 'get', path: '/a' }],
  });
  expect(second.json).toEqual({
    succeeded: false,
    revision: 5,
    results: [{ operation: 'get', path: '/a', revision: 1, body: 'one' }],
  });
  expect((await transact({})).json.succeeded).toBe(true);
});

test('rejects an invalid transaction, names the invalid field and writes nothing', async () => {
  const { served, transact } = await open();
  const wrong = async (transaction: unknown) => {
    const { json, status } = await transact(transaction);
    expect(status).toBe(400);
    return json.detail;
  };
  const of = (operation: object) => wrong({ ifTrue: [{ operation: 'nop' }, operation].slice(1) });
  expect(await wrong([])).toBe('Cannot parse the transaction: expected an object');
  expect(await wrong({ iftrue: [] })).toContain('unknown field "iftrue"');
  expect(await wrong({ ifTrue: {} })).toContain('"ifTrue" must be an array');
  expect(await of({ operation: 'put', path: '/a' })).toBe(
    'Cannot parse ifTrue[0]: "operation" must be one of set, del, get, create, count',
  );
  expect(await of({ operation: 'set', path: '/a' })).toContain('"body" must be a string');
  expect(await of({ operation: 'set', path: 7, body: '' })).toContain('"path" must be a string');
  expect(await of({ operation: 'set', path: '/a', bodyBase64: '?' })).toContain(
    'must be valid base64',
  );
  expect(await of({ operation: 'count', path: '/a', delta: 0.5 })).toContain('must be an integer');
  expect(await of({ operation: 'get', path: '/a', guard: 1 })).toContain('unknown field "guard"');
  expect(await of({ operation: 'set', path: 'a b', body: '' })).toContain('In operation 1');
  expect(await of({ operation: 'set', path: '/a', body: '', lease: -1 })).toContain(
    'must be a lease id',
  );
  const body = '{"ifTrue": [';
  expect((await sendRequest(served, 'POST /v1/transaction', { body })).json.detail).toContain(
    'not valid JSON',
  );
  const latin1 = Buffer.from(
    '{"ifTrue":[{"operation":"set","path":"/a","body":"\xe9"}]}',
    'latin1',
  );
  expect((await sendRequest(served, 'POST /v1/transaction', { body: latin1 })).json.detail).toBe(
    'The transaction is not valid JSON: it is not valid UTF-8',
  );
  expect(await of({ operation: 'set', path: '/a', body: 'a\ud83d' })).toContain('lone surrogate');
  expect(served.node.proposed).toEqual([]);
  // Errors that depend on the state come from the tree.
  served.node.set('/a', 'x');
  const refused = await transact({
    ifTrue: [{ operation: 'set', path: '/a', body: '', guard: 0 }],
  });
  expect(refused.json).toMatchObject({ status: 412, code: 'ERR_REV_MISMATCH', effect: 'none' });
});

test('rejects JSON with too many values before parsing it, ignoring commas in strings', async () => {
  const { transact } = await open();
  const wide = await transact({ ifTrue: Array.from({ length: 20_000 }, () => ({})) });
  expect(wide.json).toMatchObject({ status: 413, detail: expect.stringMatching(/JSON values/) });
  const body = '",'.repeat(20_000);
  const commas = await transact({
    compares: [{ compare: 'value', path: '/a', relation: '=', body }],
  });
  expect(commas.json.succeeded).toBe(false);
});
