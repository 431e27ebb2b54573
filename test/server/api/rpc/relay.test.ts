import { describe, expect, test } from 'vitest';
import { limits, utf8 } from '../../../../src/base/index.ts';
import { encodeEnvelope } from '../../../../src/protocol/index.ts';
import { envelopeOf } from '../../../protocol/support.ts';
import { NativeConversation, request } from './support/native.ts';

const set = (path: string, body = utf8('x')) => ({ kind: 'set', path, body, guard: -1 });

function relayed(command: object) {
  const talk = new NativeConversation();
  talk.node.found();
  const before = talk.node.view().revision;
  const answer = talk.ask(request('relay', { command: encodeEnvelope(envelopeOf(command)) }));
  return { answer, revisions: talk.node.view().revision - before };
}

describe('a relayed command', () => {
  test('is applied if it is valid', () => {
    expect(relayed(set('/a'))).toEqual({
      answer: expect.stringContaining('relayed'),
      revisions: 1,
    });
  });

  test.each([
    ['set', set('/a*b')],
    ['count', { kind: 'count', path: '/a"b', delta: 1, guard: -1 }],
    ['create', { kind: 'create', prefix: '/a#/', body: utf8('') }],
    ['transaction', { kind: 'transaction', compares: [], ifTrue: [], ifFalse: [set('/<')] }],
  ])('is rejected if a snapshot could not hold its path: %s', (_, command) => {
    expect(relayed(command)).toEqual({ answer: expect.stringContaining('BAD_PATH'), revisions: 0 });
  });

  test('is rejected if a Raft append message containing it might not fit in a peer frame', () => {
    const command = set('/a', new Uint8Array(limits.requestFrameBytesMax - 100));
    expect(relayed(command)).toEqual({
      answer: expect.stringContaining('TOO_LARGE'),
      revisions: 0,
    });
  });
});
