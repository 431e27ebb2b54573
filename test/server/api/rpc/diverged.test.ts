// How clients see a node whose state has diverged from the majority's.
import { expect, test } from 'vitest';
import { Conversation } from './support/doozer.ts';
import { NativeConversation, request, set } from './support/native.ts';

const dropped = 'dropped: the state of this node is condemned';

test('closes a legacy connection that is waiting or sends a request', () => {
  const talk = new Conversation();
  talk.node.set('/a', 'one');
  expect(talk.ask('WAIT', { tag: 1, path: '/**', rev: 2 })).toBe('nothing');
  talk.node.diverge();
  expect(talk.answers).toEqual([dropped]);
  expect(talk.ask('GET', { tag: 2, path: '/a' })).toBe(dropped);
  expect(talk.ask('REV', { tag: 3 })).toBe(dropped);
  expect(talk.ask('SET', { tag: 4, path: '/a', value: 'x', rev: -1 })).toBe(dropped);
  expect(talk.node.proposed).toEqual([]);
});

test('does not notify a legacy session that is already closed', () => {
  const talk = new Conversation();
  talk.session.close();
  talk.node.diverge();
  expect(talk.answers).toEqual([]);
  expect(talk.node.divergedListeners.size).toBe(0);
});

test('ends native waits and watches with an error that makes the client try another node', () => {
  const talk = new NativeConversation();
  talk.node.set('/a', 'one');
  expect(talk.ask(request('wait', { glob: '/b', rev: 1 }))).toBe('nothing');
  expect(talk.ask(request('watch', { tag: 2, glob: '/c', from: 2, credits: 10 }))).toBe('nothing');
  expect(talk.ask(request('get', { tag: 3, path: '/a', rev: 9 }))).toBe('nothing');
  talk.node.diverge();
  expect(talk.news().sort()).toEqual(['1 ERR_CONDEMNED', '2 ERR_CONDEMNED', '3 ERR_CONDEMNED']);
  talk.node.set('/b', 'wrong');
  talk.node.set('/c', 'wrong');
  expect(talk.news()).toEqual([]);
  expect(talk.session.client.waits).toBe(0);
});

test('serves self, ping and status on a diverged node but rejects requests for the tree', () => {
  const talk = new NativeConversation();
  talk.node.set('/a', 'one');
  talk.node.diverge();
  expect(talk.ask(request('get', { path: '/a' }))).toBe('1 ERR_CONDEMNED');
  expect(talk.ask(request('get', { path: '/a', rev: 1 }))).toBe('1 ERR_CONDEMNED');
  expect(talk.ask(set(1, '/a', 'x'))).toBe('1 ERR_CONDEMNED');
  expect(talk.ask(request('watch', { glob: '/**', credits: 1 }))).toBe('1 ERR_CONDEMNED');
  expect(talk.ask(request('rev'))).toBe('1 ERR_CONDEMNED');
  expect(talk.ask(request('self'))).toContain('self');
  expect(talk.ask(request('ping'))).toBe('1 pong');
  expect(talk.ask(request('status'))).toContain('status');
  expect(talk.server.ready()).toBe(false);
  talk.session.close();
  expect(talk.node.divergedListeners.size).toBe(0);
});
