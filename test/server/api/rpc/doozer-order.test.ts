import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ClusterError, type ErrorCode, errorCodes } from '../../../../src/base/index.ts';
import { Conversation } from './support/doozer.ts';
import { noQuorum } from './support/fake-node.ts';

const open = 'tag=9 value="AAAABBBBCCCCDDDD"';

test('responds to REV, SELF, ACCESS and invalid arguments in order behind a pending REV', () => {
  const talk = new Conversation();
  talk.node.holdsReads = true;
  talk.ask('REV', { tag: 1 });
  talk.ask('SELF', { tag: 2 });
  talk.ask('SET', { tag: 3, path: '/a' });
  talk.ask('REV', { tag: 4 });
  talk.ask('ACCESS', { tag: 5 });
  talk.ask(null, { tag: 6 });
  // Other requests do not wait for them.
  talk.ask('SET', { tag: 7, path: '/a', rev: 0 });
  expect(talk.answers).toEqual(['tag=7 rev=1']);
  talk.node.releaseReads();
  expect(talk.answers.slice(1)).toEqual([
    'tag=1 rev=1',
    'tag=2 value="AAAABBBBCCCCDDDD"',
    'tag=3 MISSING_ARG',
    'tag=4 rev=1',
    'tag=5',
    'tag=6 UNKNOWN_VERB',
  ]);
  expect(talk.session.client.requests).toBe(0);
});

test('does not hold back a response because of a later REV', () => {
  const talk = new Conversation();
  talk.node.holdsReads = true;
  expect(talk.ask('SELF', { tag: 9 })).toBe(open);
  talk.ask('REV', { tag: 1 });
  expect(talk.answers).toEqual([open]);
});

test('keeps REV responses in order when their barriers finish out of order or fail', () => {
  const talk = new Conversation();
  talk.node.holdsReads = true;
  talk.ask('REV', { tag: 1 });
  talk.ask('REV', { tag: 2 });
  const [first, second] = talk.node.heldReads;
  second?.ready(talk.node.view());
  expect(talk.answers).toEqual([]);
  first?.failed(new ClusterError('ERR_OVERLOADED', 'Too many reads'));
  expect(talk.answers).toEqual(['tag=1 OTHER "overloaded: Too many reads"', 'tag=2 rev=0']);
});

test('responds to REV with the local revision without a quorum, and fails other reads', () => {
  const talk = new Conversation();
  talk.node.set('/a', 'x');
  talk.node.failsWith = noQuorum;
  expect(talk.ask('REV', { tag: 1 })).toBe('tag=1 rev=1');
  expect(talk.ask('GET', { tag: 2, path: '/a' })).toBe(
    'tag=2 OTHER "no quorum: no leader is known"',
  );
  // A read at a fixed revision needs no quorum.
  expect(talk.ask('GET', { tag: 3, path: '/a', rev: 1 })).toBe('tag=3 rev=1 value="x"');
  expect(talk.ask('SET', { tag: 4, path: '/a', rev: -1 })).toBe(
    'tag=4 OTHER "no quorum: no leader is known"',
  );
});

test('maps every error code to a legacy error', () => {
  const told: Partial<Record<ErrorCode, string>> = {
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
    const talk = new Conversation();
    talk.node.failsWith = new ClusterError(code, 'words');
    const answer = talk.ask('NOP');
    expect(answer, code).toMatch(told[code] === undefined ? /^OTHER ".*words"$/ : /./);
    if (told[code] !== undefined) expect(answer, code).toBe(told[code]);
    const unknown = errorCodes[code].effect === 'unknown';
    expect(answer.includes('outcome unknown'), code).toBe(unknown);
  }
});

test('does not repeat a detail prefix that the message already has', () => {
  const talk = new Conversation();
  talk.node.failsWith = new ClusterError('ERR_NO_LEADER', 'No quorum: the election failed');
  expect(talk.ask('NOP')).toBe('OTHER "no quorum: the election failed"');
});

test('docs/reference/errors.md documents the legacy error of each code', () => {
  const page = readFileSync(
    new URL('../../../../docs/reference/errors.md', import.meta.url),
    'utf8',
  );
  for (const section of page.split(/^### /m).slice(1)) {
    const code = section.split('\n', 1)[0] as ErrorCode;
    const told = section.split('**Legacy clients see**: ')[1] ?? '';
    const talk = new Conversation();
    talk.node.failsWith = new ClusterError(code, 'words');
    const [name = '', ...words] = talk.ask('NOP').split(' ');
    expect(told, code).toContain(`\`${name}\``);
    const prefix = /^"(.*): words"$/.exec(words.join(' '))?.[1];
    if (prefix !== undefined) expect(told, code).toContain(`"${prefix}"`);
  }
});

test('cancels all waits and sends nothing after the connection closes', () => {
  const talk = new Conversation();
  talk.node.holdsReads = true;
  talk.node.holdsWrites = true;
  talk.ask('WAIT', { tag: 1, path: '/**', rev: 1 });
  talk.ask('WAIT', { tag: 2, path: '/a', rev: 100 });
  talk.ask('GET', { tag: 3, path: '/a', rev: 100 });
  talk.ask('GET', { tag: 4, path: '/a' });
  talk.ask('REV', { tag: 5 });
  talk.ask('SET', { tag: 6, path: '/a', rev: -1 });
  expect(talk.node.watches.size).toBe(2);
  expect(talk.node.futures.size).toBe(1);
  talk.session.close();
  talk.session.close();
  expect(talk.node.watches.size).toBe(0);
  expect(talk.node.futures.size).toBe(0);
  talk.node.releaseReads();
  talk.node.releaseWrites();
  expect(talk.answers).toEqual([]);
  expect(talk.session.client.requests).toBe(0);
});

test('reports a connection as full at the request limit and signals when it has capacity again', () => {
  const talk = new Conversation({ limits: { requestsPerConnectionMax: 3 } });
  talk.node.holdsReads = true;
  talk.ask('GET', { path: '/a' });
  talk.ask('REV');
  expect(talk.session.client.full).toBe(false);
  // A SELF queued behind a REV also counts as in flight.
  talk.ask('SELF');
  expect(talk.session.client.full).toBe(true);
  expect(talk.room).toBe(0);
  talk.node.releaseReads();
  expect(talk.room).toBeGreaterThan(0);
  expect(talk.session.client.full).toBe(false);
});

test('limits waits separately from requests and rejects the excess', () => {
  const talk = new Conversation({
    limits: { watchersPerConnectionMax: 2, requestsPerConnectionMax: 1 },
  });
  expect(talk.ask('WAIT', { tag: 1, path: '/a', rev: 1 })).toBe('nothing');
  expect(talk.ask('GET', { tag: 2, path: '/a', rev: 9 })).toBe('nothing');
  expect(talk.session.client.full).toBe(false);
  expect(talk.ask('WAIT', { tag: 3, path: '/a', rev: 1 })).toMatch(/^tag=3 OTHER "overloaded: /);
  expect(talk.ask('GET', { tag: 4, path: '/a', rev: 9 })).toMatch(/^tag=4 OTHER "overloaded: /);
  talk.node.set('/a', 'x');
  expect(talk.answers.at(-1)).toBe('tag=1 flags=4 rev=1 path=/a value="x"');
  expect(talk.ask('WAIT', { tag: 5, path: '/a', rev: 2 })).toBe('nothing');
});
