// @slow
// Changes a client's permissions while it follows files. It must end up with what a new call returns.
import { expect, test } from 'vitest';
import { z } from 'zod';
import { clientsAddress } from '../../sim/net/network.ts';
import { put } from '../../src/client/index.ts';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { SimulatedCluster } from './library/simulated-cluster.ts';

const secret = 'app.secret';

async function setUp(cluster: SimulatedCluster) {
  await cluster.bootstrap();
  const { client: operator } = cluster.createClient({ secret: 'operator' });
  const allow = (...read: string[]) =>
    operator.set('/ctl/access/app', accessFile({ read }, secret));
  const write = (n: number) =>
    operator.transact({ ifTrue: [put('/app/a', `${n}`), put('/app/b', `${n}`)] });
  const settle = () => cluster.sleep(1500);
  await allow('/app/**', '/service/**');
  await write(0);
  await settle();
  const { client } = cluster.createClient({ secret });
  const seen: string[] = [];
  void (async () => {
    for await (const files of client.follow('/app/*'))
      seen.push([...files].map(([path, file]) => `${path.at(-1)}${file.text()}`).join(' '));
  })().catch(({ code }) => seen.push(code));
  await settle();
  return { allow, client, cluster, operator, seen, settle, write };
}

function simulate(title: string, run: (rig: Awaited<ReturnType<typeof setUp>>) => Promise<void>) {
  test(title, () => {
    const cluster = new SimulatedCluster(1, { secrets: { rw: 'operator', ro: '' } });
    return cluster.run(async () => run(await setUp(cluster)));
  });
}

simulate('follow reloads when its access narrows or widens, and fails without any', async (rig) => {
  const { allow, client, seen, settle, write } = rig;
  const transactions = client.watchTransactions('/app/*');
  await allow('/app/a');
  await write(1);
  await settle();
  expect(seen.splice(0).filter((state) => state !== 'a0')).toEqual(['a0 b0', 'a1']);
  await allow('/app/**');
  await settle();
  expect(seen.splice(0)).toEqual(['a1 b1']);
  await write(2);
  await settle();
  await allow('/other');
  await settle();
  expect(seen).toEqual(['a2 b2', 'ERR_ACCESS_DENIED']);
  // A watch has no copy to correct, so it continues.
  expect((await transactions.next()).value).toHaveLength(1);
  expect((await transactions.next()).value).toHaveLength(2);
});

simulate('follow does not miss a write that was hidden only briefly', async (rig) => {
  await rig.allow('/app/a');
  await rig.operator.set('/app/b', '1');
  await rig.allow('/app/**', '/service/**');
  await rig.settle();
  expect(rig.seen.at(-1)).toBe('a0 b1');
});

simulate('follow notices a change from before it resumed on another node', async (rig) => {
  const { allow, client, cluster, seen, settle, write } = rig;
  const { address } = await client.admin.status();
  cluster.net.block(address, clientsAddress);
  cluster.net.block(clientsAddress, address);
  await allow('/app/a');
  await write(1);
  cluster.net.resetClients(address);
  for (let i = 0; i < 3; i++) await settle();
  expect((await client.admin.status()).address).not.toBe(address);
  expect(seen).toEqual(['a0 b0', 'a1']);
});

simulate('another account, a new secret and a failover cause no reload', async (rig) => {
  const { client, cluster, operator, seen, settle, write } = rig;
  await operator.set('/ctl/access/other', accessFile({ read: ['/x'] }, 'other.secret'));
  const sameReads = { read: ['/service/**'], write: ['/app/**'] };
  await operator.set('/ctl/access/app', accessFile(sameReads, secret, 'app.next'));
  await settle();
  cluster.net.resetClients((await client.admin.status()).address);
  await write(1);
  await settle();
  expect(seen).toEqual(['a0 b0', 'a1 b1']);
});

simulate('a configuration is validated again, and a service reloads', async (rig) => {
  const { allow, client, operator, settle, write } = rig;
  await operator.register('web', { address: '10.0.0.1:80' });
  const service = await client.service('web');
  const errors: Error[] = [];
  const onError = (error: Error) => errors.push(error);
  const strict = await client.config('/app', z.object({ a: z.number(), b: z.number() }), {
    onError,
  });
  const lenient = await client.config(
    '/app',
    z.object({ a: z.number(), b: z.number().default(-1) }),
  );
  await allow('/app/a', '/service/web/other');
  await write(1);
  await settle();
  expect([strict.value, lenient.value]).toEqual([
    { a: 0, b: 0 },
    { a: 1, b: -1 },
  ]);
  expect(errors.at(-1)).toMatchObject({ issues: [{ path: '/app/b' }] });
  await operator.register('web', { address: '10.0.0.2:80' });
  await allow('/app/**', '/service/**');
  await settle();
  expect([strict.value, strict.error]).toEqual([{ a: 1, b: 1 }, null]);
  expect(service.endpoints).toHaveLength(2);
});
