import { createServer } from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import { listenOn } from '../../../src/io/system/index.ts';
import { ListenerPort } from '../../../src/server/api/listeners/index.ts';
import { allocateInitialMembers } from '../../../src/server/daemon/index.ts';
import { until } from '../../support/until.ts';
import { TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => {
  vi.restoreAllMocks();
  return nodes.end();
});

function isFree(address: string): Promise<boolean> {
  const server = createServer();
  return listenOn(server, address)
    .then(
      () => true,
      () => false,
    )
    .finally(() => server.close());
}

test('a node holds the ports that the system chose from its start, through a rejoin, until it stops @slow', async () => {
  const first = await nodes.start('a');
  const opened: string[] = [];
  const exposed: string[] = [];
  const { listen } = ListenerPort.prototype;
  vi.spyOn(ListenerPort.prototype, 'listen').mockImplementation(async function (
    this: ListenerPort,
    address,
    binder,
  ) {
    if (await isFree(address)) exposed.push(address);
    await listen.call(this, address, binder);
    opened.push(this.address);
  });
  const anyPort = '127.0.0.1:0';
  const ports = { listen: anyPort, web: anyPort, etcd: anyPort };
  const second = await nodes.start('b', { attach: [first.address], ...ports });
  const id = await (await nodes.client(second)).self();
  await (await nodes.client(first)).admin.changeMembership({ kind: 'remove', id }, null);
  await until(() => opened.length === 6, 'the node listens again');
  expect(exposed).toEqual([]);
  expect(new Set(opened).size).toBe(3);
  await second.stop();
  for (const address of opened) await until(() => isFree(address), `${address} is free`);
});

test('the port of an initial member is held until its start fails', async () => {
  const [member = expect.unreachable()] = await allocateInitialMembers(1);
  expect(await isFree(member.listen)).toBe(false);
  await expect(nodes.start('a', { ...member, advertise: '0.0.0.0' })).rejects.toThrow('advertise');
  expect(await isFree(member.listen)).toBe(true);
});
