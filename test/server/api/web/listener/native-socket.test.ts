// The native protocol on the web port, and the reports that the node relays. Both are security boundaries.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { put } from '../../../../../src/client/index.ts';
import {
  decodeServerHello,
  encodeClientHello,
  nativeProtocol,
} from '../../../../../src/protocol/native/index.ts';
import { checkPageRequest, HealthRelay } from '../../../../../src/server/api/web/index.ts';
import { openPageClient } from '../../../../web/page-client.ts';
import { TestNodes } from '../../../daemon/support/test-nodes.ts';
import { StreamClient } from '../../listeners/support/web.ts';
import { accessFile } from '../../rpc/support/accounts.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());
const secrets = { rw: 'the-secret', ro: 'read-only' };
const bearer = (secret: string) => ({ authorization: `Bearer ${secret}` });

async function start(options = {}) {
  const node = await nodes.start('0', {
    web: '127.0.0.1:0',
    isWebAddressExplicit: true,
    dataDirectory: null,
    ...options,
  });
  const client = await nodes.clientWith({
    addresses: [node.address],
    secret: options.secrets?.rw ?? '',
  });
  const at = `http://${node.webAddress}`;
  const openPage = async (secret: string, more = {}) => {
    const page = await openPageClient(node.webAddress, bearer(secret), more);
    onTestFinished(() => page.client.close());
    return page.client;
  };
  const takeTicket = async (headers = {}) =>
    (await (await fetch(`${at}/$ticket`, { headers })).json()).ticket;
  const dial = (ticket: string, headers = {}) =>
    new StreamClient(`${at}/$client?ticket=${ticket}`, headers).outcome();
  return { node, client, at, openPage, takeTicket, dial };
}

test.each([
  ['with', { secrets }],
  ['without', {}],
])('a node %s a secret needs an unused ticket', async (_, options) => {
  const { dial, takeTicket } = await start(options);
  const headers = 'secrets' in options ? bearer(secrets.rw) : {};
  expect([await dial(''), await dial('made-up', headers)]).toEqual([401, 401]);
  const ticket = await takeTicket(headers);
  expect([await dial(ticket), await dial(ticket)]).toEqual(['open', 401]);
});

test('a ticket does not admit another site or an unknown host name', async () => {
  const { dial, takeTicket } = await start();
  expect(await dial(await takeTicket(), { origin: 'https://other.example' })).toBe(403);
  expect(
    await dial(await takeTicket(), { host: 'other.example', origin: 'http://other.example' }),
  ).toBe(403);
});

test('without --web-edit, even an operator only reads', async () => {
  const { client, openPage } = await start({ secrets });
  const lease = await client.grant(600_000);
  const revision = await client.set('/a', 'old');
  const page = await openPage(secrets.rw);
  expect((await page.get('/a')).text()).toBe('old');
  expect(await page.admin.leftOf([lease.id], false)).toEqual([expect.any(Number)]);
  for (const write of [
    () => page.set('/a', 'new'),
    () => page.delete('/a'),
    () => page.transact({ ifTrue: [put('/a', 'new')] }),
    () => page.grant(60_000),
    () => page.admin.leftOf([lease.id], true),
    () =>
      page.admin.surveyConfig({
        files: [{ path: '/a', body: null }],
        isOffer: true,
        revision,
        waitMs: 1,
      }),
  ])
    await expect(write()).rejects.toThrow('start the node with --web-edit');
  expect(await client.get('/a')).toMatchObject({ revision });
});

test('with --web-edit, an operator writes but cannot administer the cluster', async () => {
  const { client, openPage } = await start({ secrets, webEdit: true });
  const page = await openPage(secrets.rw, { sessionLengthMs: 60_000 });
  await page.set('/a', 'new');
  expect(await client.get('/a')).toMatchObject({ by: { name: 'operator' } });
  const { admin } = page;
  for (const call of [
    () => admin.logLevel('debug'),
    () => admin.finishUpgrade(),
    () => admin.disconnect('127.0.0.1'),
    () => admin.entries({ epochId: '', index: 0, term: 0 }),
    () => admin.surveyConfig({ files: [], isOffer: false, revision: 0, waitMs: 1, hopsLeft: 0 }),
  ])
    await expect(call()).rejects.toThrow('the web view does not serve');
});

test('the port serves exactly these kinds of request', () => {
  const source = readFileSync(
    new URL('../../../../../src/protocol/native/requests.ts', import.meta.url),
    'utf8',
  );
  const kinds = [...new Set(source.match(/\w+(?=: kind\()/g)), 'unknown'];
  const list = (allowsEditing) =>
    kinds
      .filter(
        (kind) =>
          checkPageRequest({ kind, renew: true, isOffer: true, hopsLeft: null }, allowsEditing) ===
          null,
      )
      .sort();
  const reading =
    'cancel connections credit get health history lease leaseList list ping quotas rev stat usage walk watch'.split(
      ' ',
    );
  expect(list(false)).toEqual(reading);
  expect(list(true)).toEqual(
    [...reading, ...'delete grant keepAlive revoke set surveyConfig transact'.split(' ')].sort(),
  );
});

test("the ticket's account decides, whatever secret the client names, until it is removed", async () => {
  const { client, openPage } = await start({ secrets, webEdit: true });
  await client.set('/ctl/access/app', accessFile({ write: ['/app/**'] }, 'app.one'));
  await client.set('/private', 'x');
  const page = await openPage('app.one', { secret: secrets.rw });
  await page.set('/app/a', '');
  expect((await page.walk('/**').toArray()).map(({ path }) => path)).toEqual(['/app/a']);
  for (const call of [
    () => page.get('/private'),
    () => page.set('/private', ''),
    () => page.admin.connections(),
    async () => (await openPage(secrets.ro)).set('/app/a', ''),
  ])
    await expect(call()).rejects.toMatchObject({ code: 'ERR_ACCESS_DENIED' });
  await client.delete('/ctl/access/app');
  await expect(page.get('/app/a', { timeoutMs: 1000 })).rejects.toThrow();
});

test("a page's client counts towards the connections of its account", async () => {
  const { at, client, node, takeTicket } = await start({ secrets });
  const entry = {
    ...JSON.parse(Buffer.from(accessFile({ read: ['/**'] }, 'app.one'))),
    limits: { connections: 2 },
  };
  await client.set('/ctl/access/app', JSON.stringify(entry));
  const headers = { ...bearer('app.one'), connection: 'close' };
  const tickets = [await takeTicket(headers), await takeTicket(headers), await takeTicket(headers)];
  const greet = async (ticket) => {
    const socket = new WebSocket(`ws://${node.webAddress}/$client?ticket=${ticket}`);
    onTestFinished(() => socket.terminate());
    await once(socket, 'open');
    socket.send(
      encodeClientHello({
        version: nativeProtocol.newest,
        clusterName: null,
        secret: '',
        client: '',
      }),
    );
    return decodeServerHello((await once(socket, 'message'))[0]).kind;
  };
  expect([await greet(tickets[0]), await greet(tickets[1]), await greet(tickets[2])]).toEqual([
    'welcome',
    'welcome',
    'refused',
  ]);
  expect((await fetch(`${at}/$ticket`, { headers })).status).toBe(429);
});

function createRelay() {
  const alarms = [{ name: 'values-damaged', cause: '/shop/1 is lost', next: 'delete /shop/1' }];
  const queryHealth = vi.fn(async (address) => ({
    alarms,
    clockMs: null,
    oldSecrets: [{ secret: 'rw', users: [] }],
    replicas: address === 'member:1' ? [{ address: 'replica:1' }] : [],
  }));
  return {
    queryHealth,
    relay: new HealthRelay({
      clock: { now: () => 0 },
      wallClockMs: () => 0,
      listAddresses: () => ['member:1'],
      queryHealth,
    }),
  };
}

test('the relay dials only members and their replicas, once for all pages', async () => {
  const { queryHealth, relay } = createRelay();
  expect(await relay.query('stranger:1', true)).toBe(null);
  for (const address of ['member:1', 'member:1', 'replica:1']) await relay.query(address, true);
  expect(queryHealth.mock.calls.flat()).toEqual(['member:1', 'replica:1']);
});

test("only an operator receives the details of another node's alarms", async () => {
  const { relay } = createRelay();
  expect(JSON.stringify(await relay.query('member:1', true))).toContain('/shop/1');
  const relayed = await relay.query('member:1', false);
  expect(relayed.health).toMatchObject({ alarms: [{ name: 'values-damaged' }], oldSecrets: null });
  expect(JSON.stringify(relayed)).not.toContain('/shop');
});
