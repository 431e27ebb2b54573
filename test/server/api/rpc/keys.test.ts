import { expect, test } from 'vitest';
import type { KeySet } from '../../../../src/base/index.ts';
import { lineLogger } from '../../../support/line-logger.ts';
import { accessFile } from './support/accounts.ts';
import { get, inSession, NativeConversation, request } from './support/native.ts';

const keys = (space: string, fields: object = {}) => request('keys', { space, ...fields });
const secrets = { rw: 'w', ro: 'r' };

/** Connects as the account `app`, which may take keys of `orders` and write below /config. */
function connectAsApp() {
  const { node } = new NativeConversation(secrets);
  node.found();
  const write = ['/ctl/keys/orders', '/config/**'];
  node.set('/ctl/access/app', accessFile({ write }, 'app.one'));
  return new NativeConversation({ ...secrets, node, secret: 'app.one' });
}

test('returns a set of keys, and the same set for a retry in the same session', () => {
  const conversation = new NativeConversation();
  conversation.node.found();
  const take = { form: 'number', count: 5 };
  expect(conversation.ask(keys('tickets', take))).toBe('1 keys number 5 from 1000000000001');
  const session = Number(
    conversation.ask(request('grant', { lengthMs: 5000, window: 4 })).split(' ')[2],
  );
  const again = keys('orders', { count: 5, ...inSession(session, 1) });
  conversation.ask(again);
  conversation.ask(again);
  conversation.ask(keys('orders'));
  const [first, second, third] = conversation.replies.slice(-3) as unknown as KeySet[];
  expect(second).toEqual(first);
  expect(third?.random).not.toBe(first?.random);
  expect(third?.random).toBeLessThan(2 ** 49);
});

test('rejects an invalid keys request without consuming a revision', () => {
  const conversation = new NativeConversation();
  conversation.node.found();
  const { revision } = conversation.node.state;
  for (const [space, count, words] of [
    ['Orders', 1, 'take "orders"'],
    ['orders', 0, 'ask for 1 to 1000000'],
    ['orders', 1_000_001, 'take several sets'],
  ] as const) {
    conversation.ask(keys(space, { count }));
    expect(conversation.detail).toContain(words);
  }
  expect(conversation.node.state.revision).toBe(revision);
});

test("write permission on a key space's file allows taking its keys, but no other change", () => {
  const conversation = connectAsApp();
  expect(conversation.ask(keys('orders'))).toMatch(/^1 keys uuid 1 from/);
  expect(conversation.ask(get('/ctl/keys/orders'))).toMatch(/"sets\\":1/);
  const denied: [object, string][] = [
    [keys('invoices'), 'permission to write "/ctl/keys/invoices"'],
    [keys('orders', { begin: 5 }), 'the read-write secret of the nodes'],
    [request('delete', { path: '/ctl/keys/orders' }), 'the read-write secret of the nodes'],
  ];
  for (const [req, needed] of denied) {
    expect(conversation.ask(req as never)).toBe('1 ERR_ACCESS_DENIED');
    expect(conversation.detail).toBe(`permission denied: this needs ${needed}`);
  }
});

test('rejects a keys request from a read-only client and names the missing permission', () => {
  const { node } = connectAsApp();
  const conversation = new NativeConversation({ ...secrets, node, secret: 'r' });
  expect(conversation.ask(keys('orders'))).toBe('1 ERR_ACCESS_DENIED');
  expect(conversation.detail).toContain('this needs permission to write "/ctl/keys/orders"');
});

test('audits setting the counter of a key space, but not taking keys', () => {
  const lines: string[] = [];
  const conversation = new NativeConversation({ logger: lineLogger(lines) });
  conversation.node.found();
  conversation.ask(keys('invoices', { form: 'short' }));
  expect(lines).toEqual([]);
  conversation.ask(keys('invoices', { begin: 500, count: 0 }));
  expect(lines.join()).toContain('takeKeys /ctl/keys/invoices');
});
