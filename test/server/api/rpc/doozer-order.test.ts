import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ClusterError, type ErrorCode, errorCodes } from '../../../../src/base/index.ts';
import { LegacyConversation } from './support/doozer.ts';
import { noQuorum } from './support/fake-node.ts';

const selfResponse = 'tag=9 value="AAAABBBBCCCCDDDD"';

test('responds to REV, SELF, ACCESS and invalid arguments in order behind a pending REV', () => {
  const conversation = new LegacyConversation();
  conversation.node.holdsReads = true;
  conversation.ask('REV', { tag: 1 });
  conversation.ask('SELF', { tag: 2 });
  conversation.ask('SET', { tag: 3, path: '/a' });
  conversation.ask('REV', { tag: 4 });
  conversation.ask('ACCESS', { tag: 5 });
  conversation.ask(null, { tag: 6 });
  // Other requests do not wait for the queued responses.
  conversation.ask('SET', { tag: 7, path: '/a', rev: 0 });
  expect(conversation.answers).toEqual(['tag=7 rev=1']);
  conversation.node.releaseReads();
  expect(conversation.answers.slice(1)).toEqual([
    'tag=1 rev=1',
    'tag=2 value="AAAABBBBCCCCDDDD"',
    'tag=3 MISSING_ARG',
    'tag=4 rev=1',
    'tag=5',
    'tag=6 UNKNOWN_VERB',
  ]);
  expect(conversation.session.client.pendingRequestCount).toBe(0);
});

test('does not hold back a response because of a later REV', () => {
  const conversation = new LegacyConversation();
  conversation.node.holdsReads = true;
  expect(conversation.ask('SELF', { tag: 9 })).toBe(selfResponse);
  conversation.ask('REV', { tag: 1 });
  expect(conversation.answers).toEqual([selfResponse]);
});

test('keeps REV responses in order when their barriers finish out of order or fail', () => {
  const conversation = new LegacyConversation();
  conversation.node.holdsReads = true;
  conversation.ask('REV', { tag: 1 });
  conversation.ask('REV', { tag: 2 });
  const [first, second] = conversation.node.heldReads;
  second?.onReady(conversation.node.view());
  expect(conversation.answers).toEqual([]);
  first?.onFailed(new ClusterError('ERR_OVERLOADED', 'Too many reads'));
  expect(conversation.answers).toEqual(['tag=1 OTHER "overloaded: Too many reads"', 'tag=2 rev=0']);
});

test('responds to REV with the local revision without a quorum, and fails other reads', () => {
  const conversation = new LegacyConversation();
  conversation.node.set('/a', 'x');
  conversation.node.failsWith = noQuorum;
  expect(conversation.ask('REV', { tag: 1 })).toBe('tag=1 rev=1');
  expect(conversation.ask('GET', { tag: 2, path: '/a' })).toBe(
    'tag=2 OTHER "no quorum: no leader is known"',
  );
  // A read at a fixed revision needs no quorum.
  expect(conversation.ask('GET', { tag: 3, path: '/a', rev: 1 })).toBe('tag=3 rev=1 value="x"');
  expect(conversation.ask('SET', { tag: 4, path: '/a', rev: -1 })).toBe(
    'tag=4 OTHER "no quorum: no leader is known"',
  );
});

test('maps every error code to a legacy error', () => {
  const expected: Partial<Record<ErrorCode, string>> = {
    ERR_COMPACTED: 'TOO_LATE',
    ERR_REV_MISMATCH: 'REV_MISMATCH',
    ERR_BAD_PATH: 'BAD_PATH',
    ERR_NOT_DIRECTORY: 'NOTDIR',
    ERR_IS_DIRECTORY: 'ISDIR',
    ERR_NO_ENTRY: 'NOENT',
    ERR_RANGE: 'RANGE',
    ERR_UNKNOWN_VERB: 'UNKNOWN_VERB',
    ERR_OUTCOME_UNKNOWN: 'OTHER "outcome unknown: words"',
    ERR_DISK_FAILED: 'OTHER "outcome unknown: words"',
    ERR_CANCELLED: 'OTHER "outcome unknown: words"',
    ERR_NO_LEADER: 'OTHER "no quorum: words"',
    ERR_BAD_SLOT: 'OTHER "words"',
  };
  for (const code of Object.keys(errorCodes) as ErrorCode[]) {
    const conversation = new LegacyConversation();
    conversation.node.failsWith = new ClusterError(code, 'words');
    const answer = conversation.ask('NOP');
    expect(answer, code).toMatch(expected[code] === undefined ? /^OTHER ".*words"$/ : /./);
    if (expected[code] !== undefined) expect(answer, code).toBe(expected[code]);
    const unknown = errorCodes[code].effect === 'unknown';
    expect(answer.includes('outcome unknown'), code).toBe(unknown);
  }
});

test('does not repeat a detail prefix that the message already has', () => {
  const conversation = new LegacyConversation();
  conversation.node.failsWith = new ClusterError('ERR_NO_LEADER', 'No quorum: the election failed');
  expect(conversation.ask('NOP')).toBe('OTHER "no quorum: the election failed"');
});

test('docs/reference/errors.md documents the legacy error of each code', () => {
  const page = readFileSync(
    new URL('../../../../docs/reference/errors.md', import.meta.url),
    'utf8',
  );
  for (const section of page.split(/^### /m).slice(1)) {
    const code = section.split('\n', 1)[0] as ErrorCode;
    const expected = /, legacy: (.*)/.exec(section)?.[1] ?? '';
    const conversation = new LegacyConversation();
    conversation.node.failsWith = new ClusterError(code, 'words');
    const [name = '', ...words] = conversation.ask('NOP').split(' ');
    expect(expected, code).toContain(`\`${name}\``);
    const prefix = /^"(.*): words"$/.exec(words.join(' '))?.[1];
    if (prefix !== undefined) expect(expected, code).toContain(`"${prefix}"`);
  }
});

test('cancels all waits and sends nothing after the connection closes', () => {
  const conversation = new LegacyConversation();
  conversation.node.holdsReads = true;
  conversation.node.holdsWrites = true;
  conversation.ask('WAIT', { tag: 1, path: '/**', rev: 1 });
  conversation.ask('WAIT', { tag: 2, path: '/a', rev: 100 });
  conversation.ask('GET', { tag: 3, path: '/a', rev: 100 });
  conversation.ask('GET', { tag: 4, path: '/a' });
  conversation.ask('REV', { tag: 5 });
  conversation.ask('SET', { tag: 6, path: '/a', rev: -1 });
  expect(conversation.node.watches.size).toBe(2);
  expect(conversation.node.futures.size).toBe(1);
  conversation.session.close();
  conversation.session.close();
  expect(conversation.node.watches.size).toBe(0);
  expect(conversation.node.futures.size).toBe(0);
  conversation.node.releaseReads();
  conversation.node.releaseWrites();
  expect(conversation.answers).toEqual([]);
  expect(conversation.session.client.pendingRequestCount).toBe(0);
});

test('reports a connection as full at the request limit and signals when it has capacity again', () => {
  const conversation = new LegacyConversation({ limits: { requestsPerConnectionMax: 3 } });
  conversation.node.holdsReads = true;
  conversation.ask('GET', { path: '/a' });
  conversation.ask('REV');
  expect(conversation.session.client.isAtCapacity).toBe(false);
  // A SELF queued behind a REV also counts as in flight.
  conversation.ask('SELF');
  expect(conversation.session.client.isAtCapacity).toBe(true);
  expect(conversation.capacityEvents).toBe(0);
  conversation.node.releaseReads();
  expect(conversation.capacityEvents).toBeGreaterThan(0);
  expect(conversation.session.client.isAtCapacity).toBe(false);
});

test('limits waits separately from requests and rejects the excess', () => {
  const conversation = new LegacyConversation({
    limits: { watchersPerConnectionMax: 2, requestsPerConnectionMax: 1 },
  });
  expect(conversation.ask('WAIT', { tag: 1, path: '/a', rev: 1 })).toBe('nothing');
  expect(conversation.ask('GET', { tag: 2, path: '/a', rev: 9 })).toBe('nothing');
  expect(conversation.session.client.isAtCapacity).toBe(false);
  expect(conversation.ask('WAIT', { tag: 3, path: '/a', rev: 1 })).toMatch(
    /^tag=3 OTHER "overloaded: /,
  );
  expect(conversation.ask('GET', { tag: 4, path: '/a', rev: 9 })).toMatch(
    /^tag=4 OTHER "overloaded: /,
  );
  conversation.node.set('/a', 'x');
  expect(conversation.answers.at(-1)).toBe('tag=1 flags=4 rev=1 path=/a value="x"');
  expect(conversation.ask('WAIT', { tag: 5, path: '/a', rev: 2 })).toBe('nothing');
});
