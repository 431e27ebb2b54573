// How clients see a node whose state has diverged from the majority's.
import { expect, test } from 'vitest';
import { LegacyConversation } from './support/doozer.ts';
import { NativeConversation, request, set } from './support/native.ts';

const dropped = 'dropped: the state of this node is condemned';

test('closes a legacy connection that is waiting or sends a request', () => {
  const conversation = new LegacyConversation();
  conversation.node.set('/a', 'one');
  expect(conversation.ask('WAIT', { tag: 1, path: '/**', rev: 2 })).toBe('nothing');
  conversation.node.diverge();
  expect(conversation.answers).toEqual([dropped]);
  expect(conversation.ask('GET', { tag: 2, path: '/a' })).toBe(dropped);
  expect(conversation.ask('REV', { tag: 3 })).toBe(dropped);
  expect(conversation.ask('SET', { tag: 4, path: '/a', value: 'x', rev: -1 })).toBe(dropped);
  expect(conversation.node.proposed).toEqual([]);
});

test('does not notify a legacy session that is already closed', () => {
  const conversation = new LegacyConversation();
  conversation.session.close();
  conversation.node.diverge();
  expect(conversation.answers).toEqual([]);
  expect(conversation.node.divergedListeners.size).toBe(0);
});

test('ends native waits and watches with an error that makes the client try another node', () => {
  const conversation = new NativeConversation();
  conversation.node.set('/a', 'one');
  expect(conversation.ask(request('wait', { glob: '/b', rev: 1 }))).toBe('nothing');
  expect(conversation.ask(request('watch', { tag: 2, glob: '/c', from: 2, credits: 10 }))).toBe(
    'nothing',
  );
  expect(conversation.ask(request('get', { tag: 3, path: '/a', rev: 9 }))).toBe('nothing');
  conversation.node.diverge();
  expect(conversation.takeReplies().sort()).toEqual([
    '1 ERR_CONDEMNED',
    '2 ERR_CONDEMNED',
    '3 ERR_CONDEMNED',
  ]);
  conversation.node.set('/b', 'wrong');
  conversation.node.set('/c', 'wrong');
  expect(conversation.takeReplies()).toEqual([]);
  expect(conversation.session.client.waitCount).toBe(0);
});

test('serves self, ping and status on a diverged node but rejects requests for the tree', () => {
  const conversation = new NativeConversation();
  conversation.node.set('/a', 'one');
  conversation.node.diverge();
  expect(conversation.ask(request('get', { path: '/a' }))).toBe('1 ERR_CONDEMNED');
  expect(conversation.ask(request('get', { path: '/a', rev: 1 }))).toBe('1 ERR_CONDEMNED');
  expect(conversation.ask(set(1, '/a', 'x'))).toBe('1 ERR_CONDEMNED');
  expect(conversation.ask(request('watch', { glob: '/**', credits: 1 }))).toBe('1 ERR_CONDEMNED');
  expect(conversation.ask(request('rev'))).toBe('1 ERR_CONDEMNED');
  expect(conversation.ask(request('self'))).toContain('self');
  expect(conversation.ask(request('ping'))).toBe('1 pong');
  expect(conversation.ask(request('status'))).toContain('status');
  expect(conversation.server.isReady()).toBe(false);
  conversation.session.close();
  expect(conversation.node.divergedListeners.size).toBe(0);
});
