import { expect, test } from 'vitest';
import type { KeySet } from '../../../../src/base/index.ts';
import { noting } from '../../../support/noting.ts';
import { accessFile } from './support/names.ts';
import { get, inSession, NativeConversation, request } from './support/native.ts';

const keys = (space: string, fields: object = {}) => request('keys', { space, ...fields });
const secrets = { rw: 'w', ro: 'r' };

/** Connects as the account `app`, which may take keys of `orders` and write below /config. */
function appTalk() {
  const { node } = new NativeConversation(secrets);
  node.found(3);
  const write = ['/ctl/keys/orders', '/config/**'];
  node.set('/ctl/access/app', accessFile({ write }, 'app.one'));
  return new NativeConversation({ ...secrets, node, secret: 'app.one' });
}

test('returns a set of keys, and the same set for a retry in the same session', () => {
  const talk = new NativeConversation();
  talk.node.found(3);
  const take = { form: 'number', count: 5 };
  expect(talk.ask(keys('tickets', take))).toBe('1 keys number 5 from 1000000000001');
  const session = Number(talk.ask(request('grant', { lengthMs: 5000, window: 4 })).split(' ')[2]);
  const again = keys('orders', { count: 5, ...inSession(session, 1) });
  talk.ask(again);
  talk.ask(again);
  talk.ask(keys('orders'));
  const [first, second, third] = talk.replies.slice(-3) as unknown as KeySet[];
  expect(second).toEqual(first);
  expect(third?.random).not.toBe(first?.random);
  expect(third?.random).toBeLessThan(2 ** 49);
});

test('rejects an invalid keys request without consuming a revision', () => {
  const talk = new NativeConversation();
  talk.node.found(3);
  const { revision } = talk.node.state;
  for (const [space, count, words] of [
    ['Orders', 1, 'take "orders"'],
    ['orders', 0, 'ask for 1 to 1000000'],
    ['orders', 1_000_001, 'take several sets'],
  ] as const) {
    talk.ask(keys(space, { count }));
    expect(talk.detail).toContain(words);
  }
  expect(talk.node.state.revision).toBe(revision);
});

test("write permission on a space's file allows taking its keys, but no other change", () => {
  const talk = appTalk();
  expect(talk.ask(keys('orders'))).toMatch(/^1 keys uuid 1 from/);
  expect(talk.ask(get('/ctl/keys/orders'))).toMatch(/"sets\\":1/);
  const denied: [object, string][] = [
    [keys('invoices'), 'permission to write "/ctl/keys/invoices"'],
    [keys('orders', { begin: 5 }), 'the read-write secret of the nodes'],
    [request('delete', { path: '/ctl/keys/orders' }), 'the read-write secret of the nodes'],
  ];
  for (const [asked, needed] of denied) {
    expect(talk.ask(asked as never)).toBe('1 ERR_ACCESS_DENIED');
    expect(talk.detail).toBe(`permission denied: this needs ${needed}`);
  }
});

test('rejects a keys request from a read-only client and names the missing permission', () => {
  const { node } = appTalk();
  const talk = new NativeConversation({ ...secrets, node, secret: 'r' });
  expect(talk.ask(keys('orders'))).toBe('1 ERR_ACCESS_DENIED');
  expect(talk.detail).toContain('this needs permission to write "/ctl/keys/orders"');
});

test('audits setting the counter of a space, but not taking keys', () => {
  const lines: string[] = [];
  const talk = new NativeConversation({ logger: noting(lines) });
  talk.node.found(3);
  talk.ask(keys('invoices', { form: 'short' }));
  expect(lines).toEqual([]);
  talk.ask(keys('invoices', { begin: 500, count: 0 }));
  expect(lines.join()).toContain('takeKeys /ctl/keys/invoices');
});
