// Transactions in the native protocol: validation and results.
import { describe, expect, test } from 'vitest';
import { leaseId, noLease, utf8 } from '../../../../src/base/index.ts';
import type { TreeLimits } from '../../../../src/core/tree/index.ts';
import type {
  NativeCompare,
  NativeOperation,
  NativeRequest,
} from '../../../../src/protocol/native/index.ts';
import { inSession, NativeConversation, request } from './support/native.ts';

function connect(
  bounds: Partial<TreeLimits> = {},
  options: ConstructorParameters<typeof NativeConversation>[0] = {},
): NativeConversation {
  const conversation = new NativeConversation(options);
  conversation.node.found(bounds);
  return conversation;
}

const transact = (
  compares: readonly NativeCompare[],
  ifTrue: readonly NativeOperation[],
  ifFalse: readonly NativeOperation[] = [],
) => request('transact', { compares, ifTrue, ifFalse });

const set = (path: string, body = 'x', rev = -1): NativeOperation => ({
  kind: 'set',
  path,
  body: utf8(body),
  rev,
  lease: noLease,
});
const read = (path: string): NativeOperation => ({ kind: 'get', path });
const exists = (path: string, it = true): NativeCompare => ({ kind: 'exists', path, exists: it });

describe('a transaction', () => {
  test('executes one whole branch and returns the result of each operation', () => {
    const conversation = connect();
    conversation.node.set('/a', 'old');
    const asked = transact(
      [exists('/a'), { kind: 'value', path: '/a', relation: 'equal', body: utf8('old') }],
      [
        set('/a', 'new'),
        read('/a'),
        { kind: 'create', prefix: '/q/', body: utf8('x'), lease: noLease },
        { kind: 'count', path: '/n', delta: 7, rev: 0 },
        { kind: 'delete', path: '/a', rev: -1 },
        read('/a'),
      ],
      [read('/n')],
    );
    expect(conversation.ask(asked)).toBe(
      '1 decided true @5 written@2,"new"@2 of 1 lease=0,written@3,counted 7@4,written@5,nothing',
    );
    expect(conversation.ask(asked)).toBe('1 decided false @5 "7"@4 of 4 lease=0');
  });

  test('consumes no revision if it only reads', () => {
    const conversation = connect();
    conversation.node.set('/a', 'x');
    expect(conversation.ask(transact([], [read('/a')]))).toBe(
      '1 decided true @1 "x"@1 of 1 lease=0',
    );
    expect(conversation.ask(transact([exists('/b')], [], []))).toBe('1 decided false @1 ');
    expect(conversation.ask(transact([], []))).toBe('1 decided true @1 ');
  });

  test('is rejected entirely if one write fails, naming the operation', () => {
    const conversation = connect();
    conversation.node.set('/a', 'x');
    expect(conversation.ask(transact([], [set('/b'), set('/a', 'y', 0)]))).toBe(
      '1 ERR_REV_MISMATCH rev=2',
    );
    expect(conversation.detail).toContain('Operation 2 of the transaction');
    const tied: NativeOperation = { ...set('/b'), lease: leaseId(77) } as NativeOperation;
    expect(conversation.ask(transact([], [tied]))).toBe('1 ERR_NO_LEASE rev=3');
  });

  test('is applied only once when retried in a session', () => {
    const conversation = connect();
    conversation.ask(request('grant', { lengthMs: 10_000, window: 4 }));
    const add: NativeOperation = { kind: 'count', path: '/n', delta: 1, rev: -1 };
    const asked = { ...transact([], [add, read('/n')]), ...inSession(2, 1) };
    const first = conversation.ask(asked);
    expect(first).toBe('1 decided true @1 counted 1@1,"1"@1 of 1 lease=0');
    expect(conversation.ask(asked)).toBe(first);
  });
});

describe('validation before the proposal', () => {
  const refusedWith = (conversation: NativeConversation, asked: NativeRequest, code: string) => {
    expect(conversation.ask(asked)).toBe(`1 ${code}`);
    expect(conversation.node.proposed).toEqual([]);
    return conversation.detail;
  };

  test("counts compares and the operations of both branches against the cluster's limit", () => {
    const conversation = connect({ transactionOperationsMax: 3 });
    const three = transact([exists('/a')], [set('/a')], [set('/b')]);
    expect(conversation.ask(three)).toContain('1 decided');
    conversation.node.proposed.length = 0;
    const four = transact([exists('/a')], [set('/a')], [set('/b'), read('/c')]);
    expect(refusedWith(conversation, four, 'ERR_TOO_LARGE')).toBe(
      'Cannot run a transaction with 4 compares and operations: the limit is 3',
    );
  });

  test('counts the bytes of paths and values, including those of compares', () => {
    const conversation = connect({ transactionBytesMax: 20 });
    const compare: NativeCompare = {
      kind: 'value',
      path: '/a',
      relation: 'unequal',
      body: utf8('12345678'),
    };
    expect(conversation.ask(transact([compare], [set('/b', '12345678')]))).toContain('1 decided');
    conversation.node.proposed.length = 0;
    const large = transact([compare], [set('/b', '12345678')], [read('/')]);
    expect(refusedWith(conversation, large, 'ERR_TOO_LARGE')).toBe(
      'Cannot run a transaction with 21 bytes of paths and values: the limit is 20',
    );
  });

  test('checks each path, prefix and value, and names its position in the transaction', () => {
    const conversation = connect({}, { limits: { valueBytesMax: 10, pathBytesMax: 40 } });
    const wrong: [NativeRequest, string, string][] = [
      [
        transact([exists('/a'), exists('b')], []),
        'ERR_BAD_PATH',
        'In compare 2 of the transaction: Cannot compare "b"',
      ],
      [
        transact([], [set('/a'), read('')]),
        'ERR_BAD_PATH',
        'In operation 2 of the transaction: Cannot get ""',
      ],
      [
        transact([], [], [set('/a b')]),
        'ERR_BAD_PATH',
        'In operation 1 of the transaction: Cannot write "/a b"',
      ],
      [
        transact([], [{ kind: 'create', prefix: 'q', body: utf8(''), lease: noLease }]),
        'ERR_BAD_PATH',
        'Cannot create "q"',
      ],
      [
        transact([], [set('/a', '12345678901')]),
        'ERR_TOO_LARGE',
        'In operation 1 of the transaction: Cannot set "/a": a value has at most 10 bytes, this one 11',
      ],
      [
        transact([], [{ kind: 'delete', path: `/${'a'.repeat(40)}`, rev: -1 }]),
        'ERR_TOO_LARGE',
        'at most 40 bytes, this one 41',
      ],
      [
        transact([{ kind: 'changed', path: '/a/', relation: 'less', revision: 5 }], []),
        'ERR_BAD_PATH',
        'Cannot compare "/a/"',
      ],
    ];
    for (const [request, code, words] of wrong) {
      expect(refusedWith(conversation, request, code)).toContain(words);
    }
  });
});
