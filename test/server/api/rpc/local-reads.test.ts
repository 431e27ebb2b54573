// Requests without a read barrier, on a node that cannot answer from its own state yet.
import { expect, test } from 'vitest';
import { accessFile } from './support/accounts.ts';
import { LegacyConversation } from './support/doozer.ts';
import { noQuorum } from './support/fake-node.ts';
import { NativeConversation, request } from './support/native.ts';

function createNative(options: ConstructorParameters<typeof NativeConversation>[0] = {}) {
  const conversation = new NativeConversation(options);
  conversation.node.set('/a', 'one');
  conversation.node.localReadError = noQuorum;
  return conversation;
}

test.for([
  request('get', { path: '/a', least: 0 }),
  request('stat', { path: '/a', least: 1 }),
  request('list', { path: '/', least: 0 }),
  request('walk', { glob: '/**', least: 0 }),
  request('entries'),
  request('state'),
])('a local $kind fails', (local) => {
  expect(createNative().ask(local)).toBe('1 ERR_NO_LEADER');
});

test.for([
  request('get', { path: '/a', rev: 1 }),
  request('wait', { glob: '/a', rev: 1 }),
  request('watch', { glob: '/a', from: 1, credits: 1 }),
])('a $kind of the past waits for the permissions, and is then checked again', (past) => {
  const answers = [false, true].map((hasAccount) => {
    const conversation = createNative({ rw: 'secret', anonymousRead: true });
    const { clock, node } = conversation;
    node.found();
    expect(conversation.ask(past)).toBe('nothing');
    if (hasAccount) node.set('/ctl/access/app', accessFile({}, 'app.one'));
    node.allowLocalReads();
    clock.pass(10);
    return conversation.answers;
  });
  expect(answers).toEqual([[expect.stringContaining('@1')], ['1 ERR_ACCESS_DENIED']]);
});

test('the secret of an operator needs no permissions from the tree', () => {
  const conversation = createNative({ rw: 'secret', secret: 'secret' });
  expect(conversation.ask(request('get', { path: '/a', rev: 1 }))).toBe('1 value @1 rev=1 "one"');
});

test('REV does not fall back to the local revision, and a legacy read of the past waits', () => {
  const conversation = new LegacyConversation();
  const { node } = conversation;
  node.set('/a', 'one');
  node.failsWith = noQuorum;
  node.localReadError = noQuorum;
  expect(conversation.ask('REV')).toContain('no quorum');
  expect(conversation.ask('GET', { path: '/a', rev: 1 })).toBe('nothing');
  expect(conversation.ask('WAIT', { path: '/a', rev: 1 })).toBe('nothing');
  node.allowLocalReads();
  conversation.clock.runAll();
  expect(conversation.answers.slice(1)).toEqual(Array(2).fill(expect.stringContaining('one')));
});
