// @slow
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { openDisk, parseHostPort } from '../../../src/io/system/index.ts';
import { idOf } from '../../support/cluster.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';
import { TestPeer } from '../peer/websocket/support.ts';
import { read, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const get = (address, path) =>
  fetch(`http://${address}${path}`).then(
    async (response) => `${response.status} ${(await response.text()).trim()}`,
    () => 'no response',
  );

test('a node that loads slowly is live but not ready, tells its peers so, and logs its progress', async () => {
  const first = await nodes.start('a', { etcd: await findFreeAddress() });
  const { address, etcdAddress } = first;
  const client = await nodes.client(first);
  await client.set('/a', 'stored');
  const { nodeId } = await client.admin.status();
  await client.close();
  await first.stop();

  const disk = await openDisk(nodes.data('a'));
  let resume = () => {};
  const resumed = new Promise((resolve) => {
    resume = resolve;
  });
  const open = async (path, how) => {
    if (path.startsWith('log/')) await resumed;
    return disk.open(path, how);
  };
  const log = [];
  const starting = nodes.start('a', {
    listen: address,
    etcd: etcdAddress,
    disk: { ...disk, open },
    logLevel: 'info',
    writeLog: (line) => log.push(line.toString()) && line.length,
  });
  try {
    await until(async () => (await get(address, '/livez')) === '200 live', 'the main port opens');
    await until(async () => (await get(etcdAddress, '/livez')) === '200 ok', 'the etcd port opens');
    // A client leaks more idle connections than the node holds.
    for (let i = 0; i < 300; i++)
      await once(
        connect(parseHostPort(address)).on('error', () => {}),
        'connect',
      );
    const reason = 'the node is loading its data';
    expect(await get(address, '/readyz')).toBe(`503 ${reason}`);
    expect(await get(etcdAddress, '/health')).toBe(`503 {"health":"false","reason":"${reason}"}`);
    expect(await get(address, '/v1/tree/a')).toMatch(/^503 .*"ERR_OVERLOADED".*"effect":"none"/);
    // An EventSource would not reconnect after an error status.
    const headers = { accept: 'text/event-stream' };
    const watch = await fetch(`http://${address}/v1/watch`, { headers });
    expect(`${watch.status} ${await watch.text()}`).toMatch(/^200 event: end\n/);

    const { links } = await new TestPeer(idOf('P')).start();
    const predecessor = idOf('Q');
    links.setPeers(
      new Map([
        [nodeId, address],
        [predecessor, address],
      ]),
    );
    await until(() => links.isLoading(nodeId), 'the peer learns that the node is loading');
    expect(links.isLoading(predecessor)).toBe(false);
    await links.stop();
    await until(() => log.join('').includes('reading the log'), 'the progress is logged');
  } finally {
    resume();
  }
  expect(await read(await nodes.client(await starting), '/a')).toBe('stored');
});
